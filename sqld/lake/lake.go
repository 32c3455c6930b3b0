// Package lake runs SQL over the tables of a Tarn cluster: DuckDB executes the statement, and the nodes scan the tables for it,
// with filters and join keys pushed down.
package lake

import (
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/sqld/duck"
)

// Engine runs SQL statements in DuckDB. It is safe for concurrent use.
type Engine struct {
	db    *duck.DB
	node  *client.Client
	extra Extension // nil: none
}

// Extension adds its own tables and functions, such as PostgreSQL's system catalogs, to a statement's DuckDB connection.
type Extension interface {
	Extend(ctx context.Context, conn *duck.Conn, text string, all wire.TableList) error
}

// New returns an engine that runs SQL in db and reads the cluster's tables through node.
func New(db *duck.DB, node *client.Client) *Engine { return &Engine{db: db, node: node} }

// With returns an engine with an extension. The extension then supplies catalog metadata such as information_schema.
func (e *Engine) With(x Extension) *Engine { return &Engine{e.db, e.node, x} }

// Answer is a statement's result.
type Answer struct {
	conn      *duck.Conn
	statement *duck.Statement
	rows      *duck.Rows
	schema    *arrow.Schema
	text      string // the statement as rewritten for DuckDB
	plan      string // for EXPLAIN: the description of the nodes' scans
	views     views
	scans     scanErrors
	cancel    context.CancelFunc
}

// Query starts a statement, reading each table at its latest version. Scans use ctx, whose metadata identifies the caller. The
// caller must close the answer.
func (e *Engine) Query(ctx context.Context, s wire.Forwarded) (_ *Answer, err error) {
	ctx, cancel := context.WithCancel(ctx)
	a := &Answer{cancel: cancel}
	defer func() {
		if err != nil {
			a.Close()
			err = a.explain(s, err)
		}
	}()

	if err := e.prepare(ctx, a, s); err != nil {
		return nil, err
	}

	a.rows, err = a.statement.Run(ctx)
	return a, err
}

// Schema returns the result schema of a statement without running it.
func (e *Engine) Schema(ctx context.Context, s wire.Forwarded) (*arrow.Schema, error) {
	a := &Answer{cancel: func() {}}
	defer a.Close()
	if err := e.prepare(ctx, a, s); err != nil {
		return nil, a.explain(s, err)
	}
	return a.schema, nil
}

// Parameters returns the parameter types of a statement by number, as far as DuckDB can infer them.
func (e *Engine) Parameters(ctx context.Context, s wire.Forwarded) map[int]arrow.DataType {
	a := &Answer{cancel: func() {}}
	defer a.Close()
	if _, _, err := e.connect(ctx, a, s); err != nil {
		return nil
	}

	var err error
	a.statement, err = a.conn.Prepare(a.text)
	if err != nil {
		a.statement = nil
		return nil
	}

	types := a.statement.Parameters()
	for number, t := range types {
		types[number], err = schema.ResultType(t)
		if err != nil {
			delete(types, number)
		}
	}
	return types
}

// connect opens a connection with the tables and views that a statement may read. all lists every table and view in the
// cluster.
func (e *Engine) connect(ctx context.Context, a *Answer, s wire.Forwarded) (all []wire.TableInfo, read map[int64]*table, err error) {
	if i := strings.IndexByte(s.SQL, 0); i >= 0 { // DuckDB would not see what follows
		return nil, nil, fault.Errorf(fault.InvalidArgument, "the statement has a NUL byte at offset %d", i)
	}
	list, err := e.node.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	s.SQL, err = asQuery(s.SQL, list)
	if err != nil {
		return nil, nil, err
	}
	all = slices.Concat(list.Tables, withView(list.Views, s.View))
	if !aboutTables.MatchString(s.SQL) { // which would list them twice
		all = append(all, twins(all)...)
	}

	a.conn, err = e.db.Connect()
	if err != nil {
		return nil, nil, err
	}

	a.conn.SetParameters(s.Parameters)
	if err := a.conn.SetTimeZone(s.TimeZone); err != nil {
		return nil, nil, err
	}

	text, versions, err := e.oldVersions(ctx, s.SQL, all)
	if err != nil {
		return nil, nil, err
	}
	if err := checkCase(a.conn, text, all); err != nil {
		return nil, nil, err
	}

	found := needed(text, all, e.extra == nil)
	versions = append(versions, e.oldVersionsInViews(ctx, a, found, all)...)
	a.views.lake = slices.Concat(all, versions)
	read, err = e.addTables(ctx, a, slices.Concat(found, versions))
	if err == nil {
		err = e.addTarget(ctx, a, s.Target, read)
	}
	if err != nil {
		return nil, nil, err
	}
	a.views.define(a.conn, showTables.MatchString(text))
	if e.extra == nil {
		information, err := addInformation(a.conn, text, all, list.Schemas)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, information...)
	}

	if e.extra != nil {
		if err := e.extra.Extend(ctx, a.conn, text, list); err != nil {
			return nil, nil, err
		}
	}

	if s.Rows != nil {
		if err := addReturned(a.conn, s.Rows); err != nil {
			return nil, nil, err
		}
	}

	a.text = flatten(a.conn, text, slices.Concat(all, versions))
	return all, read, a.conn.Begin()
}

