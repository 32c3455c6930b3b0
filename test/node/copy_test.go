package node_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
)

func gzipText(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	kit.Must(w.Write([]byte(text)))
	kit.Must(0, w.Close())
	return b.String()
}

// firstColumnOfFiles returns the values of the first column of the files at a URL, or the error's code.
func firstColumnOfFiles(ctx context.Context, c *rpc.Client, url string) string {
	var values []string
	for batch, err := range c.Scan(ctx, &expr.Query{Table: url}) {
		if err != nil {
			return fmt.Sprint(fault.FromError(err).Code)
		}
		for i := range int(batch.NumRows()) {
			values = append(values, strings.Clone(batch.Column(0).ValueStr(i)))
		}
	}
	return strings.Join(values, " ")
}

func TestCopyEpochUnit(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll("CREATE TABLE t (at TIMESTAMPTZ)")
	const from = "COPY t FROM 's3://photos/in/*' "
	b.Put("in/a.csv", "at\n1772359200000\n")
	b.Put("in/b.ndjson", `{"at":1772359200000}`)
	testnode.WantRefusal(t, r.Client, from, "1772359200000")
	testnode.WantRefusal(t, r.Client, from+"(EPOCH_UNIT 's')", "with the epoch unit s")
	testnode.WantRefusal(t, r.Client, from+"(EPOCH_UNIT 'days')", "days")
	testnode.WantSQL(t, r.Client, from+"(EPOCH_UNIT 'ms')", "2")
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM t WHERE at = TIMESTAMPTZ '2026-03-01 10:00:00Z'", "2")
}

func TestCopyFrom(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	const from = "COPY t FROM 's3://photos/in/*' "
	b.Put("in/day=1/a.csv", "id,name\n1,a\n2,b\n")
	b.Put("in/day=2/b.ndjson.gz", gzipText(`{"id": 3, "name": "c"}`))
	b.Put("in/day=2/header.csv", "id,name\n")
	b.Put("in/_SUCCESS", "no rows")
	b.Put("inbox/c.csv", "other\n1\n")
	testnode.WantRefusal(t, r.Client, from, `table "t" does not exist`)
	testnode.WantSQL(t, r.Client, from+"(CREATE)", "3")
	testnode.WantSQL(t, r.Client, from+"(CREATE)", "0")
	testnode.WantSQL(t, r.Client, "COPY t FROM 's3://photos/in/day=1/a.csv'", "0")
	testnode.WantSQL(t, r.Client, "SELECT * FROM t ORDER BY id", "1|a|1;2|b|1;3|c|2")

	b.Put("in/day=3/wide.csv", "id,name,x,y\n4,d,1,2\n")
	testnode.WantRefusal(t, r.Client, from, "wide.csv")
	testnode.WantSQL(t, r.Client, from+"WITH (EVOLVE true)", "1")
	testnode.WantSQL(t, r.Client, "SELECT x, y FROM t WHERE id = 4", "1|2")

	r.RunAll("ALTER TABLE t ADD PRIMARY KEY (id); ALTER TABLE t ADD CHECK (id < 100)")
	b.Put("in/day=4/bad.csv", "id|name\n5|e\nsix|f\n7|g\n100|h\n8|i\n")
	testnode.WantRefusal(t, r.Client, from+"(MAX_REJECTS 1)", "bad.csv: line 5")
	testnode.WantSQL(t, r.Client, from+"(MAX_REJECTS 2, DELIMITER '|')", "3")
	testnode.WantSQL(t, r.Client, "SELECT url, row_count, reject_count FROM t$files WHERE reject_count > 0",
		"s3://photos/in/day=4/bad.csv|3|2")
	rejects := r.Query("SELECT rejects FROM t$files WHERE reject_count > 0")[0]
	for _, want := range []string{`"line":3`, `"column_name":"id"`, `"line":5`, "violates check constraint"} {
		if !strings.Contains(rejects, want) || strings.Contains(rejects, "six") || strings.Contains(rejects, "100") {
			t.Errorf("the rejects are %s; want %s, and no values", rejects, want)
		}
	}

	b.Put("in/day=1/a.csv", "id,name\n1,a\n2,b\n")
	testnode.WantSQL(t, r.Client, from, "0")
	b.Put("in/day=1/a.csv", "id,name\n1,new\n")
	testnode.WantRefusal(t, r.Client, from, "a.csv was overwritten")
	testnode.WantSQL(t, r.Client, from+"(ON_CHANGE skip)", "0")
	testnode.WantRefusal(t, r.Client, from+"(ON_CHANGE load)", "key")
	testnode.WantSQL(t, r.Client, from+"(ON_CHANGE load, MODE upsert)", "1")
	testnode.WantSQL(t, r.Client, from+"(ON_CHANGE load, MODE upsert)", "0")
	testnode.WantSQL(t, r.Client, "SELECT name FROM t WHERE id < 3 ORDER BY id", "new;b")

	r.RunAll("DELETE FROM t WHERE id = 4; DELETE FROM t$files WHERE url LIKE '%wide.csv'")
	testnode.WantSQL(t, r.Client, from, "1")
}

