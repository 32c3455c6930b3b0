package scan

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// groupQuery has the bound clauses of a grouped query. Keys and arguments read the columns of a block. The other
// clauses read a batch of groups, which has a column for each key, then for each aggregate, then for each derived key.
type groupQuery struct {
	keys    []eval.Node // GROUP BY
	aggs    []*aggSpec
	derived []eval.Node // GROUP BY keys that depend only on other keys, and are computed once for each group
	having  eval.Node   // nil: all groups
	order   []sorting.Key
	window  int64 // LIMIT + OFFSET

	thresholds groupThresholds // zero: defaultThresholds
}

// groupPlan is a query with the state that all its runs share. It is safe for concurrent use.
type groupPlan struct {
	groupQuery
	keyPlans  []keyPlan      // by key
	keyPacker *keyPacker     // nil without GROUP BY keys
	vectorAgg *vectorAggPlan // nil: not possible
}

// newGroupPlan chooses how a query packs its keys, and whether it can be vectorized.
func newGroupPlan(q groupQuery) *groupPlan {
	p := &groupPlan{groupQuery: q, keyPlans: eval.Convert(q.keys, newKeyPlan)}
	p.keyPacker = newKeyPacker(p)
	p.vectorAgg = newVectorAggPlan(p)
	return p
}

// isVectorized reports whether blocks with suitable encodings are aggregated under their masks.
func (p *groupPlan) isVectorized() bool { return p.vectorAgg != nil }

// arguments evaluates the arguments of all aggregates. That of count(*) is nil.
func (p *groupPlan) arguments(s *filter.Selection) (args []*eval.Vec, err error) {
	args = make([]*eval.Vec, len(p.aggs))
	for i, spec := range p.aggs {
		if spec.arg == nil {
			continue
		}
		args[i], err = s.Materialize(spec.arg)
		if err != nil {
			return nil, err
		}
	}
	return args, nil
}

// addRows adds the selected rows to the state of an aggregate. ids has the group of each row.
func (spec *aggSpec) addRows(state aggregate, s *filter.Selection, ids []int32, groups int) (err error) {
	if coded, values := spec.codedValues(s, ids, groups); values != nil {
		state.add(coded, values.N, values)
		return nil
	}
	var v *eval.Vec
	switch {
	case spec.arg == nil:
	case spec.distinct && eval.PhysicalOf(spec.arg.Typ()) == eval.PhysicalStr: // the state refers to the strings
		v, err = s.Materialize(spec.arg)
	default:
		v, err = spec.arg.Eval(s.Batch, nil)
	}
	if err != nil {
		return err
	}
	state.add(ids, s.N, v)
	return nil
}

// aggregateMasks aggregates a block's selected rows on the vectorized fast path. It returns nil if that is not
// possible.
func (p *groupPlan) aggregateMasks(s *filter.Selection) *partial {
	if p.vectorAgg == nil || s.Rows != nil {
		return nil
	}
	return aggregateVectors(p, s.Masked())
}

// groupsOf returns each selected row's group number, and adds groups for new keys. Without GROUP BY it returns nil: all
// rows are in group 0. It materializes the selection.
func (p *groupPlan) groupsOf(part *partial, s *filter.Selection) (ids []int32, _ error) {
	if len(p.keys) > 0 && s.Rows == nil {
		ids = codedGroups(p, part.groups, s.Masked())
	}
	s.Compact()
	if len(p.keys) == 0 || ids != nil {
		return ids, nil
	}

	keys, err := rowKeysOf(p, s)
	if err != nil {
		return nil, err
	}
	return part.groups.number(keys, s.N, &s.Arena), nil
}
