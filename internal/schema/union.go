package schema

import "github.com/apache/arrow-go/v18/arrow"

// Union returns the narrowest common supertype of a and b, or nil if there is none:
//
//	int64, decimal(18,3)            → decimal(22,3)
//	date, timestamp[us]             → timestamp[us]
//	struct<a: …>, struct<a: …, b: …> → struct<a: …, b: …>
//	int64, date                     → string
//
// With a float, the result is a float, which does not hold all integers.
func Union(a, b arrow.DataType) arrow.DataType {
	switch {
	case Converts(a, b) == AllValues:
		return b
	case Converts(b, a) == AllValues:
		return a
	case arrow.IsNested(a.ID()) || arrow.IsNested(b.ID()):
		return unionNested(a, b)
	case isNumber(a) && isNumber(b):
		return unionNumbers(a, b)
	case isBinary(a) || isBinary(b):
		return nil
	}
	return unionTimes(a, b)
}

func isNumber(t arrow.DataType) bool { return isExact(t) || arrow.IsFloating(t.ID()) }

func isBinary(t arrow.DataType) bool {
	return t.ID() == arrow.BINARY || t.ID() == arrow.FIXED_SIZE_BINARY
}

// unionNumbers keeps exact numbers exact. An integer and a decimal become a
// decimal. With a float, the result is a float, or text if a float would lose
// digits of a decimal.
func unionNumbers(a, b arrow.DataType) arrow.DataType {
	if arrow.IsFloating(a.ID()) || arrow.IsFloating(b.ID()) {
		if manyDigits(a) || manyDigits(b) {
			return arrow.BinaryTypes.String
		}
		return arrow.PrimitiveTypes.Float64
	}
	wholeA, scaleA := digitsOf(a)
	wholeB, scaleB := digitsOf(b)
	whole := max(wholeA, wholeB)
	scale := max(scaleA, scaleB, 0)
	switch {
	case whole+scale > 38:
		return arrow.BinaryTypes.String
	case whole <= 19 && arrow.IsInteger(a.ID()) && arrow.IsInteger(b.ID()):
		return arrow.PrimitiveTypes.Int64
	}
	return &arrow.Decimal128Type{Precision: whole + scale, Scale: scale}
}

// manyDigits reports whether values of t may have more digits than a float can hold.
func manyDigits(t arrow.DataType) bool {
	d, ok := t.(*arrow.Decimal128Type)
	return ok && d.Precision > 18
}

// unionTimes returns the finer unit for types with the same meaning, and text
// for all others.
func unionTimes(a, b arrow.DataType) arrow.DataType {
	switch {
	case Converts(a, b) == SomeValues:
		return b
	case Converts(b, a) == SomeValues:
		return a
	}
	return arrow.BinaryTypes.String
}

// unionNested computes the union of the child types of two lists, maps or structs.
func unionNested(a, b arrow.DataType) arrow.DataType {
	if a.ID() != b.ID() {
		return nil
	}
	switch a := a.(type) {
	case *arrow.ListType:
		if elem := Union(a.Elem(), b.(*arrow.ListType).Elem()); elem != nil {
			return arrow.ListOfField(arrow.Field{Name: "item", Type: elem, Nullable: true})
		}
	case *arrow.MapType:
		key := Union(a.KeyType(), b.(*arrow.MapType).KeyType())
		item := Union(a.ItemType(), b.(*arrow.MapType).ItemType())
		if key != nil && item != nil {
			return arrow.MapOf(key, item)
		}
	case *arrow.StructType:
		return unionStructs(a, b.(*arrow.StructType))
	}
	return nil
}

// unionStructs returns a struct with the fields of a, followed by the additional fields of b.
func unionStructs(a, b *arrow.StructType) arrow.DataType {
	fields := a.Fields()
	for _, f := range b.Fields() {
		at, ok := a.FieldIdx(f.Name)
		if !ok {
			fields = append(fields, f)
			continue
		}
		fields[at].Type = Union(fields[at].Type, f.Type)
		if fields[at].Type == nil {
			return nil
		}
	}
	return arrow.StructOf(fields...)
}
