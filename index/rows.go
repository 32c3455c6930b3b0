package index

import (
	"context"
	"slices"
	"sync"
)

// Match says which rows of a block pass a filter or one of its comparisons.
type Match uint8

// The possible results of evaluating a filter on a block with indexes. The numbers are never stored.
const (
	Unknown    Match = iota // any row may pass
	NoRow                   // no row passes
	EveryRow                // every row passes; for a leaf, every row that is not null
	Candidates              // only rows of the mask can pass; each must be checked
	Exact                   // exactly the rows of the mask pass
)

// Probe evaluates one comparison of a filter with one index. It is safe for concurrent use.
type Probe interface {
	// Block returns which rows of a block match the leaf. For Candidates and
	// Exact it overwrites m; otherwise the contents of m are undefined.
	Block(block int, m *Mask) (Match, error)
}

// Source is a segment with zone maps and indexes, such as a format.Reader.
type Source interface {
	// Zone returns the zone map of a column in a block. The column must exist.
	Zone(field int32, block int) (Zone, error)
	// Has reports whether the segment has the column.
	Has(field int32) bool
	// Probes returns a Probe for each index of the column that can evaluate the
	// leaf.
	Probes(ctx context.Context, leaf *Pred) ([]Probe, error)
	// BlockRows returns the number of rows of a block.
	BlockRows(block int) int
}

// Rows is a filter bound to the zone maps and indexes of one segment. It is
// safe for concurrent use.
//
// For each predicate it computes three sets of rows: those for which the result
// may be true, may be false, and may be null. A set may have too many rows, but
// never too few. So AND, OR and NOT are plain set operations, and the result is
// certain for a row that is in only one of the sets.
type Rows struct {
	root   *rowsNode
	source Source
}

// maskArenas pools the scratch row bitmaps that Rows.Block needs to evaluate a filter.
var maskArenas = sync.Pool{New: func() any { return new(maskArena) }}

type rowsNode struct {
	pred   *Pred
	args   []*rowsNode
	probes []Probe
	absent bool // the column of the leaf was added after the segment was written
}

// FindRows binds filter p to a segment's indexes, and reads the index pages that its comparisons need. Errors come from
// source. A nil p matches every row.
func FindRows(ctx context.Context, p *Pred, source Source) (*Rows, error) {
	if p == nil {
		p = &Pred{Op: Always}
	}
	root, err := bindPred(ctx, p, source)
	if err != nil {
		return nil, err
	}
	return &Rows{root: root, source: source}, nil
}

// bindPred returns the tree of p, with the probes that source has for each leaf.
func bindPred(ctx context.Context, p *Pred, source Source) (*rowsNode, error) {
	n := &rowsNode{pred: p}
	var err error
	switch p.Op {
	case Opaque, Never, Always, NullRow:
	case And:
		n.args, err = bindPreds(ctx, withRanges(p.Args), source)
	case Or, Not:
		n.args, err = bindPreds(ctx, p.Args, source)
	default:
		n.absent = !source.Has(p.Field)
		if !n.absent {
			n.probes, err = source.Probes(ctx, p)
		}
	}
	return n, err
}

