package duck

import (
	"cmp"
	"crypto/rand"
	_ "embed" // for postgresMacros
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Options are the resource limits of a DuckDB instance.
type Options struct {
	MemoryBytes  int64  // for all statements together
	SpillDir     string // for data that does not fit in memory; created on demand; "": no spilling
	SpillBytes   int64  // size limit of SpillDir
	EncryptSpill bool   // a statement fails if it must spill and DuckDB cannot encrypt
	Threads      int    // at most; 0: one for each processor

	// Unchecked runs any statement, with access to files and settings. It is for tests of the other defenses.
	Unchecked bool
}

// DB is an in-memory DuckDB instance without stored tables. It is safe for concurrent use.
type DB struct {
	db       duckdb.Database
	convert  duckdb.Connection // converts rows, and runs no statement
	catalog  duckdb.Connection // lists the built-in objects
	settings duckdb.Connection // changes the global settings
	idle     chan session      // see Conn.Close

	types columnTypes
	caches
	limits    limits
	unchecked bool
	builtins  map[kind]func() map[string]bool // their names
	functions func() map[string]builtinFunction
}

// Open starts a DuckDB in this process. End it with Close.
func Open(o Options) (*DB, error) {
	if o.SpillDir != "" {
		if err := os.MkdirAll(o.SpillDir, 0o700); err != nil {
			return nil, err
		}
		// defense in depth: the name of the spill directory cannot be guessed
		o.SpillDir = filepath.Join(o.SpillDir, rand.Text())
	}

	d := &DB{unchecked: o.Unchecked, caches: newCaches(), idle: make(chan session, maxIdleSessions)}
	d.limits.spillDir = o.SpillDir
	d.limits.maxThreads = cmp.Or(o.Threads, runtime.NumCPU())
	d.types.byName = map[string]column{}
	d.builtins = d.lazyBuiltins()
	d.functions = d.lazyFunctions()
	if duckdb.Open("", &d.db) == duckdb.StateError {
		return nil, fmt.Errorf("cannot start DuckDB")
	}

	if err := d.begin(o); err != nil {
		d.Close()
		return nil, err
	}

	return d, nil
}

// schemaMacros give the default schema its name in Tarn.
const schemaMacros = `CREATE MACRO current_schema() AS 'public';
	CREATE MACRO current_schemas(implicit) AS if(implicit, ['pg_catalog', 'public'], ['public'])`

// vectorOperands copies both lists, because the cast of a null array leaves null elements behind.
const vectorOperands = "list_transform(a::FLOAT[], lambda x: x), list_transform(b::FLOAT[], lambda x: x)"

// rankingMacros lets DuckDB bind bm25, which the nodes compute; see package pushdown. An approximate distance that is
// left to DuckDB is exact.
const rankingMacros = `CREATE MACRO bm25(body, words, options := '') AS
		CASE WHEN concat(body::VARCHAR, words::VARCHAR, options::VARCHAR) IS NULL
		THEN 0::DOUBLE ELSE error('` + wire.RankingRule + `') END;
	CREATE MACRO approx_distance(a, b) AS list_distance(` + vectorOperands + `);
	CREATE MACRO approx_cosine_distance(a, b) AS list_cosine_distance(` + vectorOperands + `);
	CREATE MACRO approx_negative_inner_product(a, b) AS list_negative_inner_product(` + vectorOperands + `)`

//go:embed postgres.sql
var postgresMacros string

//go:embed h3.sql
var h3Macros string

// begin sets up the state shared by all connections.
func (d *DB) begin(o Options) error {
	for _, c := range d.connections() {
		if duckdb.Connect(d.db, c) == duckdb.StateError {
			return fmt.Errorf("cannot connect to DuckDB")
		}
	}

	if err := cmp.Or(d.set(o.settings()...), d.SetLimits(o.MemoryBytes, 0, o.SpillBytes)); err != nil {
		return err
	}

	return errors.Join(d.registerScalars(), run(d.convert, schemaMacros), run(d.convert, postgresMacros),
		run(d.convert, rankingMacros), run(d.convert, epochMacro),
		run(d.convert, h3Macros), d.registerHasToken())
}

func (d *DB) set(settings ...string) error {
	for _, s := range settings {
		if err := run(d.settings, "SET GLOBAL "+s); err != nil {
			return fmt.Errorf("DuckDB rejected %s: %w", s, err)
		}
	}
	return nil
}

func (o Options) settings() []string {
	settings := []string{
		"TimeZone = 'UTC'",
		fmt.Sprint("temp_file_encryption = ", o.EncryptSpill),
		"temp_directory = " + syntax.QuoteText(o.SpillDir),
		"autoinstall_known_extensions = false",
		"autoload_known_extensions = false",
		// It compares scans by their arguments, and so could merge two that have different filters.
		"disabled_optimizers = 'common_subplan'",
	}

	if o.Unchecked {
		return settings
	}

	return append(settings,
		"enable_external_access = false", // or a SELECT could read the files of the node; it also locks temp_directory
		// These change in newSession, SetTimeZone and SetLimits.
		"allowed_configs = ['tarn_session', 'TimeZone', 'memory_limit', 'max_temp_directory_size', 'threads', "+
			"'operator_memory_limit']",
		"lock_configuration = true",
	)
}

// Close shuts DuckDB down. All connections must be closed first.
func (d *DB) Close() {
	for len(d.idle) > 0 {
		s := <-d.idle
		duckdb.Disconnect(&s.conn)
	}
	d.types.close()
	for _, c := range d.connections() {
		if c.Ptr != nil {
			duckdb.Disconnect(c)
		}
	}
	duckdb.Close(&d.db)
}

func (d *DB) connections() []*duckdb.Connection {
	return []*duckdb.Connection{&d.convert, &d.catalog, &d.settings}
}

// Version returns the version of DuckDB, such as v2.0.0.
func Version() string { return duckdb.LibraryVersion() }

// Error is an error reported by DuckDB.
type Error struct {
	Kind    string // such as "Parser", "Binder" or "Out of Memory"
	Message string // with the line of the statement and a caret, if DuckDB knows the place
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// parseError splits "Binder Error: Referenced column …" into kind and message. Some errors are JSON.
func parseError(text string) *Error {
	var e struct {
		Kind    string `json:"exception_type"`
		Message string `json:"exception_message"`
	}
	if json.Unmarshal([]byte(text), &e) == nil && e.Message != "" {
		return &Error{Kind: e.Kind, Message: e.Message}
	}

	kind, message, ok := strings.Cut(text, " Error: ")
	if !ok || strings.ContainsAny(kind, "\n\"") {
		return &Error{Message: text}
	}
	if strings.HasPrefix(message, refusalPrefix) || strings.HasPrefix(message, conversionPrefix) {
		return parseError(message)
	}
	return &Error{Kind: kind, Message: strings.TrimSpace(message)}
}

// run executes a statement without a result.
func run(conn duckdb.Connection, text string) error {
	var result duckdb.Result
	defer duckdb.DestroyResult(&result)
	if duckdb.Query(conn, text, &result) == duckdb.StateError {
		return parseError(duckdb.ResultError(&result))
	}
	return nil
}
