package rights

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// RestrictionID identifies the part of a table that the subject may read, in all versions. It is "" for the whole
// table. Subjects with equal columns, conditions and masks share the id. table identifies the table.
//
// The hash is cryptographic, because equal ids share cached files and because it covers the keys of masks.
func (a Access) RestrictionID(table string) string {
	if a.ReadsAll() {
		return ""
	}

	var policies [][]any
	for _, p := range a.policies {
		if p.Commands&wire.Select != 0 {
			policies = append(policies, []any{p.Restrictive, a.Who.Substitute(p.Using)})
		}
	}
	columns := map[int32]bool{}
	for field := range a.columns {
		if !a.Has(wire.Select) && a.HasOn(field, wire.Select) {
			columns[field] = true
		}
	}
	masks := map[int32]*expr.Expr{}
	for field, m := range a.masks {
		masks[field] = a.Who.Masked(m, "")
	}

	// Encoding cannot fail, because the catalog stores these types as JSON.
	text, _ := json.Marshal([]any{table, a.Has(wire.Select), columns, a.filtered, policies, masks})
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}
