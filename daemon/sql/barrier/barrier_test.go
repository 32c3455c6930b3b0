package barrier

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestConditionsBelowTheBarrier(t *testing.T) {
	of := func(op index.PredOp, args ...*index.Pred) *index.Pred { return &index.Pred{Op: op, Args: args} }
	a := &index.Pred{Op: index.Eq, Field: 1, Keys: [][]byte{[]byte("x")}}
	b := &index.Pred{Op: index.Within, Field: 2, Keys: [][]byte{[]byte("x"), {0xff}}}
	both := of(index.And, a, b)
	for _, test := range []struct {
		plain  []int
		filter *index.Pred
		want   string
	}{
		{[]int{0, 1}, both, "c1 = $1 AND c2 >= $2"},
		{[]int{0, 1}, of(index.Or, a, of(index.Opaque)), ""},
		{[]int{0, 1}, of(index.Not, both), ""},
		{[]int{0, 1}, of(index.Not, of(index.Or, b, a)), "NOT c1 = $1"},
		{[]int{1}, both, "c2 >= $1"},
		{nil, both, ""},
	} {
		v := View{
			Query:  "SELECT a, b FROM t",
			Fields: []schema.Field{{ID: 1, Type: arrow.BinaryTypes.String}, {ID: 2, Type: arrow.BinaryTypes.String}},
			Plain:  test.plain,
		}
		query, parameters, err := v.Select(v.Fields, test.filter)
		_, got, _ := strings.Cut(query, " WHERE ")
		if err != nil || got != test.want || len(parameters) != strings.Count(got, "$") {
			t.Errorf("got %s with %v, %v; want the condition %q", query, parameters, err, test.want)
		}
	}
}
