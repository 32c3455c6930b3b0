package source

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
)

// jsonShape counts the kinds of JSON values seen at one path in the sample.
type jsonShape struct {
	seen    [nodeObject + 1]int64
	first   [nodeObject + 1]sampledValue
	strings typeGuess // detects dates and times
	numbers typeGuess
	elem    *jsonShape // the elements of arrays
	keys    []string
	fields  map[string]*jsonShape // the members of objects, by key

	object   int64 // the number of the last object that had this field
	repeated int64 // objects that have a key twice

	// isRecord is set for the values of single records, also in elem and fields. They say nothing about the scale of
	// later numbers, so numbers with a fraction become floats, and fields without a value are left for later records.
	isRecord bool

	notation *notation // nil without a date format
}

const (
	maxNestedKeys  = 500 // an object with more is a map with data in its keys: it becomes JSON
	maxShapedDepth = 24  // what nests deeper becomes JSON
)

var nodeNames = [...]string{"null", "bool", "number", "string", "array", "object"}

// see records the JSON value at node i for type inference.
func (s *jsonShape) see(v *jsonValue, i int32, line int64, depth int) {
	if v.paths > v.maxPaths() {
		return
	}
	n := v.nodes[i]
	s.seen[n.kind]++
	if s.seen[n.kind] == 1 {
		s.first[n.kind] = sampledValue{line, string(n.raw[:min(len(n.raw), 40)])}
	}
	switch n.kind {
	case nodeNumber:
		s.numbers.see(n.text, line)
	case nodeString:
		s.strings.see(s.respelled(n.text), line)
	case nodeArray:
		s.seeArray(v, i, line, depth)
	case nodeObject:
		s.seeObject(v, i, line, depth)
	}
}

// child returns the shape for a new path below s.
func (s *jsonShape) child(v *jsonValue) *jsonShape {
	v.paths++
	return &jsonShape{isRecord: s.isRecord, notation: s.notation}
}

// respelled returns the canonical spelling of a string in the date format, and other strings unchanged.
func (s *jsonShape) respelled(text []byte) []byte {
	if s.notation == nil {
		return text
	}
	canonical, err := s.notation.respellTime(stringView(text))
	if err != nil {
		return text
	}
	return []byte(canonical)
}

// doubt returns the doubt about a column of the inferred type t. whole is set if the sample is the whole file.
func (s *jsonShape) doubt(name string, t arrow.DataType, whole bool) columnDoubt {
	if t.ID() == arrow.NULL && !whole {
		return columnDoubt{warning: lateValuesWarning}
	}
	first := s.strings.first[kindText]
	canonical, err := notation{}.respellTime(first.text)
	isDate := err != nil || canonical != first.text
	hasFewTexts := first.text != "" && s.strings.seen[kindDate] > s.strings.seen[kindText]
	if t.ID() != arrow.STRING || (!isDate && !hasFewTexts) {
		return columnDoubt{}
	}
	return columnDoubt{warning: fmt.Sprintf("line %d has %q; for dates, give --date-format or --types %s",
		first.line, first.text, fault.ShellWord(name+"=DATE"))}
}

func (v *jsonValue) maxPaths() int { return v.memory.limit(math.MaxInt, perJSONPath) }

func (s *jsonShape) seeArray(v *jsonValue, i int32, line int64, depth int) {
	if s.elem == nil {
		s.elem = s.child(v)
	}
	if depth >= maxShapedDepth {
		return
	}
	for at := i + 1; at < v.nodes[i].end; at = v.nodes[at].end {
		s.elem.see(v, at, line, depth+1)
	}
}

func (s *jsonShape) seeObject(v *jsonValue, i int32, line int64, depth int) {
	if s.fields == nil {
		s.fields = map[string]*jsonShape{}
	}
	if depth >= maxShapedDepth || (depth > 0 && len(s.keys) > maxNestedKeys) {
		return
	}

	twice := false
	for at := i + 1; at < v.nodes[i].end && v.paths <= v.maxPaths(); at = v.nodes[at+1].end {
		key := v.nodes[at].text
		f := s.fields[string(key)]
		if f == nil {
			if len(s.keys) > maxColumns {
				return // too many anyway
			}
			f = s.child(v)
			s.keys = append(s.keys, string(key))
			s.fields[string(key)] = f
		}
		twice = twice || f.object == s.seen[nodeObject]
		f.object = s.seen[nodeObject]
		f.see(v, at+1, line, depth+1)
	}
	if twice {
		s.repeated++
	}
}

