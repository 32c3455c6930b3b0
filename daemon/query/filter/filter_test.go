package filter

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// filtered returns the rows of the table's first block that pass f.
func filtered(t *testing.T, table *blocktest.Table, f *Filter) *Selection {
	t.Helper()
	s := new(Selection)
	s.Begin(t.Context(), table.Reader.BlockRows(0), len(table.Schema.Fields))
	table.Read(t, 0, s.Batch)
	if err := f.Apply(s, s.AllMasks(), s.N); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestConditionOrder checks that conditions are ordered by the rows they remove for their
// time, not by rows alone.
func TestConditionOrder(t *testing.T) {
	block := blocktest.FromJSON(t, `[{"k":1,"s":"ab"}]`, "k int32", "s string")
	type seen struct {
		tried, passed int
		took          time.Duration
	}
	const rows = 1 << 20
	for _, c := range []struct {
		name        string
		text, span  seen
		wantedFirst string
	}{
		{"nothing is known: the range is taken to be cheap", seen{}, seen{}, "k"},
		{
			"the text throws out more, the range in a hundredth of the time",
			seen{rows, rows / 1000, 10 * time.Millisecond}, seen{rows, rows / 10, 100 * time.Microsecond}, "k",
		},
		{
			"the range throws out next to nothing", seen{rows, rows / 1000, 10 * time.Millisecond},
			seen{rows, rows - 100, 100 * time.Microsecond}, "s",
		},
		{
			"one takes as long as the other", seen{rows, rows / 1000, time.Millisecond},
			seen{rows, rows / 2, time.Millisecond}, "s",
		},
	} {
		f := New(block.Condition(t, "s LIKE '%b%' AND k < 500"))
		for _, cond := range f.conjuncts {
			known := c.span
			if cond.find != nil {
				known = c.text
			}
			cond.stats.add(known.tried, known.passed, known.took)
		}
		first := f.conjuncts[f.conjunctOrder(nil)[0].nth]
		if got := block.Schema.Fields[first.slots[0]].Name; got != c.wantedFirst {
			t.Errorf("%s: the condition on %s goes first; want that on %s", c.name, got, c.wantedFirst)
		}
	}
}

// TestConditionTimes checks that the time of each condition is measured.
func TestConditionTimes(t *testing.T) {
	block := blocktest.FromJSON(t, `[{"k":1,"s":"ab"},{"k":2,"s":"cb"},{"k":900,"s":"b"}]`, "k int32", "s string")
	f := New(block.Condition(t, "s LIKE '%b%' AND k < 500 AND k % 2 = 0"))
	if s := filtered(t, block, f); s.Selected() != 1 || s.RowOf(0) != 1 {
		t.Errorf("the rows %v have passed; want row 1", s.Rows)
	}
	for i, c := range f.conjuncts {
		if c.stats.tried.Load() == 0 || c.stats.nanos.Load() == 0 {
			t.Errorf("condition %d: %d rows tried in %d ns", i, c.stats.tried.Load(), c.stats.nanos.Load())
		}
	}
}

// TestStoredTextSearches compares searches and prefilters on stored text with the same conditions on computed text.
func TestStoredTextSearches(t *testing.T) {
	table := blocktest.New(t, "msg string")
	words := []string{"GET /api/items/", "Timeout to shard ", "cache miss ", "panic: ", "fatal "}
	b := array.NewRecordBuilder(eval.Mem, table.Schema.Arrow())
	for i := range 3000 {
		if i%13 == 0 {
			b.Field(0).AppendNull()
		} else {
			b.Field(0).(*array.StringBuilder).Append(fmt.Sprint(words[i%5], i*7919, words[i%7%3]))
		}
	}
	table.Write(t, b.NewRecordBatch())

	for condition, how := range map[string]string{
		`msg NOT LIKE '%cache%'`:                         "search",
		`msg LIKE 'panic%' OR contains(msg, 'shard')`:    "search",
		`NOT (msg LIKE '%/' OR msg LIKE '%fatal%')`:      "search",
		`msg LIKE '%panic%7_ca%'`:                        "prefilter",
		`regexp_matches(msg, '(panic: |fatal 7)[0-4]+')`: "prefilter",
		`NOT regexp_matches(msg, 'panic|fatal')`:         "decoded",
		`regexp_matches(msg, '^$|panic')`:                "decoded",
		`regexp_matches(msg, '(?i)TIMEOUT to')`:          "decoded",
		`lower(msg) LIKE '%timeout to%'`:                 "decoded",
	} {
		computed := strings.ReplaceAll("("+condition+")", "msg", "substr(msg, 1)") + " AND msg IS NOT NULL"
		want := filtered(t, table, New(table.Condition(t, computed)))
		f := New(table.Condition(t, condition))
		got := filtered(t, table, f)
		if want.Selected() == 0 || !slices.Equal(got.Bitmap(), want.Bitmap()) {
			t.Errorf("%s: got %d rows; want %d", condition, got.Selected(), want.Selected())
		}

		c := f.conjuncts[0]
		if (c.find != nil) != (how == "search") || (c.prefiltered.tried.Load() > 0) != (how == "prefilter") {
			t.Errorf("%s was not evaluated as %q", condition, how)
		}
	}
}
