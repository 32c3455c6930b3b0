package kafka

import (
	"os"
	"os/exec"
	"testing"
)

// startRegistry starts a node with an HTTP port, which serves the schema registry.
func startRegistry(t *testing.T) *node {
	if os.Getenv("TARN_PYTHON") == "" {
		t.Skip("TARN_PYTHON is not set; run make test-kafka")
	}
	n := &node{process: newProcess(t)}
	n.flags = []string{"--http", n.ip + ":7461"}
	n.serve()
	return n
}

// python runs a function of testdata/registry.py with Confluent's client, and returns its output.
func (n *node) python(args ...string) string {
	n.t.Helper()
	args = append([]string{"testdata/registry.py", n.broker(), "http://" + n.ip + ":7461/registry"}, args...)
	return run(n.t, exec.CommandContext(patient(n.t), os.Getenv("TARN_PYTHON"), args...), "")
}

// TestRegistrySerializers sends order 1 with a first schema, and order 2 with a second schema that adds the field note.
func TestRegistrySerializers(t *testing.T) {
	n := startRegistry(t)
	for _, format := range []string{"avro", "protobuf", "json"} {
		n.sql("CREATE TABLE " + format + "_orders WITH (topic = 'raw')")
		n.python("produce", format, format+"_orders")
		want(t, format, n.python("consume", format, format+"_orders"), "1 Oslo -\n2 Rome gift")
	}
	want(t, "subjects", n.sql("SELECT subject, count(*) FROM system.subjects WHERE subject LIKE '%orders%' GROUP BY 1 ORDER BY 1"),
		"avro_orders-value,2\njson_orders-value,2\nprotobuf_orders-value,2")
}

func TestRegistryClient(t *testing.T) {
	want(t, "administration", startRegistry(t).python("administer"), "ok")
}
