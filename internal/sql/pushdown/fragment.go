package pushdown

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// Fragment is the result of a query on the nodes, which DuckDB reads as a table. It is safe for concurrent use.
type Fragment struct {
	Name   string
	Schema *arrow.Schema
	Rows   int64    // a lower bound
	Plan   []string // for EXPLAIN: the fragment's query and its small sides

	first []arrow.RecordBatch // all rows, unless again is set
	again batches             // runs the query again

	mu   sync.Mutex
	rest *cursor // the rows after first; nil: none, or taken by a scan
}

// cursor is a scan that is read on demand.
type cursor struct {
	next func() (arrow.RecordBatch, error, bool)
	stop func()
}

func fragmentName(index int) string { return fmt.Sprintf("@fragment %d", index+1) } // table names have no @

// maxHeldBytes limits the rows that the fragments of a statement keep in memory.
const maxHeldBytes = 16 << 20

// run starts a block's fragment, and reads its first rows. Groups arrive only when they are complete, so errors come
// before them.
func (p *Planner) run(ctx context.Context, x *split) (*Fragment, error) {
	p.Sides = nil
	q, err := p.lower(ctx, x.r, x.outputs, false)
	if err != nil {
		return nil, err
	}
	if x.guessed {
		if err := p.checkGroups(ctx, *q); err != nil {
			return nil, err
		}
	}
	return p.newFragment(ctx, q)
}

// newFragment starts a query, and reads its first rows.
func (p *Planner) newFragment(ctx context.Context, q *expr.Query) (_ *Fragment, err error) {
	f := &Fragment{Name: fragmentName(len(p.Fragments)), Plan: append([]string{sql.Format(q)}, p.Sides...)}
	if p.DryRun {
		q.Limit = new(int64)
	}
	var result batches
	f.Schema, result, err = p.start(ctx, q)
	if err != nil {
		return nil, err
	}
	first, rest, err := take(result, maxHeldBytes-p.held)
	switch {
	case err != nil:
		return nil, err
	case rest != nil:
		p.streams = true
		f.rest = rest
		f.again = p.again(ctx, q)
	case len(first) > 1:
		whole, err := concatenate(f.Schema, first)
		if err != nil {
			return nil, err
		}
		first = []arrow.RecordBatch{whole}
	}

	f.first = first
	for _, batch := range first {
		f.Rows += batch.NumRows()
		p.held += BytesOf(batch)
	}
	return f, nil
}

// start runs a query.
func (p *Planner) start(ctx context.Context, q *expr.Query) (*arrow.Schema, batches, error) {
	if p.SchemaOnly {
		q.Limit = new(int64)
	}
	p.setSession(q)
	return p.Scan(ctx, q)
}

// setSession gives a query the statement's settings and time.
func (p *Planner) setSession(q *expr.Query) {
	if p.Now.IsZero() && strings.Contains(sql.Format(q), "now()") {
		p.Now = p.Database.Now()
	}
	q.TimeZone = p.TimeZone
	q.ExactDecimals = p.ExactDecimals
	q.Now = p.Now
}

// again returns the rows of a query that has been started before.
func (p *Planner) again(ctx context.Context, q *expr.Query) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		_, rows, err := p.Scan(ctx, q)
		if err != nil {
			yield(nil, err)
			return
		}
		rows(yield)
	}
}

// take reads a result until it has more than the given number of bytes. rest is nil if that was all.
func take(result batches, bytes int64) (first []arrow.RecordBatch, rest *cursor, err error) {
	rest = &cursor{}
	rest.next, rest.stop = iter.Pull2(result)
	for bytes >= 0 {
		batch, err, more := rest.next()
		if err != nil || !more {
			rest.stop()
			return first, nil, err
		}
		batch.Retain()
		first = append(first, batch)
		bytes -= BytesOf(batch)
	}
	return first, rest, nil
}

// BytesOf returns the size of the values of a batch.
func BytesOf(batch arrow.RecordBatch) (n int64) {
	for _, c := range batch.Columns() {
		n += schema.PlainBytes(c, math.MaxInt64)
	}
	return n
}

var errTooManyBytes = errors.New("the result is too large")

