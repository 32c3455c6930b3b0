package scan

import (
	"slices"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// groupLimit applies LIMIT without ORDER BY while a query is still grouping. Groups are returned in order of first
// appearance, so in
//
//	SELECT user_id, count(*) FROM clicks GROUP BY user_id LIMIT 10
//
// only the rows of the first 10 users matter. Once these are known, workers drop the other rows, and a query without
// aggregates ends. A fragment of a distributed scan cannot do this, because other nodes may have seen other groups
// first.
//
// The nil groupLimit keeps all rows. It is safe for concurrent use.
type groupLimit struct {
	wanted atomic.Pointer[[]eval.VecKeys] // by key: its values in the result
}

// minGroupsPerResult is the ratio of groups to result rows from which dropping rows is faster than grouping them.
const minGroupsPerResult = 64

// newGroupLimit returns nil unless the query can skip rows without hiding an error.
func newGroupLimit(p *Plan) *groupLimit {
	mayFail := func(a *aggSpec) bool { return eval.MayFail(a.arg) }
	if len(p.keys) == 0 || len(p.order) > 0 || p.window() > maxTop || p.having != nil || p.derived != nil ||
		eval.MayFail(p.filter) || slices.ContainsFunc(p.keys, eval.MayFail) || slices.ContainsFunc(p.aggs, mayFail) {
		return nil
	}
	return &groupLimit{}
}

// update takes note of the groups merged so far. It reports whether the query needs more rows.
func (l *groupLimit) update(p *Plan, g *groups) bool {
	switch {
	case l == nil:
	case len(p.aggs) == 0:
		return int64(g.n) < p.window()
	case int64(g.n) >= minGroupsPerResult*p.window() && l.wanted.Load() == nil:
		wanted := make([]eval.VecKeys, len(p.keys))
		for i, v := range g.keysAt(firstRows(int(p.window()))) {
			wanted[i].Number(make([]int32, v.N), v, func(int) {})
		}
		l.wanted.Store(&wanted)
	}
	return true
}

// keepRows drops the rows with a key value that no result row has, and reports whether any row is left. The remaining
// rows may form additional groups, which come after the limit.
func (l *groupLimit) keepRows(p *Plan, s *selection) (some bool, _ error) {
	if l == nil || l.wanted.Load() == nil {
		return true, nil
	}

	s.materialize()
	for i, key := range p.keys {
		v, err := key.Eval(s.Batch, nil)
		if err != nil {
			return false, err
		}
		ids := eval.Allocate[int32](&s.scratch.arena, s.N)
		(*l.wanted.Load())[i].Find(ids, v.Expand())
		rows := rowsWhere(ids, func(id int32) bool { return id >= 0 })
		if len(rows) == 0 {
			return false, nil
		}
		s.keep(rows)
	}
	return true, nil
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
