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
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/schema"
)

// sampledObjects is the number of objects from which a query's columns are inferred.
const sampledObjects = 10

var scanHint = "a query infers its columns from a sample of " + fault.Count(sampledObjects, "object") +
	"; narrow the URL, or give options: FROM read_csv('s3://…', types = {'zip': 'VARCHAR'}, " +
	"exclude_columns = ['extra'])"

// Describe returns the columns of the files that match a URL. Bytes is the size of the objects up to the first page
// with rows.
func (s *Service) Describe(ctx context.Context, sess session.Session, req wire.GetTable) (wire.TableInfo, error) {
	p, err := s.describe(ctx, sess, req.Name, cmp.Or(req.Files, &expr.Files{}).Options)
	if err != nil {
		return wire.TableInfo{}, err
	}
	return wire.TableInfo{
		Name:   req.Name,
		Bytes:  p.bytes,
		Schema: wire.SchemaInfo{ID: p.all.ID, Fields: p.all.Fields},
	}, nil
}

// describe returns a scan that knows the columns of its files.
func (s *Service) describe(
	ctx context.Context, sess session.Session, url string, options map[string]string,
) (_ *Scan, err error) {
	p := &Scan{s: s, url: url}
	p.options, err = parseScanOptions(options)
	if err != nil {
		return nil, err
	}
	n, err := s.begin(ctx, sess, url)
	if err != nil {
		return nil, err
	}
	defer n.close()
	return p, n.explain(p.infer(n), scanHint)
}

func (p *Scan) infer(n *transfer) error {
	for page, err := range n.pages() {
		if err != nil {
			return err
		}
		b, _, err := n.nextBatch(sampleOf(page))
		if err != nil {
			return err
		}
		inferring := p.options.Options
		inferring.Files = b.urls
		inferring.Roots = p.options.roots(n.location)
		inferring.Source = b.reading(p.options.Source)
		p.all, err = load.Infer(n.ctx, inferring)
		if err != nil {
			return err
		}

		p.folderColumns = b.folderColumns(p.options, p.all)
		for _, o := range page {
			p.bytes += o.size
		}
		if b.revealsTypes(p.options.Source) {
			break
		}
	}
	if p.bytes == 0 {
		return n.errNoMatch()
	}
	return nil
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
	options scanOptions

	// From the sample.
	all           *schema.Schema
	folderColumns []string
	bytes         int64

	columns  []int
	unneeded map[string]bool // the other columns
	filter   *index.Pred     // nil: no object or row group is skipped
}

// Plan returns the scan for a query whose table is a URL; see naming.IsURL.
func (s *Service) Plan(ctx context.Context, sess session.Session, q *expr.Query) (*Scan, error) {
	errClause := fault.Errorf(fault.Unsupported, "a query of files without SQL can only select columns").
		WithHint("send it as SQL: SELECT … FROM 's3://…'")
	if !reflect.DeepEqual(q, &expr.Query{Table: q.Table, Select: q.Select, Files: q.Files, TimeZone: q.TimeZone}) {
		return nil, errClause
	}
	if err := expr.Check(&expr.Query{Table: q.Table, Where: q.Files.Filter}); err != nil {
		return nil, err
	}
	p, err := s.describe(ctx, sess, q.Table, q.Files.Options)
	if err != nil {
		return nil, err
	}

	p.filter = filterOf(ctx, q, p.all)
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
		p.unneeded[f.Name] = f.Nullable && (q.Files.CountsOnly || !slices.Contains(p.columns, i))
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

	for b, err := range p.batches(n) {
		for i := 0; err == nil && i < len(b.urls); i++ {
			err = p.sendFile(b, b.urls[i], send)
		}
		if err != nil {
			return n.explain(err, scanHint)
		}
	}
	return nil
}

// batches yields the objects that match the URL, and may have rows that pass the filter.
func (p *Scan) batches(n *transfer) iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		for page, err := range n.pages() {
			if p.filter != nil {
				page = slices.DeleteFunc(page, func(o object) bool { return !p.mayMatch(n.location, n.urlOf(o.key)) })
			}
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
	constants, others := p.folderValues(b.location, url)
	opts := p.options.Source
	opts.Types = nil
	opts.Want = p.all
	opts.Parts = others
	opts.Columns.Constants = slices.Concat(opts.Columns.Constants, constants)
	opts.Unneeded = p.unneeded
	opts.Filter = p.filter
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
