package aggregate

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// Query has the bound clauses of a grouped query. Keys and arguments read the columns of a block. The other
// clauses read a batch of groups, which has a column for each key, then for each aggregate, then for each derived key.
type Query struct {
	Keys    []eval.Node // GROUP BY
	Aggs    []*Spec
	Derived []eval.Node // GROUP BY keys that depend only on other keys, and are computed once for each group
	Having  eval.Node   // nil: all groups
	Order   []sorting.Key
	Window  int64 // LIMIT + OFFSET

	Thresholds Thresholds // zero: defaultThresholds
}

// Plan is a query with the state that all its runs share. It is safe for concurrent use.
type Plan struct {
	Query
	keyPlans  []keyPlan      // by key
	keyPacker *keyPacker     // nil without GROUP BY keys
	vectorAgg *vectorAggPlan // nil: not possible
}

// NewPlan chooses how a query packs its keys, and whether it can be vectorized.
func NewPlan(q Query) *Plan {
	p := &Plan{Query: q, keyPlans: eval.Convert(q.Keys, newKeyPlan)}
	p.keyPacker = newKeyPacker(p)
	p.vectorAgg = newVectorAggPlan(p)
	return p
}

// IsVectorized reports whether blocks with suitable encodings are aggregated under their masks.
func (p *Plan) IsVectorized() bool { return p.vectorAgg != nil }

// arguments evaluates the arguments of all aggregates. That of count(*) is nil.
func (p *Plan) arguments(s *filter.Selection) (args []*eval.Vec, err error) {
	args = make([]*eval.Vec, len(p.Aggs))
	for i, spec := range p.Aggs {
		if spec.Arg == nil {
			continue
		}
		args[i], err = s.Materialize(spec.Arg)
		if err != nil {
			return nil, err
		}
	}
	return args, nil
}

// addRows adds the selected rows to the state of an aggregate. ids has the group of each row.
func (spec *Spec) addRows(state aggregate, s *filter.Selection, ids []int32, groups int) (err error) {
	if coded, values := spec.codedValues(s, ids, groups); values != nil {
		state.add(coded, values.N, values)
		return nil
	}
	var v *eval.Vec
	switch {
	case spec.Arg == nil:
	case spec.distinct && eval.PhysicalOf(spec.Arg.Typ()) == eval.PhysicalStr: // the state refers to the strings
		v, err = s.Materialize(spec.Arg)
	default:
		v, err = spec.Arg.Eval(s.Batch, nil)
	}
	if err != nil {
		return err
	}
	state.add(ids, s.N, v)
	return nil
}

// aggregateMasks aggregates a block's selected rows on the vectorized fast path. It returns nil if that is not
// possible.
func (p *Plan) aggregateMasks(s *filter.Selection) *Partial {
	if p.vectorAgg == nil || s.Rows != nil {
		return nil
	}
	return aggregateVectors(p, s.Masked())
}

// groupsOf returns each selected row's group number, and adds groups for new keys. Without GROUP BY it returns nil: all
// rows are in group 0. It materializes the selection.
func (p *Plan) groupsOf(part *Partial, s *filter.Selection) (ids []int32, _ error) {
	if len(p.Keys) > 0 && s.Rows == nil {
		ids = codedGroups(p, part.groups, s.Masked())
	}
	s.Compact()
	if len(p.Keys) == 0 || ids != nil {
		return ids, nil
	}

	keys, err := rowKeysOf(p, s)
	if err != nil {
		return nil, err
	}
	return part.groups.number(keys, s.N, &s.Arena), nil
}
