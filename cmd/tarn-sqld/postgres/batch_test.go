package postgres

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/test/kit"
)

const batchTables = `
	CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, g int, n numeric(8, 2) CHECK (n < 990), s text);
	INSERT INTO t SELECT i, i, i % 7, i, 's' || i FROM generate_series(1, 40) AS s(i);
	CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree);
	INSERT INTO tree VALUES (1, NULL)`

// batchStatement is a statement with the kind of each parameter: a key, an amount or a text.
type batchStatement struct{ sql, kinds string }

var batchStatements = []batchStatement{
	{"INSERT INTO t (id, s) VALUES ($1 + 40, lower($2)) RETURNING id, s", "kt"},
	{"INSERT INTO t (id, n) VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING id", "ka"},
	{"INSERT INTO t (id, n) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n", "ka"},
	{"INSERT INTO t (id, s) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET s = $2 WHERE t.n > $3 RETURNING *", "kta"},
	{"INSERT INTO t (id, u) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET u = excluded.u", "kk"},
	{"INSERT INTO tree VALUES ($1, $2) ON CONFLICT DO NOTHING", "kk"},
	{"UPDATE t SET n = $1, s = $2 WHERE id = $3", "atk"},
	{"UPDATE t SET n = n + $1, s = upper($2) WHERE $3 = id RETURNING id, n * 2", "atk"},
	{"UPDATE t SET g = $1 WHERE id = $2 AND g = $3 % 7", "kkk"},
	{"UPDATE t SET s = md5(s || $1) WHERE g = $2", "tk"},
	{"UPDATE t SET u = $1 WHERE id = $2", "kk"},
	{"UPDATE t SET n = (SELECT max(n) FROM t) + 1 WHERE id = $1", "k"},
	{"DELETE FROM t WHERE id = $1 RETURNING s", "k"},
	{"DELETE FROM t WHERE u = $1 AND n < $2", "ka"},
	{"DELETE FROM t WHERE id = $1 RETURNING $1 + 1", "k"},
}

func (b batchStatement) randomRow(r *rand.Rand) (row [][]byte) {
	for _, kind := range b.kinds {
		value := map[rune]string{
			'k': fmt.Sprint(1 + r.IntN(60)),
			'a': fmt.Sprintf("%.*f", r.IntN(3), 1000*r.Float64()*r.Float64()*r.Float64()),
			't': fmt.Sprint("Text ", r.IntN(9)),
		}[kind]
		if r.IntN(40) == 0 {
			row = append(row, nil)
			continue
		}
		row = append(row, []byte(value))
	}
	return row
}

// outcomeOf runs a statement for rows, with a Sync after each perSync of them. It returns all answers up to the first
// error, and the rows of the tables, and changes nothing.
func outcomeOf(t *testing.T, c *pgconn.PgConn, text string, rows [][][]byte, perSync int) (lines []string) {
	kit.NoError(t, c.Exec(t.Context(), "BEGIN; DELETE FROM t WHERE id = 40").Close())
	kit.Must(c.Prepare(t.Context(), "", text, nil))
	add := func(results []*pgconn.Result, err error) bool {
		for _, r := range results {
			if r.Err == nil {
				lines = append(lines, fmt.Sprintf("%s %q", r.CommandTag, r.Rows))
			}
		}
		if err != nil {
			lines = append(lines, err.Error())
		}
		return err == nil
	}

	isValid := true
	for some := range slices.Chunk(rows, perSync) {
		var batch pgconn.Batch
		for _, row := range some {
			batch.ExecPrepared("", row, nil, nil)
		}
		isValid = isValid && add(c.ExecBatch(t.Context(), &batch).ReadAll())
	}
	if isValid {
		add(c.Exec(t.Context(), "SELECT * FROM t ORDER BY id; SELECT * FROM tree ORDER BY id").ReadAll())
	}
	kit.NoError(t, c.Exec(t.Context(), "ROLLBACK").Close())
	return lines
}

