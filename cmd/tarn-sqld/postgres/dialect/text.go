package dialect

import (
	"slices"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A value that becomes text must get PostgreSQL's format. Only the types whose formats differ are translated, so that
// the node's engine can compute the others:
//
//	id::text || price_float   →   id::text || pg_text(price_float)

// hasPlainText reports whether the casts of a type to text are the same in both systems. A numeric without a
// precision would get trailing zeros.
func hasPlainText(oid uint32) bool {
	return numberType(oid) == value.Int8 ||
		slices.Contains([]uint32{value.Text, value.Bool, value.Time, value.UUID}, oid)
}

// asText returns pg_text(x) if x may need it. A probe also finds the type json for rows and nested arrays.
func (t *translator) asText(x syntax.Expr, oid uint32) syntax.Expr {
	if rewrite.Is[*syntax.Row](syntax.Unparen(x)) { // a probe takes it for text
		return syntax.NewCall("pg_text", x)
	}
	_, isEvident := t.evidentType(x)
	if hasPlainText(oid) || (isEvident && (oid == 0 || oid == value.JSON)) {
		return x
	}
	if oid == 0 {
		return syntax.NewCall("pg_cast_text", x)
	}
	if isInstant(oid) { // the node's engine has this function
		return syntax.NewCall("pg_time_text", x)
	}
	return syntax.NewCall("pg_text", x)
}

// castToText translates the operand of a cast to text.
func castToText(t *translator, c *syntax.Cast) syntax.Node {
	if typeOID(c.Type) != value.Text || c.Style == syntax.CastTry || isNull(c.X) || isString(c.X) {
		return c
	}
	return t.withQueryTypes([]syntax.Expr{c.X}, func(types []uint32) syntax.Node {
		c.X = t.asText(c.X, types[0])
		return c
	})
}

// castToTextArray translates the operand of a cast to text[].
func castToTextArray(t *translator, c *syntax.Cast) syntax.Node {
	list, isList := c.X.(*syntax.Array)
	isComputed := func(x syntax.Expr) bool { return !isString(x) && !isNull(x) }
	if !isArrayType(c.Type) || inputOID(c.Type) != value.Text ||
		(isList && !slices.ContainsFunc(list.Elements, isComputed)) {
		return c
	}
	return t.withQueryTypes([]syntax.Expr{c.X}, func(types []uint32) syntax.Node {
		for _, element := range []uint32{
			value.Float4, value.Float8, value.Numeric, value.Bytea,
			value.Interval, value.Date, value.Timestamp, value.TimestampTZ,
		} {
			if types[0] == value.ArrayOf(element) {
				c.X = syntax.NewCall("pg_texts", c.X)
			}
		}
		c.X = t.guarded(c.X, types[0], formattedTypes)
		return c
	})
}

// concatArguments translates the arguments of concat and concat_ws. Unlike a cast, these write true as t.
func concatArguments(t *translator, c *syntax.Call) syntax.Node {
	if !c.Name.Is("concat", "concat_ws") || expandsToColumns(c) {
		return c
	}
	return t.withQueryTypes(c.Args, func(types []uint32) syntax.Node {
		for i, x := range c.Args {
			c.Args[i] = t.asText(x, types[i])
			if types[i] == value.Bool || (types[i] == 0 && c.Args[i] != x) {
				c.Args[i] = syntax.NewCall("pg_text", x)
			}
		}
		return c
	})
}

// concatenation translates || for arrays, for jsonb from a subquery, and for values that become text.
func concatenation(t *translator, b *syntax.Binary) syntax.Node {
	if b.Op != "||" {
		return b
	}
	hasJSONOperand := t.isJSON(b.Left) || t.isJSON(b.Right)
	if hasJSONOperand || !t.isEvaluated() {
		return b
	}
	if t.isKnownArray(b.Left) {
		t.arrayOperands[b] = &b.Left
	} else if t.isKnownArray(b.Right) {
		t.arrayOperands[b] = &b.Right
	}

	return t.withOperandTypes(b, func(types []uint32) syntax.Node {
		isText := func(x syntax.Expr, oid uint32) bool { return oid == value.Text && !rewrite.Is[*syntax.Param](x) }
		hasText := isText(b.Left, types[0]) || isText(b.Right, types[1])
		joinsDocuments := types[0] == value.JSON && types[1] == value.JSON && t.computesJSON()
		switch {
		case slices.ContainsFunc(types, value.IsArray):
			return syntax.NewCall("pg_array_cat", asArray(b.Left, types[0]), asArray(b.Right, types[1]))
		case joinsDocuments:
			return syntax.NewCall(jsonMacros[b.Op], b.Left, b.Right)
		}

		for i, operand := range []*syntax.Expr{&b.Left, &b.Right} {
			mayBeContainer := types[i] == 0 || types[i] == value.Bytea || types[i] == value.JSON
			if !mayBeContainer || (hasText && types[i] != 0) {
				*operand = t.asText(*operand, types[i])
			}
		}
		return t.guardOperands(b, types, formattedTypes+"|"+arrayTypes)
	})
}

// asArray returns ARRAY[x] for an element, and other operands of || unchanged.
func asArray(x syntax.Expr, oid uint32) syntax.Expr {
	isUntyped := oid == 0 || (oid == value.Text && rewrite.Is[*syntax.Param](x))
	if value.IsArray(oid) || oid == value.JSON || (isUntyped && literalOf(x, syntax.NumberLiteral) == nil) {
		return x
	}
	return &syntax.Array{Keyword: true, Elements: []syntax.Expr{x}}
}
