package cluster

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// limitCase exceeds one limit.
type limitCase struct {
	name   string
	exceed func() error
	want   string // a part of the error
}

// TestEachLimitGivesItsError exceeds the limits of docs/reference/limits.md on one statement, request or file. Each
// must be refused with little CPU time and memory. Other tests exceed those of COPY (TestReservationLimits…), of file
// schemas (TestBoundedFileSchemas, TestRegistryBoundsParsing) and of the console (TestConsoleLimits).
func TestEachLimitGivesItsError(t *testing.T) {
	kit.Long(t)
	const (
		memoryLimit = 512 << 20
		maxCPU      = 10 * time.Second
	)
	n := testproc.NewNode(t, "--memory-limit", "512MiB", "--sqld", testproc.SQLD)
	n.Production = true
	n.Flags = append(n.Flags, "--postgres", n.IP+":5432", "--s3", n.IP+":9000", "--kafka", n.IP+":9092")
	n.Start()
	l := &limitedLake{t: t, node: n, lake: n.Dial()}
	n.Tarn("bucket", "create", "files")
	testnode.RunScript(t, l.lake, `
		CREATE TABLE t (n BIGINT, s VARCHAR); INSERT INTO t VALUES (1, 'a');
		CREATE TABLE wide (`+listOf("c%d INT", 1001)+`);
		CREATE TABLE fixed (n INT, x BINARY(1000000));
		CREATE TABLE blobs (b BLOB);
		CREATE TABLE events WITH (topic = 'raw');
		CREATE TABLE tree (id INT PRIMARY KEY, up INT REFERENCES tree ON DELETE CASCADE);
		INSERT INTO tree SELECT range, nullif(range - 1, -1) FROM range(1100);
		CREATE VIEW v64 AS `+unionOf("t", 63)+`; CREATE VIEW v4000 AS `+unionOf("v64", 62)+`;
		CREATE ROLE r`)

	for _, group := range []func() []limitCase{l.definitions, l.statements, l.requests, l.files, l.ports} {
		for _, c := range group() {
			before := n.CPUWithChildren()
			l.clientCPU = 0
			err := c.exceed()
			used := n.CPUWithChildren() - before + l.clientCPU
			t.Logf("%s: %v, peak %.0f MiB: %.200v", c.name, used, n.PeakMiB(), err)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %.300v; want %q", c.name, err, c.want)
			}
			if used > maxCPU {
				t.Errorf("%s: the refusal took %v of CPU time", c.name, used)
			}
		}
	}
	if n.PeakBytes() > memoryLimit*5/4 {
		t.Errorf("the node had %.0f MiB", n.PeakMiB())
	}
}

// limitedLake has the ways into a node without logins. Their methods return the step that exceeds a limit.
type limitedLake struct {
	t         *testing.T
	node      *testproc.Node
	lake      *rpc.Client
	clientCPU time.Duration // of the last command
}

// listOf returns "c0, c1, …" for the pattern "c%d".
func listOf(pattern string, count int) string {
	return joined(pattern, ", ", count)
}

func joined(pattern, separator string, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = strings.ReplaceAll(pattern, "%d", fmt.Sprint(i))
	}
	return strings.Join(list, separator)
}

func unionOf(table string, count int) string {
	return joined("SELECT n FROM "+table, " UNION ALL ", count)
}

func nestedIn(before, innermost, after string, depth int) string {
	return strings.Repeat(before, depth) + innermost + strings.Repeat(after, depth)
}

func textOf(length int) string { return strings.Repeat("x", length) }

func (l *limitedLake) sql(text string) func() error {
	return func() error { return discardRows(l.lake.SQL(l.t.Context(), text)) }
}

func (l *limitedLake) scan(q *expr.Query) func() error {
	return func() (last error) {
		for _, last = range l.lake.Scan(l.t.Context(), q) {
		}
		return last
	}
}