func TestCopyKeepsTheColumnsThatEachObjectLacks(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll("CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, c INT, day INT); INSERT INTO t VALUES (1, 0, 0, 0, 0)")
	b.Put("in/day=1/a.csv", "id,a\n1,5\n2,5\n")
	b.Put("in/day=2/b.jsonl", `{"id":1,"b":6}`+"\n"+`{"id":2,"b":6}`+"\n")
	r.Query("COPY t FROM 's3://photos/in/' (MODE upsert)")
	r.Want("SELECT id, a, b, coalesce(c, -1), day FROM t ORDER BY id", "1|5|6|0|2 2|5|6|-1|2")
}

func TestCopyOfHostileFiles(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	b.Put("wide.csv.gz", gzipText(strings.Repeat(strings.Repeat(",", 4<<20)+"\n", 2)))
	b.Put("long.ndjson.gz", gzipText(`{"a":[`+strings.Repeat("0,", 2<<20)+"0]}\n"))
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://photos/wide.csv.gz' (CREATE)", "more than")
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://photos/long.ndjson.gz' (CREATE)", "more than")
}

func TestTypesComeFromObjectsWithRows(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	var puts sync.WaitGroup
	for i := range wire.MaxListed {
		puts.Go(func() { b.Put(fmt.Sprintf("day=1/%03d.csv", i), "id,name\n") })
	}
	puts.Wait()
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://photos/day=1/000.csv' (CREATE)",
		"cannot infer the column types")
	for i := range 10 {
		b.Put(fmt.Sprintf("day=2/%03d.csv", i), "id,name\n")
	}
	b.Put("day=2/00z.csv", "id,name\n1,a\n")

	for table, url := range map[string]string{"few": "s3://photos/*/00*", "all": "s3://photos/*"} {
		testnode.WantSQL(t, r.Client, fmt.Sprintf(`COPY "%s" FROM '%s' (CREATE)`, table, url), "1")
		kit.WantEqual(
			t,
			"the type in "+table,
			kit.Must(r.Client.Table(t.Context(), table, expr.At{})).Schema.Fields[0].Type.Name(),
			"int64",
		)
	}
	testnode.WantSQL(t, r.Client, `SELECT count(*) FROM "all$files"`, "1011")
	queried := kit.Must(r.Client.Table(t.Context(), "s3://photos/*/00*", expr.At{}))
	kit.WantEqual(t, "the type in a query", queried.Schema.Fields[0].Type.Name(), "int64")
}

func TestCopyHints(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	b.Put("numbers.csv", "1,2,3\n4,5,6\n")
	b.Put("words.csv", "ann,oslo\nbob,rome\n")
	b.Put("long.csv.gz", gzipText("name,city\n"+strings.Repeat("x", 33<<20)+",y\n"))
	r.RunAll("CREATE TABLE t (name VARCHAR, city VARCHAR)")
	for statement, want := range map[string]string{
		"COPY t FROM 's3://photos/numbers.csv'": "HEADER false",
		"COPY t FROM 's3://photos/words.csv'":   "HEADER false",
		"COPY t FROM 's3://photos/long.csv.gz'": "query memory",
		"COPY nope FROM 's3://photos/*'":        "(CREATE)",
		"COPY my-t FROM 's3://photos/*'":        `"my-t"`,
		"SELECT * FROM my-photos-2.objects":     `"my-photos-2"`,
	} {
		if _, err := testnode.TrySQL(t.Context(), r.Client, statement); err == nil {
			t.Errorf("%s succeeds", statement)
		} else if hint := fault.FromError(err).Hint; !strings.Contains(hint, want) {
			t.Errorf("%s: %v, with the hint %q; want %q", statement, err, hint, want)
		}
	}
}

