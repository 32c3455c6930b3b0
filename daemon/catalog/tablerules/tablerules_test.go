package tablerules

import (
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestSortKeyText(t *testing.T) {
	s := &schema.Schema{ID: 1, Fields: []schema.Field{
		{ID: 1, Name: "a", Type: arrow.PrimitiveTypes.Int8}, {ID: 2, Name: "b desc", Type: arrow.PrimitiveTypes.Int8},
	}}
	for text, want := range map[string]schema.SortKey{
		"a":            {FieldID: 1},
		" A\tDESC ":    {FieldID: 1, Desc: true},
		"a asc":        {FieldID: 1},
		`"a" desc`:     {FieldID: 1, Desc: true},
		"b desc":       {FieldID: 2},
		`"b desc"`:     {FieldID: 2},
		"b desc desc":  {FieldID: 2, Desc: true},
		`"b desc" asc`: {FieldID: 2},
	} {
		if got, err := parseSortKey(s, text); err != nil || got != want {
			t.Errorf("sort key %q: got %v, %v; want %v", text, got, err, want)
		}
	}
}

func orders() *schema.Schema {
	return kit.Must(FirstSchema([]schema.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "note", Type: arrow.BinaryTypes.String},
		{Name: "day", Type: arrow.FixedWidthTypes.Date32},
	}))
}

func TestResolvedPolicyNamesItsTimeColumn(t *testing.T) {
	o := kit.Must(ResolveIndexes(orders(), wire.TableOptions{StoragePolicy: "cold"}))
	kit.WantEqual(t, "the policy", o.StoragePolicy, "cold; by day")
	kit.WantEqual(t, "after a rename", RenameIndexed(o, "day", "created").StoragePolicy, "cold; by created")
}

func TestDroppedColumnTakesItsIndexesAndChecks(t *testing.T) {
	o := wire.TableOptions{
		Lookup: []string{"id", "note"},
		Checks: []wire.Check{{Name: "c", Condition: expr.New(expr.IsNull, expr.Col("note"))}},
	}
	left := RenameIndexed(o, "note", "")
	if !slices.Equal(left.Lookup, []string{"id"}) || len(left.Checks) > 0 {
		t.Errorf("got %+v; want only the lookup key id", left)
	}
	kit.WantEqual(t, "the column of the original check", CheckedColumns(o.Checks[0])[0], "note")
}

func TestConditionFollowsOnlyWithItsMeaning(t *testing.T) {
	for _, c := range []struct {
		op       expr.Op
		from, to arrow.DataType
		follows  bool
	}{
		{expr.Lt, arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Float64, true},
		{expr.Lt, arrow.PrimitiveTypes.Int32, arrow.BinaryTypes.String, false},
		{expr.Eq, arrow.PrimitiveTypes.Int32, arrow.BinaryTypes.String, true},
		{expr.Eq, arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int32, true},
	} {
		column := expr.Col("level")
		if got := keepsMeaning(expr.New(c.op, column, expr.Str("5")), column, c.from, c.to); got != c.follows {
			t.Errorf("%v '5' from %s to %s: %v; want %v", c.op, c.from, c.to, got, c.follows)
		}
	}
}