func TestBatchAnswersLikeSingleStatements(t *testing.T) {
	t.Parallel()
	c := servePort(t, dialerOf(startNode(t)), nil).dial(t, "").PgConn()
	kit.NoError(t, c.Exec(t.Context(), batchTables).Close())
	for seed := range uint64(kit.Size(1, 12)) {
		r := rand.New(rand.NewPCG(seed, 0))
		for _, statement := range batchStatements {
			var rows [][][]byte
			for range 16 {
				rows = append(rows, statement.randomRow(r))
			}
			want := outcomeOf(t, c, statement.sql, rows, 1)
			if got := outcomeOf(t, c, statement.sql, rows, len(rows)); !slices.Equal(got, want) {
				t.Errorf("%s with %q:\n%s\nwant\n%s",
					statement.sql, rows, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
	}
}

// Each load on the node writes a segment, so their number shows whether executions have run together.
func TestBatchSharesSegments(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	c := servePort(t, dialerOf(n), nil).dial(t, "").PgConn()
	for i, text := range []string{
		"INSERT INTO %s AS t VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET s = t.s || $2",
		"INSERT INTO %s VALUES (-$1::int, lower($2)) RETURNING id",
		"UPDATE %s SET s = $2 WHERE id = $1",
	} {
		table := fmt.Sprint("t", i)
		kit.NoError(t, c.Exec(t.Context(), fmt.Sprintf(`CREATE TABLE %s (id int PRIMARY KEY, s text);
			INSERT INTO %[1]s SELECT i, 'old' FROM generate_series(1, 200) AS s(i)`, table)).Close())
		kit.Must(c.Prepare(t.Context(), "", fmt.Sprintf(text, table), nil))
		var batch pgconn.Batch
		for row := range 100 {
			batch.ExecPrepared("", [][]byte{fmt.Append(nil, row+1), []byte(`{"new": 1}`)}, nil, nil)
		}
		kit.NoError(t, c.ExecBatch(t.Context(), &batch).Close())
		if info := kit.Must(n.Client.Resolve(t.Context(), table)); info.Segments > 3 {
			t.Errorf("%s: %d segments; want the old one, the first row's and one more", text, info.Segments)
		}
	}
}

func TestBatchFollowsSequencesAndForeignKeys(t *testing.T) {
	t.Parallel()
	c := servePort(t, dialerOf(startNode(t)), nil).dial(t, "").PgConn()
	kit.NoError(t, c.Exec(t.Context(), `
		CREATE TABLE people (id serial PRIMARY KEY, name int UNIQUE);
		CREATE TABLE pages (owner int REFERENCES people ON DELETE CASCADE, editor int REFERENCES people)`).Close())
	run := func(text string, values ...int) error {
		kit.Must(c.Prepare(t.Context(), "", text, nil))
		var batch pgconn.Batch
		for _, v := range values {
			batch.ExecPrepared("", [][]byte{fmt.Append(nil, v)}, nil, nil)
		}
		return c.ExecBatch(t.Context(), &batch).Close()
	}

	kit.NoError(t, run("INSERT INTO people (name) VALUES ($1) ON CONFLICT (name) DO UPDATE SET name = excluded.name",
		1, 2, 3, 3, 4, 4, 5))
	ids := kit.Must(c.Exec(t.Context(), "SELECT string_agg(id::text, ' ' ORDER BY id) FROM people").ReadAll())
	if got := string(ids[0].Rows[0][0]); got != "1 2 3 5 7" {
		t.Errorf("the ids are %s; want one for each execution", got)
	}

	kit.NoError(t, c.Exec(t.Context(), "INSERT INTO pages VALUES (1, 2)").Close())
	if err := run("DELETE FROM people WHERE id = $1", 90, 91, 2, 1); err == nil {
		t.Error("the editor was deleted before the page")
	}
}
