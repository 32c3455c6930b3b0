package loads

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/format/files/source"
)

// Record is a row of a load history.
type Record struct {
	wire.Load
	Number      int64  // counts the records of its URL from 1, under all keys
	ObjectID    string // identifies an object of this cluster through renames
	RejectCount int64
	Rejects     []source.Reject // is written, but not read

	isPrivate bool
}

// History is the load history of a table in one catalog state, as one caller sees it.
type History struct {
	s     *Service
	view  *catalog.State
	table *catalog.Snapshot
	files *catalog.Snapshot // nil: the table has none yet

	key       string
	by        string
	isPrivate bool // the caller has a row policy or a mask
}

// History returns the load history of a table. Its lookups of files find those with a key, which may be "".
func (s *Service) History(ctx context.Context, view *catalog.State, t *catalog.Snapshot, key string) *History {
	a := access.Of(ctx, view, t)
	return &History{
		s:         s,
		view:      view,
		table:     t,
		files:     view.TableStore.Companion(t.ID, wire.KindLoadHistory),
		key:       key,
		by:        a.Who.Owner,
		isPrivate: a.IsRestricted(),
	}
}

// hasIDs reports whether the history has the columns of naming.LoadFields.
func (h *History) hasIDs() bool { return hasIDs(h.files) }

func hasIDs(files *catalog.Snapshot) bool { return files != nil && files.Schema.Index("load_id") >= 0 }

// visible returns the condition for the records that the caller sees. A restricted writer could otherwise suppress the
// loads of others, or learn about their files. Its own records still count after its rules have changed.
func (h *History) visible() *expr.Expr {
	if !h.hasIDs() {
		return expr.Lit(expr.Bool, strconv.FormatBool(!h.isPrivate))
	}
	isOwn := equals("loaded_by", h.by)
	if h.isPrivate {
		return isOwn
	}
	return expr.New(expr.Or, isOwn, expr.New(expr.IsNull, expr.Col("is_private")))
}

// withKey restricts a condition to the records with the history's key.
func (h *History) withKey(where *expr.Expr) *expr.Expr {
	switch {
	case !h.hasIDs():
		return expr.New(expr.And, where, expr.Lit(expr.Bool, strconv.FormatBool(h.key == "")))
	case h.key == "":
		return expr.New(expr.And, where, expr.New(expr.IsNull, expr.Col("load_key")))
	}
	return expr.New(expr.And, where, equals("load_key", h.key))
}

func equals(column, text string) *expr.Expr {
	return expr.New(expr.Eq, expr.Col(column), expr.Str(text))
}

// isIn returns the condition that a column has one of some values. There must be one.
func isIn[T any](column string, values []T, literal func(T) *expr.Expr) *expr.Expr {
	in := expr.New(expr.In, expr.Col(column))
	for _, v := range values {
		in.Args = append(in.Args, literal(v))
	}
	return in
}

func number(n int64) *expr.Expr { return expr.Num(strconv.FormatInt(n, 10)) }

// maxListed limits the values of one condition.
const maxListed = 4096

// Find returns the records with the history's key that have one of some values in a column, by their numbers.
func (h *History) Find(ctx context.Context, column string, values []string) (all []Record, _ error) {
	if h.files == nil {
		return nil, nil
	}
	for some := range slices.Chunk(values, maxListed) {
		records, err := h.read(ctx, h.query(h.withKey(isIn(column, some, expr.Str))))
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
	}
	slices.SortFunc(all, func(a, b Record) int { return cmp.Compare(a.Number, b.Number) })
	return all, nil
}

// Files returns the records of the present file at each URL, in their order.
func (h *History) Files(ctx context.Context, urls []string) (map[string][]Record, error) {
	records, err := h.Find(ctx, "url", urls)
	byURL := map[string][]Record{}
	for _, r := range records {
		byURL[r.URL] = append(byURL[r.URL], r)
		if r.Mode == wire.LoadMoved {
			delete(byURL, r.URL)
		}
	}
	return byURL, err
}

// query returns the query for the visible records that match a condition.
func (h *History) query(where *expr.Expr) *expr.Query {
	q := stream.Query(h.files, expr.New(expr.And, where, h.visible()))
	for _, name := range h.files.Schema.Names() {
		if name != "rejects" {
			q.Select = append(q.Select, expr.Item{Expr: expr.Col(name)})
		}
	}
	return q
}

func (h *History) read(ctx context.Context, q *expr.Query) (all []Record, _ error) {
	for batch, err := range h.s.Rows(access.Trusted(ctx), q) {
		if err != nil {
			return nil, err
		}
		all = append(all, Decode(batch)...)
	}
	return all, nil
}

// Decode returns the records in some columns of a load history.
func Decode(batch arrow.RecordBatch) []Record {
	records := make([]Record, batch.NumRows())
	for i, column := range batch.Columns() {
		for row := range records {
			readValue(records[row].field(batch.ColumnName(i)), column, row)
		}
	}
	return records
}

// field returns a pointer to the record's value in a column.
func (r *Record) field(column string) any {
	switch column {
	case "url":
		return &r.URL
	case "load_number":
		return &r.Number
	case "etag":
		return &r.ETag
	case "size":
		return &r.Size
	case "rejects":
		return &r.Rejects
	case "reject_count":
		return &r.RejectCount
	case "row_count":
		return &r.Rows
	case "loaded_at":
		return &r.Time
	case "object_id":
		return &r.ObjectID
	case "load_id":
		return &r.ID
	case "load_key":
		return &r.Key
	case "mode":
		return &r.Mode
	case "loaded_by":
		return &r.By
	case "is_private":
		return &r.isPrivate
	}
	panic("BUG: the load history has the unknown column " + column)
}

func readValue(to any, column arrow.Array, row int) {
	if column.IsNull(row) {
		return
	}
	switch to := to.(type) {
	case *string:
		*to = strings.Clone(column.ValueStr(row))
	case *int64:
		*to = stream.NumberAt(column, row)
	case *bool:
		*to = column.(*array.Boolean).Value(row)
	case *time.Time:
		*to = time.UnixMicro(int64(column.(*array.Timestamp).Value(row))).UTC()
	}
}