// negated returns NOT NOT … n IS NULL.
func negated(times int) *expr.Expr {
	e := expr.New(expr.IsNull, expr.Col("n"))
	for range times {
		e = expr.New(expr.Not, e)
	}
	return e
}

func (l *limitedLake) definitions() []limitCase {
	create := func(columns string) func() error { return l.sql("CREATE TABLE u (" + columns + ")") }
	keys := listOf("c%d", 65)
	like := "CREATE TABLE u (" + listOf("c%d INT", 1001) + ") "
	return []limitCase{
		{"table name", l.sql("CREATE TABLE " + textOf(256) + " (n INT)"), "255"},
		{"column name", create(textOf(256) + " INT"), "255"},
		{"columns", create(listOf("c%d INT", 10_001)), "10000"},
		{"nested fields", create("s STRUCT(" + listOf("c%d INT", 30_001) + ")"), "30000"},
		{"type depth", create("a INT" + strings.Repeat("[]", 33)), "32 levels"},
		{"vector", create("v FLOAT[4097]"), "4096"},
		{"binary width", create("b BINARY(1048577)"), "1048576"},
		{"partition expressions", l.sql(like + "PARTITION BY (" + keys + ")"), "64"},
		{"sort keys", l.sql(like + "SORTED BY (" + keys + ")"), "64"},
		{"primary key", create(listOf("c%d INT", 65) + ", PRIMARY KEY (" + keys + ")"), "64"},
		{"unique key", create(listOf("c%d INT", 33) + ", UNIQUE (" + listOf("c%d", 33) + ")"), "32"},
		{"unique keys", create(listOf("c%d INT UNIQUE", 201)), "200"},
		{"foreign keys", create(listOf("c%d INT REFERENCES tree", 201)), "200"},
		{"lookup keys", l.sql(like + "WITH (lookup = '" + joined("c%d", ",", 1001) + "')"), "1000"},
		{"checks", create("a INT, " + listOf("CHECK (a > %d)", 1001)), "1000"},
		{"check terms", create("a INT, " + listOf("CHECK (a IN ("+listOf("%d", 500)+"))", 21)), "10000"},
		{"check text", create("s TEXT CHECK (s <> '" + textOf(16<<10) + "')"), "16384"},
		{"comment", l.sql("COMMENT ON TABLE t IS '" + textOf(16<<10+1) + "'"), "16384"},
		{"column comment", l.sql("COMMENT ON COLUMN t.n IS '" + textOf(16<<10+1) + "'"), "16384"},
		{"default", create("s TEXT DEFAULT '" + textOf(4000) + "'"), "4000"},
		{"LIKE clauses", create(listOf("LIKE t", 17)), "16"},
		{"view text", l.sql("CREATE VIEW u AS SELECT '" + textOf(256<<10) + "' AS s"), "262144"},
		{"view references", l.sql("CREATE VIEW u AS " + unionOf("v4000", 2)), "4096"},
		{"task text", l.sql("CREATE TASK k SCHEDULE '0 0 * * *' AS DELETE FROM t WHERE s = '" + textOf(64<<10) + "'"),
			"65536"},
		{"topic partitions", l.sql("CREATE TABLE u WITH (topic = 'raw', topic_partitions = 1001)"), "1000"},
		{"grants", l.sql("GRANT SELECT (" + listOf("c%d", 1001) + ") ON wide TO " + listOf("r", 11)), "10000"},
		{
			"default privileges",
			l.sql("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO " + listOf("r", 1001)),
			"1000",
		},
		{"tags", l.sql("ALTER TABLE t ALTER n SET TAG " + listOf("t%d", 101)), "100"},
		{"policy roles", l.sql("CREATE POLICY p ON t TO " + listOf("r", 101) + " USING (true)"), "100"},
		{"policy terms", l.sql("CREATE POLICY p ON t USING (n IN (" + listOf("%d", 1000) + "))"), "1000"},
		{"attributes", l.sql("CREATE USER u ATTRIBUTES (" + listOf("a%d = 'x'", 101) + ")"), "100"},
	}
}

