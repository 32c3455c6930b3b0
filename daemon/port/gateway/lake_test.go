package gateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/twmb/avro/ocf"
)

var quiet = slog.New(slog.DiscardHandler)

// testLake is a cluster of one node without merges, with a gateway and the user ana.
type testLake struct {
	*testing.T
	node  *testnode.Node
	admin *rpc.Client
	own   *rpc.Client // with the role gateway
	token string
	key   wire.AccessKey
	ahead atomic.Int64 // nanoseconds by which the clocks of the gateways are ahead

	*Gateway
}

func newTestLake(t *testing.T) *testLake {
	t.Parallel()
	l := &testLake{T: t, node: testnode.StartSecured(t, daemon.Config{NoMerge: true})}
	l.admin = l.node.Client
	l.token = l.newToken("ana", "reader")
	l.key = kit.Must(rpc.Call(t.Context(), l.admin, wire.ActionAccessKey, wire.GetAccessKey{Token: "ana"}))
	l.own = testnode.Dial(
		t, l.node.Addr(), rpc.WithToken(l.newToken("gw", "gateway"), kit.Must(l.admin.Authorities(t.Context()))),
	)
	l.Gateway = l.startGateway()
	return l
}

func (l *testLake) newToken(name, role string) string {
	return kit.Must(rpc.Call(
		l.Context(), l.admin, wire.ActionCreateToken, wire.CreateToken{Name: name, Role: role},
	)).Text
}

// startGateway returns a gateway that knows nothing yet.
func (l *testLake) startGateway() *Gateway {
	now := func() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) }
	g := kit.Must(Start(l.Context(), l.own, Config{Listen: "127.0.0.1:0", Logger: quiet, now: now}))
	l.Cleanup(g.Close)
	return g
}

func (l *testLake) aSecondLater() { l.ahead.Add(int64(recently)) }

func (l *testLake) sql(text string) {
	for _, err := range kit.Must(l.admin.SQL(l.Context(), text)).Batches() {
		kit.Must(0, err)
	}
}

// create creates a table with the columns id and p, partitioned by p.
// transaction commits statements, which are separated by semicolons.
func (l *testLake) transaction(statements string) {
	tx := kit.Must(l.admin.Begin(l.Context()))
	for text := range strings.SplitSeq(statements, ";") {
		for _, err := range kit.Must(l.admin.SQL(tx.In(l.Context()), text)).Batches() {
			kit.Must(0, err)
		}
	}
	kit.Must(0, tx.Commit(l.Context()))
}

func (l *testLake) create(table string) {
	fields := []schema.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Uint32, Nullable: true},
		{Name: "p", Type: arrow.BinaryTypes.String, Nullable: true},
	}
	kit.Must(l.admin.CreateTable(l.Context(), wire.CreateTable{
		Name:        table,
		Fields:      fields,
		PartitionBy: []string{"p"},
	}))
}

// append adds the ids from first to end-1, in turn to each of some partitions.
func (l *testLake) append(table string, first, end int, partitions ...string) {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(
		[]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Uint32}, {Name: "p", Type: arrow.BinaryTypes.String}},
		nil,
	))
	for id := first; id < end; id++ {
		b.Field(0).(*array.Uint32Builder).Append(uint32(id))
		b.Field(1).(*array.StringBuilder).Append(partitions[id%len(partitions)])
	}
	kit.Must(l.admin.Append(l.Context(), table, b.NewRecordBatch()))
}

// s3Client is a client of another library.
type s3Client struct {
	*testing.T
	minio.Core
}

func (l *testLake) s3(g *Gateway, id, secret, session string) s3Client {
	options := &minio.Options{Creds: credentials.NewStaticV4(id, secret, session), Region: "tarn", MaxRetries: 1}
	return s3Client{l.T, *kit.Must(minio.NewCore(strings.TrimPrefix(g.URL(), "http://"), options))}
}

func (l *testLake) ana() s3Client { return l.s3(l.Gateway, l.key.ID, l.key.Secret, "") }

