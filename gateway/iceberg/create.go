package iceberg

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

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
			return nil, unsupported("the nested identifier field %q; use a top-level column", strings.Join(pathTo(s.Fields, id), "."))
		}
		names = append(names, f.Name)
	}
	return names, nil
}

func (r CreateRequest) partitionBy() (texts []string, _ error) {
	for _, p := range r.Spec.Fields {
		if p.Transform == "void" { // all rows have the same value
			continue
		}
		f := r.Schema.Column(p.Source)
		if f == nil {
			return nil, unsupported("partitioning by the nested field %q; use a top-level column", strings.Join(pathTo(r.Schema.Fields, p.Source), "."))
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
