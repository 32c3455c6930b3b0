package scan

import (
	"bytes"
	"iter"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// mergeGroups merges all blocks' partial aggregations into one. It calls each, which may be nil, after every block.
func (p *Plan) mergeGroups(results iter.Seq2[*blockResult, error], b *quota.Query, each func(*partial, *blockResult)) (*partial, error) {
	total := p.newPartial()
	held := int64(0)
	for result, err := range results {
		if err != nil {
			return nil, err
		}
		most := result.part.Bytes() // if all its groups are new
		if err := b.Take(most, forGroups); err != nil {
			return nil, err
		}
		total.merge(result.part)
		now := total.Bytes() + p.keyPacker.Bytes()
		if err := b.Take(now-held-most, forGroups); err != nil {
			return nil, err
		}
		held = now
		if each != nil {
			each(total, result)
		}
		result.part.release()
	}

	return total, nil
}

// forGroups is the clause that out-of-memory errors name for grouping.
const forGroups = "GROUP BY and DISTINCT"

// valuesBytes estimates the memory of all aggregate results as columns.
func valuesBytes(p *Plan, groups int) (n int64) {
	for _, a := range p.aggs {
		n += valueBytes(a.out) * int64(groups)
	}
	return n
}

// keyBytes estimates the memory for decoding the groups' GROUP BY keys from packed integers to columns.
func keyBytes(p *Plan, groups int) (n int64) {
	const packed = 8
	const digit = 8 + 4 // the raw digit and its value number
	for _, k := range p.keys {
		n += (digit + valueBytes(k.Typ())) * int64(groups)
	}
	return n + packed*int64(groups)
}

// runGrouped finishes a grouped query: it merges all blocks' partial aggregations, applies HAVING and ORDER BY, and writes the
// result.
func (p *Plan) runGrouped(results iter.Seq2[*blockResult, error], w *writer) error {
	total, err := p.mergeGroups(results, w.budget, nil)
	if err != nil {
		return err
	}

	rows, err := p.groupRows(total, w.budget)
	if err != nil {
		return err
	}

	s := &sorter{window: p.window(), budget: w.budget}
	for part := range rows.Chunks(min(groupChunk, p.opts.SliceRows)) {
		if err := w.budget.Err(); err != nil {
			return err
		}
		out, err := p.groupBlockResult(part)
		if err != nil {
			return err
		}
		if len(p.order) == 0 {
			err = w.write(out.arrays, out.n)
		} else {
			err = s.add(out)
		}
		if err != nil {
			return err
		}
	}

	return s.emit(w)
}

// groupChunk is how many groups are converted to output rows at a time.
const groupChunk = 64 << 10

// groupBlockResult returns the output rows of some groups, except the rows that ORDER BY and LIMIT exclude.
func (p *Plan) groupBlockResult(rows *eval.Batch) (out *blockResult, err error) {
	out = &blockResult{}
	out.keys, err = sortKeys(p, rows)
	if err != nil {
		return nil, err
	}
	if len(p.order) > 0 && int64(rows.N) > p.window() {
		top := smallest(out.keys, int(p.window()))
		rows = rows.Take(top)
		out.keys = eval.Convert(eval.Gather(out.keys, top), bytes.Clone)
	}
	out.n = rows.N
	out.arrays, err = p.project(rows)
	out.measure()
	return out, err
}

// groupRows returns groups as rows, with a column for each key and each aggregate. It omits the groups that HAVING excludes,
// and most groups that ORDER BY with LIMIT excludes.
func (p *Plan) groupRows(total *partial, b *quota.Query) (*eval.Batch, error) {
	if err := b.Take(valuesBytes(p, total.groups.n), forGroups); err != nil {
		return nil, err
	}

	values := make([]eval.Column, len(total.aggs))
	for i, a := range total.aggs {
		v, err := a.result()
		if err != nil {
			return nil, err
		}
		values[i].Vec = v
	}

	if rows := p.topByAggregate(values, total.groups.n); rows != nil {
		return &eval.Batch{N: len(rows), Cols: append(columnsOf(total.groups.keysAt(rows)), (&eval.Batch{N: total.groups.n, Cols: values}).Take(rows).Cols...)}, nil
	}

	if err := b.Take(keyBytes(p, total.groups.n), forGroups); err != nil {
		return nil, err
	}
	out := &eval.Batch{N: total.groups.n, Cols: append(columnsOf(total.groups.keyVecs()), values...)}
	if p.having != nil {
		v, err := p.having.Eval(out, nil)
		if err != nil {
			return nil, err
		}
		out = out.Take(v.Truth().Rows(out.N))
	}
	if k := p.topKey; k != nil && k.col != nil && int64(out.N) > p.window() {
		out = out.Take(p.topRows(out.Cols[k.col.Slot].Vec))
	}
	return out, nil
}

func columnsOf(vecs []*eval.Vec) []eval.Column {
	return eval.Convert(vecs, func(v *eval.Vec) eval.Column { return eval.Column{Vec: v} })
}

// topByAggregate returns the candidate groups for an ORDER BY with LIMIT whose first key is an aggregate, so that the keys of
// other groups need not be unpacked. It returns nil for any other query.
func (p *Plan) topByAggregate(values []eval.Column, groups int) []int32 {
	k := p.topKey
	if k == nil || k.col == nil || k.col.Slot < len(p.keys) || p.having != nil || int64(groups) <= p.window() {
		return nil
	}
	return p.topRows(values[k.col.Slot-len(p.keys)].Vec)
}

// topRows returns the rows that may be in the result of ORDER BY with LIMIT, by the values of the first key.
func (p *Plan) topRows(v *eval.Vec) []int32 {
	prefixes, exact := p.topKey.prefixes(new(scratch), v)
	return p.topKey.top(newTopBound(int(p.window())), prefixes, exact)
}
