package merge

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// concatenated yields the input segments' rows one segment after the other, if that is their sort order; see
// areInOrder. It records each row's input in sources.
func concatenated(
	ctx context.Context, as *arrow.Schema, inputs []*input, sources *rowSources,
) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, in := range inputs {
			for {
				cols, err := in.block(ctx)
				if errors.Is(err, io.EOF) {
					break
				}
				if err != nil {
					yield(nil, err)
					return
				}
				sources.add(bytes.Repeat([]byte{byte(in.number)}, cols[0].Len()))
				if !yield(batchOf(as, cols), nil) {
					return
				}
			}
		}
	}
}

func batchOf(as *arrow.Schema, cols []arrow.Array) arrow.RecordBatch {
	return array.NewRecordBatch(as, cols, int64(cols[0].Len()))
}

// cursor is a position in a sorted input: a block, and its next row.
type cursor struct {
	in     *input
	number int // input index, which breaks ties between equal keys
	cols   []arrow.Array
	keys   index.RowKeys
	from   int // first row that is not in a batch yet
	at     int // next row
}

// load reads the input segment's next block and computes its sort keys. It returns io.EOF after the last block.
func (c *cursor) load(ctx context.Context, o index.Order) (err error) {
	c.from = 0
	c.at = 0
	c.cols, err = c.in.block(ctx)
	if err != nil {
		return err
	}
	c.keys = o.Keys(c.cols, c.cols[0].Len())
	return nil
}

func (c *cursor) bytes() int64 {
	total := c.keys.Bytes()
	for _, col := range c.cols {
		total += schema.Bytes(col)
	}
	for _, col := range c.in.stored {
		if col != nil {
			total += schema.Bytes(col)
		}
	}
	return total
}

func (c *cursor) before(o *cursor) bool {
	if n := bytes.Compare(c.keys.At(c.at), o.keys.At(o.at)); n != 0 {
		return n < 0
	}
	return c.number < o.number
}

// kWayMerge merges sorted inputs with a heap. Rows with equal keys keep the order of the
// inputs. Example: blocks with the keys 1 4 9 and 2 3 5 give the batch 1 2 3 4 5; then
// the second input needs its next block.
//
// It holds one block of each input, and the order of the next batch, which has at most
// one block of rows.
type kWayMerge struct {
	as    *arrow.Schema
	order index.Order
	heap  []*cursor // the first one has the next row
	picks []*cursor // input of each row in the next batch

	sources *rowSources // gets the input of each row
}

// newKWayMerge starts a merge of as many leading inputs as fit into budget bytes, but at least two. It returns the
// input count.
func newKWayMerge(
	ctx context.Context, as *arrow.Schema, o index.Order, inputs []*input, budget int64,
) (*kWayMerge, int, error) {
	s := &kWayMerge{as: as, order: o}
	held := int64(0)
	for n, in := range inputs {
		c := &cursor{in: in, number: n}
		err := c.load(ctx, o)
		if errors.Is(err, io.EOF) {
			continue // no rows
		}
		if err != nil {
			return nil, 0, err
		}
		held += c.bytes()
		if n >= 2 && held > budget {
			return s, n, nil
		}
		s.heap = append(s.heap, c)
		s.up(len(s.heap) - 1)
	}

	return s, len(inputs), nil
}

// rows yields the input segments' rows in batches, merged by sort key.
func (s *kWayMerge) rows(ctx context.Context) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for len(s.heap) > 0 {
			ended := s.pick()
			s.record()
			batch, err := s.take()
			if err == nil && ended {
				err = s.refill(ctx)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// pick advances the k-way merge to choose the next batch's rows. It stops when the batch is full, or when an input's
// current block is exhausted; that input is then at the top of the heap.
func (s *kWayMerge) pick() (ended bool) {
	s.picks = s.picks[:0]
	for len(s.picks) < format.BlockRows {
		c := s.heap[0]
		s.picks = append(s.picks, c)
		c.at++
		if c.at == c.keys.Len() {
			return true
		}
		s.down()
	}
	return false
}

// record notes which input segment each row of the next batch comes from, so that concurrent deletions can be applied
// to the output.
func (s *kWayMerge) record() {
	inputs := make([]byte, len(s.picks))
	for i, c := range s.picks {
		inputs[i] = byte(c.in.number)
	}
	s.sources.add(inputs)
}

// take builds the k-way merge's next batch: it concatenates the rows chosen from each input segment, and permutes them
// into sort order.
func (s *kWayMerge) take() (arrow.RecordBatch, error) {
	starts := map[*cursor]int32{}
	var runs []*cursor
	rows := 0
	for _, c := range s.heap {
		if c.at > c.from {
			starts[c] = int32(rows)
			runs = append(runs, c)
			rows += c.at - c.from
		}
	}

	defer func() {
		for _, c := range runs {
			c.from = c.at
		}
	}()

	if len(runs) == 1 {
		return batchOf(s.as, runs[0].run()), nil
	}

	positions := make([]int32, rows)
	for i, c := range s.picks {
		positions[i] = starts[c]
		starts[c]++
	}

	return s.gather(runs, positions)
}

// run returns the rows that this input segment's current block contributes to the k-way merge's next batch.
func (c *cursor) run() []arrow.Array {
	cols := make([]arrow.Array, len(c.cols))
	for i, col := range c.cols {
		cols[i] = array.NewSlice(col, int64(c.from), int64(c.at))
	}
	return cols
}

func (s *kWayMerge) gather(runs []*cursor, positions []int32) (arrow.RecordBatch, error) {
	parts := make([][]arrow.Array, len(runs))
	for i, c := range runs {
		parts[i] = c.run()
	}

	cols, err := schema.ConcatenateColumns(parts)
	if err == nil {
		cols, err = schema.TakeColumns(cols, positions)
	}
	if err != nil {
		return nil, err
	}
	return batchOf(s.as, cols), nil
}

// refill reads the next block for the input at the top of the heap, or removes an exhausted input.
func (s *kWayMerge) refill(ctx context.Context) error {
	switch err := s.heap[0].load(ctx, s.order); {
	case errors.Is(err, io.EOF):
		last := len(s.heap) - 1
		s.heap[0] = s.heap[last]
		s.heap = s.heap[:last]
	case err != nil:
		return err
	}
	s.down()
	return nil
}

// down restores the heap after its first element has changed.
func (s *kWayMerge) down() {
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(s.heap); child++ {
			if s.heap[child].before(s.heap[least]) {
				least = child
			}
		}
		if least == i {
			return
		}
		s.heap[i], s.heap[least] = s.heap[least], s.heap[i]
		i = least
	}
}

// up restores the heap after element i was added.
func (s *kWayMerge) up(i int) {
	for parent := (i - 1) / 2; i > 0 && s.heap[i].before(s.heap[parent]); parent = (i - 1) / 2 {
		s.heap[i], s.heap[parent] = s.heap[parent], s.heap[i]
		i = parent
	}
}
