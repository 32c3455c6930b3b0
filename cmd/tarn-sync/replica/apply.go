package replica

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// writer collects the changes of a table, and writes them to the lake.
type writer struct {
	*session
	table   *table
	layout  layout
	changes *changes

	// fetchedBytes is the expected size of a row whose unchanged values are read from the lake.
	fetchedBytes int
}

func (s *session) newWriter(t *table) *writer {
	l := layoutOf(t.Definition)
	return &writer{session: s, table: t, layout: l, changes: newChanges(l), fetchedBytes: 256 << 10}
}

// add collects a change, and returns the memory that it needs until the next flush.
func (w *writer) add(old, row cdc.Row) (bytes int, _ error) {
	needsLake, err := w.changes.add(old, row)
	if err != nil {
		return 0, cdc.Recopy(w.table.Source, "%w", err)
	}
	if copy := w.table.Copy; needsLake && old != nil && copy != nil && copy.First != copy.Last {
		// the old key may belong to a later row
		return 0, cdc.Recopy(w.table.Source, "a row with large values has changed its key during an interrupted copy")
	}
	const overhead, cellOverhead = 120, 64 // of the entry and the decoded message
	bytes = overhead + cellOverhead*(len(old)+len(row))
	for _, r := range []cdc.Row{old, row} {
		for _, cell := range r {
			bytes += 2 * len(cell)
		}
	}
	if needsLake {
		bytes += w.fetchedBytes
	}
	return bytes, nil
}

// flush writes the collected changes.
func (w *writer) flush(c *commit) error {
	defer w.changes.reset()
	if w.table.Copy == nil {
		if err := c.unlock(w.table); err != nil {
			return err
		}
	}
	if w.changes.isTruncated {
		if err := c.exec(syntax.NewUtility("TRUNCATE", tableRef(w.table.target()))); err != nil {
			return err
		}
	}
	deleted, added, origins := w.changes.split()
	if err := w.fitScales(c, deleted, added); err != nil {
		return err
	}
	rows, err := w.convert(w.table, w.layout, added)
	if err == nil {
		rows, err = w.withUnchanged(c, rows, added, origins)
	}
	if err == nil && len(deleted) > 0 {
		err = w.delete(c, deleted)
	}
	switch {
	case err != nil:
		return err
	case len(w.layout.key) == 0:
		return c.write(w.table.target(), wire.ModeLoad, rows)
	}
	return c.write(w.table.target(), wire.ModeUpsert, rows)
}

// fitScales raises the scales that rows exceed. A deleted row may never have reached the lake.
func (w *writer) fitScales(c *commit, deleted, added []cdc.Row) error {
	meter := newScaleMeter(w.layout)
	meter.observe(deleted...)
	meter.observe(added...)
	if !meter.isExceeded {
		return nil
	}
	if err := c.raiseScales(w.table, meter); err != nil {
		return err
	}
	w.layout = layoutOf(w.table.Definition)
	return nil
}