// addTables registers tables with DuckDB and returns them by number. Views are only collected, to be defined afterwards.
func (e *Engine) addTables(ctx context.Context, a *Answer, found []wire.TableInfo) (map[int64]*table, error) {
	read := map[int64]*table{}
	added := map[string]bool{}
	for _, info := range found {
		if info.View != nil {
			a.views.add(info)
			continue
		}
		if added[info.Name] { // a version that is named twice
			continue
		}
		added[info.Name] = true
		t := &table{info: info, rows: info.Rows, old: isOldVersion(info)}
		t.info.Name = lakeName(info.Name)
		number, err := a.conn.AddTable(info.Name, e.duckTable(ctx, t, &a.scans))
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "table %q: %w", info.Name, err)
		}
		read[number] = t
	}
	return read, nil
}

// prepare registers a statement's tables, plans the statement in DuckDB, and determines its result schema.
func (e *Engine) prepare(ctx context.Context, a *Answer, s wire.Forwarded) error {
	all, read, err := e.connect(ctx, a, s)
	if err != nil {
		return err
	}

	text, err := e.plan(ctx, a, a.text, read)
	if err != nil {
		return a.missing(err, all)
	}

	columns, err := a.statement.Columns()
	if err != nil {
		return err
	}

	if cast := withCasts(text, columns); cast != "" {
		a.statement.Close()
		a.statement, err = a.conn.Prepare(cast)
		if err != nil {
			return err
		}
	}

	a.schema = e.schemaOf(columns)
	return nil
}

// plan pushes filters and join keys down to the nodes, chooses the join order, and prepares the statement. It returns the SQL
// text that DuckDB runs.
func (e *Engine) plan(ctx context.Context, a *Answer, text string, read map[int64]*table) (string, error) {
	explained, isExplain := explainedBy(text)
	separated := explained
	inOrder := false
	if len(read) > 0 {
		separated = e.separate(ctx, a, explained, read)
		plans := parsePlan(a.conn.Plan(separated))
		e.push(ctx, plans, read)
		inOrder = joinsOnText(plans) && e.orderJoins(ctx, a.conn, separated, read)
	}

	if isExplain {
		a.plan = describe(read, inOrder)
	}

	var err error
	run := text[:len(text)-len(explained)] + separated
	a.statement, err = a.conn.Prepare(run)
	if err != nil && separated != explained { // the error must quote the user's own text
		for _, t := range read {
			t.needAll()
		}
		run = text
		a.statement, err = a.conn.Prepare(run)
	}
	return run, err
}

// Schema returns the result schema, in Tarn's types.
func (a *Answer) Schema() *arrow.Schema { return a.schema }

// Next returns the next rows, or io.EOF after the last ones. The caller must release them.
func (a *Answer) Next() (arrow.RecordBatch, error) {
	if a.plan != "" {
		return a.takePlan(), nil
	}

	rows, err := a.rows.Next()
	if err != nil {
		return nil, a.scanError(err)
	}

	defer rows.Release()
	values := make([]arrow.Array, rows.NumCols())
	for i, c := range rows.Columns() {
		values[i], err = resultValues(c, a.schema.Field(i).Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", a.schema.Field(i).Name, err)
		}
		defer values[i].Release()
	}

	return array.NewRecordBatch(a.schema, values, rows.NumRows()), nil
}

// Close ends the statement, even if rows remain.
func (a *Answer) Close() {
	a.cancel()
	if a.rows != nil {
		a.rows.Close()
	}
	if a.statement != nil {
		a.statement.Close()
	}
	if a.conn != nil {
		a.conn.Close()
	}
}

// scanErrors keeps the first scan error, because DuckDB passes on only its text.
type scanErrors struct {
	mu    sync.Mutex
	first error
}

func (s *scanErrors) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == nil {
		s.first = err
	}
}

// scanError returns the error of the scan that has ended the statement, or else the error of DuckDB.
func (a *Answer) scanError(err error) error {
	if err == io.EOF {
		return err
	}
	a.scans.mu.Lock()
	defer a.scans.mu.Unlock()
	if a.scans.first != nil {
		return a.scans.first
	}
	return faultOf(err)
}

// explain picks the most helpful error for a statement that failed to prepare.
func (a *Answer) explain(s wire.Forwarded, err error) error {
	isOther := !isQuery.MatchString(s.SQL)
	if s.Refusal != nil && (isSyntax(err) && (s.Refusal.Code != fault.Unsupported || isOther) || errors.Is(err, duck.ErrOnlyReads) && isOther) {
		return s.Refusal // the node's parser recognizes common mistakes
	}
	return a.scanError(err)
}

// isQuery matches the start of a read-only statement.
var isQuery = regexp.MustCompile(`(?i)^[\s(]*(select|with|from|values|table|describe|desc|show|summarize|explain|pivot|unpivot)\b`)
