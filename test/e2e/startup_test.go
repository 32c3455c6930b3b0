package e2e

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestStartupStatements asks what BI tools and drivers ask when they connect. testdata/startup/README.md describes
// the files, and how a PostgreSQL writes the answers into them.
func TestStartupStatements(t *testing.T) {
	t.Parallel()
	server := os.Getenv("TARN_POSTGRES")
	record := server != ""
	if !record {
		host, port := servePostgres(t, startSQLNode(t))
		server = "postgres://ana@" + net.JoinHostPort(host, port) + "/lake?sslmode=disable"
	}
	c, err := pgconn.Connect(t.Context(), server)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	tables, err := os.ReadFile("testdata/startup/tables.sql")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), string(tables)).ReadAll(); err != nil {
		t.Fatal(err)
	}

	for _, client := range []string{"dbeaver", "grafana", "metabase", "npgsql"} {
		t.Run(client, func(t *testing.T) {
			file := filepath.Join("testdata/startup", client+".sql")
			questions := readQuestions(t, file)
			if record {
				recordAnswers(t, c, file, questions)
			}
			for _, q := range questions {
				q.check(t, c)
			}
		})
	}
}

// question is a part of a file in testdata/startup.
type question struct {
	text    string // with the comments
	values  []string
	columns []string       // nil: all columns
	needed  *regexp.Regexp // nil: all rows
	want    string
	none    bool // only comments
}

const answerMark = "\n----\n"

func readQuestions(t *testing.T, file string) (all []*question) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split(strings.TrimSpace(string(text)), "\n\n") {
		q := &question{}
		var found bool
		q.text, q.want, found = strings.Cut(part+"\n", answerMark)
		q.none = !found
		for line := range strings.Lines(q.text) {
			line = strings.TrimSpace(line)
			if list, ok := strings.CutPrefix(line, "-- values: "); ok {
				q.values = strings.Split(list, ", ")
			}
			if list, ok := strings.CutPrefix(line, "-- columns: "); ok {
				q.columns = strings.Split(list, ", ")
			}
			if pattern, ok := strings.CutPrefix(line, "-- needed: "); ok {
				q.needed = regexp.MustCompile(pattern)
			}
		}
		all = append(all, q)
	}
	return all
}

func recordAnswers(t *testing.T, c *pgconn.PgConn, file string, all []*question) {
	t.Helper()
	var parts []string
	for _, q := range all {
		part := strings.TrimSpace(q.text)
		if !q.none {
			q.want = q.answer(t, c)
			part += answerMark + q.want
		}
		parts = append(parts, strings.TrimSpace(part))
	}
	if err := os.WriteFile(file, []byte(strings.Join(parts, "\n\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// check sends the question as drivers do, prepared, and as psql does.
func (q *question) check(t *testing.T, c *pgconn.PgConn) {
	t.Helper()
	if q.none {
		return
	}
	q.compare(t, "prepared", q.answer(t, c))
	if q.values == nil {
		results, err := c.Exec(t.Context(), q.text).ReadAll()
		if err != nil {
			t.Errorf("%s\n%v", q.text, err)
			return
		}
		q.compare(t, "as a text", q.answerText(results[0]))
	}
}

func (q *question) answer(t *testing.T, c *pgconn.PgConn) string {
	t.Helper()
	var values [][]byte
	for _, v := range q.values {
		values = append(values, []byte(v))
	}
	result := c.ExecParams(t.Context(), q.text, values, nil, nil, nil).Read()
	if result.Err != nil {
		t.Errorf("%s\n%v", q.text, result.Err)
		return ""
	}
	return q.answerText(result)
}

// answerText returns the names of the columns and the rows, or what PostgreSQL says after a command.
func (q *question) answerText(r *pgconn.Result) string {
	if len(r.FieldDescriptions) == 0 {
		return r.CommandTag.String() + "\n"
	}
	var names []string
	for _, f := range r.FieldDescriptions {
		names = append(names, f.Name)
	}
	shown := q.columns
	if shown == nil {
		shown = names
	}
	lines := []string{strings.Join(shown, "|")}
	for _, row := range r.Rows {
		var cells []string
		for i, name := range shown {
			if q.columns != nil {
				i = slices.Index(names, name)
			}
			if i < 0 {
				cells = append(cells, "no such column")
				continue
			}
			switch cell := row[i]; {
			case cell == nil:
				cells = append(cells, "NULL")
			case len(cell) == 0:
				cells = append(cells, "''")
			default:
				cells = append(cells, string(cell))
			}
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (q *question) compare(t *testing.T, how, got string) {
	t.Helper()
	want := q.want
	if q.needed != nil {
		var missing bool
		want, missing = q.knownRows(got)
		if missing {
			t.Errorf("%s: rows are missing in\n%s", how, got)
		}
	}
	if !strings.Contains(q.text, "ORDER BY") {
		got = sortedLines(got)
		want = sortedLines(want)
	}
	if got != want {
		t.Errorf("%s:\n%s\n got:\n%s\nwant:\n%s", how, q.text, got, want)
	}
}

func sortedLines(text string) string {
	rows := strings.SplitAfter(text, "\n")
	slices.Sort(rows)
	return strings.Join(rows, "")
}

// knownRows returns the rows of the answer that are in got, too, and whether got lacks one that it needs.
func (q *question) knownRows(got string) (rows string, missing bool) {
	have := strings.SplitAfter(got, "\n")
	for line := range strings.Lines(q.want) {
		known := slices.Contains(have, line)
		if known {
			rows += line
		}
		missing = missing || (!known && q.needed.MatchString(line))
	}
	return rows, missing
}