func (l *limitedLake) statements() []limitCase {
	merge := "MERGE INTO wide USING t ON c1 = n" + strings.Repeat(" WHEN MATCHED AND n < 0 THEN UPDATE SET c1 = 1", 70)
	days := "CREATE TABLE u PARTITION BY (c0) AS SELECT " + listOf("range AS c%d", 100) + " FROM range(20000)"
	many := slices.Repeat([]*expr.Expr{negated(1)}, 30_000)
	return []limitCase{
		{"statement bytes", l.sql("SELECT '" + textOf(16<<20) + "'"), "16777216"},
		{"tokens", l.sql("INSERT INTO t (n) VALUES " + listOf("(%d)", 140_000)), "524288"},
		{"brackets", l.sql("SELECT " + nestedIn("(", "1", ")", 201)), "200"},
		{"operator chain", l.sql("SELECT " + joined("n", " + ", 1002) + " FROM t"), "1000"},
		{"expression of the engine", l.scan(&expr.Query{Table: "t", Where: negated(201)}), "200"},
		{"terms of the engine", l.scan(&expr.Query{Table: "t", Where: expr.New(expr.And, many...)}), "65536"},
		{"ORDER BY keys", l.sql("SELECT n FROM t ORDER BY " + listOf("n + %d", 1001)), "1000"},
		{"GROUP BY keys", l.sql("SELECT 1 FROM wide GROUP BY " + listOf("c%d", 1001)), "1000"},
		{"result columns", l.sql("SELECT " + listOf("n AS c%d", 10_001) + " FROM t"), "10000"},
		{"RETURNING", l.sql("DELETE FROM wide RETURNING " + listOf("*", 10)), "10000"},
		{"MERGE clauses", l.sql(merge), "65536"},
		{"nulls in VALUES", l.sql("INSERT INTO fixed VALUES " + listOf("(%d, NULL)", 1000)), "128 MiB"},
		{"references", l.sql(unionOf("v4000", 5)), "16384"},
		{"bm25 calls", l.sql("SELECT " + listOf("bm25(s, 'w%d')", 33) + " FROM t"), "32"},
		{"segments", l.sql(days), "too many segments"},
		{"cascade", l.sql("DELETE FROM tree WHERE id = 0"), "1000"},
	}
}

// blobs returns a batch for the table blobs.
func blobs(rows, size int) arrow.RecordBatch {
	b := array.NewRecordBuilder(
		memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "b", Type: arrow.BinaryTypes.Binary}}, nil),
	)
	for range rows {
		b.Field(0).(*array.BinaryBuilder).Append(make([]byte, size))
	}
	return b.NewRecordBatch()
}

func (l *limitedLake) requests() []limitCase {
	ctx := l.t.Context()
	appendRows := func(table string, batch func() arrow.RecordBatch) func() error {
		return func() error {
			_, err := l.lake.Append(ctx, table, batch())
			return err
		}
	}
	nulls := func(column string, rows int) func() arrow.RecordBatch {
		fields := arrow.NewSchema([]arrow.Field{{Name: column, Type: arrow.Null, Nullable: true}}, nil)
		return func() arrow.RecordBatch {
			return array.NewRecordBatch(fields, []arrow.Array{array.NewNull(rows)}, int64(rows))
		}
	}
	moves := func(count int, value string) func() error {
		var list []wire.MovePosition
		for i := range count {
			list = append(list, wire.MovePosition{Table: "t", Name: fmt.Sprint("p", i), To: value})
		}
		return func() error { return l.lake.Write(ctx, nil, list...) }
	}
	return []limitCase{
		{"message", appendRows("blobs", func() arrow.RecordBatch { return blobs(1, 65<<20) }), "67108864"},
		{"rows of a batch", appendRows("t", nulls("n", 1<<26+1)), "67108864"},
		{"append", appendRows("fixed", nulls("n", 100)), "64 MiB"},
		{"parts of a Write", moves(1001, "1"), "1000"},
		{"position", moves(1, textOf(4097)), "4096"},
		{"parameters", func() error {
			values := kit.Must(wire.ParametersOf(blobs(1, 1<<20), wire.MaxParameterBytes))
			text := "SELECT n FROM t WHERE " + joined("encode(s) = $1", " OR ", 65)
			return discardRows(l.lake.Execute(ctx, wire.Statement{SQL: text, Parameters: values}))
		}, "64 MiB"},
		{"purge", l.command(joined("%d", "\n", 100_001), "table", "purge", "t", "--column", "n", "--values", "-",
			"--dry-run"), "100000"},
		{"load key", l.command("n,s\n1,a\n", "ingest", "t", "-", "--format", "csv", "--key", textOf(1025)), "1024"},
	}
}

