package postgres

import (
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/sqllogic"
)

// changeTests are the folders with DuckDB's own tests of statements that change rows.
var changeTests = []string{"delete", "insert", "merge", "returning", "update", "upsert"}

// unlikeTarn finds what tables of Tarn do not have. Files that need it do not count.
var unlikeTarn = regexp.MustCompile(
	`(?i)\b(?:unique|references|generated|trigger|sequence|create index|duckdb_memory)\b`)

// TestDuckDBChanges sends all statements of DuckDB's own tests to Tarn. A file runs to its end with the answers that
// it expects, or it stops at a statement that Tarn refuses. No answer may be wrong.
func TestDuckDBChanges(t *testing.T) {
	t.Parallel()
	root := kit.Data(t, "duckdb", "sql")
	run := newScriptRun(t, newScript(), wayEngine, startScriptLake(t, true))

	count := map[string]int{}
	for _, path := range logicFiles(t, root) {
		records := kit.Must(sqllogic.Read(filepath.Join(root, path))).Records
		hasManyRows := strings.Contains(sqlOf(records), "0000") // as in range(10000)
		if testing.Short() && (len(records) > 40 || hasManyRows) {
			continue
		}

		stop := (&duckDBFile{scriptRun: run}).runUntilRefused(records)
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
	"insert/insert_by_name.test":                     "a computed column",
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

func sqlOf(records []*sqllogic.Record) string {
	var b strings.Builder
	for _, r := range records {
		b.WriteString(r.SQL + "\n")
	}
	return b.String()
}

// duckDBFile is the run of one of DuckDB's files. Unlike Tarn's scripts, they may stop at a refusal, and their results
// are compared as values.
type duckDBFile struct {
	*scriptRun
	nullsFirst bool
}

// runUntilRefused returns the statement at which the file stops and the reason, or "".
func (f *duckDBFile) runUntilRefused(records []*sqllogic.Record) (stop string) {
	defer f.reset()
	for _, r := range records {
		switch r.Command {
		case "load":
			f.reset()
		case "restart":
			f.closeSessions()
			f.lake.Stop()
			f.lake.Start()
		case "require": // a property of DuckDB
		case "statement", "query":
			err := f.check(r)
			if fault.IsCode(err, fault.Internal) {
				f.t.Errorf("%s: %s\n%v", r.Position, r.SQL, err)
			}
			if err != nil {
				return strings.Join(strings.Fields(r.SQL+": "+err.Error()), " ")
			}
		default:
			f.t.Fatalf("%s: unknown record %s", r.Position, r.Command)
		}
	}
	return ""
}

// connectionOf returns the connection that a record names after its types or its expected outcome.
func connectionOf(r *sqllogic.Record) (name string) {
	for _, word := range r.Args[1:] {
		if !strings.HasSuffix(word, "sort") {
			name = word
		}
	}
	return name
}

var (
	ofDuckDB    = regexp.MustCompile(`(?i)^(?:set|pragma|checkpoint)\b`) // these statements change no answer
	declaresKey = regexp.MustCompile(`(?is)^(?:create|alter)\b.*\b(?:unique|references)\b`)
	orderAtEnd  = regexp.MustCompile(`(?is)\border\s+by\s[^;]+$`)
)

// conflictsLate is why a file stops: DuckDB rejects a statement that changes a row which an open transaction has
// changed. With Tarn a single statement does not wait, and the transaction fails.
const conflictsLate = "a single statement is faster than an open transaction"

// check runs a statement. An error that is not fault.Internal is a refusal.
func (f *duckDBFile) check(r *sqllogic.Record) error {
	if ofDuckDB.MatchString(r.SQL) {
		f.nullsFirst = f.nullsFirst || strings.Contains(r.SQL, "nulls_first")
		return nil
	}
	if strings.Contains(r.SQL, "duckdb_memory") {
		return fault.Errorf(fault.Unsupported, "the memory of DuckDB's own tables")
	}
	if declaresKey.MatchString(r.SQL) {
		return fault.Errorf(fault.Unsupported, "DuckDB checks this constraint at other times than Tarn")
	}

	text := strings.TrimRight(r.SQL, "; \n")
	if f.nullsFirst {
		text = orderAtEnd.ReplaceAllString(text, "$0 NULLS FIRST")
	}
	s := f.session("", connectionOf(r)).(nativeSession)
	s.format = schema.CellOf // lists have brackets, as in DuckDB
	got := s.execute(f.t.Context(), wire.Statement{SQL: text})

	fails := r.Has("error")
	switch {
	case fails && got.err == nil && len(f.sessions) > 1:
		return fault.Errorf(fault.Unsupported, conflictsLate)
	case fails && got.err == nil && strings.Contains(strings.Join(r.Want, ""), "SUBQUERY is not supported"):
		return fault.Errorf(fault.Unsupported, "like PostgreSQL, Tarn has subqueries in RETURNING")
	case fails && got.err == nil:
		return fault.Errorf(fault.Internal, "works; want the error %q", r.Want)
	case fails && got.err.Code != fault.Internal:
		return nil
	case got.err != nil:
		return got.err
	case r.Command == "statement":
		return nil
	}

	isOrdered := syntax.First(text).IsQuery() && orderAtEnd.MatchString(text)
	if !slices.Equal(canonicalRows(got.rows, isOrdered), canonicalRows(r.Want, isOrdered)) {
		return fault.Errorf(fault.Internal, "got %q; want %q", got.rows, r.Want)
	}
	return nil
}

// canonicalRows gives equal values the same text: 1.50 is 1.5, and true is 1.
func canonicalRows(rows []string, isOrdered bool) (canonical []string) {
	plain := strings.NewReplacer("true", "1", "false", "0", " ", "", `"`, "", "'", "")
	for _, row := range rows {
		cells := strings.FieldsFunc(plain.Replace(row), func(c rune) bool { return strings.ContainsRune("\t|,", c) })
		for i, cell := range cells {
			if number, ok := new(big.Rat).SetString(cell); ok {
				cells[i] = number.String()
			}
		}
		canonical = append(canonical, strings.Join(cells, "|"))
	}
	if !isOrdered {
		slices.Sort(canonical)
	}
	return canonical
}
