package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// fullPorts is a client of a node with a small disk.
type fullPorts struct {
	*testing.T
	visitor
	node *testproc.Node
	disk string
	conn *pgx.Conn
}

// Each case stores about a MiB, fills the disk, and deletes that MiB, which is enough for writes to resume.
const (
	fullDiskBytes = 24 << 20
	fullTableRows = 1 << 17
)

func TestFullLakeIsEmptiedThroughPorts(t *testing.T) {
	for name, empty := range map[string]func(fullPorts){
		"PostgreSQL":            fullPorts.deleteWithPostgres,
		"S3":                    fullPorts.deleteWithS3,
		"Iceberg copy-on-write": fullPorts.deleteByRewrite,
		"Iceberg merge-on-read": fullPorts.deleteByPosition,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := fullPorts{T: t, disk: t.TempDir()}
			testdisk.Limit(t, p.disk, fullDiskBytes)
			p.node, p.visitor = startAllPorts(t, "--disk", p.disk, "--watermarks", "85,90,93,95")
			testdisk.Limit(t, p.node.Dir, 16<<30)
			p.visitor = p.named(p.node, "olga", "admin")
			p.conn = kit.Must(p.postgres(t.Context()))
			defer p.conn.Close(t.Context())
			kit.NoError(t, p.exec("CREATE TABLE probe (n INT)"))

			empty(p)
			kit.Until(t, func() error { return p.exec("INSERT INTO probe VALUES (1)") })
		})
	}
}

func (p fullPorts) exec(statement string) error {
	_, err := p.conn.Exec(p.Context(), statement)
	return err
}

func (p fullPorts) wantError(err error, text string) {
	p.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		p.Errorf("got %v; want an error with %q", err, text)
	}
}

func (p fullPorts) fill() {
	testdisk.Fill(p.T, p.disk, 95.2)
	p.wantError(p.exec("INSERT INTO probe VALUES (1)"), "SQLSTATE 53100")
}

func (p fullPorts) fillWithRows() {
	var rows strings.Builder
	for range fullTableRows {
		fmt.Fprintln(&rows, rand.Int64())
	}
	kit.NoError(p.T, p.exec("CREATE TABLE t (n BIGINT)"))
	kit.Must(p.conn.PgConn().CopyFrom(p.Context(), strings.NewReader(rows.String()), "COPY t FROM STDIN"))
	p.fill()
}

// expire checks the number of remaining rows, and frees the others.
func (p fullPorts) expire(remaining int) {
	p.Helper()
	kit.WantEqual(p.T, "rows", kit.Must(p.askPostgres(p.Context(), "SELECT count(*) FROM t")), fmt.Sprint(remaining))
	p.node.Tarn("table", "expire", "t", "--yes", "--force") // the gateway has a lease after an Iceberg request
}

func (p fullPorts) deleteWithPostgres() {
	p.fillWithRows()
	kit.NoError(p.T, p.exec("BEGIN; DELETE FROM t WHERE n % 2 = 0; COMMIT"))
	kit.NoError(p.T, p.exec("DELETE FROM t WHERE n < (SELECT max(n) FROM t)"))
	p.expire(1)
}

func (p fullPorts) wantS3(status int, method, path string, body []byte) {
	p.Helper()
	response := kit.Must(newConnections.Do(kit.Must(p.request(p.Context(), method, path, bytes.NewReader(body)))))
	if text, _ := bodyOf(response, nil); response.StatusCode != status {
		p.Fatalf("%s %s: %s: %s; want %d", method, path, response.Status, text, status)
	}
}

func (p fullPorts) deleteWithS3() {
	content := make([]byte, 1<<20)
	kit.Must(rand.NewChaCha8([32]byte{}).Read(content))
	p.wantS3(http.StatusOK, "PUT", "/photos", nil)
	p.wantS3(http.StatusOK, "PUT", "/photos/a", content)
	p.fill()
	p.wantS3(http.StatusInsufficientStorage, "PUT", "/photos/b", content[:1])
	p.wantS3(http.StatusNoContent, "DELETE", "/photos/a", nil)
}

func (p fullPorts) deleteByRewrite() {
	p.fillWithRows()
	table := p.loadIceberg()
	id := arrow.MetadataFrom(map[string]string{"PARQUET:field_id": "1"})
	columns := arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64, Metadata: id}}, nil)
	remaining := table.uploadRows(wire.IcebergData, columns, `[{"n": 1}, {"n": 2}]`)
	p.wantError(table.commit("append", append(table.manifests, remaining)...), "disk full")

	testdisk.Fill(p.T, p.node.Dir, 99.97) // the catalog's log accepts only deletes, too
	kit.NoError(p.T, table.commit("overwrite", remaining))
	testdisk.Free(p.T, p.node.Dir)
	p.expire(2)
}

