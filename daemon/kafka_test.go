package daemon

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/topic"
	"github.com/tarnlake/tarn/daemon/topic/code"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newBroker returns a node with a topic t, which has further options, and a client.
func newBroker(t *testing.T, options string) (*testNode, *kafkaClient) {
	t.Parallel()
	r := &testNode{t: t, dir: t.TempDir(), kafka: "127.0.0.1:0"}
	r.addDisks(1)
	r.start()
	r.query("CREATE TABLE t WITH (topic = 'raw'" + options + ")")
	return r, dialKafka(t, r.node)
}

// restartBroker returns a client of the restarted node, which has nothing cached.
func (r *testNode) restartBroker() *kafkaClient {
	r.stop()
	r.start()
	return dialKafka(r.t, r.node)
}

func (r *testNode) cleanTopics(after time.Duration) {
	r.t.Helper()
	if err := r.node.broker.topics.Clean(r.t.Context(), time.Now().Add(after)); err != nil {
		r.t.Fatal(err)
	}
}

func randomRecord(rng *rand.Rand) kmsg.Record {
	bytes := func() []byte {
		return [][]byte{nil, {}, {0, 0xff}, []byte("text"), []byte(strings.Repeat("long", rng.IntN(2000)))}[rng.IntN(5)]
	}
	r := kmsg.Record{Key: bytes(), Value: bytes(), TimestampDelta64: []int64{-1, 0, -5000, 253402300799999, 1_800_000_000_000 + rng.Int64N(1e6)}[rng.IntN(5)]}
	for range rng.IntN(4) {
		r.Headers = append(r.Headers, kmsg.Header{Key: []string{"", "a", "é"}[rng.IntN(3)], Value: bytes()})
	}
	return r
}

func describeRecord(r kmsg.Record) string {
	return fmt.Sprintf("%d %d %#v %#v %#v", r.OffsetDelta, r.TimestampDelta64, r.Key, r.Value, r.Headers)
}

func TestRecordsComeBackExactly(t *testing.T) {
	r, k := newBroker(t, ", topic_partitions = 3")
	rng := rand.New(rand.NewPCG(1, 2))
	var sent []kmsg.Record
	for range 20 {
		first := len(sent)
		for range 1 + rng.IntN(30) {
			sent = append(sent, randomRecord(rng))
			sent[len(sent)-1].OffsetDelta = int32(len(sent) - 1)
		}
		wantEqual(t, "offset", k.produce("t", anonymous, sent[first:]), fmt.Sprint(first))
		k.do(produceRequest("t", 2, anonymous, keyed("other=partition")))
	}
	wantEqual(t, "SQL", fmt.Sprint(r.query(`SELECT count(*), max("offset") FROM t WHERE partition = 0`)), fmt.Sprintf("[%d|%d]", len(sent), len(sent)-1))

	compare := func(from string) {
		for _, limit := range []int32{1, 5000, 1 << 20} {
			got, _, c := k.consume("t", 0, limit)
			if c != code.None || len(got) != len(sent) {
				t.Fatalf("from %s: %d records and code %d; want %d records", from, len(got), c, len(sent))
			}
			for i := range got {
				if describeRecord(got[i]) != describeRecord(sent[i]) {
					t.Fatalf("from %s: got %.300s, want %.300s", from, describeRecord(got[i]), describeRecord(sent[i]))
				}
			}
		}
	}
	compare("the cache")
	k = r.restartBroker()
	compare("fresh segments")
	orPanic(r.merger().Run(t.Context(), &merge.Job{Table: r.table(), Parts: []merge.Part{{Inputs: r.table().Segments()}}}))
	compare("merged segments")
	wantEqual(t, "after the end", k.log("t", int64(len(sent))+1), errorText(code.OffsetOutOfRange))
}

