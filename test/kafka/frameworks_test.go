package kafka

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestConfluentKafka(t *testing.T) {
	python := os.Getenv("TARN_PYTHON")
	if python == "" {
		t.Skip("TARN_PYTHON is not set; run make integration SUITE=kafka")
	}
	t.Parallel()
	n := startNode(t)
	run(t, exec.CommandContext(patient(t), python, "testdata/confluent_client.py", n.Broker()), "")
	want(t, "lag", n.Query("SELECT sum(lag) FROM system.consumer_offsets WHERE group_id = 'g'"), "0")
}

// job returns the command for a Java file in testdata, with a directory of jars beside Kafka's.
func job(t *testing.T, jars, file string, args ...string) *exec.Cmd {
	testproc.Java(t, "")
	path := filepath.Join(filepath.Dir(os.Getenv("TARN_KAFKA_JARS")), jars, "*")
	classes := t.TempDir()
	run(
		t,
		exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", path, "-d", classes,
			"testdata/"+file+".java"),
		"",
	)
	options := []string{
		"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + t.TempDir(), "-cp",
		classes + ":" + path,
	}
	for _, name := range []string{"java.lang", "java.nio", "java.util", "sun.nio.ch"} {
		options = append(options, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	return exec.CommandContext(patient(t), "java", append(append(options, file), args...)...)
}

// startCopy returns a node with the empty topic target, and the topic source, which has the values 0 to records-1.
func startCopy(t *testing.T, records int) *testproc.Node {
	testproc.Java(t, "")
	n := startNode(t)
	c := connect(t, n.Broker())
	createTopic(t, c, "source", 3, nil)
	createTopic(t, c, "target", 2, nil)
	var all []*kgo.Record
	for i := range records {
		all = append(all, &kgo.Record{Topic: "source", Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	kit.Must(0, c.ProduceSync(patient(t), all...).FirstErr())
	return n
}

// TestFlink copies a topic at least once. The job fails after a checkpoint, and resumes from it.
func TestFlink(t *testing.T) {
	n := startCopy(t, 3000)
	wantIn(t, run(t, job(t, "flink", "FlinkCopy", n.Broker()), ""), "failing after a checkpoint")
	want(t, "values", n.Query("SELECT count(DISTINCT value) FROM target"), "3000")
	want(
		t,
		"committed offsets",
		n.Query("SELECT sum(lag) < 3000 FROM system.consumer_offsets WHERE group_id = 'flink'"),
		"true",
	)
}

// TestSpark copies a topic in micro-batches. A second query resumes from the checkpoint, and copies only a new record.
func TestSpark(t *testing.T) {
	n := startCopy(t, 3000)
	run(t, job(t, "spark-kafka", "SparkCopy", n.Broker(), t.TempDir()), "")
	want(t, "values", n.Query("SELECT count(*), count(DISTINCT value) FROM target"), "3001,3001")
}
