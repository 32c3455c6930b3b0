package iceberg

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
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
		if r.IsStaged || f.InitialDefault == nil {
			// a staged table has only its first schema, and no rows that need an initial default
			f.InitialDefault = f.WriteDefault
		}
		column, later, invalid := newColumn(f, formatOf(r.Properties))
		c.Fields = append(c.Fields, column)
		change.Alter = append(change.Alter, later...)
		err = cmp.Or(err, invalid)
	}
	return change, cmp.Or(err, CheckLocation(bucket, r.Location))
}

// table returns the table without its columns. The identifier fields become its primary key, and the leading columns of
// the sort order its sort key.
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
			return nil, unsupported("the nested identifier field %q; use a top-level column",
				strings.Join(pathTo(s.Fields, id), "."))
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
		path := pathTo(r.Schema.Fields, p.Source)
		if path == nil {
			return nil, invalid("the partition spec has the field %d, which is not a column or a struct field",
				p.Source)
		}
		column, err := r.Schema.Fields[r.columnIndex(path[0])].Column()
		if err != nil {
			return nil, err
		}
		only := &schema.Schema{Fields: []schema.Field{column}}
		t := parseTransform(p.Transform, schema.NewPath(path[1:]...), column.Type)
		if transformName(only, t) != p.Transform { // engines would get a spec without the field
			return nil, unsupported("the partition transform %.40s of %q", p.Transform, strings.Join(path, "."))
		}
		texts = append(texts, t.Text(only))
	}
	return texts, nil
}

func (r CreateRequest) columnIndex(name string) int {
	return slices.IndexFunc(r.Schema.Fields, func(f icebergfile.Field) bool { return f.Name == name })
}

// parseTransform is the inverse of transformName, for the names that it returns.
func parseTransform(name string, path schema.Path, column arrow.DataType) schema.Transform {
	kind, argument, _ := strings.Cut(strings.TrimSuffix(name, "]"), "[")
	t := schema.Transform{Kind: schema.TransformKind(kind), Path: path}
	if t.Kind != schema.Bucket && t.Kind != schema.Truncate && !slices.Contains(periods, t.Kind) {
		t.Kind = schema.Identity
	}
	t.N, _ = strconv.ParseInt(argument, 10, 64)
	if d, is := path.TypeIn(column).(*arrow.Decimal128Type); is && t.Kind == schema.Truncate {
		// Iceberg counts units of the last place
		t.Scale = uint8(max(0, d.Scale))
	}
	return t
}