func TestIdempotentProducers(t *testing.T) {
	r, k := newBroker(t, "")
	outOfOrder := errorText(code.OutOfOrderSequence)
	steps := func(all ...any) {
		t.Helper()
		for i := 0; i < len(all); i += 2 {
			wantEqual(t, fmt.Sprint(all[i]), k.produce("t", all[i].(sender), keyed("a=1", "b=2")), all[i+1].(string))
		}
	}
	steps(sender{7, 0, 2}, outOfOrder, sender{7, 0, 0}, "0", sender{8, 0, 0}, "2", sender{7, 0, 2}, "4")
	for range 2 {
		steps(sender{7, 0, 0}, "0", sender{7, 0, 2}, "4", sender{7, 0, 6}, outOfOrder, sender{7, 0, 3}, outOfOrder, sender{7, 1, 4}, outOfOrder)
		k = r.restartBroker()
	}
	steps(sender{7, 1, 0}, "6", sender{7, 0, 4}, errorText(code.InvalidProducerEpoch))

	// After a deletion, the producer's last records may be missing.
	r.query(`DELETE FROM t WHERE producer_id = 8`)
	k = r.restartBroker()
	steps(sender{8, 0, math.MaxInt32}, "8", sender{8, 0, 1}, "10", sender{8, 0, math.MaxInt32}, "8", sender{8, 0, 5}, outOfOrder)

	// A batch that was overtaken is never acknowledged, and a producer that is newer than the deletion has no gaps.
	steps(sender{8, 0, math.MaxInt32 - 2}, outOfOrder)
	k.produce("t", anonymous, keyed("x=1"))
	steps(sender{k.do(&kmsg.InitProducerIDRequest{}).(*kmsg.InitProducerIDResponse).ProducerID + 1<<30, 0, 2}, outOfOrder)

	// Retries that overlap their first attempts.
	var sent []kmsg.Request
	for _, sequence := range []int32{0, 0, 1, 0, 1, 2} {
		sent = append(sent, produceRequest("t", 0, sender{9, 0, sequence}, keyed("c=3")))
		k.send(sent[len(sent)-1])
	}
	for i, want := range []string{"13", "13", "14", "13", "14", "15"} {
		wantEqual(t, fmt.Sprint("request ", i), outcomeOf(orPanic(k.receive(sent[i]))), want)
	}

	r.query("CREATE OR REPLACE TABLE t WITH (topic = 'raw')")
	steps(sender{9, 0, 3}, "0")
}

func TestTopicRetention(t *testing.T) {
	r, k := newBroker(t, ", topic_retention = '2 hours'")
	records := keyed("a=old", "b=old", "c=new", "d=old", "e=new")
	for i, record := range records {
		records[i].TimestampDelta64 = time.Now().Add(map[string]time.Duration{"old": -3 * time.Hour}[string(record.Value)]).UnixMilli()
	}
	k.produce("t", anonymous, records)
	for _, never := range []int64{-1, time.Now().Add(2 * time.Hour).UnixMilli()} {
		wantEqual(t, "a record that would not expire", k.produce("t", anonymous, []kmsg.Record{{TimestampDelta64: never}}), errorText(code.InvalidTimestamp))
	}
	r.cleanTopics(0)
	wantEqual(t, "before the start", k.log("t", 1), errorText(code.OffsetOutOfRange))
	wantEqual(t, "log", k.log("t", 2), "2:c=new 3:d=old 4:e=new end 5")
	wantEqual(t, "rows", fmt.Sprint(r.query("SELECT count(*) FROM t")), "[3]")

	r.cleanTopics(3 * time.Hour)
	wantEqual(t, "bounds", fmt.Sprint(r.query("SELECT start_offset, end_offset FROM system.topics")), "[5|5]")
	wantEqual(t, "next offset", k.produce("t", anonymous, keyed("f=1")), "5")
}

func TestTopicRetentionBySize(t *testing.T) {
	r, k := newBroker(t, ", topic_partitions = 2, topic_retention_bytes = 100000")
	k.produce("t", anonymous, slices.Repeat(keyed("a=1"), 3000))
	r.query(`DELETE FROM t WHERE "offset" BETWEEN 1 AND 2998`)
	large := make([]kmsg.Record, 4000)
	for i := range large {
		large[i].Value = fmt.Append(nil, rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64())
	}
	k.do(produceRequest("t", 1, anonymous, large))
	r.cleanTopics(0)
	wantEqual(t, "the small partition", k.log("t", 0), "0:a=1 2999:a=1 end 3000")
	wantEqual(t, "the large partition", fmt.Sprint(r.query("SELECT start_offset BETWEEN 1 AND 3900 FROM system.topics WHERE partition = 1")), "[true]")
}

func TestTopicCompaction(t *testing.T) {
	r, k := newBroker(t, ", topic_cleanup = 'compact'")
	wantEqual(t, "no key", k.produce("t", anonymous, []kmsg.Record{{}}), errorText(code.InvalidRecord))
	k.produce("t", anonymous, keyed("a=1", "b=1", "a=2", "c=1"))
	r.cleanTopics(0)
	wantEqual(t, "first", k.log("t", 0), "1:b=1 2:a=2 3:c=1 end 4")
	k.produce("t", anonymous, keyed("b=2", "c"))
	r.cleanTopics(time.Hour)
	wantEqual(t, "second", k.log("t", 0), "2:a=2 4:b=2 5:c end 6")
	k.produce("t", anonymous, keyed("b"))
	for days := range time.Duration(4) {
		r.cleanTopics(days * 25 * time.Hour)
	}
	wantEqual(t, "only the last tombstone", k.log("t", 0), "2:a=2 6:b end 7")
	r.query(`DELETE FROM t WHERE "offset" = 6`)
	wantEqual(t, "in the gap at the end", k.log("t", 5), "end 7")

	r.query(`DELETE FROM t`)
	k.produce("t", anonymous, slices.Repeat(keyed("x=1"), 99))
	r.query(`DELETE FROM t WHERE "offset" < 105`)
	wantEqual(t, "after DELETE", k.log("t", 0), "105:x=1 end 106")
}

