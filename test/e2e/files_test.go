package e2e

import (
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// sampleLake is a mounted lake with sample tables.
type sampleLake struct {
	node    *testproc.Node
	mount   string
	tables  []sampleTable
	answers string                // directory with TABLE.arrow, the output of tarn scan
	want    map[string]*cellTable // the same rows, by table
}

// TestFilesInEveryReader compares what each reader finds in the mount with the rows of tarn scan, for every type and
// after every kind of change. The readers of Python and JavaScript need "make integration SUITE=files".
func TestFilesInEveryReader(t *testing.T) {
	t.Parallel()
	testproc.RequireFUSE(t)
	tables := slices.Concat(typeTables, changedTables)
	if !testing.Short() {
		tables = append(tables, largeTables...)
	}
	l := startSampleLake(t, tables)
	controls := l.writeControls(t)
	for _, r := range fileReaders {
		t.Run(r.name, func(t *testing.T) { l.checkReader(t, r, controls) })
	}
	t.Run("duckdb-types", l.checkTypes)
	t.Run("duckdb-filters", l.checkFilters)
	t.Run("csv", func(t *testing.T) { l.checkText(t, "csv") })
	t.Run("ndjson", func(t *testing.T) { l.checkText(t, "ndjson") })
}

func startSampleLake(t *testing.T, tables []sampleTable) *sampleLake {
	l := &sampleLake{tables: tables, answers: t.TempDir(), want: map[string]*cellTable{}}
	l.node = testproc.Start(t, "--merge", "off") // a merge would write old segments with the new columns
	c := l.node.Dial()
	for _, table := range l.tables {
		table.create(t, l.node.Lake, c)
		l.want[table.name] = queryCells(t, l.node, l.answer(table.name), table.name)
	}
	l.mount = l.node.Mount()
	return l
}

func (l *sampleLake) answer(table string) string { return filepath.Join(l.answers, table+".arrow") }

// queryCells returns the rows of tarn scan, and keeps them in an Arrow file.
func queryCells(t *testing.T, n *testproc.Node, path, table string) *cellTable {
	t.Helper()
	if err := os.WriteFile(path, []byte(n.Tarn("scan", table, "--output", "arrow")), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := readEach([]string{path}, addArrowFile)
	if err != nil || len(c.Columns["id"]) == 0 {
		t.Fatalf("%q has no rows: %v", table, err)
	}
	return c
}

// treeDir returns the directory of a table in the tree of a format.
func treeDir(root, format, table string) string {
	if format == "parquet" {
		return filepath.Join(root, table)
	}
	return filepath.Join(root, "."+format, table)
}

// filesBelow returns the paths of all files below dir. There must be one.
func filesBelow(t *testing.T, dir string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) == 0 {
		t.Fatalf("%s has %d files: %v", dir, len(paths), err)
	}
	return paths
}

func newReadJob(t *testing.T, dir string) readJob {
	t.Helper()
	return readJob{Dir: dir, Files: filesBelow(t, dir), Out: filepath.Join(t.TempDir(), "rows")}
}

// writeControls lets pyarrow write the tables that some reader has a limit for, in trees like those of the mount. It
// returns their root, or "" without pyarrow.
func (l *sampleLake) writeControls(t *testing.T) string {
	if os.Getenv("TARN_READERS") == "" {
		return ""
	}
	root := t.TempDir()
	var jobs []readJob
	for _, table := range l.tables {
		for _, r := range fileReaders {
			if len(limitsOf(r.name, table.name)) > 0 {
				out := filepath.Join(treeDir(root, r.format, table.name), "control."+r.format)
				jobs = append(jobs, readJob{Files: []string{l.answer(table.name)}, Out: out})
			}
		}
	}
	runScript(t, "readers.py", "control", jobs)
	return root
}

func (l *sampleLake) checkReader(t *testing.T, r fileReader, controls string) {
	var jobs []readJob
	ours := map[string]readJob{}
	theirs := map[string]readJob{}
	for _, table := range l.tables {
		ours[table.name] = newReadJob(t, treeDir(l.mount, r.format, table.name))
		jobs = append(jobs, ours[table.name])
		if controls != "" && len(limitsOf(r.name, table.name)) > 0 {
			theirs[table.name] = newReadJob(t, treeDir(controls, r.format, table.name))
			jobs = append(jobs, theirs[table.name])
		}
	}

	read := r.start(t, jobs)
	for _, table := range l.tables {
		checkRows(
			t, table.name, l.differences(table, read, ours[table.name], equalFor(r.name)), limitsOf(r.name, table.name),
		)
		if job, ok := theirs[table.name]; ok {
			checkLimits(t, table.name, l.differences(table, read, job, identical), limitsOf(r.name, table.name))
		}
	}
}

func (l *sampleLake) differences(
	table sampleTable, read func(readJob) (*cellTable, error), job readJob, equal func(got, want string) bool,
) map[string]string {
	got, err := read(job)
	if err != nil {
		return map[string]string{wholeTable: fmt.Sprintf("%.500v", err)}
	}
	isDirectoryKey := func(name string) bool { return strings.Contains(job.Files[0], "/"+name+"=") }
	got.Names = slices.DeleteFunc(got.Names, isDirectoryKey)
	return got.differences(l.want[table.name], equal)
}

// checkRows reports the differences that no limit of the reader explains.
func checkRows(t *testing.T, table string, differences map[string]string, limits map[string]readerLimit) {
	t.Helper()
	for column, difference := range differences {
		if l, ok := limits[column]; !ok || l.reduce != nil {
			t.Errorf("%s.%s: %s", table, column, difference)
		}
	}
}

// checkLimits reports the limits that the reader does not have with a file of pyarrow.
func checkLimits(t *testing.T, table string, differences map[string]string, limits map[string]readerLimit) {
	t.Helper()
	for column, l := range limits {
		if differences[column] == "" {
			t.Errorf("%s.%s: the limit %q does not show in a file of pyarrow, whose differences are %q",
				table, column, l.reason, differences)
		}
	}
}

// checkTypes compares the types that DuckDB finds in the mount with those in the Parquet file of tarn scan. Equal
// values can still differ in their meaning, as a time of day with and without a zone does.
func (l *sampleLake) checkTypes(t *testing.T) {
	db := openDuck(t)
	types := func(from string) []string {
		return texts(t, db, "SELECT column_name || ' ' || column_type FROM (DESCRIBE FROM "+from+")")
	}
	for _, table := range typeTables {
		path := filepath.Join(t.TempDir(), "query.parquet")
		err := os.WriteFile(path, []byte(l.node.Tarn("scan", table.name, "--output", "parquet", "--limit", "1")), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		got := types(duckFiles(treeDir(l.mount, "parquet", table.name)))
		if table.partitionBy != "" {
			got = got[:len(got)-1] // the directory's column
		}
		if want := types(duckText(path)); !slices.Equal(got, want) {
			t.Errorf("%s has the columns\n%q; want\n%q", table.name, got, want)
		}
	}
}

// openDuck returns a DuckDB with one connection, to which its variables belong.
func openDuck(t *testing.T) *sql.DB {
	t.Helper()
	db, err := sql.Open("duckdb", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	db.SetMaxOpenConns(1)
	return db
}

// checkFilters lets DuckDB look for the least and the greatest value and the nulls of each column. It skips row groups
// by their statistics, so it finds fewer rows in the files than in a copy if those are wrong.
func (l *sampleLake) checkFilters(t *testing.T) {
	kit.Long(t)
	db := openDuck(t)
	for _, table := range l.tables {
		files := duckFiles(treeDir(l.mount, "parquet", table.name))
		execute(t, db, "CREATE OR REPLACE TABLE copied AS FROM "+files)
		for _, column := range texts(t, db,
			`SELECT column_name FROM (DESCRIBE copied) WHERE NOT regexp_matches(column_type, '\[|STRUCT|MAP')`) {
			execute(t, db, fmt.Sprintf(`SET VARIABLE ends = (SELECT [min(%q), max(%[1]q)] FROM copied)`, column))
			got := texts(t, db, countEnds(files, column))
			want := texts(t, db, countEnds("copied", column))
			if !slices.Equal(got, want) {
				t.Errorf("%s.%s: %s rows have the least value, the greatest one and null; want %s",
					table.name, column, got, want)
			}
		}
	}
}

func countEnds(from, column string) string {
	var counts []string
	for _, condition := range []string{"= getvariable('ends')[1]", "= getvariable('ends')[2]", "IS NULL"} {
		counts = append(counts, fmt.Sprintf("(SELECT count(*) FROM %s WHERE %q %s)", from, column, condition))
	}
	return "SELECT concat_ws(', ', " + strings.Join(counts, ", ") + ")"
}

// checkText compares the files of a text format with the output of tarn query, byte for byte but in any order of rows.
func (l *sampleLake) checkText(t *testing.T, format string) {
	for _, table := range l.tables {
		header, want := textRecords(format, l.node.Tarn("scan", table.name, "--output", format))
		var got []string
		for _, path := range filesBelow(t, treeDir(l.mount, format, table.name)) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			first, records := textRecords(format, string(text))
			if first != header {
				t.Errorf("%s has the header %.200q; want %q", path, first, header)
			}
			got = append(got, records...)
		}
		compareRecords(t, table.name, got, want)
	}
}

// textRecords splits a text into its records, each with its line end. Only CSV has a header, and line ends inside
// quotes.
func textRecords(format, text string) (header string, records []string) {
	quoted := false
	for line := range strings.Lines(text) {
		if quoted {
			records[len(records)-1] += line
		} else {
			records = append(records, line)
		}
		if format == "csv" && strings.Count(line, `"`)%2 == 1 {
			quoted = !quoted
		}
	}
	if format != "csv" || len(records) == 0 {
		return "", records
	}
	return records[0], records[1:]
}

func compareRecords(t *testing.T, table string, got, want []string) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s: %d records; want %d", table, len(got), len(want))
		return
	}
	slices.Sort(got)
	slices.Sort(want)
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("%s: a record is %.300q; want %.300q", table, got[i], want[i])
			return
		}
	}
}
