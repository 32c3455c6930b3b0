package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/credentials/insecure"
)

// createInbox creates the bucket inbox, and returns a function that puts an object into it.
func createInbox(t *testing.T, n *testproc.Node) func(key string, content []byte) error {
	c := n.Dial()
	if err := rpc.Do(t.Context(), c, wire.ActionCreateBucket, wire.AlterBucket{Name: "inbox"}); err != nil {
		t.Fatal(err)
	}
	return func(key string, content []byte) error {
		change := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key, Size: int64(len(content))}}
		_, err := c.PutObject(t.Context(), "inbox", change, bytes.NewReader(content), nil)
		return err
	}
}

// createRemoteInbox is createInbox for a new MinIO server, which becomes the remote old.
func createRemoteInbox(t *testing.T, n *testproc.Node) func(key string, content []byte) error {
	program := os.Getenv("TARN_MINIO")
	if program == "" {
		t.Skip("this test needs MinIO: make integration SUITE=copy")
	}
	server := testproc.New(t)
	addr := server.IP + ":9000"
	const user, password = "tarn-test", "only-for-tests"
	cmd := exec.Command(program, "server", "--quiet", "--certs-dir", t.TempDir(), "--address", addr, server.TempDir)
	cmd.Env = append(os.Environ(), "MINIO_CI_CD=1", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER="+user,
		"MINIO_ROOT_PASSWORD="+password)
	server.Start(cmd)

	s3, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(user, password, ""), Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	kit.Until(t, func() error { return s3.MakeBucket(t.Context(), "inbox", minio.MakeBucketOptions{}) })
	r := n.TryInput(password, "remote", "create", "old", "http://"+addr,
		"--access-key-id", user, "--secret-key-file", "-")
	if r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	return func(key string, content []byte) error {
		_, err := s3.PutObject(t.Context(), "inbox", key, bytes.NewReader(content), int64(len(content)),
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	}
}

// TestCopyLoadsEachObjectOnce kills the node during a COPY, expires all old versions, and repeats the statement.
// TARN_COPY_OBJECTS is the size.
func TestCopyLoadsEachObjectOnce(t *testing.T) {
	t.Parallel()
	t.Run("Tarn", func(t *testing.T) { testKilledCopy(t, "inbox", createInbox) })
	t.Run("MinIO", func(t *testing.T) { testKilledCopy(t, "inbox@old", createRemoteInbox) })
}

func testKilledCopy(t *testing.T, bucket string, create func(*testing.T, *testproc.Node) func(string, []byte) error) {
	objects := envInt(t, "TARN_COPY_OBJECTS", kit.Size(1200, 3000))
	n := testproc.Start(t)
	put := create(t, n)
	var puts errgroup.Group
	puts.SetLimit(200)
	for i := range objects {
		puts.Go(func() error {
			return put(fmt.Sprintf("rows/%d/%d.csv", i%7, i), fmt.Appendf(nil, "id,line\n%d,1\n%[1]d,2\n", i))
		})
	}
	if err := puts.Wait(); err != nil {
		t.Fatal(err)
	}

	statement := "COPY t FROM 's3://" + bucket + "/rows/*'"
	n.Query("CREATE TABLE t (id BIGINT, line INTEGER)")
	for _, part := range []int{4, 2} {
		killDuringCopy(t, n, statement, 2*objects/part)
		n.Start()
		t.Logf("killed with %s of %d objects", n.Query("SELECT count(*) FROM t$files"), objects)
		n.WantQuery("SELECT count(*) FROM t", n.Query("SELECT 2 * count(*) FROM t$files"))
		n.Tarn("table", "expire", "--all", "--yes")
	}

	began := time.Now()
	rows := n.Query(statement)
	t.Logf("%s further rows in %v", rows, time.Since(began))
	n.Tarn("table", "expire", "--all", "--yes")
	began = time.Now()
	n.WantQuery(statement, "0")
	t.Logf("no further rows in %v", time.Since(began))
	n.WantQuery("SELECT count(*), count(DISTINCT id), sum(line) FROM t",
		fmt.Sprintf("%d,%d,%d", 2*objects, objects, 3*objects))
}

// killDuringCopy starts a statement, and kills the node once the table t has some rows.
func killDuringCopy(t *testing.T, n *testproc.Node, statement string, rows int) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := n.Dial()
	ended := make(chan error, 1)
	go func() {
		_, err := c.SQL(ctx, statement)
		ended <- err
	}()
	for answerOf(t, c, fmt.Sprintf("SELECT count(*) >= %d FROM t", rows)) != "[[true]]" {
		select {
		case err := <-ended:
			if err != nil {
				t.Fatal(err)
			}
			n.Kill()
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
	n.Kill()
}

func TestFilesInSQL(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0", "--flight-sql", ":0", "--result-cache", "16MiB")
	pg := connectTo(t, "postgres://ana@"+n.Announced("PostgreSQL")+"/lake", "CREATE SCHEMA shop",
		"SET search_path = shop")
	flight := dialFlightSQL(t, n.Announced("Flight SQL"), insecure.NewCredentials())
	createInbox(t, n)
	for _, step := range [][2]string{
		{"CREATE TABLE names AS SELECT * FROM (VALUES (1, 'a'), (2, 'b')) v(id, name)", "SELECT 2"},
		{"COPY (SELECT id, 3 AS n FROM names WHERE name ~ 'a') TO 's3://inbox/in/day=1/x.parquet'", "COPY 1"},
		{"COPY (SELECT 2 AS id, 10 AS n) TO 's3://inbox/in/day=2/x.parquet' WITH (FORMAT parquet)", "COPY 1"},
		{"COPY names (name) TO 's3://inbox/names.csv' (NULL 'x')", "COPY 2"},
		{"COPY t FROM 's3://inbox/in/*' (CREATE, WATCH '1h')", "COPY 2"},
		{"COPY t FROM 's3://inbox/in/*'", "COPY 0"},
		{"DROP COPY JOB 's3://inbox/in/*' ON t", "DROP COPY JOB"},
		{"INSERT INTO t SELECT * FROM 's3://inbox/in/*' WHERE day = 2", "INSERT 0 1"},
		{"CREATE VIEW v AS SELECT * FROM 's3://inbox/in/**/*.parquet'", "CREATE VIEW"},
	} {
		if tag, err := pg.Exec(t.Context(), step[0]); err != nil || tag.String() != step[1] {
			t.Errorf("%s: %s, %v; want %s", step[0], tag, err, step[1])
		}
	}

	const join = "SELECT sum(n * day)::BIGINT FROM 's3://inbox/in/**/*.parquet' f JOIN shop.names USING (id) " +
		"WHERE name >= "
	n.WantQuery(join+"'a'", "23")
	flight.want("23\n", flight.info(flight.Execute(t.Context(), join+"'a'")))
	var sum int
	if err := pg.QueryRow(t.Context(), join+"$1", "b").Scan(&sum); err != nil || sum != 20 {
		t.Errorf("PostgreSQL: %d, %v", sum, err)
	}
	n.WantQuery("SELECT count(*) FROM shop.t", "3")
	n.WantQuery("SELECT count(*) FROM 's3://inbox/in/' a, 's3://inbox/in/' b, 's3://inbox/names.csv', shop.v", "16")

	rows, err := flight.ExecuteUpdate(t.Context(), "COPY (SELECT 2 AS id, 20 AS n) TO 's3://inbox/in/day=2/x.parquet'")
	if rows != 1 {
		t.Errorf("Flight SQL: %d, %v", rows, err)
	}
	n.WantQuery(join+"'a'", "43") // not from the result cache
	if r := n.Try("query", "SELECT * FROM 's3://inbox/none/*'"); !strings.Contains(r.Stderr, "no object matches") {
		t.Errorf("without objects: %s", r.Stderr)
	}
}

func TestReadersOfFiles(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0")
	put := createInbox(t, n)
	for key, content := range map[string]string{
		"csv/day=1/a.csv": "zip;on;price\n00501;31/01/2025;1,5\n",
		"csv/day=2/b.csv": "zip;on;price\n10115;01/02/2025;NA\n",
	} {
		kit.NoError(t, put(key, []byte(content)))
	}
	for day := range 12 {
		n.Tarn(
			"query",
			fmt.Sprintf("COPY (SELECT range AS id FROM range(10)) TO 's3://inbox/p/day=%d/x.parquet'", day+10),
		)
	}
	kit.NoError(t, put("p/day=99/x.parquet", []byte("not Parquet")))

	const reader = `read_csv('s3://inbox/csv/*/*.csv', delim = ';', nullstr = ['NA', '  '], date_format = '%d/%m/%Y',
		decimal_separator := ',', types = {'zip': 'VARCHAR'}, filename = true)`
	n.WantQuery(`SELECT concat_ws(' ', zip, "on", price, day, filename) FROM `+reader+" WHERE day = 2",
		"10115 2025-02-01 2 s3://inbox/csv/day=2/b.csv")
	n.Tarn("query", "CREATE VIEW v AS SELECT * FROM "+reader+" AS f")
	n.WantQuery("SELECT sum(price)::DOUBLE FROM v WHERE filename LIKE '%a.csv'", "1.5")
	n.WantQuery(
		"SELECT count(*) FROM (DESCRIBE FROM read_csv('s3://inbox/csv/*/*.csv', hive_partitioning = false))",
		"3",
	)

	n.WantQuery("SELECT count(*) FROM read_parquet('s3://inbox/p/day=1*/*')", "100")
	n.WantQuery("SELECT sum(id) FROM read_parquet('s3://inbox/p/*/*') WHERE day IN (11, 21) AND id > 7", "34")
	for query, want := range map[string]string{
		"FROM read_parquet('s3://inbox/p/*/*') WHERE day > 20": "day=99",
		"FROM read_csv('s3://inbox/csv/', mode = 'upsert')":    "does not support the option MODE",
	} {
		if r := n.Try("query", query); !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: %s; want an error with %q", query, r.Stderr, want)
		}
	}

	pg := connectTo(t, "postgres://ana@"+n.Announced("PostgreSQL")+"/lake")
	var zip string
	if err := pg.QueryRow(t.Context(), "SELECT zip FROM "+reader+" f WHERE day = $1", 1).Scan(&zip); zip != "00501" {
		t.Errorf("PostgreSQL: %q, %v", zip, err)
	}
}

func TestObjectContentInSQL(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	put := createInbox(t, n)
	large := make([]byte, kit.Size(5<<20, wire.MaxContentBytes))
	rand.NewChaCha8([32]byte{}).Read(large)
	if err := cmp.Or(put("small", []byte("text")), put("empty", nil), put("large", large)); err != nil {
		t.Fatal(err)
	}
	n.Query("CREATE TABLE labels AS SELECT * FROM (VALUES ('small', 1), ('empty', 2), ('large', 3)) v(key, n)")

	const join = " FROM inbox.objects JOIN labels USING (key) "
	n.WantQuery("SELECT decode(content)"+join+"WHERE n = 1", "text")
	n.WantQuery("SELECT octet_length(content)"+join+"ORDER BY n", fmt.Sprint("4\n0\n", len(large)))
	n.WantQuery("SELECT md5(content) FROM inbox.objects WHERE key = 'large'", fmt.Sprintf("%x", md5.Sum(large)))
	for _, query := range []string{
		"SELECT content FROM inbox.objects WHERE key = 'large'",
		"SELECT content" + join + "WHERE n = 3 QUALIFY row_number() OVER () = 1",
	} {
		result, err := n.Dial().SQL(t.Context(), query)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		same := 0
		for batch, err := range result.Batches() {
			if err != nil {
				t.Fatalf("%s: %v", query, err)
			}
			if batch.NumRows() == 1 && bytes.Equal(batch.Column(0).(*array.Binary).Value(0), large) {
				same++
			}
		}
		if same != 1 {
			t.Errorf("%s: the content differs", query)
		}
	}
}