func TestTopicDirtyRatio(t *testing.T) {
	r, k := newBroker(t, ", topic_cleanup = 'compact', topic_config = 'min.cleanable.dirty.ratio=0.4'")
	k.produce("t", anonymous, keyed("a=1", "b=1", "c=1"))
	r.cleanTopics(0)
	k.produce("t", anonymous, keyed("a=2"))
	r.cleanTopics(0)
	wantEqual(t, "a quarter is new", k.log("t", 0), "0:a=1 1:b=1 2:c=1 3:a=2 end 4")
	r.query("ALTER TABLE t SET (topic_config = 'min.cleanable.dirty.ratio=0.2')")
	r.cleanTopics(0)
	wantEqual(t, "with a lower ratio", k.log("t", 0), "1:b=1 2:c=1 3:a=2 end 4")
}

func TestOnlyProducersAddRecords(t *testing.T) {
	r, k := newBroker(t, ", topic_partitions = 2")
	k.produce("t", anonymous, keyed("a=1"))
	for statement, want := range map[string]string{
		`INSERT INTO t (value) VALUES (NULL)`:                            "it is a topic",
		`UPDATE t SET "offset" = 7`:                                      "it is a topic",
		`ALTER TABLE t ADD COLUMN x BIGINT`:                              "cannot be altered",
		`ALTER TABLE t RENAME COLUMN "key" TO k`:                         "cannot be altered",
		`ALTER TABLE t ADD PRIMARY KEY ("offset")`:                       "constraints",
		`ALTER TABLE t RESET (topic)`:                                    "topic",
		`ALTER TABLE t SET (topic_partitions = 1)`:                       "cannot be removed",
		`ALTER TABLE t SET (topic_retention = 'soon')`:                   "not a duration",
		`ALTER TABLE t SET (topic_config = 'segment.ms=soon')`:           "want a number",
		`ALTER TABLE t SET (topic_config = 'preallocate')`:               "unknown configuration",
		`CREATE TABLE u (x BIGINT) WITH (topic = 'raw')`:                 "fixed columns",
		`CREATE TABLE u (x BIGINT) WITH (topic = 'xml')`:                 "not supported",
		`CREATE TABLE u (x BIGINT) WITH (topic_retention = '1 day')`:     "is not a topic",
		`CREATE TABLE u WITH (topic = 'raw', topic_partitions = 100000)`: "from 1 to 1000",
	} {
		wantRefusal(t, r.c, statement, want)
	}
	for _, err := range []error{
		r.c.MovePosition(t.Context(), wire.MovePosition{Table: "t", Name: "end/0", From: "1", To: "0"}),
		r.node.engine.Must(t.Context(), catalog.Command{Change: &catalog.RollbackTable{Name: "t", To: 1}}),
	} {
		if err == nil || !strings.Contains(err.Error(), "it is a topic") {
			t.Errorf("got %v, want a refusal", err)
		}
	}

	r.queries("CREATE TABLE copied CLONE t", "INSERT INTO copied SELECT * FROM t", "ALTER TABLE t RENAME TO renamed")
	wantEqual(t, "a clone", k.describe("copied"), code.InvalidTopic)
	wantEqual(t, "renamed", k.produce("renamed", anonymous, keyed("b=2")), "1")
	r.query(strings.Replace(r.query("SHOW CREATE TABLE renamed")[0], "renamed", "again", 1))
	wantEqual(t, "from SHOW CREATE TABLE", k.log("again", 0), "end 0")
	for _, name := range []string{"_schemas", "__debezium-heartbeat.x"} {
		wantEqual(t, name, k.describe(name), code.None)
		wantEqual(t, name, k.produce(name, anonymous, keyed("a=1")), "0")
	}
	wantEqual(t, "in SQL", fmt.Sprint(r.query(`SELECT count(*) FROM _schemas`), r.query(`SELECT count(*) FROM "__debezium-heartbeat".x`)), "[1] [1]")
	for _, name := range []string{"system.topics", "system.new", ".private", "a b"} {
		if k.describe(name) == code.None {
			t.Errorf("topic %q was created", name)
		}
	}
}