// only reports whether all sampled non-null values at this JSON path are of kind k, such as number or string.
func (s *jsonShape) only(k nodeKind) bool { return s.seen[k] > 0 && s.seen[k] == s.nonNullCount() }

func (s *jsonShape) nonNullCount() (n int64) {
	for _, seen := range s.seen[nodeBool:] {
		n += seen
	}
	return n
}

// decide returns the inferred type for the values at one JSON path, and the reason. Nested fields without any value
// have type arrow.Null, and objects without keys are empty structs; see Storable.
func (s *jsonShape) decide(depth int) (arrow.DataType, string) {
	all := fmt.Sprintf("all %s sampled values", formatCount(s.nonNullCount()))
	switch {
	case s.nonNullCount() == 0:
		return arrow.Null, NoValue
	case depth >= maxShapedDepth:
		return schema.JSON, "nests deep"
	case s.only(nodeBool):
		return arrow.FixedWidthTypes.Boolean, all
	case s.only(nodeNumber) && s.isRecord && s.numbers.fracDigits > 0 && s.numbers.notFloat == "":
		return arrow.PrimitiveTypes.Float64, all
	case s.only(nodeNumber):
		t, why := s.numbers.decide()
		if t.ID() == arrow.STRING {
			return schema.JSON, why
		}
		return t, why
	case s.only(nodeString):
		return s.decideString()
	case s.only(nodeArray):
		elem, why := s.elem.decide(depth + 1)
		return arrow.ListOfField(arrow.Field{Name: "item", Type: elem, Nullable: true}), "elements: " + why
	case s.only(nodeObject):
		return s.decideObject(all, depth)
	}
	return schema.JSON, s.whyMixed()
}

// decideString returns a temporal type if all strings are dates or times, and string otherwise, even for "17" and
// "true".
func (s *jsonShape) decideString() (arrow.DataType, string) {
	g := &s.strings
	isTemporal := g.only(kindDate) || g.only(kindDate, kindStamp) || g.only(kindZoned)
	if isTemporal && g.seen[kindNull] == 0 && g.seen[kindToken] == 0 {
		return g.decide()
	}
	return arrow.BinaryTypes.String, fmt.Sprintf("text, such as %s", s.first[nodeString].text)
}

func (s *jsonShape) decideObject(all string, depth int) (arrow.DataType, string) {
	switch {
	case len(s.keys) == 0:
		return arrow.StructOf(), "objects without keys"
	case s.repeated > 0:
		return schema.JSON, "some objects have a key twice"
	case len(s.keys) > maxNestedKeys:
		return schema.JSON, fmt.Sprintf("objects with more than %d different keys", maxNestedKeys)
	}

	var fields []arrow.Field
	for _, key := range s.keys {
		t, _ := s.fields[key].decide(depth + 1)
		if s.isRecord && t.ID() == arrow.NULL {
			continue
		}
		if err := checkFieldName(fields, key); err != nil {
			return schema.JSON, err.Error()
		}
		fields = append(fields, arrow.Field{Name: key, Type: t, Nullable: true})
	}
	return arrow.StructOf(fields...), all
}

// checkFieldName returns an error if a key cannot be the name of another field in a struct.
func checkFieldName(fields []arrow.Field, key string) error {
	for _, f := range fields {
		if ident.Equal(f.Name, key) {
			return fmt.Errorf("the keys %q and %q differ only in case", f.Name, key)
		}
	}
	_, err := schema.Canonical(arrow.StructOf(arrow.Field{Name: key, Type: arrow.Null}))
	return err
}

// Storable returns the type in which a table stores the values of an inferred type. It is schema.Canonical, but objects
// without keys become JSON.
func Storable(t arrow.DataType) (arrow.DataType, error) {
	return schema.Canonical(withoutEmptyStructs(t))
}

func withoutEmptyStructs(t arrow.DataType) arrow.DataType {
	switch t := t.(type) {
	case *arrow.StructType:
		if t.NumFields() == 0 {
			return schema.JSON
		}
		fields := t.Fields()
		for i := range fields {
			fields[i].Type = withoutEmptyStructs(fields[i].Type)
		}
		return arrow.StructOf(fields...)
	case *arrow.ListType:
		element := t.ElemField()
		element.Type = withoutEmptyStructs(element.Type)
		return arrow.ListOfField(element)
	}
	return t
}

func (s *jsonShape) whyMixed() string {
	var parts []string
	for k, n := range s.seen {
		if nodeKind(k) != nodeNull && n > 0 {
			parts = append(parts, fmt.Sprintf("%s (line %d: %s)", nodeNames[k], s.first[k].line, s.first[k].text))
		}
	}
	return "a mix of " + joinWords(parts)
}