func TestLoadHistoryFollowsItsTable(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	const from = " FROM 's3://photos/*'"
	b.Put("a.csv", "id\n1\n")
	r.RunAll("CREATE TABLE t (id BIGINT); COPY t" + from + "; ALTER TABLE t RENAME TO u; DROP TABLE u; UNDROP TABLE u")
	testnode.WantSQL(t, r.Client, "COPY u"+from, "0")
	testnode.WantRefusal(t, r.Client, "INSERT INTO u$files (url) VALUES ('x')", "it is the load history")
	testnode.WantRefusal(t, r.Client, "DROP TABLE u$files", "load history")

	vault := t.TempDir()
	r.BackUpTo(vault)
	restored := testnode.StartWithDisks(t, 1)
	kit.Must(restored.Restore(wire.RestoreBackup{Vault: vault}))
	testnode.WantSQL(t, restored.Client, "COPY u"+from, "0")
	restored.RunAll("CREATE OR REPLACE TABLE u (id BIGINT)")
	testnode.WantSQL(t, restored.Client, "COPY u"+from, "1")

	r.RunAll("CREATE TABLE cloned CLONE u; CREATE TABLE earlier CLONE u AS OF VERSION 1")
	testnode.WantSQL(t, r.Client, "COPY cloned"+from, "0")
	testnode.WantSQL(t, r.Client, "COPY earlier"+from, "1")

	r.RunAll("RESTORE TABLE u TO VERSION AS OF 1")
	testnode.WantSQL(t, r.Client, "COPY u"+from, "0")
	testnode.WantSQL(t, r.Client, "COPY u"+from+" (RELOAD)", "1")
	testnode.WantSQL(t, r.Client, "COPY u"+from+" (RELOAD)", "0")
	r.RunAll("TRUNCATE u")
	testnode.WantSQL(t, r.Client, "COPY u"+from, "1")
}

func TestCopyReplacesCorrectedObject(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	const from = "COPY t FROM 's3://photos/*'"
	b.Put("a.csv", "id\n1\n2\n")
	r.RunAll("CREATE TABLE t (id BIGINT); " + from)
	b.Put("a.csv", "id\n1\n3\n")
	b.Put("b.csv", "id\n2\n")
	testnode.WantRefusal(t, r.Client, from, "a.csv was overwritten")
	testnode.WantSQL(t, r.Client, "SELECT id FROM t ORDER BY id", "1;2;2")
	testnode.WantSQL(t, r.Client, from+" (ON_CHANGE replace)", "2")
	testnode.WantSQL(t, r.Client, "SELECT id FROM t ORDER BY id", "1;2;3")
}

// TestCopyInTransaction loads into a table without a history, and then into one with a history.
func TestCopyInTransaction(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	const from = "COPY t FROM 's3://photos/*'"
	r.RunAll("CREATE TABLE t (id BIGINT)")
	for loaded := range 2 {
		b.Put(fmt.Sprintf("%d.csv", loaded), "id\n1\n")
		for _, end := range []func(*rpc.Transaction, context.Context) error{
			(*rpc.Transaction).Rollback, (*rpc.Transaction).Commit,
		} {
			tx := kit.Must(r.Client.Begin(t.Context()))
			ctx := tx.In(t.Context())
			kit.WantEqual(t, "rows", kit.Must(testnode.TrySQL(ctx, r.Client, from)), "1")
			kit.WantEqual(t, "rows of a repetition", kit.Must(testnode.TrySQL(ctx, r.Client, from)), "0")
			testnode.WantSQL(t, r.Client, "SELECT count(*) FROM t", fmt.Sprint(loaded))
			kit.NoError(t, end(tx, t.Context()))
		}
		testnode.WantSQL(t, r.Client, from, "0")
	}
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM t", "2")
}