func TestTopicsInBackups(t *testing.T) {
	r, k := newBroker(t, "")
	k.produce("t", sender{7, 0, 0}, keyed("a=1", "b=2"))
	wantEqual(t, "commit", k.commit("billing", "t", 1), code.None)
	vault := t.TempDir()
	r.backUpTo(vault)

	second := &testNode{t: t, dir: t.TempDir(), kafka: "127.0.0.1:0"}
	second.start()
	orPanic(second.follow(vault))
	k = dialKafka(t, second.node)
	wantEqual(t, "on the second site", k.log("t", 0), "0:a=1 1:b=2 end 2")
	wantEqual(t, "read-only", k.produce("t", anonymous, keyed("c=3")), errorText(code.PolicyViolation))

	second.must(&catalog.Promote{Backup: second.node.engine.Catalog.View().Following().Backup})
	wantEqual(t, "a retry", k.produce("t", sender{7, 0, 0}, keyed("a=1", "b=2")), "0")
	wantEqual(t, "the next batch", k.produce("t", sender{7, 0, 2}, keyed("c=3")), "2")
	wantEqual(t, "committed", k.committed("billing", "t"), 1)
	wantEqual(t, "lag", fmt.Sprint(second.query("SELECT group_id, lag FROM system.consumer_offsets")), "[billing|2]")
}

func TestRecoveredTopicReusesNoOffset(t *testing.T) {
	r, k := newBroker(t, "")
	k.produce("t", anonymous, keyed("a=1"))
	r.checkpoint()
	k.produce("t", anonymous, keyed("b=2"))
	r.crash()
	r.recoverFromDisks()
	k = dialKafka(t, r.node)
	k.produce("t", anonymous, keyed("c=3"))
	if got := k.log("t", 0); got != "0:a=1 1:b=2 2:c=3 end 3" && got != "0:a=1 1:c=3 end 2" {
		t.Errorf("after the recovery: %s", got)
	}
	wantEqual(t, "offsets", fmt.Sprint(r.query(`SELECT count(*) - count(DISTINCT "offset") FROM t`)), "[0]")
}

func newKafkaCluster(t *testing.T, nodes int, script string) (*testCluster, *client.Client) {
	t.Parallel()
	c := &testCluster{t: t, kafka: "127.0.0.1:0"}
	c.form(nodes)
	admin := c.dial(0)
	runScript(t, admin, script)
	return c, admin
}

// tokenFor creates a token for a user or role.
func (c *testCluster) tokenFor(admin *client.Client, role string) string {
	return orPanic(client.Call(c.t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "kafka-" + role, Role: role})).Text
}

func (c *testCluster) kafkaAs(i int, token string) *kafkaClient {
	k := dialKafka(c.t, c.nodes[i])
	wantEqual(c.t, "login", k.login(token), code.None)
	return k
}