func (c s3Client) get(key string) ([]byte, error) {
	r, _, _, err := c.GetObject(c.Context(), Bucket, strings.TrimPrefix(key, "s3://lake/"), minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func (c s3Client) list(prefix string, recursive bool) (keys []string) {
	for o := range c.ListObjectsIter(c.Context(), Bucket, minio.ListObjectsOptions{
		Prefix:    prefix,
		Recursive: recursive,
		MaxKeys:   2,
	}) {
		keys = append(keys, kit.Must(o.Key, o.Err))
		if !strings.HasSuffix(o.Key, "/") && int64(len(kit.Must(c.get(o.Key)))) != o.Size {
			c.Errorf("%s does not have the %d bytes of its listing", o.Key, o.Size)
		}
	}
	return keys
}

func (c s3Client) wantCode(key, code string) {
	c.Helper()
	if _, err := c.get(key); minio.ToErrorResponse(err).Code != code {
		c.Errorf("GET %s: %v; want %s", key, err, code)
	}
}

// column returns the values of a column of a Parquet file as text.
func (c s3Client) column(file []byte, i int) (values []string) {
	table := kit.Must(pqarrow.ReadTable(
		c.Context(), bytes.NewReader(file), nil, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator,
	))
	for _, a := range table.Column(i).Data().Chunks() {
		for row := range a.Len() {
			values = append(values, a.ValueStr(row))
		}
	}
	return values
}

func (c s3Client) avro(key string) (all []map[string]any) {
	r := kit.Must(ocf.NewReader(bytes.NewReader(kit.Must(c.get(key)))))
	for {
		var record map[string]any
		if err := r.Decode(&record); err == io.EOF {
			return all
		} else {
			all = append(all, kit.Must(record, err))
		}
	}
}

// scan reads the first column of a snapshot as an engine does. It returns the sorted values, and the paths of the data
// files.
func (c s3Client) scan(manifestList string) (values, paths []string) {
	rows := map[string]string{} // by path and position
	for _, manifest := range c.avro(manifestList) {
		for _, entry := range c.avro(manifest["manifest_path"].(string)) {
			if entry["status"] == int32(2) { // DELETED
				continue
			}
			f := entry["data_file"].(map[string]any)
			path := f["file_path"].(string)
			file := kit.Must(c.get(path))
			first := c.column(file, 0)
			if f["file_size_in_bytes"] != int64(len(file)) || f["record_count"] != int64(len(first)) {
				c.Errorf("%v has %d bytes and %d rows", f, len(file), len(first))
			}
			if f["content"] == int32(0) {
				paths = append(paths, path)
				for i, v := range first {
					rows[fmt.Sprint(path, " ", i)] = v
				}
				continue
			}
			for i, position := range c.column(file, 1) {
				delete(rows, first[i]+" "+position)
			}
		}
	}
	for _, v := range rows {
		values = append(values, v)
	}
	return slices.Sorted(slices.Values(values)), slices.Sorted(slices.Values(paths))
}

// rest calls the catalog, and returns the status and the answer.
func rest(g *Gateway, token, request, form string) (int, string) {
	method, path, _ := strings.Cut(request, " ")
	r := kit.Must(http.NewRequest(method, g.URL()+"/v1/"+path, strings.NewReader(form)))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer := kit.Must(http.DefaultClient.Do(r))
	defer answer.Body.Close()
	return answer.StatusCode, string(kit.Must(io.ReadAll(answer.Body)))
}

type loadedTable struct {
	Location string `json:"metadata-location"`
	Config   map[string]string
	Metadata struct {
		Snapshots []struct {
			List    string `json:"manifest-list"`
			Parent  int64  `json:"parent-snapshot-id"`
			Summary map[string]string
		}
	}
}

func (l *testLake) load(table string) loadedTable { return l.loadAs(l.token, table) }

func (l *testLake) loadAs(token, table string) (loaded loadedTable) {
	_, answer := rest(l.Gateway, token, "GET namespaces/public/tables/"+table, "")
	if err := json.Unmarshal([]byte(answer), &loaded); err != nil || loaded.Location == "" {
		l.Fatal(answer, err)
	}
	return loaded
}

// vended returns a client with the key that came with a table.
func (l *testLake) vended(g *Gateway, t loadedTable) s3Client {
	return l.s3(g, t.Config["s3.access-key-id"], t.Config["s3.secret-access-key"], t.Config["s3.session-token"])
}

// values returns the sorted values of the column id in a version.
func (l *testLake) values(table string, version int) (values []string) {
	for batch, err := range l.admin.Scan(l.Context(), &expr.Query{Table: table, At: expr.At{Version: int64(version)}}) {
		for row := range int(kit.Must(batch, err).NumRows()) {
			values = append(values, strings.Clone(batch.Column(0).ValueStr(row)))
		}
	}
	return slices.Sorted(slices.Values(values))
}

func TestGatewayRoleGetsCA(t *testing.T) {
	l := newTestLake(t)
	want := kit.Must(l.admin.Authorities(t.Context()))
	if got, err := l.own.Authorities(t.Context()); err != nil || string(got) != string(want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
