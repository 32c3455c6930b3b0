package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/shell/session"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// changeTests are the folders with DuckDB's own tests of statements that change rows.
var changeTests = []string{"delete", "insert", "merge", "returning", "update", "upsert"}

// unlikeTarn finds what tables of Tarn do not have. Files that need it do not count.
var unlikeTarn = regexp.MustCompile(`(?i)\b(?:unique|references|generated|trigger|sequence|create index|duckdb_memory)\b`)

// TestDuckDBChanges sends all statements of DuckDB's own tests to Tarn. A file runs to its end with the answers that it
// expects, or it stops at a statement that Tarn refuses. No answer may be wrong.
func TestDuckDBChanges(t *testing.T) {
	t.Parallel()
	root := kit.Data(t, "duckdb", "sql")
	r := &logicRunner{T: t}
	r.node = startSQLNode(t)
	r.client = r.node.Dial()

	count := map[string]int{}
	for _, path := range logicFiles(t, root) {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		records := readLogic(string(text))
		if testing.Short() && (len(records) > 40 || strings.Contains(string(text), "0000")) {
			continue
		}

		stop := r.run(path, records)
		result := "complete"
		known := logicStops[path]
		switch {
		case unlikeTarn.MatchString(sqlOf(records)):
			result = "does not count"
		case stop != "":
			result = "stopped"
			if known == "" || !strings.Contains(stop, known) {
				t.Errorf("%s stops at %s; known is %q", path, stop, known)
			}
		case known != "":
			t.Errorf("%s is complete now: take it off logicStops", path)
		}
		count[result]++
		t.Logf("%-14s %s %s", result, path, stop)
	}
	t.Logf("files: %v", count)
}

// logicStops has the files that count and stop, with a part of the reason.
var logicStops = map[string]string{
	"delete/full_vector_delete_conflict.test":        conflictsLate,
	"update/test_update_same_value.test":             conflictsLate,
	"update/test_update_with_non_regular_type.test":  "GEOMETRY",
	"update/update_string_null_merge_dict_fsst.test": `no column "rowid"`,
}

