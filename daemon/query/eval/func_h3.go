package eval

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/index"
)

// An H3 cell index (https://h3geo.org/docs/library/index/cell) has, from the most significant bit: the byte 8, a
// resolution of 4 bits, a base cell of 7 bits, and 15 digits of 3 bits. The digits beyond the resolution are 7. The
// functions return null for any other first byte. cmd/tarn-sqld/duck/h3.sql has the same functions for DuckDB.
const (
	h3First           = 8 << 56
	h3End             = 9 << 56
	h3ResolutionShift = 52
	h3MaxResolution   = 15
	h3TextBytes       = 15
)

func isH3Cell(v int64) bool { return h3First <= v && v < h3End }

func h3Resolution(cell int64) int { return int(cell >> h3ResolutionShift & h3MaxResolution) }

func h3WithResolution(cell int64, resolution int) int64 {
	return cell&^(h3MaxResolution<<h3ResolutionShift) | int64(resolution)<<h3ResolutionShift
}

// h3FinerDigits returns the bit mask of the digits beyond a resolution.
func h3FinerDigits(resolution int) int64 { return 1<<(3*(h3MaxResolution-resolution)) - 1 }

// h3Function binds a function of a cell.
func (b *Binder) h3Function(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case !IsInteger(x.Typ()) || IsNull(x):
		return nil, unsupported(e, "needs an integer as argument 1")
	}
	x, err = b.Cast(x, bigint)
	if err != nil {
		return nil, err
	}

	switch e.Name {
	case "h3_get_resolution":
		return b.fold(h3Node(x, integer, 0, func(x, out *Vec) {
			out.Ints = Convert(x.Ints, func(cell int64) int64 { return int64(h3Resolution(cell)) })
		}))
	case "h3_h3_to_string":
		f := h3Node(x, varchar, 0, func(x, out *Vec) {
			out.Strs = Convert(x.Ints, func(cell int64) string { return strconv.FormatInt(cell, 16) })
		})
		f.bytes = h3TextBytes
		return b.fold(f)
	}
	return b.h3CellToParent(e, x)
}

// h3Node returns a function that is null unless x is a cell with at least the given resolution.
func h3Node(x Node, t arrow.DataType, resolution int, apply func(x, out *Vec)) *funcNode {
	return &funcNode{x: x, t: t, apply: neverFailing(func(x, out *Vec) {
		out.Valid = Intersect(
			x.Valid,
			Fill(len(x.Ints), func(i int) bool { return isH3Cell(x.Ints[i]) && h3Resolution(x.Ints[i]) >= resolution }),
		)
		apply(x, out)
	})}
}

// h3CellToParent binds h3_cell_to_parent(cell, resolution).
func (b *Binder) h3CellToParent(e *expr.Expr, x Node) (Node, error) {
	resolution, err := b.intArgument(e, 1, bigint, 0, h3MaxResolution)
	if err != nil {
		return nil, err
	}
	parentOf := func(cell int64) int64 { return h3WithResolution(cell, resolution) | h3FinerDigits(resolution) }
	f := h3Node(x, bigint, resolution, func(x, out *Vec) { out.Ints = Convert(x.Ints, parentOf) })

	between := func(first, last int64) *index.Pred {
		return andPred(
			PredOf(compareConstant(expr.Ge, x, intOf(first, bigint).V)),
			PredOf(compareConstant(expr.Le, x, intOf(last, bigint).V)),
		)
	}
	// the descendants of a cell are a range of integers at each resolution
	f.inPred = func(parents []int64) *index.Pred {
		descends := &index.Pred{Op: index.Or, Args: []*index.Pred{{Op: index.Never}}}
		for _, parent := range parents {
			for r := resolution; r <= h3MaxResolution && isH3Cell(parent) && parentOf(parent) == parent; r++ {
				last := h3WithResolution(parent, r)
				descends.Args = append(descends.Args, between(last&^h3FinerDigits(resolution), last))
			}
		}
		return choosePred(between(h3WithResolution(h3First, resolution), h3End-1), descends, unknown)
	}
	return b.fold(f)
}

// h3StringToH3 binds h3_string_to_h3(text).
func (b *Binder) h3StringToH3(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	switch {
	case err != nil:
		return nil, err
	case x.Typ().ID() != arrow.STRING:
		return nil, unsupported(e, "needs a string as argument 1")
	}
	return b.infallible(x, bigint, func(x, out *Vec) {
		out.Ints = Convert(x.Strs, func(text string) int64 {
			cell, _ := strconv.ParseUint(text, 16, 64) // not a cell after an error
			return int64(cell)
		})
		out.Valid = Intersect(
			x.Valid,
			Fill(len(x.Strs), func(i int) bool { return len(x.Strs[i]) == h3TextBytes && isH3Cell(out.Ints[i]) }),
		)
	})
}
