package eval

import (
	"context"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
)

// FetchNode is a binary column whose values are stored outside its table, such as the content of objects. It fetches
// only the live rows.
type FetchNode struct {
	Args     []Node                                     // the value is null if the first argument is null
	Fetch    func(args []*Vec, row int) ([]byte, error) // the result must never change
	MaxBytes int64                                      // of the values of one batch
}

// Typ implements Node.
func (n *FetchNode) Typ() arrow.DataType { return arrow.BinaryTypes.Binary }

// Eval implements Node.
func (n *FetchNode) Eval(b *Batch, live Bits) (_ *Vec, err error) {
	args := make([]*Vec, len(n.Args))
	for i, arg := range n.Args {
		args[i], err = arg.Eval(b, live)
		if err != nil {
			return nil, err
		}
	}

	out := &Vec{Typ: n.Typ(), N: b.N, Valid: args[0].Validity(), Strs: make([]string, b.N)}
	left := n.MaxBytes
	for row := range b.N {
		if !isLive(out, row, live) {
			continue
		}
		value, err := n.Fetch(args, row)
		if err != nil {
			return nil, err
		}
		left -= int64(len(value))
		if left < 0 {
			return nil, fault.Errorf(fault.LimitExceeded,
				"the content of %d objects exceeds the %d MiB that the query may hold at once", row+1, n.MaxBytes>>20).
				WithHint("select fewer rows with ORDER BY, or raise --memory-limit of the node")
		}
		out.Strs[row] = unsafe.String(unsafe.SliceData(value), len(value))
	}
	return out, nil
}

// ReadRows returns some rows of a block's columns in their stored types, without decoding the other rows if possible.
func ReadRows(ctx context.Context, r *format.Reader, block int, fields, rows []int32) ([]arrow.Array, error) {
	columns, err := r.ReadColumns(ctx, block, fields)
	if err != nil {
		return nil, err
	}
	out := make([]arrow.Array, len(columns))
	for i, c := range columns {
		out[i], err = rowsOfColumn(ctx, c, rows)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func rowsOfColumn(ctx context.Context, c *format.Column, rows []int32) (arrow.Array, error) {
	if c.IsFramed() {
		return c.Take(ctx, rows)
	}
	if err := c.OpenFor(rows); err != nil {
		return nil, err
	}
	if c.Text() != nil || c.Ints() != nil {
		b := Batch{N: len(rows), Cols: []Column{{Enc: c, Typ: c.Type()}}, Rows: rows}
		return b.Array(0), nil
	}
	all, err := c.Array(format.Unzeroed)
	if err != nil {
		return nil, err
	}
	return TakeArray(all, rows), nil
}
