package source

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

// isEpoch reports whether the values of a type are epoch times for a column of type t.
func (w widener) isEpoch(t, values arrow.DataType) bool {
	return w.hasEpochUnit && t.ID() == arrow.TIMESTAMP && convert.IsNumber(values)
}

// changesKind reports whether a cast to t gives values another kind, at any depth, as from "17" to 17.
func (w widener) changesKind(t, values arrow.DataType) bool {
	switch {
	case values == nil, values.ID() == arrow.NULL, schema.IsJSON(t), w.isEpoch(t, values):
		return false
	case !isNestedType(t) || t.ID() != values.ID():
		return schema.IsJSON(values) || kindOf(t) != kindOf(values)
	}
	for i, f := range t.(arrow.NestedType).Fields() {
		if w.changesKind(f.Type, childType(values, i, f.Name)) {
			return true
		}
	}
	return false
}

// forMisfit widens t, a result of forType, for one value of the declared type. Only the fields change whose values do
// not fit, so a DOUBLE stays one until a BIGINT is not exact in it.
func (w widener) forMisfit(t, declared arrow.DataType, n Node) arrow.DataType {
	switch {
	case n.IsNull(), declared == nil, schema.Dimensions(t) > 0:
		return t
	case isNestedType(t) && t.ID() == declared.ID():
		return w.forNestedMisfit(t, declared, n)
	case declared == transcode.AnyDecimal && t.ID() == arrow.DECIMAL128:
		return w.forDecimal(t, n.Text())
	case isNestedType(t), isNestedType(declared), !isInexact(t, declared, n.Text()):
		return t
	}
	return w.conflict(t)
}

// forDecimal widens the decimal type t for a number.
func (w widener) forDecimal(t arrow.DataType, text []byte) arrow.DataType {
	holds := func(t arrow.DataType) bool { return parses(numberRules(t), t, text) }
	if holds(t) {
		return t
	}
	w.avoidsDouble = true // later values may have any number of digits
	return w.forScalar(t, narrowestDecimal(text), text, holds, 1)
}

// forNestedMisfit is forMisfit for two lists, maps or structs.
func (w widener) forNestedMisfit(t, declared arrow.DataType, n Node) arrow.DataType {
	switch t := t.(type) {
	case *arrow.ListType:
		element := t.Elem()
		for e := range n.Elements {
			element = w.forMisfit(element, declaredChild(declared, "item"), e)
		}
		return withElement(t, element)
	case *arrow.MapType:
		item := t.ItemType()
		declared = declaredChild(declared, "value")
		for _, member := range n.Members {
			item = w.forMisfit(item, declared, member)
		}
		for entry := range n.Elements {
			item = w.forMisfit(item, declared, entry.Get("value"))
		}
		if item == t.ItemType() {
			return t
		}
		return arrow.MapOf(t.KeyType(), item)
	}

	wider := t.(*arrow.StructType)
	for key, member := range n.Members {
		if at, exists := wider.FieldIdx(string(key)); exists {
			field := w.forMisfit(wider.Field(at).Type, declaredChild(declared, string(key)), member)
			wider = withFieldType(wider, at, field)
		}
	}
	return wider
}

// isInexact reports whether a text is a valid value of its declared type, but not of the related type t: a number, a
// time, or bytes that are not UTF-8.
func isInexact(t, declared arrow.DataType, text []byte) bool {
	exactness := schema.Converts(declared, t)
	areNumbers := convert.IsNumber(t) && convert.IsNumber(declared)
	areBytes := t.ID() == arrow.STRING && declared.ID() == arrow.BINARY
	areRelated := areNumbers || areBytes || (exactness == schema.SomeValues && !schema.IsJSON(t))
	if exactness == schema.AllValues || !areRelated {
		return false
	}

	v, err := convert.Load.Parser(declared)(stringView(text))
	if err != nil {
		return false
	}
	cast := convert.Load.Func(declared, t)
	if cast == nil {
		return true
	}
	_, err = cast(v)
	return err != nil
}