func (w *writer) delete(c *commit, deleted []cdc.Row) error {
	rows, err := w.convert(w.table, w.layout.identity(), deleted)
	switch {
	case err != nil:
		return err
	case len(w.layout.key) > 0:
		return c.write(w.table.target(), wire.ModeDelete, rows)
	}

	wanted := map[schema.RowHash]int{}
	for _, hash := range schema.HashRows(rows.Columns()) {
		wanted[hash]++
	}
	ids := array.NewInt64Builder(memory.DefaultAllocator)
	err = w.find(c, rows, []string{transport.RowID}, func(hashes []schema.RowHash, found []arrow.Array) error {
		for i, hash := range hashes {
			if wanted[hash] > 0 {
				wanted[hash]--
				ids.Append(found[0].(*array.Int64).Value(i))
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case ids.Len() < len(deleted):
		return cdc.Recopy(w.table.Source, "the lake lacks a row that the source has deleted or updated")
	}
	column := arrow.NewSchema([]arrow.Field{{Name: transport.RowID, Type: ids.Type()}}, nil)
	return c.write(
		w.table.target(),
		wire.ModeDeleteRows,
		array.NewRecordBatch(column, []arrow.Array{ids.NewArray()}, int64(len(deleted))),
	)
}

// withUnchanged returns converted rows with the lake's values in their unchanged cells.
func (w *writer) withUnchanged(c *commit, batch arrow.RecordBatch, rows, origins []cdc.Row) (arrow.RecordBatch, error) {
	needed := slices.DeleteFunc(slices.Clone(origins), func(origin cdc.Row) bool { return origin == nil })
	if len(needed) == 0 {
		return batch, nil
	}
	var fields []int
	for i, cell := range w.layout.cells {
		if slices.ContainsFunc(rows, func(row cdc.Row) bool { return cdc.IsUnchanged(row[cell]) }) {
			fields = append(fields, i)
		}
	}
	stored, indexes, err := w.fetch(c, needed, w.layout.only(fields).names())
	if err != nil {
		return nil, err
	}

	columns := slices.Clone(batch.Columns())
	for at, field := range fields {
		sources := make([]int32, len(rows)) // into the column, followed by the stored values
		next := 0
		for i, row := range rows {
			sources[i] = int32(i)
			if cdc.IsUnchanged(row[w.layout.cells[field]]) {
				sources[i] = int32(len(rows)) + indexes[next]
			}
			if origins[i] != nil {
				next++
			}
		}
		columns[field], err = schema.TakeEither(memory.DefaultAllocator, columns[field], stored[at], sources)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(batch.Schema(), columns, batch.NumRows()), nil
}

// fetch reads some columns of the lake's rows with the keys of rows. indexes has for each row its index in the columns.
func (w *writer) fetch(c *commit, rows []cdc.Row, names []string) (columns []arrow.Array, indexes []int32, _ error) {
	keys, err := w.convert(w.table, w.layout.identity(), rows)
	if err != nil {
		return nil, nil, err
	}
	wanted := schema.HashRows(keys.Columns())
	byKey := map[schema.RowHash]int32{}
	for _, hash := range wanted {
		byKey[hash] = -1
	}

	var groups [][]arrow.Array
	total := int32(0)
	bytes := int64(0)
	err = w.find(c, keys, names, func(hashes []schema.RowHash, found []arrow.Array) error {
		var matches []int32
		for i, hash := range hashes {
			if byKey[hash] < 0 {
				byKey[hash] = total
				total++
				matches = append(matches, int32(i))
			}
		}
		group, err := schema.TakeColumns(found, matches)
		for _, column := range group {
			column.Retain()
			bytes += schema.Bytes(column)
		}
		groups = append(groups, group)
		return err
	})
	switch {
	case err != nil:
		return nil, nil, err
	case int(total) < len(byKey):
		return nil, nil, cdc.Recopy(w.table.Source, "%w", errNoValue)
	}
	w.fetchedBytes = max(flushBytes/maxFilterRows, 3*int(bytes)/int(total))
	for _, hash := range wanted {
		indexes = append(indexes, byKey[hash])
	}
	columns, err = schema.ConcatenateColumns(groups)
	return columns, indexes, err
}

// find scans at least the lake's rows that equal the wanted rows in their columns. visit gets the hashes of these
// columns, and the named columns, which are only valid during the call.
func (w *writer) find(
	c *commit, wanted arrow.RecordBatch, names []string, visit func([]schema.RowHash, []arrow.Array) error,
) error {
	q := &expr.Query{Table: w.table.target(), Where: superset(wanted)}
	for _, f := range wanted.Schema().Fields() {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
	}
	for _, name := range names {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(name)})
	}
	for batch, err := range w.Lake.Scan(c.ctx, q) {
		if err == nil {
			err = visit(schema.HashRows(batch.Columns()[:wanted.NumCols()]), batch.Columns()[wanted.NumCols():])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Limits of the filter of superset.
const (
	maxFilterRows  = 4096
	maxFilterBytes = 512 << 10
)

// superset returns a condition that the wanted rows satisfy, and that prunes a scan, or nil.
func superset(wanted arrow.RecordBatch) *expr.Expr {
	var conditions []*expr.Expr
	bytes := int64(0)
	for i, column := range wanted.Columns() {
		t := column.DataType()
		size := schema.Bytes(column) + 64*wanted.NumRows()
		isSimple := arrow.IsInteger(t.ID()) || t.ID() == arrow.STRING || t.ID() == arrow.TIMESTAMP || schema.IsUUID(t)
		if !isSimple || column.NullN() > 0 || column.Len() > maxFilterRows || bytes+size > maxFilterBytes {
			continue
		}
		bytes += size
		in := expr.New(expr.In, expr.Col(wanted.ColumnName(i)))
		text := schema.TextOf(column)
		typ := schema.TypeText(t)
		for row := range column.Len() {
			in.Args = append(in.Args, &expr.Expr{
				Op:  expr.Literal,
				Lit: &expr.Value{Kind: expr.Typed, Type: typ, Text: string(text(nil, row))},
			})
		}
		conditions = append(conditions, in)
	}
	if len(conditions) == 0 {
		return nil
	}
	return expr.AllOf(conditions)
}
