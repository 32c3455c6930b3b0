package scan

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
)

// fromZones computes count, min and max without GROUP BY keys from the zone maps of some rows, or returns nil.
func (p *groupPlan) fromZones(rows int, zone zoneReader) *partial {
	part := p.blockPartial()
	for i, spec := range p.aggs {
		if !spec.fromZone(part.aggs[i], rows, zone) {
			part.release()
			return nil
		}
	}
	return part
}

// zoneReader returns the zone map of a column, if it is known.
type zoneReader = func(field int32) (index.Zone, bool)

// fromDistinct is like fromZones, and also computes count(DISTINCT). distinct returns each value of a column once, or
// nil if they are unknown.
func (p *groupPlan) fromDistinct(
	rows int, zone zoneReader, distinct func(*eval.ColNode) (*eval.Vec, error),
) (*partial, error) {
	part := p.newPartial()
	for i, spec := range p.aggs {
		if spec.fromZone(part.aggs[i], rows, zone) {
			continue
		}
		col, ok := spec.arg.(*eval.ColNode)
		if !ok || !spec.distinct {
			return nil, nil
		}

		values, err := distinct(col)
		if values == nil || err != nil {
			return nil, err
		}
		part.aggs[i].add(nil, values.N, values)
	}
	return part, nil
}

// canUseCounts reports whether the distinct values of a column and their row counts determine all groups.
func (p *groupPlan) canUseCounts(col *eval.ColNode) bool {
	if len(p.keys) > 1 || (len(p.keys) == 1 && p.keys[0] != eval.Node(col)) {
		return false
	}
	for _, a := range p.aggs {
		arg, isCol := a.arg.(*eval.ColNode)
		needsRows := !a.distinct && a.op != expr.Count && a.op != expr.Min && a.op != expr.Max
		if needsRows || (a.arg != nil && (!isCol || arg.Field != col.Field)) {
			return false
		}
	}
	return true
}

// fromCounts returns the partial aggregation for a segment that has counts[i] rows with value i.
// canUseCounts must be true.
func (p *groupPlan) fromCounts(groups *eval.Vec, counts []int64) *partial {
	part := p.newPartial()
	var ids []int32 // nil: one group
	if len(p.keys) > 0 {
		ids = eval.FirstRows(groups.N)
		part.groups.setKeys([]*eval.Vec{groups}, groups.N)
	}

	for i, a := range p.aggs {
		part.aggs[i].grow(part.groups.n)
		count, ok := part.aggs[i].(*countAgg)
		if !ok { // min, max and count(DISTINCT) need each value once
			part.aggs[i].add(ids, groups.N, groups)
			continue
		}
		for row, n := range counts {
			if a.arg == nil || !groups.Null(row) {
				count.counts[row*len(p.keys)] += n // without keys there is one group
			}
		}
	}

	return part
}

// fromZone aggregates a block or segment from its zone maps alone, and reports whether that was possible.
func (s *aggSpec) fromZone(a aggregate, rows int, zone zoneReader) bool {
	if s.arg == nil {
		a.add(nil, rows, nil)
		return true
	}

	col, ok := s.arg.(*eval.ColNode)
	if !ok || s.distinct {
		return false
	}

	z, ok := zone(col.Field)
	if !ok || z.Rows != int64(rows) { // the zone map includes deleted rows
		return false
	}

	switch s.op {
	case expr.Count:
		a.add(nil, int(z.Rows-z.Nulls), nil)
		return true
	case expr.Min:
		return addBound(a, col.T, z, z.Min, z.MinExact)
	case expr.Max:
		return addBound(a, col.T, z, z.Max, z.MaxExact)
	}

	return false
}

func addBound(a aggregate, t arrow.DataType, z index.Zone, key []byte, exact bool) bool {
	if z.Nulls == z.Rows {
		return true
	}
	if !exact || key == nil {
		return false
	}
	v, ok := eval.VecOfKeys(t, [][]byte{key})
	if ok {
		a.add(nil, 1, v)
	}
	return ok
}