func TestCopyRefusals(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	b.Put("a.csv", "id,n\n1,2\n3\n4,5,6\n7,8\n")
	b.Put("p.parquet.gz", gzipText("PAR1\x00"))
	r.RunAll("CREATE TABLE t (id BIGINT)")
	for statement, want := range map[string]string{
		"COPY t FROM '/etc/passwd'":                                "without an s3:// URL",
		"COPY t (id) FROM 's3://photos/*'":                         "column list",
		"COPY t FROM 's3://photos/*' (FREEZE)":                     "does not support the option FREEZE",
		"COPY t FROM 's3://photos/*' (HEADER, HEADER)":             "repeated",
		"COPY t FROM 's3://photos/*' (HEADER match)":               "true or false",
		"COPY t FROM 's3://photos/*' (FORMAT parquet, QUOTE none)": "only for CSV",
		"COPY t FROM 's3://photos/*' (WATCH '1ms')":                "at least a second",
		"COPY t FROM 's3://photos/*' WHERE id > 1":                 "syntax error",
		"COPY t FROM 's3://photos/none/*'":                         "no object matches",
		"COPY t FROM 's3://photos/p.*'":                            "cannot be read in place",
		"COPY t FROM 's3://nosuch/*'":                              `bucket "nosuch" does not exist`,
		"COPY photos.objects FROM 's3://photos/*'":                 "bucket",
		"COPY u FROM 's3://photos/a.csv' (CREATE, PAD false)":      "a.csv: line",
		"COPY t TO 's3://photos/*.csv'":                            "without wildcards",
		"COPY t TO 's3://photos/t'":                                "cannot infer the format",
		"COPY t TO 's3://photos/t.csv' (HEADER false)":             "header",
		"COPY t TO 's3://photos/t.csv' (PARTITION_BY id)":          "does not support",
		"COPY (DELETE FROM t) TO 's3://photos/t.csv'":              "expected a query",
		"SELECT * FROM 's3://photos/*'":                            "needs tarn-sqld",
		"DROP COPY JOB 's3://photos/*' ON t":                       "no copy job",
	} {
		testnode.WantRefusal(t, r.Client, statement, want)
	}
	testnode.WantRefusal(t, r.Client, "SELECT * FROM u", "u") // the failed load has dropped it

	tx := kit.Must(r.Client.Begin(t.Context()))
	_, err := testnode.TrySQL(tx.In(t.Context()), r.Client, "COPY t FROM 's3://photos/*' (WATCH '1m')")
	if err == nil || fault.FromError(err).State != "25001" {
		t.Errorf("in a transaction: %v", err)
	}
}

func TestConcurrentCopies(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll("CREATE TABLE t (id BIGINT)")
	var wg sync.WaitGroup
	for i := range 40 {
		wg.Go(func() { b.Put(fmt.Sprint(i, ".csv"), fmt.Sprint("id\n", i)) })
	}
	wg.Wait()
	for _, pattern := range []string{"*", "*", "1*", "*5.csv"} {
		wg.Go(func() {
			if _, err := testnode.TrySQL(t.Context(), r.Client, "COPY t FROM 's3://photos/"+pattern+"'"); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	testnode.WantSQL(t, r.Client, "SELECT count(*), count(DISTINCT id) FROM t", "40|40")
}

func TestConcurrentCopiesOfRenamedObject(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	const rows = 200_000
	b.Put("0.csv", "id\n"+strings.Repeat("1\n", rows))
	r.RunAll("CREATE TABLE t (id BIGINT)")

	const load = "COPY t FROM 's3://photos/*'"
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			_, err := testnode.TrySQL(t.Context(), r.Client, load)
			if err != nil && !fault.IsCode(err, fault.Conflict) { // the listed key may be gone
				t.Error(err)
			}
		})
		r.RunAll("CREATE OR REPLACE TABLE other AS SELECT * FROM t LIMIT 0") // lets the statement list and fetch
		b.Want("", buckettest.Rename(fmt.Sprint(i, ".csv"), fmt.Sprint(i+1, ".csv")), "")
	}
	wg.Wait()
	r.RunAll(load)
	r.Want("SELECT count(*) FROM t", fmt.Sprint(rows))
}

