package duck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Conn is a DuckDB connection with tables that no other connection sees. It runs one statement at a time.
type Conn struct {
	db      *DB
	conn    duckdb.Connection
	id      int64 // see session
	ctx     context.Context
	unwatch func() // see interruptOnCancel
	begun   bool   // see begin
	running bool   // a statement has started, and has not returned its last row
	altered bool   // it has state that Close cannot undo, such as a view

	sources      []*source
	byName       map[object]*source
	bindings     bindings
	readsCatalog bool // a statement lists or describes tables, so each needs a view

	defined map[object]bool   // by Define
	macros  map[string]string // their definitions, by name

	definitions []string // the statements that Define has run
	zone        string   // see SetTimeZone; "": UTC

	parameters []arrow.Array
	variables  map[int]string // by parameter number; see SetParameters

	waitingReaders atomic.Int32  // threads of DuckDB that wait for a batch
	batchArrived   chan struct{} // see awaitTasks

	earlierCastPanics int64 // castPanics at Connect

	hasDecimalColumn bool
	hasNanoseconds   bool        // in the type of a column or parameter
	rounds           atomic.Bool // a statement rounds nanosecond timestamps; see guardNanoseconds
	clamping         clamping
}

// AddTable registers a table under a name.
func (c *Conn) AddTable(name string, t Table) error {
	o := objectNamed(view, name)
	if c.defined[o] {
		return fmt.Errorf("relation %q already exists", name)
	}
	s, err := c.newSource(name, t)
	if err != nil {
		return err
	}

	c.sources = append(c.sources, s)
	c.byName[o] = s
	c.defined[o] = true
	return nil
}

// Define runs a trusted definition: CREATE TEMP VIEW or CREATE TEMP MACRO. User statements must go through Prepare.
func (c *Conn) Define(text string) error {
	if err := c.defineViews(); err != nil {
		return err
	}
	c.altered = true
	err := run(c.conn, text)
	if err != nil {
		return err
	}
	c.definitions = append(c.definitions, text)
	o := definedBy(text)
	c.defined[o] = true
	if o.kind == function {
		c.macros[o.name] = text
	}
	return nil
}

// SetTimeZone sets the IANA time zone that decides days and hours, and that zoned timestamps have in results. The
// default is UTC.
func (c *Conn) SetTimeZone(zone string) error {
	if zone == "" || zone == "UTC" {
		return nil
	}
	c.zone = zone
	known, err := schema.LoadZone(zone)
	set := syntax.NewStatement("SET SESSION TimeZone = $1", syntax.NewString(known.String()))
	if err != nil || run(c.conn, syntax.Format(set)) != nil {
		return &Error{
			Kind: "Invalid Input",
			Message: fmt.Sprintf("unknown time zone %q; use a name such as 'Europe/Berlin' from pg_timezone_names()",
				zone),
		}
	}
	return nil
}

// begin starts a transaction, unless there is one. It lasts until the connection closes, and now() is constant in it.
func (c *Conn) begin() error {
	if c.begun {
		return nil
	}
	c.begun = true
	return run(c.conn, "BEGIN TRANSACTION READ ONLY")
}

// Statement is a prepared statement.
type Statement struct {
	conn     *Conn
	prepared duckdb.PreparedStatement
	kind     duckdb.StatementType
	text     string
	mayClamp bool // see clamping
}

// Prepare validates and prepares a statement, which must be read-only.
func (c *Conn) Prepare(text string) (*Statement, error) {
	text, err := c.bind(text)
	if err != nil {
		return nil, err
	}

	c.clamping.isAllowed.Store(false)
	if err := cmp.Or(c.guardNanoseconds(text), c.defineViews()); err != nil {
		return nil, err
	}
	mayClamp := c.mayClamp(text)
	c.clamping.isAllowed.Store(mayClamp) // the optimizer casts the constants

	var parsed duckdb.ExtractedStatements
	defer duckdb.DestroyExtracted(&parsed)
	n, err := c.extract(text, &parsed)
	if err != nil {
		return nil, err
	}

	if n > 1 {
		return nil, &Error{
			Kind:    "Not implemented",
			Message: fmt.Sprintf("found %d statements; send them one by one", n),
		}
	}

	s, err := c.prepare(parsed)
	if err != nil {
		return nil, err
	}

	s.text = text
	s.mayClamp = mayClamp
	if !c.db.unchecked && !slices.Contains(queryKinds, s.kind) { // check has validated their parts
		s.Close()
		return nil, ErrOnlyReads
	}
	return s, nil
}