func bindPreds(ctx context.Context, args []*Pred, source Source) ([]*rowsNode, error) {
	out := make([]*rowsNode, len(args))
	for i, a := range args {
		var err error
		out[i], err = bindPred(ctx, a, source)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// withRanges returns the operands of an AND. Two bounds of the same column are joined to one range, because an index is
// more selective for a range than for each bound alone.
func withRanges(args []*Pred) []*Pred {
	out := slices.Clone(args)
	for _, lower := range args {
		if lower.Op != Ge && lower.Op != Gt {
			continue
		}
		for _, upper := range args {
			isUpperBound := upper.Op == Le || upper.Op == Lt
			if !isUpperBound || upper.Field != lower.Field {
				continue
			}
			from := atOrAfter(lower.Keys[0], lower.Op == Gt)
			to := atOrAfter(upper.Keys[0], upper.Op == Le)
			out = append(out, &Pred{Op: Within, Field: lower.Field, Keys: [][]byte{from, to}})
		}
	}
	return out
}

// atOrAfter returns key, or the smallest byte string that sorts after it.
func atOrAfter(key []byte, after bool) []byte {
	if after {
		return append(slices.Clone(key), 0)
	}
	return key
}

// Indexed reports whether an index can evaluate any of the filter's comparisons. If not, only zone maps prune blocks.
func (r *Rows) Indexed() bool { return r.root.indexed() }

func (n *rowsNode) indexed() bool {
	for _, a := range n.args {
		if a.indexed() {
			return true
		}
	}
	return len(n.probes) > 0
}

// Block returns which rows of a block pass the filter. For Candidates and Exact
// it overwrites m; otherwise the contents of m are undefined.
func (r *Rows) Block(block int, m *Mask) (Match, error) {
	s := maskArenas.Get().(*maskArena)
	defer maskArenas.Put(s)
	s.rows = r.source.BlockRows(block)
	s.used = 0

	evaluator := blockEvaluator{r.source, block, s}
	got, err := evaluator.eval(r.root)
	if err != nil {
		return Unknown, err
	}

	doubt := s.union(got.no, got.null)
	switch {
	case got.yes.kind == none:
		return NoRow, nil
	case doubt.kind == none:
		return EveryRow, nil
	case got.yes.kind == all:
		return Unknown, nil
	}

	*m = *got.yes.mask
	if s.intersect(got.yes, doubt).kind == none {
		return Exact, nil
	}

	return Candidates, nil
}

// rowOutcomes holds the rows of a block for which a predicate may be true, false
// and null.
type rowOutcomes struct{ yes, no, null rowSet }

// not evaluates NOT in three-valued logic.
func (r rowOutcomes) not() rowOutcomes { return rowOutcomes{yes: r.no, no: r.yes, null: r.null} }

// blockEvaluator evaluates a filter on one block, with zone maps and indexes.
type blockEvaluator struct {
	source Source
	block  int
	*maskArena
}

func (b *blockEvaluator) eval(n *rowsNode) (rowOutcomes, error) {
	switch n.pred.Op {
	case Not:
		r, err := b.eval(n.args[0])
		return r.not(), err
	case And:
		return b.evalAll(n.args, func(r rowOutcomes) rowOutcomes { return r })
	case Or: // by De Morgan
		r, err := b.evalAll(n.args, rowOutcomes.not)
		return r.not(), err
	}
	return b.evalLeaf(n)
}

// evalAll evaluates the AND of the predicates args on a block. It first applies transform to each result, which lets
// OR use De Morgan's law.
func (b *blockEvaluator) evalAll(args []*rowsNode, transform func(rowOutcomes) rowOutcomes) (rowOutcomes, error) {
	out := rowOutcomes{yes: rowSet{kind: all}}
	for _, a := range args {
		r, err := b.eval(a)
		if err != nil {
			return r, err
		}
		out = b.and(out, transform(r))
	}
	return out, nil
}

// and evaluates x AND y in three-valued logic.
func (b *blockEvaluator) and(x, y rowOutcomes) rowOutcomes {
	// The result is null if one side is null and the other is not false.
	nullFromX := b.intersect(x.null, b.union(y.null, y.yes))
	nullFromY := b.intersect(y.null, b.union(x.null, x.yes))
	return rowOutcomes{
		yes:  b.intersect(x.yes, y.yes),
		no:   b.union(x.no, y.no),
		null: b.union(nullFromX, nullFromY),
	}
}

func (b *blockEvaluator) evalLeaf(n *rowsNode) (rowOutcomes, error) {
	possible, err := b.fromZone(n)
	if err != nil {
		return rowOutcomes{}, err
	}

	r := rowOutcomes{
		yes:  wholeIf(possible & canTrue),
		no:   wholeIf(possible & canFalse),
		null: wholeIf(possible & canNull),
	}
	for _, p := range n.probes {
		if r.yes.kind == none {
			return r, nil
		}
		m := b.get()
		found, err := p.Block(b.block, m)
		if err != nil {
			return rowOutcomes{}, err
		}
		r = b.narrow(r, found, m)
	}

	return r, nil
}

func wholeIf(o outcomeSet) rowSet {
	if o != 0 {
		return rowSet{kind: all}
	}
	return rowSet{}
}

// narrow refines r, the rows for which a comparison may be true, false or null, with an index's answer for the block.
func (b *blockEvaluator) narrow(r rowOutcomes, found Match, m *Mask) rowOutcomes {
	switch found {
	case NoRow:
		r.yes = rowSet{}
	case EveryRow:
		r.no = rowSet{}
	case Candidates:
		r.yes = b.intersect(r.yes, rowSetOf(m))
	case Exact:
		these := rowSetOf(m)
		others := b.complement(these)
		r.yes = b.intersect(r.yes, these)
		r.no = b.intersect(r.no, others)
		r.null = b.intersect(r.null, others)
	}
	return r
}

// fromZone returns the results (true, false, null) that the block's zone map allows for a comparison.
func (b *blockEvaluator) fromZone(n *rowsNode) (got outcomeSet, err error) {
	got = outcomesOf(n.pred, func(field int32) (z Zone, ok bool) {
		if n.absent {
			return Zone{Rows: int64(b.rows), Nulls: int64(b.rows)}, true
		}
		z, err = b.source.Zone(field, b.block)
		return z, err == nil
	})
	return got, err
}
