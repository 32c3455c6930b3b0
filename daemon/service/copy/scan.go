package copy

import (
	"cmp"
	"context"
	"iter"
	"reflect"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/schema"
)

// sampledObjects is the number of objects from which a query's columns are inferred.
const sampledObjects = 10

var scanHint = "a query infers its columns from a sample of " + fault.Count(sampledObjects, "object") +
	"; narrow the URL, or load the objects with COPY, which has options"

// Describe returns the columns of the files that match a URL. Bytes is the size of the objects up to the first page
// with rows.
func (s *Service) Describe(ctx context.Context, sess session.Session, url string) (wire.TableInfo, error) {
	n, err := s.begin(ctx, sess, url)
	if err != nil {
		return wire.TableInfo{}, err
	}
	defer n.close()
	info, err := n.describe()
	info.Name = url
	return info, n.explain(err, scanHint)
}

func (n *transfer) describe() (info wire.TableInfo, _ error) {
	for page, err := range n.pages() {
		if err != nil {
			return info, err
		}
		b, _, err := n.nextBatch(sampleOf(page))
		if err != nil {
			return info, err
		}
		found, err := load.Infer(n.ctx, load.Options{
			Files:  b.urls,
			Roots:  n.roots(),
			Source: b.reading(source.Options{AsWritten: true}),
		})
		if err != nil {
			return info, err
		}

		info.Schema = wire.SchemaInfo{ID: found.ID, Fields: found.Fields}
		for _, o := range page {
			info.Bytes += o.size
		}
		if b.revealsTypes(source.Options{AsWritten: true}) {
			break
		}
	}
	if info.Bytes == 0 {
		return info, n.errNoMatch()
	}
	return info, nil
}

// sampleOf returns the first objects of a page and the largest object, because header-only files reveal no types.
func sampleOf(page []object) []object {
	if len(page) <= sampledObjects {
		return page
	}
	largest := slices.MaxFunc(page[sampledObjects-1:], func(a, b object) int { return cmp.Compare(a.size, b.size) })
	return append(slices.Clone(page[:sampledObjects-1]), largest)
}

// Scan reads some columns of the files that match a URL.
type Scan struct {
	Schema *arrow.Schema

	s       *Service
	url     string
	all     *schema.Schema
	columns []int

	unneeded map[string]bool // the other columns
}

// Plan returns the scan for a query whose table is a URL; see naming.IsURL.
func (s *Service) Plan(ctx context.Context, sess session.Session, q *expr.Query) (*Scan, error) {
	errClause := fault.Errorf(fault.Unsupported, "a query of files without SQL can only select columns").
		WithHint("send it as SQL: SELECT … FROM 's3://…'")
	if !reflect.DeepEqual(q, &expr.Query{Table: q.Table, Select: q.Select}) {
		return nil, errClause
	}
	info, err := s.Describe(ctx, sess, q.Table)
	if err != nil {
		return nil, err
	}

	p := &Scan{s: s, url: q.Table, all: info.Schema.Schema()}
	for _, item := range q.Select {
		if item.Expr == nil || item.Expr.Op != expr.Column || item.As != "" || len(p.columns) == len(p.all.Fields) {
			return nil, errClause
		}
		i := p.all.Index(item.Expr.Name)
		if i < 0 {
			return nil, fault.Errorf(fault.ColumnNotFound, "%s has no column %q", q.Table, item.Expr.Name)
		}
		p.columns = append(p.columns, i)
	}
	for i := 0; len(q.Select) == 0 && i < len(p.all.Fields); i++ {
		p.columns = append(p.columns, i)
	}
	p.Schema = arrow.NewSchema(pick(p.all.Arrow().Fields(), p.columns), nil)

	p.unneeded = map[string]bool{}
	for i, f := range p.all.Fields {
		p.unneeded[f.Name] = !slices.Contains(p.columns, i)
	}
	return p, nil
}

func pick[T any](all []T, indexes []int) []T {
	some := make([]T, len(indexes))
	for i, index := range indexes {
		some[i] = all[index]
	}
	return some
}

// Run calls send with the rows of each object, in the order of the keys. evict cancels the call if other queries need
// its memory.
func (p *Scan) Run(
	ctx context.Context, sess session.Session, evict func(error), send func(arrow.RecordBatch) error,
) error {
	n, err := p.s.begin(ctx, sess, p.url)
	if err != nil {
		return err
	}
	defer n.close()
	defer context.AfterFunc(n.ctx, func() { evict(context.Cause(n.ctx)) })() // which ends a blocked send

	for b, err := range n.batches() {
		for i := 0; err == nil && i < len(b.urls); i++ {
			err = p.sendFile(b, b.urls[i], send)
		}
		if err != nil {
			return n.explain(err, scanHint)
		}
	}
	return nil
}

// batches yields all objects that match the URL.
func (n *transfer) batches() iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		for page, err := range n.pages() {
			for err == nil && len(page) > 0 {
				var b *batch
				b, page, err = n.nextBatch(page)
				if err == nil && !yield(b, nil) {
					return
				}
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

func (p *Scan) sendFile(b *batch, url string, send func(arrow.RecordBatch) error) error {
	opts := source.Options{Want: p.all, Parts: source.PathParts(b.roots(), url), AsWritten: true}
	opts.Unneeded = p.unneeded
	src, err := source.Open(b.ctx, url, b.reading(opts))
	if err != nil {
		return err
	}
	defer src.Close()
	for rows, err := range src.Batches() {
		if err == nil {
			b.memory.Meter().Idle() // the client may be slow
			err = send(array.NewRecordBatch(p.Schema, pick(rows.Columns(), p.columns), rows.NumRows()))
			b.memory.Meter().Busy()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