// bind validates a statement, and returns the text that DuckDB gets: without comments, and with variables for the
// parameters.
func (c *Conn) bind(text string) (string, error) {
	if err := c.canceled(); err != nil { // DuckDB's parser ignores interrupts
		return "", err
	}
	text, err := withoutComments(text)
	if err != nil {
		return "", err
	}
	text, err = c.withVariables(text)
	if err != nil {
		return "", err
	}
	c.altered = c.altered || strings.Contains(strings.ToLower(text), "setseed")
	return text, c.check(text)
}

// pivotKind is the type of a PIVOT that takes its columns from the data, which DuckDB expands into several statements.
const pivotKind = duckdb.StatementTypeMulti

var queryKinds = []duckdb.StatementType{duckdb.StatementTypeSelect, duckdb.StatementTypeExplain, pivotKind}

func (c *Conn) prepare(parsed duckdb.ExtractedStatements) (*Statement, error) {
	s := &Statement{conn: c}
	if duckdb.PrepareExtractedStatement(c.conn, parsed, 0, &s.prepared) == duckdb.StateError {
		defer s.Close()
		return nil, c.failure(duckdb.PrepareError(s.prepared))
	}
	s.kind = duckdb.PreparedStatementType(s.prepared)
	return s, nil
}

func orElse(text, other string) string {
	if text == "" {
		return other
	}
	return text
}

// Close frees the statement.
func (s *Statement) Close() { duckdb.DestroyPrepare(&s.prepared) }

// Run starts the statement. Close the rows before the statement.
func (s *Statement) Run() (*Rows, error) {
	s.conn.running = true
	s.conn.clamping.isAllowed.Store(s.mayClamp)
	var pending duckdb.PendingResult
	defer duckdb.DestroyPending(&pending)
	if duckdb.PendingPreparedStreaming(s.prepared, &pending) == duckdb.StateError {
		return nil, s.conn.failure(duckdb.PendingError(pending))
	}

	if err := s.work(pending); err != nil {
		return nil, err
	}

	r := &Rows{conn: s.conn}
	if duckdb.ExecutePending(pending, &r.result) == duckdb.StateError {
		defer duckdb.DestroyResult(&r.result)
		return nil, s.conn.failure(duckdb.ResultError(&r.result))
	}

	if err := r.begin(); err != nil {
		r.Close()
		return nil, err
	}

	return r, nil
}

// Polling intervals for a pending statement, which may delay its result by that much.
const (
	firstPause = 20 * time.Microsecond
	lastPause  = 500 * time.Microsecond
	scanPause  = 5 * time.Millisecond // while a scan waits for a batch, whose arrival ends the pause
)

// work runs a statement's tasks until it has a result. ExecutePending would busy-wait for the next task while other
// threads wait for rows.
func (s *Statement) work(pending duckdb.PendingResult) error {
	pause := firstPause
	for {
		switch duckdb.PendingExecuteTask(pending) {
		case duckdb.PendingStateResultNotReady:
			pause = firstPause
		case duckdb.PendingStateNoTasksAvailable:
			pause = s.conn.awaitTasks(pause)
		case duckdb.PendingStateError:
			return s.conn.failure(duckdb.PendingError(pending))
		default:
			return nil
		}
	}
}

// awaitTasks pauses while other threads run all tasks, and returns the next pause.
func (c *Conn) awaitTasks(pause time.Duration) time.Duration {
	if c.waitingReaders.Load() == 0 {
		time.Sleep(pause)
		return min(2*pause, lastPause)
	}
	select {
	case <-c.batchArrived:
	case <-time.After(scanPause):
	}
	return pause
}

// Parameters returns the parameter types by number, omitting those that DuckDB cannot infer.
func (s *Statement) Parameters() map[int]arrow.DataType {
	var options duckdb.ArrowOptions
	duckdb.ConnectionGetArrowOptions(s.conn.conn, &options)
	defer duckdb.DestroyArrowOptions(&options)

	types := map[int]arrow.DataType{}
	for i := range duckdb.NParams(s.prepared) {
		name := duckdb.ParameterName(s.prepared, i+1)
		number, err := strconv.Atoi(name)
		kind := duckdb.ParamType(s.prepared, i+1)
		if err != nil || kind == duckdb.TypeInvalid || kind == duckdb.TypeAny || kind == duckdb.TypeSQLNull {
			continue
		}
		if f, err := formOf(options, duckdb.ParamLogicalType(s.prepared, i+1)); err == nil {
			types[number] = f.result
		}
	}
	return types
}
