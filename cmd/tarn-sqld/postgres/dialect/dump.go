package dialect

import (
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// These rules undo spellings of pg_dump that a default or a check cannot have.

// dumpedClock rewrites the default ('now'::text)::date as now()::date. Before version 10, PostgreSQL stored
// current_date and its relatives in that form.
func dumpedClock(t *translator, c *syntax.Cast) syntax.Node {
	inner, isCast := syntax.Unparen(c.X).(*syntax.Cast)
	isFromText := isCast && inner.Type.Name == "text"
	if !isFromText || !t.isInDefault() {
		return c
	}
	if text, _ := syntax.StringValue(inner.X); text == "now" {
		c.X = syntax.NewCall("now")
	}
	return c
}

// dumpedTextArray removes the outer cast from (ARRAY['a'::varchar, 'b'::varchar])::text[] in a check. That is the list
// of an IN on a varchar column.
func dumpedTextArray(t *translator, q *syntax.Quantified) syntax.Node {
	cast, isCast := syntax.Unparen(q.Array).(*syntax.Cast)
	isTextArray := isCast && cast.Type.Name == "text" && isArrayType(cast.Type)
	if !isTextArray || !t.isInCheck() {
		return q
	}
	list, isList := syntax.Unparen(cast.X).(*syntax.Array)
	if !isList {
		return q
	}
	for _, element := range list.Elements {
		if c, ok := element.(*syntax.Cast); !ok || pgfunc.InternalTypeName(c.Type) != "varchar" {
			return q
		}
	}
	q.Array = list
	return q
}
