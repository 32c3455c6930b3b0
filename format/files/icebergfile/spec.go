package icebergfile

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Spec is a partition spec.
type Spec struct {
	ID     int         `json:"spec-id"`
	Fields []SpecField `json:"fields"`
}

// SpecField is a partition field.
type SpecField struct {
	ID        int    `json:"field-id"`
	Name      string `json:"name"`
	Source    int32  `json:"source-id"`
	Transform string `json:"transform"`
}

// PartitionBy returns the spec as Tarn's partition key. The result is not nil.
func (spec Spec) PartitionBy(s *Schema) ([]string, error) {
	texts := []string{}
	for _, f := range spec.Fields {
		if f.Transform == "void" { // all rows have the same value
			continue
		}
		text, err := f.expression(s)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

func (f SpecField) expression(s *Schema) (string, error) {
	path := PathTo(s.Fields, f.Source)
	if path == nil {
		return "", fault.Errorf(fault.InvalidArgument,
			"the partition spec has the field %d, which is not a column or a struct field", f.Source)
	}
	top := slices.IndexFunc(s.Fields, func(c Field) bool { return c.Name == path[0] })
	column, err := s.Fields[top].Column()
	if err != nil {
		return "", err
	}

	only := &schema.Schema{Fields: []schema.Field{column}}
	t := parseTransform(f.Transform, schema.NewPath(path[1:]...), column.Type)
	if TransformName(only, t) != f.Transform { // engines would get a spec without the field
		return "", fault.Errorf(fault.Unsupported, "Tarn does not support the partition transform %.40s of %q",
			f.Transform, strings.Join(path, "."))
	}
	t.Alias = f.Name
	t, err = schema.ParseTransform(only, t.Text(only)) // checks the type, and drops an alias that is the default
	if err != nil {
		return "", fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return t.Text(only), nil
}

// TransformName returns Iceberg's name for a partition transform, or "" if Iceberg has no equivalent.
func TransformName(s *schema.Schema, t schema.Transform) string {
	if t.Kind == schema.Bucket {
		return fmt.Sprintf("bucket[%d]", t.N)
	}
	if t.Kind != schema.Truncate {
		return string(t.Kind)
	}

	width := float64(t.N)
	most := float64(math.MaxInt32)
	stored := t.SourceType(s)
	if d, is := stored.(*arrow.Decimal128Type); is { // Iceberg counts units of the last place
		width *= math.Pow10(int(max(d.Scale, -d.Scale)) - int(t.Scale))
		// so that every value fits the bytes of its type
		digits := min(38, d.Precision-min(0, d.Scale))
		most = min(most, math.Pow10(int(digits))/4)
	}
	if width > most {
		return ""
	}
	return fmt.Sprintf("truncate[%d]", int64(width))
}

// parseTransform is the inverse of TransformName, for the names that it returns.
func parseTransform(name string, path schema.Path, column arrow.DataType) schema.Transform {
	kind, argument, _ := strings.Cut(strings.TrimSuffix(name, "]"), "[")
	t := schema.Transform{Kind: schema.TransformKind(kind), Path: path}
	switch t.Kind {
	case schema.Bucket, schema.Truncate, schema.Year, schema.Month, schema.Day, schema.Hour:
	default:
		t.Kind = schema.Identity
	}
	t.N, _ = strconv.ParseInt(argument, 10, 64)
	if d, is := path.TypeIn(column).(*arrow.Decimal128Type); is && t.Kind == schema.Truncate {
		// Iceberg counts units of the last place
		t.Scale = uint8(max(0, d.Scale))
	}
	return t
}

// PrimaryKey returns the names of the identifier fields.
func (s *Schema) PrimaryKey() (names []string, _ error) {
	for _, id := range s.Identifiers {
		f := s.Column(id)
		if f == nil {
			return nil, fault.Errorf(fault.Unsupported,
				"Tarn does not support the nested identifier field %q; use a top-level column",
				strings.Join(PathTo(s.Fields, id), "."))
		}
		names = append(names, f.Name)
	}
	return names, nil
}

// PathTo returns the names that lead through structs to the field with an id, or nil.
func PathTo(siblings []Field, id int32) []string {
	for _, f := range siblings {
		if f.ID == id {
			return []string{f.Name}
		}
		if rest := PathTo(f.Type.Children, id); rest != nil && f.Type.Name == "struct" {
			return append([]string{f.Name}, rest...)
		}
	}
	return nil
}
