package dialect

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// typeOperands translates the constructs whose meaning depends on the type of an operand: length of bytea; greatest and
// least of intervals, which DuckDB compares by months first; and the difference of timestamps with time zone, which
// counts calendar days there.
func typeOperands(st syntax.Statement, s Session) (syntax.Statement, error) {
	e := newEditor(st)
	var constructs []int
	var open []span
	for i := range st.Tokens {
		if operands := e.typedOperands(i, s); operands != nil {
			constructs = append(constructs, i)
			open = append(open, operands...)
		}
	}
	types, err := e.typesOf(open, s)
	if err != nil {
		return st, err
	}

	typeOf := func(operand span) uint32 { return types[e.source(operand)] }
	for _, i := range constructs {
		switch operands := e.typedOperands(i, s); {
		case e.Is(i, "length") && typeOf(operands[0]) == value.Bytea:
			e.set(i, "octet_length")
		case extremes[e.keyword(i)] != "" &&
			slices.ContainsFunc(operands, func(s span) bool { return typeOf(s) == value.Interval }):
			e.set(i, extremes[e.keyword(i)])
			e.wrap(e.inside(i+1), "[", "]::interval[]")
		case e.IsSymbol(i, "-") && isElapsedTime(typeOf(operands[0]), typeOf(operands[1])):
			e.wrap(span{operands[0].start, operands[1].end}, "pg_elapsed(", ")")
			e.set(i, ",")
		}
	}
	return e.result(), nil
}

var extremes = map[string]string{"greatest": "list_max", "least": "list_min"}

// typedOperands returns the operands whose types decide the meaning of token i, or nil.
func (o *outline) typedOperands(i int, s Session) []span {
	if o.isOneOf(i, "length", "greatest", "least") && o.isCall(i) && o.inside(i+1).len() > 0 {
		return o.split(o.inside(i+1), ",")
	}
	if !o.IsSymbol(i, "-") || s.IsUTC {
		return nil
	}
	left := o.chainUpTo(i)
	right := o.termFrom(i + 1)
	if o.isAtTimeZone(right.end) {
		right.end = o.termFrom(right.end + 3).end
	}
	if left.len() == 0 || right.len() == 0 || o.isKind(right.start, syntax.Number) || o.Is(right.start, "interval") {
		return nil
	}
	return []span{left, right}
}

func isElapsedTime(left, right uint32) bool {
	instants := []uint32{value.Date, value.Timestamp, value.TimestampTZ}
	return (left == value.TimestampTZ || right == value.TimestampTZ) && slices.Contains(instants, left) &&
		slices.Contains(instants, right)
}

// typesOf returns the types of expressions by their text, so that a select item and its copy in GROUP BY get the same
// translation. Types that are not evident are inferred from coalesce(expression, $n).
func (o *outline) typesOf(expressions []span, s Session) (map[string]uint32, error) {
	types := map[string]uint32{}
	columns := sync.OnceValue(func() map[string]uint32 { return o.columnTypes(s) })
	probe := newEditor(o.Statement)
	first := o.Parameters()
	var open []span
	for _, e := range expressions {
		if p := o.parameter(e, s.Parameters); p != nil {
			types[o.source(e)] = value.TypeOf(p.DataType()).OID
			continue
		}
		if oid, ok := o.evidentType(o.bare(e), columns); ok {
			types[o.source(e)] = oid
			continue
		}
		open = append(open, e)
		probe.wrap(e, "coalesce(", ", $"+strconv.Itoa(first+len(open))+")")
	}
	if len(open) == 0 {
		return types, nil
	}

	oids, err := s.Infer(probe.result())
	for n, oid := range oids[min(first, len(oids)):] {
		types[o.source(open[n])] = cmp.Or(types[o.source(open[n])], oid)
	}
	return types, err
}

// evidentType returns the type of a column, a constant or a cast. It is 0 if no translation depends on it.
func (o *outline) evidentType(s span, columns func() map[string]uint32) (oid uint32, ok bool) {
	switch {
	case s.len() == 0 || o.termFrom(s.start) != s:
		return 0, s.len() == 0
	case o.isColumn(s) && !o.Is(s.start, "null"):
		oid = columns()[o.referencedName(s)]
		return oid, oid != 0
	case o.isKind(s.start, syntax.Hex) && s.len() == 1:
		return value.Bytea, true
	case o.Is(s.start, "now") && s.len() == 3:
		return value.TimestampTZ, true
	case o.IsSymbol(s.end-2, "::"):
		return namedTypes[o.internalTypeName(s.end-1)], true
	case s.len() == 2 && o.isKind(s.end-1, syntax.Text):
		return namedTypes[o.internalTypeName(s.start)], true
	}
	return 0, s.len() == 1
}

// columnTypes returns the types of the table columns whose names are not column aliases, too.
func (o *outline) columnTypes(s Session) map[string]uint32 {
	types := maps.Clone(s.Columns())
	endsTable := map[int]bool{}
	for _, t := range o.Tables() {
		endsTable[t.End] = true
	}
	for i := range o.Tokens {
		isAlias := (o.Is(i-1, "as") && !endsTable[i-1]) ||
			(o.termUpTo(i).len() > 0 && o.termFrom(i).len() > 0 && !endsTable[i])
		if !o.isName(i) || !isAlias {
			continue
		}
		name := o.referencedName(span{i, i + 1})
		aliased := o.termUpTo(i - 1)
		if !o.isColumn(aliased) || o.referencedName(aliased) != name || o.chainUpTo(i-1) != aliased {
			delete(types, name)
		}
	}
	return types
}

func (o *outline) source(s span) string { return o.Until(s.end).From(s.start).String() }