// readAll returns the result of a query as one batch of at most maxSideBytes.
func (p *Planner) readAll(ctx context.Context, q *expr.Query) (arrow.RecordBatch, error) {
	columns, result, err := p.start(ctx, q)
	if err != nil {
		return nil, err
	}
	all, rest, err := take(result, maxSideBytes)
	switch {
	case err != nil:
		return nil, err
	case rest != nil:
		rest.stop()
		return nil, errTooManyBytes
	}
	return concatenate(columns, all)
}

func concatenate(s *arrow.Schema, all []arrow.RecordBatch) (_ arrow.RecordBatch, err error) {
	columns := make([]arrow.Array, s.NumFields())
	for i, f := range s.Fields() {
		parts := []arrow.Array{array.MakeArrayOfNull(memory.DefaultAllocator, f.Type, 0)}
		if len(all) > 0 {
			parts = nil
		}
		for _, batch := range all {
			parts = append(parts, batch.Column(i))
		}
		columns[i], err = array.Concatenate(parts, memory.DefaultAllocator)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(s, columns, int64(columns[0].Len())), nil
}

// sampleRows is the number of rows from which the number of groups is estimated.
const sampleRows = 4096

// checkGroups fails if most of the first rows of a grouped query have different keys, because grouping them would gain
// little.
func (p *Planner) checkGroups(ctx context.Context, q expr.Query) error {
	distinct, err := p.sampleKeys(ctx, q)
	if err == nil && distinct > sampleRows*3/4 {
		return errors.New("grouping by the inputs of a function that the nodes lack would leave most rows")
	}
	return err
}

// sampleKeys returns the number of different keys in the first sampleRows rows of a grouped query, or 0 if it has
// fewer rows.
func (p *Planner) sampleKeys(ctx context.Context, q expr.Query) (int, error) {
	q.Select = nil
	for _, key := range q.GroupBy {
		q.Select = append(q.Select, expr.Item{Expr: key})
	}
	q.GroupBy = nil
	q.Limit = new(int64(sampleRows))
	sample, err := p.readAll(ctx, &q)
	if err != nil || sample.NumRows() < sampleRows {
		return 0, err
	}

	keys := make([][]byte, sampleRows)
	for _, c := range sample.Columns() {
		text := schema.CellOf(c)
		for row := range keys {
			if c.IsValid(row) {
				keys[row] = append(text(keys[row], row), 0)
			}
		}
	}
	distinct := map[string]bool{}
	for _, key := range keys {
		distinct[string(key)] = true
	}
	return len(distinct), nil
}

// IsInMemory reports whether the fragment holds all its rows. Otherwise a second scan runs its query again.
func (f *Fragment) IsInMemory() bool { return f.again == nil }

// Scan yields the fragment's rows. Each batch is valid until the next.
func (f *Fragment) Scan(yield func(arrow.RecordBatch, error) bool) {
	rest := f.takeRest()
	if rest == nil && f.again != nil {
		f.again(yield)
		return
	}
	if rest != nil {
		defer rest.stop()
	}

	if slices.ContainsFunc(f.first, func(batch arrow.RecordBatch) bool { return !yield(batch, nil) }) {
		return
	}
	for rest != nil {
		batch, err, more := rest.next()
		if !more || !yield(batch, err) {
			return
		}
	}
}

func (f *Fragment) takeRest() *cursor {
	f.mu.Lock()
	defer f.mu.Unlock()
	rest := f.rest
	f.rest = nil
	return rest
}

func (f *Fragment) close() {
	if rest := f.takeRest(); rest != nil {
		rest.stop()
	}
}

// relation returns the FROM item that reads the fragment with DuckDB's types.
func (f *Fragment) relation(alias string) syntax.FromItem {
	star := &syntax.Star{}
	for _, field := range f.Schema.Fields() {
		if transport.IsHugeint(field) {
			value := castTo(syntax.NewColumn(field.Name), "hugeint")
			star.Replace = append(star.Replace, syntax.NewItem(value, field.Name))
		}
	}

	table := syntax.NewTable(f.Name)
	if star.Replace != nil {
		return derivedTable([]*syntax.SelectItem{{X: star}}, table, alias)
	}
	table.Alias = syntax.NewAlias(alias)
	return table
}
