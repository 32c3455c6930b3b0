package dialect

import (
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/value"
)

// typeOperands translates the constructs whose meaning depends on the type of an operand: length of bytea, and the difference of
// timestamps with time zone, which counts calendar days in DuckDB.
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
	if len(open) == 0 {
		return st, nil
	}
	types, err := e.typesOf(open, s)
	if err != nil {
		return st, err
	}

	typeOf := func(operand span) uint32 { return types[e.source(operand)] }
	for _, i := range constructs {
		switch operands := e.typedOperands(i, s); {
		case len(operands) == 1 && typeOf(operands[0]) == value.Bytea:
			e.set(i, "octet_length")
		case len(operands) == 2 && isElapsedTime(typeOf(operands[0]), typeOf(operands[1])):
			e.wrap(span{operands[0].start, operands[1].end}, "pg_elapsed(", ")")
			e.set(i, ",")
		}
	}
	return e.result(), nil
}

// typedOperands returns the operands whose types decide the meaning of token i, or nil.
func (o *outline) typedOperands(i int, s Session) []span {
	if o.Is(i, "length") && o.isCall(i) && o.inside(i+1).len() > 0 {
		return []span{o.inside(i + 1)}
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
	return (left == value.TimestampTZ || right == value.TimestampTZ) && slices.Contains(instants, left) && slices.Contains(instants, right)
}

// typesOf returns the types of expressions by their text, so that a select item and its copy in GROUP BY get the same
// translation. It infers them from coalesce(expression, $n).
func (o *outline) typesOf(expressions []span, s Session) (map[string]uint32, error) {
	probe := newEditor(o.Statement)
	first := o.Parameters()
	for n, e := range expressions {
		probe.wrap(e, "coalesce(", ", $"+strconv.Itoa(first+n+1)+")")
	}
	oids, err := s.Infer(probe.result())
	types := map[string]uint32{}
	for n, oid := range oids[min(first, len(oids)):] {
		if oid != 0 {
			types[o.source(expressions[n])] = oid
		}
	}
	return types, err
}

func (o *outline) source(s span) string { return o.Until(s.end).From(s.start).String() }
