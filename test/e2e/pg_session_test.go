package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/test/kit"
)

// transcript records the responses of a server to two sessions, a and b.
type transcript struct {
	t     *testing.T
	a, b  *pgconn.PgConn
	lines []string
}

// wantSameTranscripts runs each scenario on PostgreSQL and on the port.
func wantSameTranscripts(t *testing.T, scenarios map[string]func(*transcript)) {
	servers := []string{startPostgreSQL(t), startPostgresPort(t)}
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			var lines [2][]string
			for i, server := range servers {
				r := &transcript{t: t, b: connectTo(t, server, "DROP TABLE IF EXISTS t, u").PgConn()}
				r.a = connectTo(t, server, "SET TimeZone = 'Asia/Tokyo'").PgConn()
				scenario(r)
				r.run(r.a, "ROLLBACK")
				lines[i] = r.lines
			}
			for i, want := range lines[0] {
				if got := lines[1][i]; got != want {
					t.Errorf("step %d\n got %.1000s\nwant %.1000s", i, got, want)
				}
			}
		})
	}
}

// run sends each text as a message of the simple protocol.
func (r *transcript) run(c *pgconn.PgConn, texts ...string) {
	for _, text := range texts {
		results, err := c.Exec(r.t.Context(), text).ReadAll()
		r.record(text, err, results...)
	}
}

func (r *transcript) record(text string, err error, results ...*pgconn.Result) {
	line := fmt.Appendf(nil, "%.80s:", text)
	for _, result := range results {
		if result.Err != nil {
			break
		}
		line = fmt.Append(line, " ", result.CommandTag)
		for _, row := range result.Rows {
			line = fmt.Appendf(line, " (%s)", bytes.Join(row, []byte("|")))
		}
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		r.t.Logf("%.80s: %.200s", text, e.Message)
		line = fmt.Append(line, " error ", e.Code)
	} else if err != nil {
		r.t.Fatalf("%.80s: %v", text, err)
	}
	r.lines = append(r.lines, string(line))
}

// exchange sends messages of the extended protocol in session a, and records the rows.
func (r *transcript) exchange(messages ...pgproto3.FrontendMessage) {
	for _, m := range append(messages, &pgproto3.Sync{}) {
		r.a.Frontend().Send(m)
	}
	kit.NoError(r.t, r.a.Frontend().Flush())
	for line := ""; ; {
		switch m := kit.Must(r.a.ReceiveMessage(r.t.Context())).(type) {
		case *pgproto3.DataRow:
			line += fmt.Sprintf("%s", m.Values)
		case *pgproto3.ErrorResponse:
			r.t.Error(m.Message)
		case *pgproto3.ReadyForQuery:
			r.lines = append(r.lines, line)
			return
		}
	}
}

