package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// A new field has the id after the highest earlier id, unless an engine has chosen another id. The engine's id must be
// kept, because Spark goes on to write files with it. If the fields of a table got the ids 1, 2, 5, 3 and 6, in this
// order, then idsProperty is {"2":5,"3":3}.

// maxFieldID leaves room for later fields below the ids that Iceberg reserves.
const maxFieldID = 1 << 30

// numbering assigns field ids. Only the last copy may assign more.
type numbering struct {
	chosen   map[int]int32 // idsProperty: by position in assigned
	assigned []int32
	lastID   int32 // the highest
}

func numberingOf(p wire.Properties) (n numbering, _ error) {
	if err := json.Unmarshal([]byte(cmp.Or(p[idsProperty], "{}")), &n.chosen); err != nil {
		return n, fmt.Errorf("the table property %s is invalid: %w", idsProperty, err)
	}
	return n, nil
}

func (n *numbering) newID() int32 {
	id := cmp.Or(n.chosen[len(n.assigned)], n.lastID+1)
	n.assigned = append(n.assigned, id)
	n.lastID = max(n.lastID, id)
	return id
}

// choices returns the value of chosen with which the next fields get the given ids.
func (n numbering) choices(ids []int32) (map[int]int32, error) {
	sorted := slices.Sorted(slices.Values(ids))
	for i, id := range sorted {
		switch {
		case id > maxFieldID || (i > 0 && id == sorted[i-1]):
			return nil, invalid("the field id %d is used twice, or is above %d", id, maxFieldID)
		case id <= n.lastID:
			return nil, unsupported("restoring a dropped field: a new field has the id %d, but needs an id above %d",
				id, n.lastID)
		}
	}

	chosen := map[int]int32{}
	lastID := int32(0)
	for i, id := range slices.Concat(n.assigned, ids) {
		if id != lastID+1 {
			chosen[i] = id
		}
		lastID = max(lastID, id)
	}
	return chosen, nil
}

// newIDs returns the ids that next has and old lacks, at any depth, in the order of Schema.number.
func newIDs(old, next []icebergfile.Field) (ids []int32) {
	var nested []int32
	for _, f := range next {
		same := icebergfile.Find(old, f.ID)
		if same == nil {
			ids = append(ids, f.ID)
			same = &icebergfile.Field{}
		}
		nested = append(nested, newIDs(same.Type.Children, f.Type.Children)...)
	}
	return append(ids, nested...)
}