func logicFiles(t *testing.T, root string) (paths []string) {
	t.Helper()
	for _, folder := range changeTests {
		err := fs.WalkDir(os.DirFS(root), folder, func(path string, d fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".test") {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

// logicRecord is a statement, and what it must answer:
//
//	query II rowsort con1
//	SELECT a, b FROM t
//	----
//	1	x
type logicRecord struct {
	words []string // of the first line
	sql   string
	want  []string // lines with cells between tabs
}

// readLogic reads a file in the format of sqllogictest.
func readLogic(text string) (records []logicRecord) {
	for block := range strings.SplitSeq(text, "\n\n") {
		lines := slices.DeleteFunc(strings.Split(block, "\n"), func(line string) bool { return line == "" || strings.HasPrefix(line, "#") })
		if len(lines) == 0 {
			continue
		}
		r := logicRecord{words: strings.Fields(lines[0])}
		end := slices.Index(lines, "----")
		if end >= 0 {
			r.want = lines[end+1:]
			lines = lines[:end]
		}
		r.sql = strings.Join(lines[1:], "\n")
		records = append(records, r)
	}
	return records
}

func sqlOf(records []logicRecord) string {
	var b strings.Builder
	for _, r := range records {
		b.WriteString(r.sql + "\n")
	}
	return b.String()
}

// logicRunner runs files, one after another.
type logicRunner struct {
	*testing.T
	node       *testproc.Node
	client     *client.Client
	sessions   map[string]*session.Session // by the names of connections in a file
	nullsFirst bool
}

// run runs a file, and returns the statement at which it stops and the reason, or "".
func (r *logicRunner) run(path string, records []logicRecord) (stop string) {
	r.sessions = map[string]*session.Session{}
	defer r.endSessions()
	r.clear()
	r.nullsFirst = false
	for _, record := range records {
		switch record.words[0] {
		case "load":
			r.endSessions()
			r.clear()
		case "restart":
			r.endSessions()
			r.node.Stop()
			r.node.Start()
			r.client = r.node.Dial()
		case "require": // a property of DuckDB
		case "statement", "query":
			err := r.statement(record)
			if err != nil && !fault.IsCode(err, fault.Internal) {
				return oneLine(record.sql + ": " + err.Error())
			}
			if err != nil {
				r.Errorf("%s: %s\n%v", path, record.sql, err)
				return err.Error()
			}
		default:
			r.Fatalf("%s: unknown record %v", path, record.words)
		}
	}
	return ""
}

// session returns the session of the connection that a record names after its types or the expected result.
func (r *logicRunner) session(record logicRecord) *session.Session {
	name := ""
	for _, word := range record.words[2:] {
		if word != "nosort" && word != "rowsort" && word != "valuesort" {
			name = word
		}
	}
	if r.sessions[name] == nil {
		r.sessions[name] = session.New(r.client)
	}
	return r.sessions[name]
}

func (r *logicRunner) endSessions() {
	for name, s := range r.sessions {
		if err := s.Close(r.Context()); err != nil {
			r.Errorf("the end of connection %q: %v", name, err)
		}
		delete(r.sessions, name)
	}
}

// clear drops all tables and schemas.
func (r *logicRunner) clear() {
	r.Helper()
	all, err := r.client.List(r.Context())
	for _, t := range all.Tables {
		if err == nil {
			_, err = r.client.SQL(r.Context(), "DROP TABLE "+expr.Col(t.Name).String())
		}
	}
	for _, name := range all.Schemas {
		if err == nil && !wire.IsDefaultSchema(name) {
			_, err = r.client.SQL(r.Context(), "DROP SCHEMA IF EXISTS "+name)
		}
	}
	if err != nil {
		r.Fatal(err)
	}
}

// ofDuckDB finds statements about DuckDB itself, which change no answer.
var ofDuckDB = regexp.MustCompile(`(?i)^(?:set|pragma|checkpoint)\b`)

// statement runs a statement. An error that is not fault.Internal is a refusal.
func (r *logicRunner) statement(record logicRecord) error {
	if ofDuckDB.MatchString(record.sql) {
		r.nullsFirst = r.nullsFirst || strings.Contains(record.sql, "nulls_first")
		return nil
	}
	if strings.Contains(record.sql, "duckdb_memory") {
		return fault.Errorf(fault.Unsupported, "the memory of DuckDB's own tables")
	}

	text := strings.TrimRight(record.sql, "; \n")
	if r.nullsFirst {
		text = orderAtEnd.ReplaceAllString(text, "$0 NULLS FIRST")
	}
	got, err := rowsOfResult(r.session(record).Execute(r.Context(), text))
	fails := record.words[1] == "error"
	switch {
	case fails && err == nil && len(r.sessions) > 1:
		return fault.Errorf(fault.Unsupported, conflictsLate)
	case fails && err != nil && !fault.IsCode(err, fault.Internal):
		return nil
	case fails && err == nil:
		return fault.Errorf(fault.Internal, "works; want the error %q", record.want)
	case err != nil || record.words[0] == "statement":
		return err
	}

	want := record.want
	if !orderAtEnd.MatchString(text) {
		slices.Sort(got)
		want = slices.Sorted(slices.Values(want))
	}
	if !slices.EqualFunc(got, want, sameLogicRow) {
		return fault.Errorf(fault.Internal, "got %q; want %q", got, want)
	}
	return nil
}

var orderAtEnd = regexp.MustCompile(`(?is)\border\s+by\s[^;]+$`)

// conflictsLate is why a file stops: DuckDB rejects a statement that changes a row which an open transaction has changed.
// With Tarn a single statement does not wait, and the transaction fails.
const conflictsLate = "a single statement is faster than an open transaction"

// rowsOfResult returns the rows of a statement, with tabs between cells.
func rowsOfResult(result *client.Result, err error) (rows []string, _ error) {
	if result == nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			cells := make([]string, batch.NumCols())
			for c, column := range batch.Columns() {
				cells[c] = "NULL"
				if column.IsValid(i) {
					cells[c] = string(schema.CellOf(column)(nil, i))
				}
			}
			rows = append(rows, strings.Join(cells, "\t"))
		}
	}
	return rows, nil
}

// sameLogicRow compares cells as values: 1.50 is 1.5, and a true value may be 1.
func sameLogicRow(got, want string) bool {
	plain := strings.NewReplacer("true", "1", "false", "0", "\t", "\n", " ", "", `"`, "", "'", "")
	return testproc.SameCells(plain.Replace(got), plain.Replace(want))
}
