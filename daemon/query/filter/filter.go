package filter

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/kern"
)

// Filter is a condition, split at its ANDs. It is safe for concurrent use.
type Filter struct {
	conjuncts []*conjunct

	// PrefersMasks keeps the result of the last decoded condition as masks, which vectorized aggregation needs. It must
	// be set before the first block.
	PrefersMasks bool
}

// New splits a bound condition at its ANDs.
func New(condition eval.Node) *Filter {
	return &Filter{conjuncts: conjuncts(condition)}
}

// Apply reduces s to the rows in masks that pass the filter. Conditions that work on encoded columns cannot fail, so
// they run first, cheapest first. The remaining conditions run in query order, because an earlier condition may exclude
// rows for which a later condition raises an error. left is the number of rows in masks.
func (f *Filter) Apply(s *Selection, masks []kern.Mask, left int) error {
	s.done = eval.Cleared(s.done, len(f.conjuncts))
	done := s.done
	s.order = f.conjunctOrder(s.order[:0])
	for _, o := range s.order {
		if err := s.Ctx.Err(); err != nil {
			return err
		}
		c := f.conjuncts[o.nth]
		began := time.Now()
		if left > 0 && c.tryStored(s.Batch, masks) {
			before := left
			left = kern.CountMasks(masks)
			done[o.nth] = true
			c.stats.add(before, left, time.Since(began))
		}
	}

	for i, c := range f.conjuncts {
		if c.prefilter != nil && left > 0 && !done[i] && s.Ctx.Err() == nil {
			c.tryPrefilter(s.Batch, masks)
			left = kern.CountMasks(masks)
		}
	}

	if left < s.N {
		s.masks = masks
		s.left = left
	}

	if left == 0 || !slices.Contains(done, false) {
		return nil
	}

	s.Compact()
	return f.filterDecoded(s, done)
}

// ApplyDecoded is like Apply, for a compact selection.
func (f *Filter) ApplyDecoded(s *Selection) error {
	s.done = eval.Cleared(s.done, len(f.conjuncts))
	return f.filterDecoded(s, s.done)
}

// filterDecoded applies the conditions that are not done yet to a compact selection, in query order.
func (f *Filter) filterDecoded(s *Selection, done []bool) error {
	for i, c := range f.conjuncts {
		if done[i] || s.N == 0 {
			continue
		}
		began := time.Now()
		v, err := c.node.Eval(s.Batch, nil)
		if err != nil {
			return err
		}
		truth := v.Truth()
		passed := truth.Count()
		c.stats.add(s.N, passed, time.Since(began))
		done[i] = true
		switch {
		case passed == s.N:
		case f.PrefersMasks && s.Rows == nil && !slices.Contains(done, false):
			s.masks = s.masksOf(truth, s.N)
			s.left = passed
		default:
			s.Keep(truth.Rows(s.N))
		}
	}

	return nil
}

// conjunct is one of the conditions that WHERE combines with AND.
type conjunct struct {
	node  eval.Node
	slots []int           // batch slots of the columns used
	span  *valueRange     // a range of one column; else nil
	find  eval.TextSearch // a search for text in one column; else nil
	among *eval.AmongNode // a set of keys for one column; else nil
	joins bool            // it reads a small side
	stats passRate        // decides the order of conditions
	tried atomic.Pointer[triedTexts]

	alternatives [][]*conjunct // of an OR, each split at its ANDs; else nil

	prefilter   eval.TextSearch // excludes rows of one column that cannot match a pattern; else nil
	prefiltered passRate
}

// passRate measures the selectivity and cost of a condition: rows tried, rows passed and elapsed time. It is safe for
// concurrent use.
type passRate struct{ tried, passed, nanos atomic.Int64 }

func (r *passRate) add(tried, passed int, took time.Duration) {
	r.tried.Add(int64(tried))
	r.passed.Add(int64(passed))
	r.nanos.Add(int64(took))
}

// share returns the condition's selectivity, or 1/3 if it was never evaluated.
func (r *passRate) share() float64 {
	return (float64(r.passed.Load()) + 1) / (float64(r.tried.Load()) + 3)
}

// cost returns a filter condition's average nanoseconds per row. The initial guess counts as 1,024 measured rows, so
// that conditions can be ordered for the first block.
func (r *passRate) cost(guess float64) float64 {
	return (float64(r.nanos.Load()) + guess*kern.Vector) / float64(r.tried.Load()+kern.Vector)
}

// conjuncts splits a bound filter at its ANDs.
func conjuncts(filter eval.Node) []*conjunct {
	if all, ok := filter.(*eval.AllNode); ok {
		var out []*conjunct
		for _, arg := range all.Args {
			out = append(out, conjuncts(arg)...)
		}
		return out
	}
	return []*conjunct{{
		node:  filter,
		slots: eval.SlotsOf(filter),
		span:  spanOf(filter),
		find:  eval.SearchOf(filter),
		among: amongOf(filter),
		joins: eval.HasLookup(filter),

		alternatives: alternativesOf(filter),
		prefilter:    eval.PrefilterOf(filter),
	}}
}

// conjunctOrder appends the conditions to dst, ordered by the time needed to eliminate one row. A cheap range check may
// thus precede a more selective text search. This order is optimal for independent conditions.
func (f *Filter) conjunctOrder(dst []priced) []priced {
	for i, c := range f.conjuncts {
		dst = append(dst, priced{i, c.price()})
	}
	slices.SortStableFunc(dst, func(a, b priced) int { return cmp.Compare(a.price, b.price) })
	return dst
}

// priced is a filter condition's index with its cost per eliminated row.
type priced struct {
	nth   int
	price float64
}

// price returns the condition's cost per eliminated row, in nanoseconds.
func (c *conjunct) price() float64 { return c.stats.cost(c.guess()) / (1 - c.stats.share()) }

// guess estimates a filter condition's nanoseconds per row before any measurement.
func (c *conjunct) guess() float64 {
	switch {
	case c.span != nil:
		return 0.1
	case c.find != nil:
		return 8
	}
	return 1
}