func TestCopyTo(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	r.RunAll("CREATE TABLE t (id BIGINT, name VARCHAR); INSERT INTO t VALUES (1, 'a,\"b'), (2, NULL), (3, '')")
	for i, name := range []string{"parquet", "csv", "csv.gz", "ndjson.zst", "json", "arrow"} {
		testnode.WantSQL(t, r.Client, "COPY t TO 's3://photos/t."+name+"'", "3")
		testnode.WantSQL(t, r.Client, fmt.Sprintf("COPY u%d FROM 's3://photos/t.%s' (CREATE)", i, name), "3")
		testnode.WantSQL(t, r.Client, fmt.Sprintf("SELECT * FROM u%d ORDER BY id", i), `1|a,"b;2|(null);3|`)
	}
	kit.Must(r.Client.SQL(t.Context(),
		"COPY (SELECT name, id FROM t WHERE id = ?) TO 's3://photos/t.csv' (NULL 'none', HEADER)", 2))
	b.WantContent("t.csv", "name,id\nnone,2\n")
	testnode.WantRefusal(t, r.Client, "COPY (SELECT CAST(name AS BIGINT) FROM t) TO 's3://photos/t.csv'", "a,")
	b.WantContent("t.csv", "name,id\nnone,2\n")
	testnode.WantSQL(t, r.Client, "COPY (SELECT id FROM t WHERE id > 3) TO 's3://photos/empty' (FORMAT ndjson)", "0")
	b.WantContent("empty", "")
}

func TestCopyToInParts(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
	content := buckettest.RandomContent(1, 17<<20)
	b.Put("large", content)
	testnode.WantSQL(t, r.Client, "COPY (SELECT content AS a, content AS b, content AS c, "+
		"content AS d FROM photos.objects WHERE key = 'large') TO 's3://photos/out.arrow'", "1")
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM photos.objects WHERE etag LIKE '%-2'", "1")
	o := kit.Must(r.Client.HeadObject(t.Context(), buckettest.Name, wire.ObjectVersion{Key: "out.arrow"})).Object
	if o.Content > o.Parts[0].Content {
		t.Errorf("the first part of %+v would count as garbage in a vault", o)
	}
	file := kit.Must(ipc.NewFileReader(strings.NewReader(b.Get("out.arrow", nil))))
	if kit.Must(file.RecordBatch(0)).Column(3).(*array.Binary).ValueString(0) != content {
		t.Error("the last value differs")
	}
}

func untilAnswer(r *testnode.Node, query, want string) {
	r.T.Helper()
	r.Until(query+" = "+want, func(*catalog.State) bool { return strings.Join(r.Query(query), " ") == want })
}

func TestCopyJob(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		r.RunAll("CREATE TABLE t (id BIGINT); COPY t FROM 's3://photos/in/*' (WATCH '1s'); ALTER TABLE t RENAME TO u")
		testnode.WantSQL(t, r.Client, "SELECT table_name, url, options, user_name, state FROM system.copy_jobs",
			"u|s3://photos/in/*|ALLOW_MISSING_COLUMNS 'false', WATCH '1s'|admin|active")
		b.Put("in/2.csv", "id\n2\n")
		untilAnswer(r, "SELECT count(*) FROM u", "1")

		r.Stop()
		r.Start()
		b.Client = r.Client
		b.Put("in/1.csv", "id\none\n")
		untilAnswer(r,
			"SELECT count(*) FROM system.copy_jobs WHERE state = 'retrying' AND error LIKE '%1.csv: line 2%'", "1")
		b.Put("in/1.csv", "id\n1\n")
		untilAnswer(r, "SELECT state FROM system.copy_jobs", "active")
		testnode.WantSQL(t, r.Client, "SELECT id FROM u ORDER BY id", "1;2")

		job := r.Engine.Catalog.View().External.Jobs[0]
		r.RunAll("DROP COPY JOB 's3://photos/in/*' ON u; DROP COPY JOB IF EXISTS 's3://photos/in/*' ON u")
		testnode.WantSQL(t, r.Client, "SELECT count(*) FROM system.copy_jobs", "0")
		_, err := r.Engine.Catalog.Change(auth.AsNode(t.Context()), catalog.Command{Change: &catalog.NoteFiles{
			Table: job.Table,
			Job:   job.ID,
		}})
		if err == nil {
			t.Error("a run of a dropped job can commit")
		}

		r.RunAll("CREATE USER ana")
		job.Role = "ana"
		r.Commit((*catalog.SetCopyJob)(&job))
		testnode.WantRefusal(t, r.Client, "DROP USER ana", "because copy job")
	})
}

