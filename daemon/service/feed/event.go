package feed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/format/files/sink"
)

// Event is a change in Debezium's envelope, as JSON without a schema:
//
//	Key    {"id":7}
//	Value  {"before":{"id":7,"n":1},"after":{"id":7,"n":2},
//	        "source":{"connector":"tarn",…},"op":"u","ts_ms":1798537200000}
//
// If a row policy hides one row of an update, the event is an insert or a delete.
type Event struct {
	Offset int64
	Millis int64  // the commit time
	Key    []byte // nil: the table has no key, or the caller may not read it
	Value  []byte
}

// Events returns the events from an offset on that the caller may read, and the offset after them. They end before end,
// and have about limit bytes, or else there is only one event. With a condition, an event is returned if either of its
// rows matches. The condition names columns by field id.
func (s *Service) Events(
	ctx context.Context, f *catalog.Feed, from, end int64, limit int, where *expr.Expr,
) ([]Event, int64, error) {
	layout, layoutEnd := f.LayoutAt(from)
	t := f.Table.WithSchema(layout.Schema)
	where = rights.WithNames(rights.ConditionForSchema(where, t.Schemas, t.Schema), t.Schema)
	end = min(end, layoutEnd, windowEnd(f, from, int64(limit)))
	for {
		r := newEventReader(f, s.readable(ctx, t), layout, end, limit)
		q := changesQuery(t, r.columns, from, end)
		q.Select = append(q.Select, expr.Item{
			Expr: asBoolean(cmp.Or(where, expr.Lit(expr.Bool, "true"))),
			As:   matchColumn,
		})
		err := r.read(s.Rows(ctx, q))
		if err == nil || end-from <= 1 || ctx.Err() != nil || fault.FromError(err).Retryable() {
			return r.events, r.end, err
		}
		// the rows are larger than their estimate, or the condition fails on a later row
		end = from + max(1, (end-from)/4)
	}
}

const matchColumn = "tarn.matches"

// asBoolean converts a condition as WHERE does.
func asBoolean(condition *expr.Expr) *expr.Expr {
	return expr.New(expr.Not, expr.New(expr.Not, condition))
}

// eventReader joins the rows of a changesQuery, with a last column for the condition, into events.
type eventReader struct {
	columns  []string
	key      []int    // of the query's columns; nil: none
	keyNames []string // see catalog.Feed.KeyNames
	source   []byte   // the constant fields of "source"
	limit    int

	events []Event
	end    int64
	bytes  int

	current struct {
		Event
		version       int64
		before, after []byte
		matches       bool
	}
}

func newEventReader(f *catalog.Feed, columns []string, layout tabledef.FeedLayout, end int64, limit int) *eventReader {
	r := &eventReader{columns: columns, keyNames: f.KeyNames(layout), end: end, limit: limit}
	for _, name := range layout.Key {
		r.key = append(r.key, slices.Index(columns, name))
	}
	if slices.Contains(r.key, -1) {
		r.key = nil
	}
	in, name := wire.SplitName(f.Source.Name)
	schema, _ := json.Marshal(cmp.Or(in, wire.Public))
	table, _ := json.Marshal(name)
	r.source = fmt.Appendf(nil, `"connector":"tarn","schema":%s,"table":%s,"snapshot":"false"`, schema, table)
	return r
}

func (r *eventReader) read(rows batches) error {
	for batch, err := range rows {
		if err != nil {
			return err
		}
		if !r.add(batch) {
			return nil
		}
	}
	r.finishEvent()
	return nil
}

// add returns false when the events have reached their size limit.
func (r *eventReader) add(batch arrow.RecordBatch) bool {
	last := int(batch.NumCols()) - 1
	values := make([]int, last-ownColumns)
	for i := range values {
		values[i] = ownColumns + i
	}
	objects := jsonObjects(batch, values, r.columns[ownColumns:])
	keys := jsonObjects(batch, r.key, r.keyNames)
	matches := batch.Column(last).(*array.Boolean)

	c := &r.current
	for row := range int(batch.NumRows()) {
		offset := stream.NumberAt(batch.Column(3), row)
		if offset != c.Offset && !r.finishEvent() {
			return false
		}
		c.Offset = offset
		c.version = stream.NumberAt(batch.Column(1), row)
		c.Millis = stream.NumberAt(batch.Column(2), row)
		c.Key = keys[row]
		c.matches = c.matches || (matches.IsValid(row) && matches.Value(row))
		kind := batch.Column(0).(*array.String).Value(row)
		if kind == wire.ChangeDelete || kind == wire.ChangePreimage {
			c.before = objects[row]
		} else {
			c.after = objects[row]
		}
	}
	return true
}

// jsonObjects returns for each row an object with some columns under the given names, or nil if there are no columns.
func jsonObjects(batch arrow.RecordBatch, columns []int, names []string) [][]byte {
	if len(columns) == 0 {
		return make([][]byte, batch.NumRows())
	}
	var fields []arrow.Field
	var arrays []arrow.Array
	for i, column := range columns {
		field := batch.Schema().Field(column)
		field.Name = names[i]
		fields = append(fields, field)
		arrays = append(arrays, batch.Column(column))
	}
	part := array.NewRecordBatch(arrow.NewSchema(fields, nil), arrays, batch.NumRows())
	return bytes.Split(sink.NewJSONLines(part.Schema()).Append(nil, part), []byte("\n"))
}

// finishEvent adds the current event, if there is one that matches. It returns false if the event exceeds the size
// limit.
func (r *eventReader) finishEvent() bool {
	c := r.current
	r.current.before = nil
	r.current.after = nil
	r.current.matches = false
	if !c.matches {
		return true
	}

	op := "u"
	null := []byte("null")
	switch {
	case c.before == nil:
		op = "c"
		c.before = null
	case c.after == nil:
		op = "d"
		c.after = null
	}
	c.Value = fmt.Appendf(nil,
		`{"before":%s,"after":%s,"source":{%s,"ts_ms":%d,"commit_version":%d,"offset":%d},"op":%q,"ts_ms":%[4]d}`,
		c.before, c.after, r.source, c.Millis, c.version, c.Offset, op)

	r.bytes += len(c.Key) + len(c.Value) + EventOverhead
	if r.bytes > r.limit && len(r.events) > 0 {
		r.end = c.Offset
		return false
	}
	r.events = append(r.events, c.Event)
	return true
}

// EventOverhead is the size that an event has in addition to its key and value, for the limit of Events.
const EventOverhead = 32

// FirstAt returns the offset and the commit time of the first change that was committed at or after a time, or
// stream.None for both. Times are in milliseconds.
func (s *Service) FirstAt(ctx context.Context, f *catalog.Feed, millis int64) (offset, timestamp int64, _ error) {
	where := expr.AllOf([]*expr.Expr{between(f.Start, f.End), compareTime(expr.Ge, time.UnixMilli(millis))})
	rows, err := s.Numbers(
		ctx, stream.Query(f.Table, where, expr.New(expr.Min, offsetColumn), expr.New(expr.Min, timestampColumn)),
	)
	if err != nil {
		return 0, 0, err
	}
	return rows[0][0], rows[0][1], nil
}

// LatestQuery returns the query for the commit time of a feed's last change.
func LatestQuery(f *catalog.Feed) *expr.Query {
	return stream.Query(f.Table, between(f.Start, f.End), expr.New(expr.Max, timestampColumn))
}

func compareTime(op expr.Op, t time.Time) *expr.Expr {
	return expr.New(op, timestampColumn, expr.Lit(expr.Timestamp, timeText(t)))
}
