package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/schema"
)

// policyIn returns the table's storage policy with the column names of an older schema, or "" if that schema lacks the
// policy's time column.
func (t *tableState) policyIn(older *schema.Schema) string {
	p := tablerules.PolicyOf(t.options)
	if p == nil {
		return ""
	}
	now := t.newest.Schema
	i := older.ByID(now.Fields[now.Index(p.By)].ID)
	if i < 0 || !tablerules.IsDateOrTimestamp(older.Fields[i].Type) {
		return ""
	}
	p.By = older.Fields[i].Name
	return p.String()
}

// checkArchivePolicy rejects a storage policy that archives to too few vaults, or a table with a primary key.
func (t *tableState) checkArchivePolicy(vs *vaults.Vaults) error {
	by := tablekind.ParsePolicy(t.options.StoragePolicy)
	if by == nil || by.Vaults == nil {
		return nil
	}
	if len(t.options.PrimaryKey) > 0 && t.traits().ContentIn == "" {
		return fault.Errorf(fault.Unsupported,
			"table %q has a primary key, so its rows cannot be archived: uniqueness checks need all rows on disk",
			t.name).
			WithHint("end the policy with a tier: …, then archive")
	}
	return vs.CheckSafe(by.Vaults)
}
