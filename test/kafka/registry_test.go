package kafka

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// startRegistry starts a node with an HTTP port, which serves the schema registry.
func startRegistry(t *testing.T) *testproc.Node {
	if os.Getenv("TARN_PYTHON") == "" {
		t.Skip("TARN_PYTHON is not set; run make integration SUITE=kafka")
	}
	return startNode(t)
}

// runRegistry runs a function of testdata/registry.py with Confluent's client, and returns its output.
func runRegistry(n *testproc.Node, args ...string) string {
	n.T.Helper()
	args = append([]string{"testdata/registry.py", n.Broker(), "http://" + n.IP + ":7461/registry"}, args...)
	return run(n.T, exec.CommandContext(patient(n.T), os.Getenv("TARN_PYTHON"), args...), "")
}

// TestRegistrySerializers sends order 1 with a first schema, and order 2 with a second schema that adds the field note.
// Order 2 is rejected, and replayed after a fix.
func TestRegistrySerializers(t *testing.T) {
	n := startRegistry(t)
	for _, format := range []string{"avro", "protobuf", "json"} {
		table := format + "_orders"
		n.Query("CREATE TABLE " + table + " (id BIGINT PRIMARY KEY CHECK (id < 2)) WITH (topic = '" + format + "')")
		runRegistry(n, "produce", format, table)
		want(t, format, runRegistry(n, "consume", format, table), "1 Oslo -\n2 Rome gift")
		want(t, "rejected", n.Query("SELECT count(*) FROM "+table+"$rejects"), "1")

		n.Query("ALTER TABLE " + table + " DROP CONSTRAINT " + table + "_id_check")
		want(t, "replay", n.Tarn("topic", "replay", table),
			"applied 1 record; 0 superseded by later records, 0 still rejected\n")
		want(
			t,
			"rows",
			n.Query("SELECT id, address.city, coalesce(note, '-') FROM "+table+" ORDER BY id"),
			"1,Oslo,-\n2,Rome,gift",
		)
	}
	want(t, "subjects",
		n.Query("SELECT subject, count(*) FROM system.subjects WHERE subject LIKE '%orders%' GROUP BY 1 ORDER BY 1"),
		"avro_orders-value,2\njson_orders-value,2\nprotobuf_orders-value,2")
}

func TestRegistryClient(t *testing.T) {
	want(t, "administration", runRegistry(startRegistry(t), "administer"), "ok")
}

func TestStandardWebhooksVerifies(t *testing.T) {
	n := startRegistry(t)
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	receiver := exec.CommandContext(patient(t), os.Getenv("TARN_PYTHON"), "testdata/webhook.py")
	receiver.Env = append(os.Environ(), "SECRET="+secret)
	receiver.Stderr = os.Stderr
	lines := bufio.NewScanner(kit.Must(receiver.StdoutPipe()))
	kit.Must(0, receiver.Start())
	lines.Scan()

	file := filepath.Join(t.TempDir(), "secret")
	kit.Must(0, os.WriteFile(file, []byte(secret), 0o600))
	n.Query("CREATE TABLE t (id BIGINT) WITH (changes = '1 day')")
	n.Tarn("webhook", "create", "t", "all", "--url", lines.Text(), "--secret-file", file)
	n.Query("INSERT INTO t VALUES (1)")
	lines.Scan()
	want(t, "changes", lines.Text(), "[('c', {'id': 1})]")
	kit.Must(0, receiver.Wait())
}