// numberedTexts returns a text for each number from first to last, which replaces #.
func numberedTexts(text string, first, last int) (texts []string) {
	for i := first; i <= last; i++ {
		texts = append(texts, strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return texts
}

func TestPostgresIsolation(t *testing.T) {
	t.Parallel()
	const create = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2)"
	const read, change = "SELECT * FROM t ORDER BY id", "UPDATE t SET n = n + 10"
	scenarios := map[string]func(*transcript){
		"savepoints": func(r *transcript) {
			r.run(r.a, create, "BEGIN", read)
			r.run(r.b, "CREATE TABLE u (id int)")
			r.run(r.a, "SELECT * FROM u", "SAVEPOINT s", change, "SAVEPOINT x", change, "ROLLBACK TO s")
			r.run(r.b, change)
			r.run(r.a, read, change, "SAVEPOINT s", change, "ROLLBACK TO s", "RELEASE s", "RELEASE s", "COMMIT", read)
		},
		"update": func(r *transcript) {
			for _, begin := range []string{create + "; COMMIT; BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ"} {
				r.run(r.a, begin, read)
				r.run(r.b, change)
				r.run(r.a, change, "COMMIT", read)
			}
		},
	}
	for _, level := range []string{"", "READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		scenarios["level "+level] = func(r *transcript) {
			r.run(r.a, create, strings.TrimSuffix("BEGIN ISOLATION LEVEL "+level, "ISOLATION LEVEL "))
			r.run(r.a, "SHOW transaction_isolation", read, "DECLARE c CURSOR FOR "+read, "FETCH c")
			r.exchange(&pgproto3.Parse{Query: read}, &pgproto3.Bind{DestinationPortal: "p"})
			r.run(r.b, change)
			r.run(r.a, read, "FETCH c")
			r.exchange(&pgproto3.Execute{Portal: "p"})
			r.run(r.a, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
		}
	}
	wantSameTranscripts(t, scenarios)
}

func TestPostgresLongStatements(t *testing.T) {
	t.Parallel()
	const create = "CREATE TABLE t (id int PRIMARY KEY, s text, at timestamptz DEFAULT now())"
	const summary = "SELECT count(*), sum(id), sum(length(s)), count(DISTINCT at) FROM t"
	rows := strings.Join(numberedTexts("(#, '"+strings.Repeat("x", 10_000)+"')", 1, 250), ",")
	insert := "INSERT INTO t (id, s) VALUES " + rows
	wantSameTranscripts(t, map[string]func(*transcript){
		"atomic": func(r *transcript) { r.run(r.a, create, insert+", (1, '')", summary, insert, summary) },
		"returning": func(r *transcript) {
			r.run(r.a, create)
			result := r.a.ExecParams(t.Context(), insert+" RETURNING id", nil, nil, nil, nil).Read()
			r.record(insert, result.Err, result)
			r.run(r.b, summary)
		},
		"upsert": func(r *transcript) {
			const update = " ON CONFLICT (id) DO UPDATE SET s = excluded.s"
			r.run(r.a, create, insert+", (1, '') ON CONFLICT DO NOTHING", insert+update)
			if r.a.Exec(t.Context(), insert+", (1, '')"+update).Close() == nil {
				r.t.Error("a row was updated twice")
			}
			r.run(r.a, summary)
		},
		"many tokens": func(r *transcript) {
			r.run(r.a, "CREATE TABLE t (id int PRIMARY KEY, a int, b int)",
				"INSERT INTO t VALUES "+strings.Join(numberedTexts("(#,1,2)", 1, 70_000), ","),
				"SELECT count(*), sum(id) FROM t")
		},
		"one value": func(r *transcript) {
			r.run(r.a, create, "INSERT INTO t VALUES (1, '"+strings.Repeat(`x{"a",bc`, 2_000_000)+"')", summary)
		},
	})
}

// TestPostgresInsertRuns sends enough statements for the port to buffer their rows.
func TestPostgresInsertRuns(t *testing.T) {
	t.Parallel()
	const read = "SELECT * FROM t ORDER BY 1"
	wantSameTranscripts(t, map[string]func(*transcript){
		"errors": func(r *transcript) {
			r.run(r.a, "CREATE TABLE t (id int PRIMARY KEY, s varchar(3) NOT NULL); INSERT INTO t VALUES (50, '')",
				"BEGIN")
			for _, row := range []string{
				"50, ''", "1, ''", "12, ''", "20, NULL", "20, 'long'", "'x', ''", "1e10, ''", "20, ''), (20, ''",
				"20, ''",
			} {
				r.run(r.a, "SAVEPOINT s")
				r.run(r.a, numberedTexts("INSERT INTO t VALUES (#, '#')", 1, 12)...)
				r.run(r.a, "INSERT INTO t VALUES ("+row+")", "INSERT INTO t VALUES (30, '')", "ROLLBACK TO s")
			}
			r.run(r.a, "COMMIT", read)
		},
		"values": func(r *transcript) {
			r.run(r.a, `CREATE TABLE t (id int, n numeric(9,2), at timestamp, tz timestamptz, b bytea, a int[], ok bool,
s text, d int DEFAULT 7)`, "BEGIN")
			r.run(r.a, numberedTexts(`INSERT INTO t VALUES (#.5, -#.005, '2024-01-# 01:02:03.0000009+02'::timestamp,
'2024-01-#', '\x00ff', '{#,NULL}', 'on', NULL)`, 1, 12)...)
			r.run(r.a, "SAVEPOINT s", "DELETE FROM t", "ROLLBACK TO s", read)
			r.run(r.b, read)
		},
		"large table": func(r *transcript) {
			r.run(r.a, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT * FROM generate_series(1, 99999)",
				"BEGIN")
			r.run(r.a, numberedTexts("INSERT INTO t VALUES (10000#)", 1, 12)...)
			r.run(r.a, "INSERT INTO t VALUES (5)")
		},
		"serial": func(r *transcript) {
			r.run(r.a, "CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t VALUES (30, 0)")
			for range 2 {
				r.run(r.a, "BEGIN")
				r.run(r.a, numberedTexts("INSERT INTO t (n) VALUES (#)", 1, 31)...)
				r.run(r.a, "COMMIT", read)
			}
		},
		"batch": func(r *transcript) {
			r.run(r.a, "CREATE TABLE t (id text PRIMARY KEY)")
			kit.Must(r.a.Prepare(t.Context(), "insert", "INSERT INTO t VALUES ($1)", nil))
			for _, last := range []string{"11", "13"} {
				var batch pgconn.Batch
				for _, id := range append(numberedTexts("#", 1, 12), last) {
					batch.ExecPrepared("insert", [][]byte{[]byte(id)}, nil, nil)
				}
				results, err := r.a.ExecBatch(t.Context(), &batch).ReadAll()
				r.record("a batch", err, results...)
				r.run(r.b, read)
			}
		},
	})
}