func TestRightsOnFiles(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		admin := buckettest.Create(t, c.Dial(0), wire.BucketOptions{})
		admin.Put("ana/1.csv", "id\n1\n")
		admin.Put("bob/secret.csv", "id\n2\n")
		testnode.RunScript(t, admin.Client, `CREATE USER ana; GRANT USAGE ON SCHEMA photos TO ana;
		CREATE SCHEMA own AUTHORIZATION ana;
		CREATE TABLE t (id BIGINT); GRANT SELECT ON t TO ana`)
		ana := c.DialAs(0, "laptop", "ana")
		kit.WantEqual(t, "without a grant", firstColumnOfFiles(t.Context(), ana, "s3://photos/*"), "TABLE_NOT_FOUND")

		testnode.RunScript(t, admin.Client, "GRANT SELECT, INSERT ON photos.objects TO ana; "+
			"CREATE POLICY own ON photos.objects USING (key LIKE 'ana/%')")
		kit.WantEqual(t, "with a policy", firstColumnOfFiles(t.Context(), ana, "s3://photos/*"), "1")
		testnode.WantRefusal(t, ana, "COPY t FROM 's3://photos/*'", "lacks the privilege INSERT")
		testnode.RunScript(t, admin.Client, "GRANT INSERT ON t TO ana")
		testnode.WantSQL(t, ana, "COPY t FROM 's3://photos/*'", "1")
		testnode.WantRefusal(t, ana, "COPY t FROM 's3://photos/*' (WATCH '1s')", "must be the owner")
		testnode.WantRefusal(t, ana, "COPY t TO 's3://photos/bob/t.csv'", "permission denied")
		testnode.WantSQL(t, ana, "COPY t TO 's3://photos/ana/2.csv'", "1")
		testnode.WantRefusal(t, ana, "COPY t TO 's3://photos/ana/2.csv'", "permission denied")
		testnode.RunScript(t, admin.Client, "CREATE POLICY few ON t USING (id < 10)")
		testnode.WantRefusal(t, ana, "COPY t FROM 's3://photos/*'", "row policy")
		testnode.WantRefusal(t, ana, "SELECT * FROM t$files", "row policy")

		testnode.WantSQL(t, ana, "COPY own.t FROM 's3://photos/*' (CREATE, WATCH '1s')", "2")
		admin.Put("bob/3.csv", "id\n30\n")
		admin.Put("ana/3.csv", "id\n3\n")
		c.Until("the job has loaded the object", func() bool {
			return kit.Must(testnode.TrySQL(t.Context(), ana, "SELECT count(*) FROM own.t")) != "2"
		})
		testnode.WantSQL(t, ana, "SELECT id FROM own.t ORDER BY id", "1;1;3")
		testnode.WantSQL(t, ana, "SELECT user_name FROM system.copy_jobs", "ana")
		testnode.WantSQL(t, c.DialAs(0, "viewer", "reader"), "SELECT count(*) FROM system.copy_jobs", "0")
	})
}

