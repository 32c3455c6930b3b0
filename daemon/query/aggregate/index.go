package aggregate

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
)

// FromZones computes count, min and max without GROUP BY keys from the zone maps of some rows, or returns nil.
func (p *Plan) FromZones(rows int, zone zoneReader) *Partial {
	part := p.blockPartial()
	for i, spec := range p.Aggs {
		if !spec.fromZone(part.aggs[i], rows, zone) {
			part.Release()
			return nil
		}
	}
	return part
}

// zoneReader returns the zone map of a column, if it is known.
type zoneReader = func(field int32) (index.Zone, bool)

// FromDistinct is like FromZones, and also computes count(DISTINCT). distinct returns each value of a column once, or
// nil if they are unknown.
func (p *Plan) FromDistinct(
	rows int, zone zoneReader, distinct func(*eval.ColNode) (*eval.Vec, error),
) (*Partial, error) {
	part := p.newPartial()
	for i, spec := range p.Aggs {
		if spec.fromZone(part.aggs[i], rows, zone) {
			continue
		}
		col, ok := spec.Arg.(*eval.ColNode)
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

// CanUseCounts reports whether the distinct values of a column and their row counts determine all groups.
func (p *Plan) CanUseCounts(col *eval.ColNode) bool {
	if len(p.Keys) > 1 || (len(p.Keys) == 1 && p.Keys[0] != eval.Node(col)) {
		return false
	}
	for _, a := range p.Aggs {
		arg, isCol := a.Arg.(*eval.ColNode)
		needsRows := !a.distinct && a.op != expr.Count && a.op != expr.Min && a.op != expr.Max
		if needsRows || (a.Arg != nil && (!isCol || arg.Field != col.Field)) {
			return false
		}
	}
	return true
}

// FromCounts returns the partial aggregation for a segment that has counts[i] rows with value i.
// CanUseCounts must be true.
func (p *Plan) FromCounts(groups *eval.Vec, counts []int64) *Partial {
	part := p.newPartial()
	var ids []int32 // nil: one group
	if len(p.Keys) > 0 {
		ids = eval.FirstRows(groups.N)
		part.groups.setKeys([]*eval.Vec{groups}, groups.N)
	}

	for i, a := range p.Aggs {
		part.aggs[i].grow(part.groups.n)
		count, ok := part.aggs[i].(*countAgg)
		if !ok { // min, max and count(DISTINCT) need each value once
			part.aggs[i].add(ids, groups.N, groups)
			continue
		}
		for row, n := range counts {
			if a.Arg == nil || !groups.Null(row) {
				count.counts[row*len(p.Keys)] += n // without keys there is one group
			}
		}
	}

	return part
}

// fromZone aggregates a block or segment from its zone maps alone, and reports whether that was possible.
func (s *Spec) fromZone(a aggregate, rows int, zone zoneReader) bool {
	if s.Arg == nil {
		a.add(nil, rows, nil)
		return true
	}

	col, ok := s.Arg.(*eval.ColNode)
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
