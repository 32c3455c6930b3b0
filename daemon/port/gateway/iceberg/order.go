package iceberg

import (
	"encoding/json"
	"slices"

	"github.com/tarnlake/tarn/format/files/icebergfile"
)

type sortOrder struct {
	ID     int         `json:"order-id"`
	Fields []sortField `json:"fields"`
}

type sortField struct {
	Source    int32  `json:"source-id"`
	Transform string `json:"transform"`
	Direction string `json:"direction"`
	Nulls     string `json:"null-order"`
}

// storedSortField is an element of orderProperty. Its Source is Tarn's field id of a column.
type storedSortField struct {
	sortField
	// from the column to a nested field, with the names in the table's first schema
	Path []string `json:"path,omitempty"`
}

// sortOrder returns the order with which an engine has created the table. It is a hint for writers. Tarn's own sort key
// is not shown, because engines would sort rows that Tarn sorts again, and DuckDB would refuse to write.
func (t *Table) sortOrder(s *Schema) sortOrder {
	var stored []storedSortField
	_ = json.Unmarshal([]byte(t.Options.Properties[orderProperty]), &stored) // most tables have none
	order := sortOrder{Fields: []sortField{}}
	for _, f := range stored {
		f.Source = t.schemas[0].fieldAt(f.Source, f.Path).id
		if slices.Contains(s.FieldIDs(), f.Source) {
			// not after a drop, or after a change to a type that the transform may not accept
			order = sortOrder{1, append(order.Fields, f.sortField)}
		}
	}
	return order
}

// fieldAt returns a column, given its id in Tarn, or the nested field at a path within the column. A missing field has
// the id 0.
func (s *Schema) fieldAt(column int32, path []string) field {
	i := s.Stored.ByID(column)
	if i < 0 {
		return field{}
	}
	f := s.columns[i].field
	for _, name := range path {
		i = slices.IndexFunc(f.children, func(child field) bool { return child.name == name })
		if i < 0 {
			return field{}
		}
		f = f.children[i]
	}
	return f
}

// sortBy returns the sort key, and the value of orderProperty or nil.
func (r CreateRequest) sortBy() (texts []string, order *string, _ error) {
	var stored []storedSortField
	for i, key := range r.Order.Fields {
		path := icebergfile.PathTo(r.Schema.Fields, key.Source)
		if path == nil {
			return nil, nil, invalid("the sort order has the field %d, which is not a column or a struct field",
				key.Source)
		}
		if key.Transform == "identity" && len(path) == 1 && len(texts) == i {
			texts = append(texts, `"`+path[0]+`" `+key.Direction)
		}
		key.Source = int32(1 + r.columnIndex(path[0]))
		stored = append(stored, storedSortField{key, path[1:]})
		order = new(jsonText(stored))
	}
	return texts, order, nil
}

// setOrder selects the default sort order. -1 is the last added order, and 0 is unsorted.
func (o *outcome) setOrder(id int) error {
	switch id {
	case -1, o.order.ID:
		o.definition.Order = o.order
	case 0:
		o.definition.Order = sortOrder{}
	case o.definition.Order.ID:
	default:
		return invalid("the table has no sort order %d", id)
	}
	return nil
}

func (o *outcome) changesOrder() bool {
	return !slices.Equal(o.definition.Order.Fields, o.table.sortOrder(o.table.current()).Fields)
}
