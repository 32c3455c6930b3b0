package testproc

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// Java returns the command for a main class in the directory TARN_KAFKA_JARS. Without that variable, it skips the test.
func Java(t testing.TB, class string, args ...string) *exec.Cmd {
	jars := os.Getenv("TARN_KAFKA_JARS")
	if jars == "" {
		t.Skip("TARN_KAFKA_JARS is not set; run make integration SUITE=kafka")
	}
	return exec.CommandContext(
		t.Context(), "java", append([]string{"-Xmx2g", "-XX:+UseSerialGC", "-cp", jars + "/*", class}, args...)...,
	)
}

// Broker returns the address of the process's Kafka port.
func (p *Process) Broker() string { return p.IP + ":9092" }

// StartKafka starts Apache Kafka with one broker, whose logs are in TempDir/data.
func StartKafka(t testing.TB) *Process {
	p := New(t)
	config := p.WriteFile("server.properties", fmt.Sprintf(`process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%[1]s:9092,CONTROLLER://%[1]s:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=%[1]s:9093
log.dirs=%[2]s/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
log.retention.ms=-1
`, p.IP, p.TempDir))
	out, err := Java(
		t, "kafka.tools.StorageTool", "format", "--standalone", "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-c", config,
	).CombinedOutput()
	if err != nil {
		t.Fatalf("cannot format Kafka's directory: %v\n%s", err, out)
	}
	p.Start(Java(t, "kafka.Kafka", config))
	p.Await("Kafka Server started")
	return p
}
