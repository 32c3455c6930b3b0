package filter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/kern"
)

func TestAlternativesAgainstRows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 120))
	var rows []string
	for i := range 3000 {
		row := fmt.Sprintf(`{"a":%d,"b":%d,"s":"c%d"}`, random.IntN(9), random.IntN(1<<30), random.IntN(9))
		if i%7 == 0 {
			row = fmt.Sprintf(`{"b":%d}`, i)
		}
		rows = append(rows, row)
	}
	table := blocktest.FromJSON(t, "["+strings.Join(rows, ",")+"]", "a int32", "b int64", "s string")

	leaves := []string{
		"a = %d", "a <> %d", "NOT (a > %d)", "b < %d00000000", "s = 'c%d'", "s NOT LIKE '_%d'", "a + %d IS NULL",
	}
	var tree func(depth int) string
	tree = func(depth int) string {
		if depth == 0 {
			return fmt.Sprintf(leaves[random.IntN(len(leaves))], 1+random.IntN(8))
		}
		return "(" + tree(depth-1) + []string{" AND ", " OR "}[random.IntN(2)] + tree(random.IntN(depth)) + ")"
	}

	const trees = 200
	stored := 0
	for range trees {
		text := tree(3) + " OR " + tree(2)
		condition := table.Condition(t, text)
		s := filtered(t, table, &Filter{})
		masks := s.AllMasks()
		if !conjuncts(condition)[0].tryStored(s.Batch, masks) {
			continue
		}
		stored++
		want, err := condition.Eval(s.Batch, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := eval.Bits(kern.MaskWordsOf(masks)).Rows(s.N); !slices.Equal(got, want.Truth().Rows(s.N)) {
			t.Errorf("%s: %d rows pass; want %d", text, len(got), want.Truth().Count())
		}
	}
	if stored < trees/2 {
		t.Errorf("only %d of %d conditions ran on the stored columns", stored, trees)
	}
}
