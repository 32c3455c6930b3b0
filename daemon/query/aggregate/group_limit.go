package aggregate

import (
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// groupLimit applies LIMIT without ORDER BY while a query is still grouping. In
//
//	SELECT user_id, count(*) FROM clicks GROUP BY user_id LIMIT 10
//
// only the rows of any 10 users matter. Once these are chosen, workers drop the other rows, and a query without
// aggregates ends. A fragment of a distributed scan cannot do this, because other nodes would choose other groups.
//
// The nil groupLimit keeps all rows. It is safe for concurrent use.
type groupLimit struct {
	p      *Plan
	wanted atomic.Pointer[[]eval.VecKeys] // by key: its values in the chosen groups
}

// minGroupsPerResult is the ratio of groups to result rows from which dropping rows is faster than grouping them.
const minGroupsPerResult = 64

// PushDownLimit lets g skip the rows of groups beyond LIMIT, unless that could hide an error. It must be called before
// the first block, and only if the filter cannot fail.
func (g *Grouping) PushDownLimit() {
	p := g.p
	argMayFail := func(a *Spec) bool { return eval.MayFail(a.Arg) }
	mayFail := slices.ContainsFunc(p.Keys, eval.MayFail) || slices.ContainsFunc(p.Aggs, argMayFail)
	takesAnyGroups := len(p.Keys) > 0 && len(p.Order) == 0 && p.Having == nil && p.Derived == nil
	if takesAnyGroups && p.Window <= sorting.MaxTop && !mayFail {
		g.limit = &groupLimit{p: p}
	}
}

// isReached reports whether g has enough groups for the result, and further rows cannot change them.
func (l *groupLimit) isReached(g *groups) bool {
	return l != nil && len(l.p.Aggs) == 0 && int64(g.n) >= l.p.Window
}

// narrow chooses the groups of the result from g, if it has many and none are chosen yet.
func (l *groupLimit) narrow(g *groups) {
	if l == nil || l.isNarrowed() || int64(g.n) < minGroupsPerResult*l.p.Window {
		return
	}
	wanted := make([]eval.VecKeys, len(l.p.Keys))
	for i, v := range g.keysAt(eval.FirstRows(int(l.p.Window))) {
		wanted[i].Number(make([]int32, v.N), v, func(int) {})
	}
	l.wanted.CompareAndSwap(nil, &wanted)
}

func (l *groupLimit) isNarrowed() bool { return l != nil && l.wanted.Load() != nil }

// keepRows drops the rows with a key value that no chosen group has, and reports whether any row is left.
func (l *groupLimit) keepRows(s *filter.Selection) (some bool, _ error) {
	if !l.isNarrowed() {
		return true, nil
	}

	s.Compact()
	for i, key := range l.p.Keys {
		v, err := key.Eval(s.Batch, nil)
		if err != nil {
			return false, err
		}
		rows := l.wantedRows(i, v.Expand(), &s.Arena)
		if len(rows) == 0 {
			return false, nil
		}
		s.Keep(rows)
	}
	return true, nil
}

// completeGroups returns those of some groups from which keepRows has dropped no row.
func (l *groupLimit) completeGroups(g *groups, rows []int32) []int32 {
	if !l.isNarrowed() {
		return rows
	}
	kept := eval.FirstRows(len(rows))
	for i, v := range g.keysAt(rows) {
		kept = eval.Gather(kept, l.wantedRows(i, v.Pick(kept), nil))
	}
	return eval.Gather(rows, kept)
}

// wantedRows returns the rows in which key i has the value of a chosen group.
func (l *groupLimit) wantedRows(i int, v *eval.Vec, mem *eval.Arena) []int32 {
	ids := eval.Allocate[int32](mem, v.N)
	(*l.wanted.Load())[i].Find(ids, v)
	return rowsWhere(ids, func(id int32) bool { return id >= 0 })
}

// rowsWhere returns the indexes of the ids that satisfy keep.
func rowsWhere(ids []int32, keep func(id int32) bool) (rows []int32) {
	for row, id := range ids {
		if keep(id) {
			rows = append(rows, int32(row))
		}
	}
	return rows
}
