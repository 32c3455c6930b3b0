package value

import (
	"bytes"
	"errors"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	files "github.com/tarnlake/tarn/format/files/source"
)

// Parameter is the type of a statement's parameter. The zero value is the unknown type, whose values are strings.
type Parameter struct {
	OID    uint32
	nested arrow.DataType // the struct, map or nested list that the client sends as JSON; nil: OID is the whole type
}

// ParameterOf returns the type of a parameter that is compared with or assigned to values of type t.
func ParameterOf(t arrow.DataType) Parameter {
	p := Parameter{OID: TypeOf(t).OID}
	if p.OID == JSON && !schema.IsJSON(t) {
		p.nested = t
	}
	return p
}

// Decode returns a parameter value as an array with one element; nil is null. zone applies to a timestamptz without an
// offset.
func (p Parameter) Decode(format int16, sent []byte, zone *time.Location) (arrow.Array, error) {
	if p.nested != nil {
		return p.decodeNested(format, sent, zone)
	}

	d := &Decoder{oid: elementOf(p.OID), format: format, zone: zone}
	depth := 0
	if IsArray(p.OID) {
		depth = dimensions(format, sent)
	}
	leaf := decodedType(d.oid)
	err := d.start(listOfDepth(leaf, depth)).Append(sent)
	if errors.Is(err, errPrecision) {
		leaf = inNanoseconds(leaf)
		err = d.start(listOfDepth(leaf, depth)).Append(sent)
	}
	if err != nil {
		return nil, err
	}

	switch d.oid {
	case Numeric:
		leaf, err = d.digits.fittingType()
	case JSON, JSONB:
		leaf = schema.JSON
	}
	if err != nil {
		return nil, err
	}
	d.target = listOfDepth(leaf, depth)
	return d.Finish()
}

// decodeNested decodes JSON, or a multidimensional array for a nested list.
func (p Parameter) decodeNested(format int16, sent []byte, zone *time.Location) (arrow.Array, error) {
	plain := Parameter{OID: Text}
	if p.nested.ID() == arrow.LIST && bytes.HasPrefix(sent, []byte("{")) {
		plain.OID = TextArray
	}
	text, err := plain.Decode(format, sent, zone)
	if err != nil {
		return nil, err
	}
	return convert(text, p.nested)
}

// Null returns the null of the type.
func (p Parameter) Null() arrow.Array {
	null, _ := p.Decode(TextFormat, nil, time.UTC) // null is valid for every type
	return null
}

// Sample returns a value of the type, with which a node can plan a statement before its parameters are bound. Nulls
// would not do, because DuckDB folds an expression over a null into a constant of another type.
func (p Parameter) Sample() arrow.Array {
	text := types[elementOf(p.OID)].sample
	if IsArray(p.OID) {
		text = `{"` + text + `"}`
	}
	sample, err := p.Decode(TextFormat, []byte(text), time.UTC)
	if err != nil {
		return p.Null()
	}
	return sample
}

func listOfDepth(t arrow.DataType, depth int) arrow.DataType {
	for range depth {
		t = arrow.ListOf(t)
	}
	return t
}

func (d *Decoder) start(t arrow.DataType) *Decoder {
	d.builder = array.NewBuilder(memory.DefaultAllocator, t)
	return d
}

// convert casts values without loss.
func convert(values arrow.Array, to arrow.DataType) (arrow.Array, error) {
	converted, err := files.Convert(values, to)
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%w", err)
	}
	return converted, nil
}