func TestRightsOnRemotes(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin,
		"CREATE ROLE etl; CREATE USER ana; CREATE TABLE t (id BIGINT); GRANT SELECT, INSERT ON t TO ana")
	ana := c.DialAs(0, "laptop", "ana")

	remote := wire.Remote{
		Name:     "old",
		Endpoint: server.URL,
		Region:   "eu",
		KeyID:    "id",
		Secret:   "the secret",
		Readers:  []string{"etl"},
	}
	err := rpc.Do(t.Context(), c.DialAs(0, "loader", "writer"), wire.ActionSetRemote, remote)
	if !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("a writer sets a remote: %v", err)
	}
	kit.Must(0, rpc.Do(t.Context(), admin, wire.ActionSetRemote, remote))
	testnode.WantRefusal(t, ana, "COPY t FROM 's3://data@old/*'", "may not read")
	testnode.WantRefusal(t, admin, "COPY t FROM 's3://data@127.0.0.1/*'", "does not exist")
	testnode.RunScript(t, admin, "GRANT etl TO ana")
	testnode.WantRefusal(t, ana, "COPY t TO 's3://data@old/t.csv'", "may not write")
	kit.WantEqual(t, "requests", requests.Load(), 0)
	testnode.WantRefusal(t, ana, "COPY t FROM 's3://data@old/*'", "the remote denies access")
	testnode.RunScript(t, admin, "DROP ROLE etl; CREATE ROLE etl; GRANT etl TO ana")
	testnode.WantRefusal(t, ana, "COPY t FROM 's3://data@old/*'", "may not read")

	view := c.Nodes[0].Engine.Catalog.View()
	listed := kit.Must(rpc.Call(t.Context(), admin, wire.ActionRemotes, wire.None{}))
	shown := fmt.Sprint(
		listed, view.ForDisks().External, kit.Must(testnode.TrySQL(t.Context(), admin, "SELECT * FROM system.audit")),
	)
	if strings.Contains(shown, remote.Secret) || strings.Count(shown, server.URL) != 3 {
		t.Errorf("the list, the checkpoint and the audit log have %s", shown)
	}
}

func TestCopyWithRemote(t *testing.T) {
	server := s3test.Start(t)
	r := testnode.StartWithDisks(t, 1)
	kit.Must(0, rpc.Do(t.Context(), r.Client, wire.ActionSetRemote, wire.Remote{
		Name:     "old",
		Endpoint: server.Endpoint,
		Region:   "us-east-1",
		KeyID:    s3test.AccessKey,
		Secret:   s3test.SecretKey,
	}))
	r.RunAll("CREATE TABLE t (id BIGINT); INSERT INTO t VALUES (1), (2); COPY t TO 's3://tests@old/a b/1+1.parquet'; " +
		"COPY t TO 's3://tests@old/a b/2.csv.gz'")
	testnode.WantRefusal(t, r.Client, "COPY (SELECT id * 9223372036854775807 FROM t) TO 's3://tests@old/a b/3.csv'",
		"verflow")
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://nosuch@old/*'", "no bucket")
	r.Stop()
	r.Start()

	var requests atomic.Int64
	server.Fail(func(*http.Request) s3test.Fault {
		return map[int64]s3test.Fault{1: s3test.Reset, 3: s3test.Cut, 4: s3test.Busy}[requests.Add(1)]
	})
	testnode.WantSQL(t, r.Client, "COPY u FROM 's3://tests@old/a b/*' (CREATE)", "4")
	testnode.WantSQL(t, r.Client, "COPY u FROM 's3://tests@old/a b/*'", "0")
	kit.WantEqual(t, "in place", firstColumnOfFiles(t.Context(), r.Client, "s3://tests@old/**/*.parquet"), "1 2")

	var overwrite sync.Once
	server.Fail(func(req *http.Request) s3test.Fault {
		if req.Method == http.MethodGet && strings.HasSuffix(req.URL.Path, ".gz") {
			overwrite.Do(func() { testnode.WantSQL(t, r.Client, "COPY u TO 's3://tests@old/a b/2.csv.gz'", "4") })
		}
		return s3test.None
	})
	testnode.WantRefusal(t, r.Client, "COPY t FROM 's3://tests@old/a b/*'", "overwritten or deleted while it was read")
	testnode.WantSQL(t, r.Client, "COPY t FROM 's3://tests@old/a b/*'", "6")
}
