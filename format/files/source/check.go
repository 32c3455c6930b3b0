package source

import (
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// Check calls reject for each bad row in a batch's columns, possibly more than once.
type Check func(cols []arrow.Array, reject func(row int, reason string) error) error

// accept records the line and text of a row that was added to the current batch, in case the check rejects it.
func (r *rejectTracker) accept(line int64, text []byte) {
	if r.check != nil {
		r.accepted = append(r.accepted, Reject{Line: line, Text: string(text)})
	}
}

// filter rejects the rows of a batch that fail the check, and returns the remaining rows.
func (r *rejectTracker) filter(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	if r.check == nil || batch == nil {
		return batch, nil
	}
	defer func() {
		r.accepted = r.accepted[:0]
		r.checked += batch.NumRows()
	}()

	reasons := map[int]string{}
	err := r.check(batch.Columns(), func(row int, reason string) error {
		reasons[row] = reason
		return nil
	})
	if err != nil || len(reasons) == 0 {
		return batch, err
	}

	bad := slices.Sorted(maps.Keys(reasons))
	for _, row := range bad {
		x := r.origin(batch, row)
		x.Reason = reasons[row]
		if err := r.add(x); err != nil {
			return nil, err
		}
	}
	return withoutRows(batch, bad)
}

// origin returns a row's line and text. For a binary file, these are the row's number and its values as a JSON array.
func (r *rejectTracker) origin(batch arrow.RecordBatch, row int) Reject {
	if row < len(r.accepted) {
		return r.accepted[row]
	}
	values := make([]string, batch.NumCols())
	for i, col := range batch.Columns() {
		values[i] = "null"
		if col.IsValid(row) {
			values[i] = string(schema.JSONOf(col)(nil, row))
		}
	}
	return Reject{Line: r.checked + int64(row) + 1, Text: "[" + strings.Join(values, ",") + "]"}
}

// withoutRows returns a copy of a batch that omits the row indexes in bad, which are ascending.
func withoutRows(batch arrow.RecordBatch, bad []int) (_ arrow.RecordBatch, err error) {
	cols := make([]arrow.Array, batch.NumCols())
	for i, col := range batch.Columns() {
		cols[i], err = arrayWithoutRows(col, bad)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(batch.Schema(), cols, batch.NumRows()-int64(len(bad))), nil
}