func TestKafkaRights(t *testing.T) {
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t WITH (topic = 'raw'); CREATE TABLE secret WITH (topic = 'raw');
		CREATE USER app; CREATE USER ana; CREATE USER bob; GRANT INSERT ON t TO app; GRANT SELECT ON t TO ana, bob`)
	app := c.kafkaAs(0, c.tokenFor(admin, "app"))
	ana := c.kafkaAs(0, c.tokenFor(admin, "ana"))
	bob := c.kafkaAs(0, c.tokenFor(admin, "bob"))
	denied := errorText(code.TopicAuthorizationFailed)
	wantEqual(t, "producer", app.produce("t", sender{7, 0, 0}, keyed("a=1")), "0")
	wantEqual(t, "producer reads", app.log("t", 0), denied)
	wantEqual(t, "consumer", ana.log("t", 0), "0:a=1 end 1")
	wantEqual(t, "consumer writes", ana.produce("t", anonymous, keyed("a=2")), denied)
	for _, name := range []string{"secret", "missing"} {
		wantEqual(t, name, ana.describe(name), code.UnknownTopicOrPartition)
		wantEqual(t, name, ana.log(name, 0), errorText(code.UnknownTopicOrPartition))
	}
	wantEqual(t, "listed", len(ana.do(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics), 1)
	wantEqual(t, "drop", ana.do(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, code.TopicAuthorizationFailed)
	wantEqual(t, "own group", ana.commit("g", "t", 1), code.None)
	join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{}}}
	wantEqual(t, "joining another user's group", app.do(join).(*kmsg.JoinGroupResponse).ErrorCode, code.GroupAuthorizationFailed)
	wantEqual(t, "another user's group", bob.commit("g", "t", 0), code.GroupAuthorizationFailed)

	runScript(t, admin, `ALTER TABLE t ALTER "value" SET TAG pii; CREATE MASK hide ON TAG pii USING NULL EXCEPT bob`)
	wantEqual(t, "masked", ana.log("t", 0), denied)
	wantEqual(t, "masked producer", app.produce("t", anonymous, keyed("b=2")), "1")
	wantEqual(t, "exempt", bob.log("t", 1), "1:b=2 end 2")
	wantSQL(t, admin, "SELECT count(*) > 0 FROM system.audit WHERE user_name = 'bob' AND action = 'read'", "true")
	runScript(t, admin, `CREATE POLICY none ON t USING (false)`)
	wantEqual(t, "filtered", bob.log("t", 0), denied)
	wantEqual(t, "filtered producer", app.produce("t", anonymous, keyed("c=3")), denied)

	wantEqual(t, "wrong token", dialKafka(t, c.nodes[0]).login("tarn_wrong"), code.SASLAuthenticationFailed)
	orPanic(client.Call(t.Context(), admin, wire.ActionRevokeToken, wire.Revoke{Name: "kafka-ana"}))
	for name, k := range map[string]*kafkaClient{"revoked": ana, "anonymous": dialKafka(t, c.nodes[0])} {
		req := &kmsg.MetadataRequest{Version: 12}
		_, _ = k.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)) // the connection may be closed already
		if _, err := k.receive(req); err == nil {
			t.Errorf("a %s client got metadata", name)
		}
	}
}

func TestTopicLeaderFailsOver(t *testing.T) {
	c, admin := newKafkaCluster(t, 3, "CREATE TABLE t WITH (topic = 'raw')")
	token := c.tokenFor(admin, "writer")
	leader := func() (found int) {
		c.until("a leader", func() bool {
			for i, n := range c.nodes {
				found = i
				if n != nil {
					if topic.All(t.Context(), c.view(i), topic.Produce)[0].Leader().ID == n.id.Node {
						return true
					}
				}
			}
			return false
		})
		return found
	}
	first := leader()
	wantEqual(t, "on a follower", c.kafkaAs((first+1)%3, token).produce("t", anonymous, keyed("x=0")), errorText(code.NotLeaderOrFollower))
	wantEqual(t, "on the leader", c.kafkaAs(first, token).produce("t", sender{7, 0, 0}, keyed("a=1")), "0")

	c.stop(first)
	c.until("the broker to be suspended", func() bool {
		return slices.ContainsFunc(c.running().engine.Catalog.View().Topology.Nodes(), func(n *catalog.Node) bool { return n.BrokerSuspended })
	})
	k := c.kafkaAs(leader(), token)
	wantEqual(t, "a retry", k.produce("t", sender{7, 0, 0}, keyed("a=1")), "0")
	wantEqual(t, "the next batch", k.produce("t", sender{7, 0, 1}, keyed("b=2")), "1")
	wantEqual(t, "log", k.log("t", 0), "0:a=1 1:b=2 end 2")
}

// FuzzKafkaPort sends one request on a new connection. The node must answer or close it, and must not panic.
func FuzzKafkaPort(f *testing.F) {
	var log lockedBuffer
	r := &testNode{t: f, dir: f.TempDir(), kafka: "127.0.0.1:0", log: &log}
	r.start()
	r.query("CREATE TABLE t WITH (topic = 'raw')")
	for key := range int16(kmsg.MaxKey) {
		for req := kmsg.RequestForKey(key); req != nil && req.GetVersion() <= req.MaxVersion(); req.SetVersion(req.GetVersion() + 1) {
			fillRequest(reflect.ValueOf(req).Elem())
			f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:])
		}
	}
	f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, produceRequest("t", 0, sender{1, 0, 0}, keyed("a=1")), 1)[4:])
	f.Fuzz(func(t *testing.T, request []byte) {
		conn := orPanic(net.Dial("tcp", r.node.KafkaAddr())).(*net.TCPConn)
		defer conn.Close()
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)) // the node may close the connection
		_ = conn.CloseWrite()
		_ = conn.SetReadDeadline(time.Now().Add(2 * time.Second)) // a fetch or join may wait
		_, _ = io.Copy(io.Discard, conn)
		if text := log.String(); strings.Contains(text, "panic") {
			t.Fatal(text)
		}
	})
}

// fillRequest gives each array of a request an element, and names the topic t in each string.
func fillRequest(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("t")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillRequest(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fillRequest(v.Field(i))
			}
		}
	}
}
