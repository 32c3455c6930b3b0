package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/icebergfile"
	"github.com/tarnlake/tarn/schema"
)

// CreateRequest is the body of createTable.
type CreateRequest struct {
	Name       string             `json:"name"`
	Location   string             `json:"location"`
	Schema     icebergfile.Schema `json:"schema"`
	Spec       partitionSpec      `json:"partition-spec"`
	Order      sortOrder          `json:"write-order"`
	IsStaged   bool               `json:"stage-create"`
	Properties wire.Properties    `json:"properties"`
}

type partitionSpec struct {
	Fields []specField `json:"fields"`
}

type specField struct {
	Source    int32  `json:"source-id"`
	Transform string `json:"transform"`
}

type sortOrder struct {
	ID     int         `json:"order-id"`
	Fields []sortField `json:"fields"`
}

type sortField struct {
	specField
	Direction string `json:"direction"`
	Nulls     string `json:"null-order"`
}

// sortOrder returns the order with which an engine has created the table. It is a hint for writers. Tarn's own sort key is not shown,
// because engines would sort rows that Tarn sorts again, and DuckDB would refuse to write.
func (t *Table) sortOrder(s *Schema) sortOrder {
	var stored []sortField
	_ = json.Unmarshal([]byte(t.Options.Properties[orderProperty]), &stored) // most tables have none
	order := sortOrder{Fields: []sortField{}}
	for _, f := range stored {
		if i := s.Stored.ByID(f.Source); i >= 0 {
			f.Source = s.columns[i].id
			order = sortOrder{1, append(order.Fields, f)}
		}
	}
	return order
}

// Definition returns the change that creates the Tarn table.
func (r CreateRequest) Definition(bucket, name string) (wire.IcebergChange, error) {
	c, err := r.table(name)
	change := wire.IcebergChange{Name: name, Create: &c}
	for _, f := range r.Schema.Fields {
		if r.IsStaged || f.InitialDefault == nil { // a staged table has only its first schema, and no rows that need an initial default
			f.InitialDefault = f.WriteDefault
		}
		column, later, invalid := newColumn(f, formatOf(r.Properties))
		c.Fields = append(c.Fields, column)
		change.Alter = append(change.Alter, later...)
		err = cmp.Or(err, invalid)
	}
	return change, cmp.Or(err, CheckLocation(bucket, r.Location))
}

// table returns the table without its columns. The identifier fields become its primary key, and the leading columns of the sort order its sort key.
func (r CreateRequest) table(name string) (c wire.CreateTable, err error) {
	c.Name = name
	c.Options.PrimaryKey, err = primaryKey(&r.Schema)
	if err == nil {
		c.PartitionBy, err = r.partitionBy()
	}

	changes := wire.PropertyChanges{commentProperty: nil}
	if err == nil {
		c.SortBy, changes[orderProperty], err = r.sortBy()
	}
	c.Options.Properties = r.Properties.With(changes)
	c.Options.Comment = r.Properties[commentProperty]
	for name, value := range r.Properties {
		err = cmp.Or(err, checkProperty(name, value))
	}
	return c, err
}

func primaryKey(s *icebergfile.Schema) (names []string, _ error) {
	for _, id := range s.Identifiers {
		f := s.Column(id)
		if f == nil {
			return nil, unsupported("the identifier field %d, because it is not a top-level column", id)
		}
		names = append(names, f.Name)
	}
	return names, nil
}

func (r CreateRequest) partitionBy() (texts []string, _ error) {
	for _, p := range r.Spec.Fields {
		f := r.Schema.Column(p.Source)
		if f == nil {
			return nil, unsupported("partitioning by the field %d, because it is not a top-level column", p.Source)
		}
		column, err := f.Column()
		if err != nil {
			return nil, err
		}
		t, err := parseTransform(p.Transform, column)
		if err != nil {
			return nil, err
		}
		texts = append(texts, t.Text(&schema.Schema{Fields: []schema.Field{column}}))
	}
	return texts, nil
}

// parseTransform is the inverse of transformName.
func parseTransform(name string, column schema.Field) (t schema.Transform, _ error) {
	t.Kind = schema.TransformKind(name)
	if t.Kind == schema.Identity || slices.Contains(periods, t.Kind) {
		return t, nil
	}
	t.Kind = schema.Bucket
	if _, err := fmt.Sscanf(name, "bucket[%d]", &t.N); err == nil {
		return t, nil
	}
	t.Kind = schema.Truncate
	if _, err := fmt.Sscanf(name, "truncate[%d]", &t.N); err != nil {
		return t, unsupported("the partition transform %.40s", name)
	}

	if d, is := column.Type.(*arrow.Decimal128Type); is { // Iceberg counts units of the last place
		for range d.Scale {
			if t.N%10 != 0 {
				return t, unsupported("%s of the decimal column %q, because the width is not a whole number", name, column.Name)
			}
			t.N /= 10
		}
	}
	return t, nil
}

// sortBy returns the sort key, and the value of orderProperty or nil.
func (r CreateRequest) sortBy() (texts []string, order *string, _ error) {
	fields := slices.Clone(r.Order.Fields)
	for i, key := range fields {
		at := slices.IndexFunc(r.Schema.Fields, func(f icebergfile.Field) bool { return f.ID == key.Source })
		if at < 0 {
			return nil, nil, unsupported("sorting by the field %d, because it is not a top-level column", key.Source)
		}
		if key.Transform == "identity" && len(texts) == i {
			texts = append(texts, `"`+r.Schema.Fields[at].Name+`" `+key.Direction)
		}
		fields[i].Source = int32(at + 1)
		order = new(jsonText(fields))
	}
	return texts, order, nil
}
