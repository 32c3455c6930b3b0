package lake

import (
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
)

// keyFilter returns the condition that a column has one of a join's keys.
type keyFilter func(column *expr.Expr) *expr.Expr

func inList(keys []*expr.Expr) keyFilter {
	return func(column *expr.Expr) *expr.Expr {
		if len(keys) == 0 {
			return expr.Lit(expr.Bool, "false")
		}
		return expr.New(expr.In, append([]*expr.Expr{column}, keys...)...)
	}
}

// keyList accumulates one column's join keys during a scan.
type keyList struct {
	limit int64 // rows

	rows     int64
	nulls    bool
	values   []int64      // of a signed integer column
	literals []*expr.Expr // of another column
	bytes    int          // of the literals
}

func (l *keyList) overflows() bool {
	return l.rows > l.limit || l.bytes > maxListedBytes
}

func (l *keyList) add(column arrow.Array) {
	l.rows += int64(column.Len())
	if l.overflows() {
		return
	}

	l.nulls = l.nulls || column.NullN() > 0
	switch c := column.(type) {
	case *array.Int64:
		appendKeys(l, c, c.Int64Values())
	case *array.Int32:
		appendKeys(l, c, c.Int32Values())
	case *array.Int16:
		appendKeys(l, c, c.Int16Values())
	case *array.Int8:
		appendKeys(l, c, c.Int8Values())
	default:
		l.addLiterals(column)
	}
}

func appendKeys[T int8 | int16 | int32 | int64](l *keyList, column arrow.Array, values []T) {
	for i, v := range values {
		if column.IsValid(i) {
			l.values = append(l.values, int64(v))
		}
	}
}

func (l *keyList) addLiterals(column arrow.Array) {
	for i := 0; i < column.Len() && !l.overflows(); i++ {
		if column.IsNull(i) {
			continue
		}
		literal := literalAt(column, i)
		l.literals = append(l.literals, literal)
		l.bytes += len(literal.Lit.Text)
	}
}

// filter returns the collected join keys as a list, a bitmap or a range. They must not overflow. isLookup says that
// each is expected to match one row.
func (l *keyList) filter(isLookup bool) keyFilter {
	if len(l.values) == 0 {
		return inList(l.literals)
	}

	first := slices.Min(l.values)
	last := slices.Max(l.values)
	isWide := uint64(last-first)/8 >= maxKeyBytes
	switch {
	case len(l.values) <= maxListedKeys && (isWide || isLookup):
		var literals []*expr.Expr
		for _, v := range l.values {
			literals = append(literals, integer(v))
		}
		return inList(literals)
	case isWide:
		return func(column *expr.Expr) *expr.Expr {
			return expr.New(expr.Between, column, integer(first), integer(last))
		}
	}

	set := expr.NewKeys(first, last)
	for _, v := range l.values {
		set.Add(v)
	}
	return func(column *expr.Expr) *expr.Expr {
		return &expr.Expr{Op: expr.Among, Args: []*expr.Expr{column}, Keys: set}
	}
}

func integer(v int64) *expr.Expr { return expr.Num(strconv.FormatInt(v, 10)) }
