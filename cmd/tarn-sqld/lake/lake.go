package lake

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// Engine runs SQL statements in DuckDB. It is safe for concurrent use.
type Engine struct {
	db    *duck.DB
	node  *rpc.Client
	extra Extension // nil: none

	streams    []*rpc.Client // node, and further connections to it; see scanTable
	streamRows int64         // a scan gets a stream for each so many rows
}

// Extension adds its own tables and functions, such as PostgreSQL's system catalogs, to a statement's DuckDB
// connection.
type Extension interface {
	Extend(ctx context.Context, conn *duck.Conn, text string) error
}

// New returns an engine that runs SQL in db and reads the cluster's tables through node. Large scans also use more,
// which are further connections to the same node.
func New(db *duck.DB, node *rpc.Client, more ...*rpc.Client) *Engine {
	return &Engine{db: db, node: node, streams: append([]*rpc.Client{node}, more...), streamRows: defaultStreamRows}
}

// With returns an engine with an extension. The extension then supplies catalog metadata such as information_schema.
func (e *Engine) With(x Extension) *Engine {
	extended := *e
	extended.extra = x
	return &extended
}

// List describes all tables, views and schemas.
func (e *Engine) List(ctx context.Context) (wire.TableList, error) { return e.node.List(ctx) }

// Find describes the tables and views with some names, and those that these views read.
func (e *Engine) Find(ctx context.Context, names ...string) (wire.TableList, error) {
	return e.node.Find(ctx, names...)
}

// Sessions returns the PostgreSQL sessions that the caller may see.
func (e *Engine) Sessions(ctx context.Context) (wire.SessionList, error) {
	return rpc.Call(ctx, e.node, wire.ActionSessions, wire.None{})
}

// Rights returns the roles and rules that the caller may see.
func (e *Engine) Rights(ctx context.Context) (wire.RightsList, error) {
	return rpc.Call(ctx, e.node, wire.ActionRights, wire.None{})
}

// Answer is a statement's result.
type Answer struct {
	conn      *duck.Conn
	statement *duck.Statement
	rows      *duck.Rows
	schema    *arrow.Schema
	parsed    parsedText
	rewrite   *rewrite
	generated bool        // the user has not written this text, so errors do not quote it
	plan      string      // for EXPLAIN: the description of the nodes' scans
	notes     []string    // for EXPLAIN: the deferred join conditions
	tree      syntax.Stmt // that DuckDB runs
	fetched   []wire.TableInfo
	relations *relations
	planner   *pushdown.Planner // nil without pushdown
	columns   []duck.Column     // of the statement as written, if it has fragments
	runs      bool              // false: only its schema is wanted
	pushes    bool              // the current plan may have fragments and paths
	scans     scanErrors
	cancel    context.CancelFunc
}

// maxStarts limits how often a statement starts while its tables are repeatedly replaced.
const maxStarts = 10

// Query starts a statement, reading each table at its latest version. It starts again if a table is replaced before the
// first row. Scans use ctx, whose metadata identifies the caller. The caller must close the answer.
func (e *Engine) Query(ctx context.Context, s transport.Forwarded) (*Answer, error) {
	parsed := parseText(s.SQL)
	for starts := 1; ; starts++ {
		a := &Answer{parsed: parsed}
		err := e.runOnce(ctx, a, s)
		if err == nil {
			return a, nil
		}
		err = a.explain(s, err) // before Close, which makes the remaining scans fail
		a.Close()
		s.Tables = nil
		isGone := fault.IsCode(err, fault.TableNotFound) || fault.IsCode(err, fault.VersionNotFound)
		if !isGone || starts == maxStarts || !e.hasNewerTables(ctx, a, s) {
			return nil, err
		}
	}
}

func (e *Engine) runOnce(ctx context.Context, a *Answer, s transport.Forwarded) (err error) {
	ctx, a.cancel = context.WithCancel(ctx)
	a.runs = true
	if err := e.prepare(ctx, a, s, !s.NoPushdown); err != nil {
		return err
	}
	a.rows, err = a.statement.Run()
	return err
}

// hasNewerTables reports whether a statement would now read other table versions than its failed answer.
func (e *Engine) hasNewerTables(ctx context.Context, a *Answer, s transport.Forwarded) bool {
	now, err := e.fetchTables(ctx, s, a.parsed.tree)
	return err == nil &&
		!slices.EqualFunc(a.fetched, now.Tables, func(a, b wire.TableInfo) bool { return a.At() == b.At() })
}

// Schema returns the result schema of a statement without running it.
func (e *Engine) Schema(ctx context.Context, s transport.Forwarded) (*arrow.Schema, error) {
	a := &Answer{parsed: parseText(s.SQL), cancel: func() {}}
	defer a.Close()
	if err := e.prepare(ctx, a, s, false); err != nil {
		return nil, a.explain(s, err)
	}
	return a.schema, nil
}