// command runs the command line with a standard input.
func (l *limitedLake) command(input string, args ...string) func() error {
	return func() error {
		cmd := l.node.Command(args...)
		cmd.Stdin = strings.NewReader(input)
		output, err := cmd.CombinedOutput()
		l.clientCPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		if err != nil {
			return errors.New(string(output))
		}
		return nil
	}
}

func (l *limitedLake) files() []limitCase {
	load := func(name, content string) func() error {
		return l.command("", "ingest", "u", l.node.WriteFile(name, content), "--create")
	}
	ids := l.node.WriteFile("ids.csv", "n\n"+joined("%d", "\n", 70_000))
	return []limitCase{
		{"CSV line", load("line.csv", "a,b\n1,"+textOf(33<<20)+"\n"), "32 MiB"},
		{"CSV columns", load("wide.csv", joined("c%d", ",", 10_001)+"\n"+joined("1", ",", 10_001)+"\n"), "10000"},
		{"partitions of a batch", l.command("", "ingest", "u", ids, "--create", "--partition-by", "n"), "32768"},
		{"JSON value", load("long.ndjson", `{"a":"`+textOf(33<<20)+`"}`), "32 MiB"},
		{"JSON depth", load("deep.ndjson", `{"a":`+nestedIn("[", "1", "]", 513)+"}"), "512"},
		{"JSON elements", load("many.ndjson", `{"a":[`+joined("0", ",", 1<<20)+"]}"), "1048576"},
	}
}