func (p fullPorts) deleteByPosition() {
	p.fillWithRows()
	table := p.loadIceberg()
	first := table.manifests[0]
	file := kit.Must(icebergfile.ReadManifest(table.download(first.URL), first))[0]
	position := fmt.Sprintf(`[{"file_path": %q, "pos": 7}]`, file.URL)
	deletes := table.uploadRows(wire.IcebergPositionDeletes, icebergfile.PositionColumns.Arrow(), position)
	kit.NoError(p.T, table.commit("delete", append(table.manifests, deletes)...))
	p.expire(fullTableRows - 1)

	kit.NoError(p.T, p.loadIceberg().commit("delete"))
	p.expire(0)
}

// icebergWriter changes a snapshot of the table t, as an engine does.
type icebergWriter struct {
	fullPorts
	location  string
	snapshot  int64
	manifests []icebergfile.Manifest
}

func (p fullPorts) callCatalog(method, body string) (string, error) {
	url := "http://" + p.S3 + "/v1/namespaces/public/tables/t"
	request := kit.Must(http.NewRequestWithContext(p.Context(), method, url, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+p.Token)
	return bodyOf(newConnections.Do(request))
}

func (p fullPorts) loadIceberg() icebergWriter {
	var table struct {
		Metadata struct {
			Location  string
			Snapshots []struct {
				ID   int64  `json:"snapshot-id"`
				List string `json:"manifest-list"`
			}
		}
	}
	kit.NoError(p.T, json.Unmarshal([]byte(kit.Must(p.callCatalog("GET", ""))), &table))
	newest := table.Metadata.Snapshots[len(table.Metadata.Snapshots)-1]
	w := icebergWriter{fullPorts: p, location: table.Metadata.Location, snapshot: newest.ID}
	w.manifests = kit.Must(icebergfile.ReadList(w.download(newest.List)))
	return w
}

func (w icebergWriter) download(url string) []byte {
	return []byte(kit.Must(w.get(w.Context(), strings.TrimPrefix(url, "s3:/"))))
}

func (w icebergWriter) upload(folder, extension string, content []byte) (url string) {
	url = fmt.Sprintf("%s/%s/%d.%s", w.location, folder, rand.Int64(), extension)
	w.wantS3(http.StatusOK, "PUT", strings.TrimPrefix(url, "s3:/"), content)
	return url
}

func (w icebergWriter) uploadAvro(fields string, records ...map[string]any) icebergfile.Manifest {
	var file bytes.Buffer
	recordType := kit.Must(avro.Parse(`{"type": "record", "name": "entry", "fields": [` + fields + `]}`))
	writer := kit.Must(ocf.NewWriter(&file, recordType))
	for _, record := range records {
		kit.NoError(w.T, writer.Encode(record))
	}
	kit.NoError(w.T, writer.Close())
	return icebergfile.Manifest{URL: w.upload("metadata", "avro", file.Bytes()), Bytes: int64(file.Len())}
}

// uploadRows uploads a Parquet file with rows in JSON, and its manifest.
func (w icebergWriter) uploadRows(content int32, columns *arrow.Schema, rows string) icebergfile.Manifest {
	table := kit.Must(array.TableFromJSON(memory.DefaultAllocator, columns, []string{rows}))
	var file bytes.Buffer
	kit.NoError(w.T, pqarrow.WriteTable(table, &file, 100, nil, pqarrow.DefaultWriterProps()))

	const fields = `{"name": "data_file", "type": {"type": "record", "name": "file", "fields": [
		{"name": "content", "type": "int"},
		{"name": "file_path", "type": "string"},
		{"name": "file_format", "type": "string"},
		{"name": "record_count", "type": "long"},
		{"name": "file_size_in_bytes", "type": "long"}]}}`
	return w.uploadAvro(fields, map[string]any{"data_file": map[string]any{
		"content":            content,
		"file_path":          w.upload("data", "parquet", file.Bytes()),
		"file_format":        "PARQUET",
		"record_count":       table.NumRows(),
		"file_size_in_bytes": int64(file.Len()),
	}})
}

// commit adds a snapshot that consists of some manifests.
func (w icebergWriter) commit(operation string, manifests ...icebergfile.Manifest) error {
	const fields = `{"name": "manifest_path", "type": "string"}, {"name": "manifest_length", "type": "long"}`
	var entries []map[string]any
	for _, m := range manifests {
		entries = append(entries, map[string]any{"manifest_path": m.URL, "manifest_length": m.Bytes})
	}
	_, err := w.callCatalog("POST", fmt.Sprintf(`{"updates": [
		{"action": "add-snapshot", "snapshot":
			{"snapshot-id": %d, "parent-snapshot-id": %d, "manifest-list": %q, "summary": {"operation": %q}}},
		{"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": %[1]d}]}`,
		rand.Int64()|1<<40, w.snapshot, w.uploadAvro(fields, entries...).URL, operation))
	return err
}
