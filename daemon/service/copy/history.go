package copy

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// The load history of table t is its companion t$files. An object's rows and its entry are one transaction. If two
// transactions load the same object, the history's primary key rejects the second.

// loadedFile is a row of the load history.
type loadedFile struct {
	object
	url     string
	number  int64
	rows    int64
	rejects []source.Reject
}

func (l *loader) history() string { return l.opts.Table + naming.FilesSuffix }

func (l *loader) hasHistory(view *catalog.State) bool {
	return l.table != 0 && view.Namespace.IsTaken(l.history())
}

// createHistory creates the load history if it is missing. A transaction could not write to a companion that it
// creates.
func (l *loader) createHistory() error {
	view, err := l.findTable(l.ctx)
	if err != nil || view.Namespace.IsTaken(l.history()) {
		return err
	}
	return l.noteFiles(l.ctx, catalog.NoteFiles{})
}

func (l *loader) noteFiles(ctx context.Context, note catalog.NoteFiles) error {
	note.Table = l.table
	note.Job = l.job
	_, err := l.s.Engine.Catalog.Change(ctx, catalog.Command{Change: &note})
	return err
}

// errChanged is the error of a statement for an object that was overwritten after its load.
func (l *loader) errChanged(url string) error {
	return fault.Errorf(fault.BadInput, "%s was overwritten after its load into table %q", url, l.opts.Table).
		WithHint("add the option ON_CHANGE skip, or ON_CHANGE load; to load only this object again: "+
			"DELETE FROM %s WHERE url = %s", naming.SQLName(l.history()), syntax.QuoteText(url))
}

// unloaded returns the objects of a page that need a load, and the load_number for their URLs. With errBlocked, it
// returns those before the bad object. It commits the aliases of the page.
func (l *loader) unloaded(
	ctx context.Context, view *catalog.State, page []object,
) (pending []object, numbers map[string]int64, _ error) {
	urls := make([]string, len(page))
	for i, o := range page {
		urls[i] = l.urlOf(o.key)
	}
	before, err := l.lastLoads(ctx, view, urls)
	if err != nil {
		return nil, nil, err
	}
	page, err = l.skipAliases(view, page, before)
	if err != nil {
		return nil, nil, err
	}

	numbers = map[string]int64{}
	for _, o := range page {
		url := l.urlOf(o.key)
		last := before[url]
		isChanged := last.number > 0 && last.etag != o.etag
		needsLoad := last.number == 0 || (isChanged && l.opts.onChange == changeLoaded)
		isError := isChanged && l.opts.onChange == changeFails
		switch {
		case needsLoad && l.bad != nil && l.bad.awaitsRetry(url, o):
			err = l.bad.add(url, l.bad.earlier[url])
		case needsLoad:
			pending = append(pending, o)
			numbers[url] = last.number + 1
		case isError && l.bad != nil:
			err = l.bad.addChanged(url)
		case isError:
			return nil, nil, l.errChanged(url)
		}
		if err != nil {
			return pending, numbers, err
		}
	}
	return pending, numbers, nil
}

// lastLoads returns the number, ETag and object id of the last load of each URL. A URL without a load has the number 0.
func (l *loader) lastLoads(ctx context.Context, view *catalog.State, urls []string) (map[string]loadedFile, error) {
	last := map[string]loadedFile{}
	if !l.hasHistory(view) {
		return last, nil
	}
	t, err := view.Table(l.history())
	if err != nil {
		return nil, err
	}
	for _, url := range urls {
		last[url] = loadedFile{}
	}

	column := expr.Col("url")
	q := stream.Query(t, inRangeOf(column, urls),
		column, expr.Col("load_number"), expr.Col("etag"), expr.Col("object_id"))
	for batch, err := range l.s.Rows(access.Trusted(ctx), q) {
		if err != nil {
			return nil, err
		}
		for row := range int(batch.NumRows()) {
			url := batch.Column(0).ValueStr(row)
			number := stream.NumberAt(batch.Column(1), row)
			if known, isWanted := last[url]; !isWanted || number <= known.number {
				continue
			}
			o := object{etag: strings.Clone(batch.Column(2).ValueStr(row))}
			if ids := batch.Column(3); ids.IsValid(row) {
				o.id = strings.Clone(ids.ValueStr(row))
			}
			last[strings.Clone(url)] = loadedFile{object: o, number: number}
		}
	}
	return last, nil
}

// inRangeOf returns the condition that a column lies between the least and the greatest of some values.
func inRangeOf(column *expr.Expr, values []string) *expr.Expr {
	return expr.New(
		expr.And,
		expr.New(expr.Ge, column, expr.Str(slices.Min(values))),
		expr.New(expr.Le, column, expr.Str(slices.Max(values))),
	)
}

// record adds files to the load history, in the transaction that has their rows. noteFiles must follow.
func (l *loader) record(ctx context.Context, files []loadedFile) error {
	b := array.NewRecordBuilder(memory.DefaultAllocator, (&schema.Schema{Fields: naming.FileFields()}).Arrow())
	now := arrow.Timestamp(l.s.Engine.Catalog.Now().UnixMicro())
	for _, f := range files {
		b.Field(0).(*array.StringBuilder).Append(f.url)
		b.Field(1).(*array.Int64Builder).Append(f.number)
		b.Field(2).(*array.StringBuilder).Append(f.etag)
		b.Field(3).(*array.Int64Builder).Append(f.size)
		appendRejects(b.Field(4).(*array.ListBuilder), f.rejects)
		b.Field(5).(*array.Int64Builder).Append(int64(len(f.rejects)))
		b.Field(6).(*array.Int64Builder).Append(f.rows)
		b.Field(7).(*array.TimestampBuilder).Append(now)
		b.Field(8).(*array.StringBuilder).AppendValues([]string{f.id}, []bool{f.id != ""})
	}

	put := transport.Put{Table: l.history(), Mode: wire.ModeAppend}
	_, err := l.s.Engine.Ingester().Change(access.Trusted(ctx), put, b.NewRecordBatch(), wire.Sent{})
	return err
}

// safeReason matches the part of a reject's reason that is known to have no values.
var safeReason = regexp.MustCompile(`^violates check constraint "[^"]*"|^has \d+ fields?( where most rows have \d+)?`)

// redactReject removes the values from a rejected row. The history never expires, and a purge cannot remove its entry,
// because the object would be loaded again.
func redactReject(r source.Reject) source.Reject {
	reason := strings.Clone(safeReason.FindString(r.Reason))
	switch {
	case reason != "":
	case r.Column != "":
		reason = "the value is not valid for the column"
	default:
		reason = "the row is malformed"
	}
	return source.Reject{Line: r.Line, Column: r.Column, Reason: reason}
}

func appendRejects(list *array.ListBuilder, rejects []source.Reject) {
	list.Append(rejects != nil)
	b := list.ValueBuilder().(*array.StructBuilder)
	for _, r := range rejects {
		b.Append(true)
		b.FieldBuilder(0).(*array.Int64Builder).Append(r.Line)
		for i, text := range []string{r.Column, r.Reason} {
			b.FieldBuilder(i + 1).(*array.StringBuilder).Append(strings.ToValidUTF8(text, "\uFFFD"))
		}
	}
}