func (l *limitedLake) ports() []limitCase {
	ctx := l.t.Context()
	postgres := func(run func(*pgconn.PgConn) error) func() error {
		return func() error {
			c := kit.Must(pgconn.Connect(ctx, "postgres://ana@"+l.node.Announced("PostgreSQL")+"/lake"))
			defer c.Close(ctx)
			return run(c)
		}
	}
	script := func(text string) func() error {
		return postgres(func(c *pgconn.PgConn) error { return c.Exec(ctx, text).Close() })
	}

	s3 := kit.Must(minio.NewCore(l.node.IP+":9000", &minio.Options{
		Creds: credentials.NewStaticV4("any", "any", ""), Region: "tarn", MaxRetries: 1,
	}))
	put := func(key string, size int64, options minio.PutObjectOptions) func() error {
		options.DisableContentSha256 = true
		return func() error {
			_, err := s3.PutObject(ctx, "files", key, io.LimitReader(zeros{}, size), size, "", "", options)
			return err
		}
	}
	request := func(method, key string, query url.Values, body string) func() error {
		return func() error {
			address := url.URL{
				Scheme:   "http",
				Host:     l.node.IP + ":9000",
				Path:     "/files/" + key,
				RawQuery: query.Encode(),
			}
			r := kit.Must(http.NewRequest(method, address.String(), strings.NewReader(body)))
			sum := md5.Sum([]byte(body))
			r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
			r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
			return responseError(http.DefaultClient.Do(signer.SignV4(*r, "any", "any", "", "tarn")))
		}
	}
	upload := kit.Must(s3.NewMultipartUpload(ctx, "files", "parts", minio.PutObjectOptions{}))
	kit.NoError(l.t, put("large", wire.MaxContentBytes+1, minio.PutObjectOptions{})())

	kafka := func(run func(*kafkatest.Client) string) func() error {
		return func() error {
			conn := kit.Must(net.Dial("tcp", l.node.Announced("Kafka")))
			defer conn.Close()
			return errors.New(run(kafkatest.NewClient(l.t, conn)))
		}
	}
	produce := func(size int) func() error {
		return kafka(func(k *kafkatest.Client) string {
			return k.Produce("events", kafkatest.Anonymous, []kmsg.Record{{Value: make([]byte, size)}})
		})
	}
	commit := func(group, metadata string) func() error {
		partitions := []kmsg.OffsetCommitRequestTopicPartition{{Metadata: &metadata}}
		request := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "events", Partitions: partitions}}}
		return kafka(func(k *kafkatest.Client) string {
			return kafkatest.ErrorText(k.Do(request).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		})
	}
	register := func(subject, schema string) func() error {
		return func() error {
			address := l.node.Announced("schema registry") + "/subjects/" + subject + "/versions"
			body := kit.Must(json.Marshal(map[string]string{"schema": schema}))
			return responseError(http.Post(address, "application/json", bytes.NewReader(body)))
		}
	}

	return []limitCase{
		{"PostgreSQL message", script("SELECT '" + textOf(32<<20) + "'"), "54000"},
		{"PostgreSQL nesting", script("SELECT " + nestedIn("(", "1", ")", 1001)), "54001"},
		{"savepoints", script("BEGIN;" + joined("SAVEPOINT s%d", ";", 1001)), "1000"},
		{"settings", script(joined("SET my.s%d = 1", ";", 301)), "300"},
		{"setting", script("SET my.s = '" + textOf(1025) + "'"), "1024"},
		{"pattern", script("SELECT s ~ (s || '" + textOf(128<<10) + "') FROM t"), "131072"},
		{"COPY row", postgres(func(c *pgconn.PgConn) error {
			_, err := c.CopyFrom(ctx, strings.NewReader(textOf(33<<20)+"\n"), "COPY t (s) FROM STDIN")
			return err
		}), "32 MiB"},

		{"PUT", put("huge", wire.MaxPutBytes+1, minio.PutObjectOptions{}), "exceeds the maximum"},
		{
			"part number",
			request(http.MethodPut, "parts", url.Values{"uploadId": {upload}, "partNumber": {"10001"}}, "x"),
			"10000",
		},
		{"object metadata", put("a", 1, minio.PutObjectOptions{UserMetadata: map[string]string{"a": textOf(2049)}}),
			"metadata"},
		{"object key", request(http.MethodPut, textOf(1025), nil, ""), "KeyTooLong"},
		{
			"object tags",
			request(
				http.MethodPut,
				"large",
				url.Values{"tagging": {""}},
				"<Tagging><TagSet>"+joined(
					"<Tag><Key>k%d</Key><Value>v</Value></Tag>",
					"",
					11,
				)+"</TagSet></Tagging>",
			),
			"10",
		},
		{"deleted objects", request(http.MethodPost, "", url.Values{"delete": {""}},
			"<Delete>"+joined("<Object><Key>k%d</Key></Object>", "", 1001)+"</Delete>"), "1000"},
		{"object content", l.sql("SELECT content FROM files.objects"), "64 MiB"},

		{"batch of records", produce(8 << 20), "error 10"},
		{"consumer group", commit(textOf(241), ""), "error 24"},
		{"offset metadata", commit("g", textOf(1025)), "error 12"},
		{"schema", register("s", `{"type":"int","doc":"`+textOf(512<<10)+`"}`), "524288"},
		{"subject", register(textOf(256), `"int"`), "255"},
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// responseError returns the body of a refusal as an error.
func responseError(res *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK {
		return nil
	}
	return errors.New(string(kit.Must(io.ReadAll(res.Body))))
}
