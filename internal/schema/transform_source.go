package schema

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/ident"
)

// Path leads from a column to a field of nested structs, by exact names. The empty path is the column. It is a string,
// so that it is comparable.
type Path string

// NewPath returns the path with these field names.
func NewPath(names ...string) Path { return Path(strings.Join(names, "\x00")) }

// Names is the inverse of NewPath.
func (p Path) Names() []string {
	if p == "" {
		return nil
	}
	return strings.Split(string(p), "\x00")
}

// TypeIn returns the type of the field in a column type, or nil if there is no such field.
func (p Path) TypeIn(t arrow.DataType) arrow.DataType {
	for _, name := range p.Names() {
		parent, isStruct := t.(*arrow.StructType)
		if !isStruct {
			return nil
		}
		f, _ := parent.FieldByName(name) // a missing field has no type
		t = f.Type
	}
	return t
}

// valuesIn returns the values of the field, which must exist. They are null where a parent is null.
func (p Path) valuesIn(a arrow.Array) arrow.Array {
	for _, name := range p.Names() {
		i, _ := a.DataType().(*arrow.StructType).FieldIdx(name)
		field := a.(*array.Struct).Field(i)
		d := field.Data()
		valid := make([]byte, bitutil.BytesForBits(int64(d.Offset()+d.Len())))
		for row := range d.Len() {
			bitutil.SetBitTo(valid, d.Offset()+row, a.IsValid(row) && field.IsValid(row))
		}
		buffers := append([]*memory.Buffer{memory.NewBufferBytes(valid)}, d.Buffers()[1:]...)
		a = array.MakeFromData(array.NewData(
			d.DataType(), d.Len(), buffers, d.Children(), array.UnknownNullCount, d.Offset(),
		))
	}
	return a
}

// SourceType returns the type of the column or struct field that the transform reads, or nil if s lacks it.
func (t Transform) SourceType(s *Schema) arrow.DataType {
	if i := s.ByID(t.FieldID); i >= 0 {
		return t.Path.TypeIn(s.Fields[i].Type)
	}
	return nil
}

// Source returns the column or struct field that the transform reads, such as address.city. format is applied to each
// name.
func (t Transform) Source(s *Schema, format func(string) string) string {
	text := format(fmt.Sprintf("#%d", t.FieldID))
	if i := s.ByID(t.FieldID); i >= 0 {
		text = format(s.Fields[i].Name)
	}
	for _, name := range t.Path.Names() {
		text += "." + format(name)
	}
	return text
}

// quotedName matches the input of unquoteName.
const quotedName = `"(?:[^"\\]|\\.|"")*"`

var pathStep = regexp.MustCompile(` *` + quotedName + ` *|[^."]+`)

// setSource reads the path to a struct field, or else the name of a column. It reports whether s has it.
func (t *Transform) setSource(s *Schema, text string) bool {
	steps := pathStep.FindAllString(text, -1)
	return (strings.Join(steps, ".") == text && t.setSteps(s, steps)) || t.setSteps(s, []string{text})
}

func (t *Transform) setSteps(s *Schema, steps []string) bool {
	for i, step := range steps {
		steps[i] = unquoteName(strings.TrimSpace(step))
	}
	if len(steps) == 0 || s.Index(steps[0]) < 0 {
		return false
	}
	column := s.Fields[s.Index(steps[0])]
	var names []string
	for _, step := range steps[1:] {
		parent, isStruct := NewPath(names...).TypeIn(column.Type).(*arrow.StructType)
		if !isStruct {
			return false
		}
		i, isExact := parent.FieldIdx(step)
		if !isExact {
			i = slices.IndexFunc(parent.Fields(), func(f arrow.Field) bool { return ident.Equal(f.Name, step) })
		}
		if i < 0 {
			return false
		}
		names = append(names, parent.Field(i).Name)
	}
	t.FieldID = column.ID
	t.Path = NewPath(names...)
	return true
}