// Parameters returns the parameter types of a statement by number, as far as DuckDB can infer them.
func (e *Engine) Parameters(ctx context.Context, s transport.Forwarded) map[int]arrow.DataType {
	a := &Answer{parsed: parseText(s.SQL), cancel: func() {}}
	defer a.Close()
	if err := e.connect(ctx, a, s, false); err != nil {
		return nil
	}

	var err error
	a.statement, err = a.conn.Prepare(a.rewrite.sql())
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

// connect opens a connection with the relations that a statement reads, and edits the statement for DuckDB. separate
// gives each table reference a relation of its own.
func (e *Engine) connect(ctx context.Context, a *Answer, s transport.Forwarded, separate bool) error {
	list, err := e.fetchTables(ctx, s, a.parsed.tree)
	if err != nil {
		return err
	}
	a.fetched = list.Tables
	if err := a.startRewrite(s, list); err != nil {
		return err
	}

	a.conn, err = e.db.Connect(ctx)
	if err != nil {
		return err
	}
	a.conn.SetParameters(s.Parameters)
	if err := a.conn.SetTimeZone(s.TimeZone); err != nil {
		return err
	}

	a.relations = &relations{
		engine: e, conn: a.conn, scans: &a.scans, parameters: s.Parameters, zone: s.TimeZone, now: s.Now,
		all: withView(slices.Concat(list.Tables, list.Views), s.View), schemas: list.Schemas, sizes: map[string]int{},
		tables: map[string]*table{}, names: map[string]string{}, uses: map[string]int{}, broken: map[string]error{},
		sources: map[string]pushdown.Source{}, installed: map[string]installedView{},
		files:    map[string]wire.TableInfo{},
		separate: separate && !listsTables(a.rewrite.original), // the catalog would list each relation
	}
	if a.pushes && a.relations.separate {
		a.relations.withPaths = a.rewrite
	}
	if err := e.addRelations(ctx, a, s); err != nil {
		return err
	}
	if s.ExactDecimals {
		a.refuseRounding()
	}
	return a.relations.editTimes(a.rewrite, s.Parameters)
}

// editTimes edits the times in a statement or view for which DuckDB would differ from the engine.
func (r *relations) editTimes(w *rewrite, parameters wire.Parameters) error {
	localizeTruncations(w, r.zone)
	splitComparisons(w, parameters)
	castDistantStrings(r.conn, w, parameters)
	return keepLiterals(r.conn, w, parameters)
}

// startRewrite checks the statement and the size of its parameters, and discards earlier edits.
func (a *Answer) startRewrite(s transport.Forwarded, list wire.TableList) error {
	listing, err := asQuery(a.parsed, list)
	if err != nil {
		return err
	}
	if listing == "" && a.pushes && a.parsed.err == nil && len(a.parsed.statements) == 1 {
		listing = expandColumns(a.parsed.tree, list)
	}
	parsed := a.parsed
	if listing != "" {
		parsed = parseText(listing)
	}
	a.rewrite, err = newRewrite(parsed)
	if err != nil {
		return err
	}
	if err := sql.CheckParameterSize(a.rewrite.statement, s.Parameters); err != nil {
		return err
	}
	a.generated = s.Generated || listing != ""
	return nil
}

// addRelations registers everything that a statement reads: tables and views of the lake, and the relations that the
// request or the extension supplies.
func (e *Engine) addRelations(ctx context.Context, a *Answer, s transport.Forwarded) error {
	if err := a.relations.resolveNames(ctx, a.rewrite); err != nil {
		return err
	}
	if a.rewrite.references > maxStatementReferences {
		return fault.Errorf(fault.LimitExceeded, "the statement expands to more than %d tables and views",
			maxStatementReferences).
			WithHint("replace a view that it reads repeatedly by a materialized view")
	}
	if s.Target != nil {
		a.rewrite.restoreAs(transport.TargetTable, s.Target.Table)
		if err := a.relations.addTarget(ctx, s.Target); err != nil {
			return err
		}
	}
	if s.Rows != nil {
		if err := addReturned(a.conn, s.Rows); err != nil {
			return err
		}
	}

	switch {
	case e.extra != nil:
		return e.extra.Extend(ctx, a.conn, s.SQL)
	case a.relations.listed:
		return a.relations.addAll(ctx)
	}
	return nil
}

// prepare registers a statement's tables, plans the statement in DuckDB, and determines its result schema. push allows
// fragments.
func (e *Engine) prepare(ctx context.Context, a *Answer, s transport.Forwarded, push bool) error {
	err := e.plan(ctx, a, s, true, push)
	if err == errPushdown {
		a.reset()
		err = e.plan(ctx, a, s, true, false)
	}
	if isKind(err, "Binder") && a.relations.copied { // a subquery in GROUP BY must equal the one in SELECT
		a.reset()
		err = e.plan(ctx, a, s, false, false)
	}
	if err != nil {
		return err
	}

	columns := a.columns
	if columns == nil {
		columns, err = a.statement.Columns()
		if err != nil {
			return err
		}
	}

	if slices.ContainsFunc(columns, needsCast) {
		cast, err := withCasts(a.tree, columns)
		if err != nil {
			return err
		}
		a.statement.Close()
		a.statement, err = a.conn.Prepare(cast)
		if err != nil {
			return err
		}
	}

	for i, c := range columns {
		columns[i].Name = a.rewrite.restore(c.Name)
	}
	a.schema = e.schemaOf(columns)
	return nil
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
	a.reset()
}

// reset frees the statement, so that it can be planned again.
func (a *Answer) reset() {
	if a.rows != nil {
		a.rows.Close()
	}
	if a.statement != nil {
		a.statement.Close()
	}
	if a.conn != nil {
		a.conn.Close()
	}
	if a.planner != nil {
		a.planner.Close()
	}
	a.rows = nil
	a.statement = nil
	a.conn = nil
	a.planner = nil
	a.columns = nil
	a.notes = nil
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
	if a.rewrite != nil {
		err = a.rewrite.restoreError(err, !a.generated)
	}
	return faultOf(err)
}

// explain picks the most helpful error for a statement that failed to prepare.
func (a *Answer) explain(s transport.Forwarded, err error) error {
	isOther := !at(a.parsed.statements, 0).IsQuery()
	if s.Refusal != nil &&
		((isKind(err, "Parser") && (s.Refusal.Code != fault.Unsupported || isOther)) ||
			(errors.Is(err, duck.ErrOnlyReads) && isOther)) {
		return s.Refusal // the node's parser recognizes common mistakes
	}
	return a.scanError(err)
}
