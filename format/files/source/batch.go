package source

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// batchBuilder collects parsed rows into an Arrow batch. A rejected row is added as well, and removed when the batch is
// finished, because Arrow's builders cannot remove values.
type batchBuilder struct {
	mem       memory.Allocator
	schema    *arrow.Schema
	fields    []schema.Field
	now       time.Time // the time that defaults use
	sequences convert.Sequences
	builders  []array.Builder
	omitted   [][]int32 // the rows of each column that get its default
	rows      int
	bad       []int // rows to remove, in ascending order
}

func newBatchBuilder(s *schema.Schema, opts Options) *batchBuilder {
	b := &batchBuilder{
		mem:       opts.Memory.builderMemory(),
		sequences: opts.Sequences,
		schema:    s.Arrow(),
		fields:    s.Fields,
		now:       time.Now().UTC(),
		omitted:   make([][]int32, len(s.Fields)),
	}
	for _, f := range s.Fields {
		b.builders = append(b.builders, array.NewBuilder(b.mem, f.Type))
	}
	return b
}

// maxRows returns the number of rows in a batch. A row has a cell for each column, however short it is in the file.
func (b *batchBuilder) maxRows(opts Options) int {
	rowCells := max(1, cellsOf(arrow.StructOf(b.schema.Fields()...)))
	return max(1, opts.Memory.limit(opts.BatchRows, perCell*rowCells))
}

// cellsOf returns the number of cells that a value takes even if it is null.
func cellsOf(t arrow.DataType) (cells int) {
	switch t := t.(type) {
	case *arrow.StructType:
		for _, f := range t.Fields() {
			cells += cellsOf(f.Type)
		}
		return cells
	case *arrow.FixedSizeListType:
		return int(t.Len()) * cellsOf(t.Elem())
	}
	return 1
}

// finish returns the collected batch without the rejected rows, and begins a new batch. Columns without any value get
// their default.
func (b *batchBuilder) finish() (arrow.RecordBatch, error) {
	if budget, ok := b.mem.(*wire.Budget); ok {
		budget.Renew()
	}

	cols := make([]arrow.Array, len(b.builders))
	for i, builder := range b.builders {
		var err error
		cols[i], err = b.column(i)
		if err != nil {
			return nil, err
		}
		b.reserve(builder, cols[i])
	}

	good := b.rows - len(b.bad)
	if len(b.bad) > 0 {
		for i := range cols {
			var err error
			cols[i], err = arrayWithoutRows(cols[i], b.bad)
			if err != nil {
				return nil, err
			}
		}
	}

	b.rows = 0
	b.bad = b.bad[:0]
	return array.NewRecordBatch(b.schema, cols, int64(good)), nil
}

// omit gives column i its default in the current row.
func (b *batchBuilder) omit(i int) {
	b.builders[i].AppendNull()
	if b.fields[i].HasDefault() {
		b.omitted[i] = append(b.omitted[i], int32(b.rows))
	}
}

// column returns the collected values of column i, with its default where they were omitted.
func (b *batchBuilder) column(i int) (arrow.Array, error) {
	values := b.builders[i].NewArray()
	omitted := b.omitted[i]
	b.omitted[i] = nil
	switch {
	case values.Len() == 0 && b.rows > 0:
		return b.sequences.Defaults(b.mem, b.fields[i], b.rows, b.now)
	case len(omitted) == 0:
		return values, nil
	}

	defaults, err := b.sequences.Defaults(b.mem, b.fields[i], len(omitted), b.now)
	if err != nil {
		return nil, err
	}
	from := make([]int32, b.rows)
	for row := range from {
		from[row] = int32(row)
	}
	for n, row := range omitted {
		from[row] = int32(b.rows + n)
	}
	return schema.TakeEither(mem, values, defaults, from)
}

// reserve allocates memory for the next batch, which is probably as large as the last one.
func (b *batchBuilder) reserve(builder array.Builder, last arrow.Array) {
	builder.Reserve(b.rows)
	if texts, ok := last.(*array.String); ok {
		builder.(*array.StringBuilder).ReserveData(len(texts.ValueBytes()))
	}
}

// arrayWithoutRows returns a copy of an array that omits the row indexes in bad.
func arrayWithoutRows(a arrow.Array, bad []int) (arrow.Array, error) {
	var runs []arrow.Array
	start := 0
	for _, end := range append(bad[:len(bad):len(bad)], a.Len()) {
		if end > start {
			runs = append(runs, array.NewSlice(a, int64(start), int64(end)))
		}
		start = end + 1
	}
	if len(runs) == 0 {
		return array.NewSlice(a, 0, 0), nil
	}
	return array.Concatenate(runs, mem)
}
