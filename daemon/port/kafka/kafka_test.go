package kafka_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// newBroker returns a node with a topic t, which has further options, and a client.
func newBroker(t *testing.T, options string) (*testnode.Node, *kafkatest.Client) {
	r := testnode.NewManual(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	r.AddDisks(1)
	r.Start()
	r.Query("CREATE TABLE t WITH (topic = 'raw'" + options + ")")
	return r, kafkatest.Dial(t, r)
}

// restartBroker returns a client of the restarted node, which has nothing cached.
func restartBroker(r *testnode.Node) *kafkatest.Client {
	r.Stop()
	r.Start()
	return kafkatest.Dial(r.T, r)
}

func randomRecord(rng *rand.Rand) kmsg.Record {
	bytes := func() []byte {
		return [][]byte{nil, {}, {0, 0xff}, []byte("text"), []byte(strings.Repeat("long", rng.IntN(2000)))}[rng.IntN(5)]
	}
	r := kmsg.Record{
		Key:              bytes(),
		Value:            bytes(),
		TimestampDelta64: []int64{-1, 0, -5000, 253402300799999, 1_800_000_000_000 + rng.Int64N(1e6)}[rng.IntN(5)],
	}
	for range rng.IntN(4) {
		r.Headers = append(r.Headers, kmsg.Header{Key: []string{"", "a", "é"}[rng.IntN(3)], Value: bytes()})
	}
	return r
}

func describeRecord(r kmsg.Record) string {
	return fmt.Sprintf("%d %d %#v %#v %#v", r.OffsetDelta, r.TimestampDelta64, r.Key, r.Value, r.Headers)
}

func TestRecordsComeBackExactly(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_partitions = 3")
	rng := rand.New(rand.NewPCG(1, 2))
	var sent []kmsg.Record
	for range 20 {
		first := len(sent)
		for range 1 + rng.IntN(30) {
			sent = append(sent, randomRecord(rng))
			sent[len(sent)-1].OffsetDelta = int32(len(sent) - 1)
		}
		kit.WantEqual(t, "offset", k.Produce("t", kafkatest.Anonymous, sent[first:]), fmt.Sprint(first))
		k.Do(kafkatest.ProduceRequest("t", 2, kafkatest.Anonymous, kafkatest.Keyed("other=partition")))
	}
	kit.WantEqual(
		t,
		"SQL",
		fmt.Sprint(r.Query(`SELECT count(*), max("offset") FROM t WHERE partition = 0`)),
		fmt.Sprintf("[%d|%d]", len(sent), len(sent)-1),
	)

	compare := func(from string) {
		for _, limit := range []int32{1, 5000, 1 << 20} {
			got, _, c := k.Consume("t", 0, limit)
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
	k = restartBroker(r)
	compare("fresh segments")
	kit.Must(r.Merger().Run(t.Context(), &merge.Job{
		Table: r.Table(),
		Parts: []merge.Part{{Inputs: r.Table().Segments()}},
	}))
	compare("merged segments")
	kit.WantEqual(t, "after the end", k.Log("t", int64(len(sent))+1), kafkatest.ErrorText(code.OffsetOutOfRange))
}

func TestIdempotentProducers(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, "")
	outOfOrder := kafkatest.ErrorText(code.OutOfOrderSequence)
	steps := func(all ...any) {
		t.Helper()
		for i := 0; i < len(all); i += 2 {
			kit.WantEqual(
				t,
				fmt.Sprint(all[i]),
				k.Produce("t", all[i].(kafkatest.Sender), kafkatest.Keyed("a=1", "b=2")),
				all[i+1].(string),
			)
		}
	}
	steps(
		kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 2},
		outOfOrder,
		kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0},
		"0",
		kafkatest.Sender{ID: 8, Epoch: 0, Sequence: 0},
		"2",
		kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 2},
		"4",
	)
	for range 2 {
		steps(
			kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0},
			"0",
			kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 2},
			"4",
			kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 6},
			outOfOrder,
			kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 3},
			outOfOrder,
			kafkatest.Sender{ID: 7, Epoch: 1, Sequence: 4},
			outOfOrder,
		)
		k = restartBroker(r)
	}
	steps(
		kafkatest.Sender{ID: 7, Epoch: 1, Sequence: 0},
		"6",
		kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 4},
		kafkatest.ErrorText(code.InvalidProducerEpoch),
	)

	// After a deletion, the producer's last records may be missing.
	r.Query(`DELETE FROM t WHERE producer_id = 8`)
	k = restartBroker(r)
	steps(
		kafkatest.Sender{ID: 8, Epoch: 0, Sequence: math.MaxInt32},
		"8",
		kafkatest.Sender{ID: 8, Epoch: 0, Sequence: 1},
		"10",
		kafkatest.Sender{ID: 8, Epoch: 0, Sequence: math.MaxInt32},
		"8",
		kafkatest.Sender{ID: 8, Epoch: 0, Sequence: 5},
		outOfOrder,
	)

	// A batch that was overtaken is never acknowledged, and a producer that is newer than the deletion has no gaps.
	steps(kafkatest.Sender{ID: 8, Epoch: 0, Sequence: math.MaxInt32 - 2}, outOfOrder)
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("x=1"))
	unknown := k.Do(&kmsg.InitProducerIDRequest{}).(*kmsg.InitProducerIDResponse).ProducerID + 1<<30
	steps(kafkatest.Sender{ID: unknown, Sequence: 2}, outOfOrder)

	// Retries that overlap their first attempts.
	var sent []kmsg.Request
	for _, sequence := range []int32{0, 0, 1, 0, 1, 2} {
		sent = append(sent, kafkatest.ProduceRequest(
			"t", 0, kafkatest.Sender{ID: 9, Epoch: 0, Sequence: sequence}, kafkatest.Keyed("c=3"),
		))
		k.Send(sent[len(sent)-1])
	}
	for i, want := range []string{"13", "13", "14", "13", "14", "15"} {
		kit.WantEqual(t, fmt.Sprint("request ", i), kafkatest.OutcomeOf(kit.Must(k.Receive(sent[i]))), want)
	}

	r.Query("CREATE OR REPLACE TABLE t WITH (topic = 'raw')")
	steps(kafkatest.Sender{ID: 9, Epoch: 0, Sequence: 3}, "0")
}

func TestTopicRetention(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_retention = '2 hours'")
	records := kafkatest.Keyed("a=old", "b=old", "c=new", "d=old", "e=new")
	for i, record := range records {
		records[i].TimestampDelta64 = time.Now().Add(
			map[string]time.Duration{"old": -3 * time.Hour}[string(record.Value)],
		).UnixMilli()
	}
	k.Produce("t", kafkatest.Anonymous, records)
	for _, never := range []int64{-1, time.Now().Add(2 * time.Hour).UnixMilli()} {
		kit.WantEqual(t, "a record that would not expire",
			k.Produce("t", kafkatest.Anonymous, []kmsg.Record{{TimestampDelta64: never}}),
			kafkatest.ErrorText(code.InvalidTimestamp))
	}
	r.CleanTopics(0)
	kit.WantEqual(t, "before the start", k.Log("t", 1), kafkatest.ErrorText(code.OffsetOutOfRange))
	kit.WantEqual(t, "log", k.Log("t", 2), "2:c=new 3:d=old 4:e=new end 5")
	kit.WantEqual(t, "rows", fmt.Sprint(r.Query("SELECT count(*) FROM t")), "[3]")

	r.CleanTopics(3 * time.Hour)
	kit.WantEqual(t, "bounds", fmt.Sprint(r.Query("SELECT start_offset, end_offset FROM system.topics")), "[5|5]")
	kit.WantEqual(t, "next offset", k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("f=1")), "5")
}

func TestTopicRetentionBySize(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_partitions = 2, topic_retention_bytes = 100000")
	k.Produce("t", kafkatest.Anonymous, slices.Repeat(kafkatest.Keyed("a=1"), 3000))
	r.Query(`DELETE FROM t WHERE "offset" BETWEEN 1 AND 2998`)
	large := make([]kmsg.Record, 4000)
	for i := range large {
		large[i].Value = fmt.Append(
			nil, rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64(), rand.Uint64(),
		)
	}
	k.Do(kafkatest.ProduceRequest("t", 1, kafkatest.Anonymous, large))
	r.CleanTopics(0)
	kit.WantEqual(t, "the small partition", k.Log("t", 0), "0:a=1 2999:a=1 end 3000")
	kit.WantEqual(
		t,
		"the large partition",
		fmt.Sprint(r.Query("SELECT start_offset BETWEEN 1 AND 3900 FROM system.topics WHERE partition = 1")),
		"[true]",
	)
}

func TestTopicCompaction(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_cleanup = 'compact'")
	kit.WantEqual(
		t, "no key", k.Produce("t", kafkatest.Anonymous, []kmsg.Record{{}}), kafkatest.ErrorText(code.InvalidRecord),
	)
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("a=1", "b=1", "a=2", "c=1"))
	r.CleanTopics(0)
	kit.WantEqual(t, "first", k.Log("t", 0), "1:b=1 2:a=2 3:c=1 end 4")
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("b=2", "c"))
	r.CleanTopics(time.Hour)
	kit.WantEqual(t, "second", k.Log("t", 0), "2:a=2 4:b=2 5:c end 6")
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("b"))
	for days := range time.Duration(4) {
		r.CleanTopics(days * 25 * time.Hour)
	}
	kit.WantEqual(t, "only the last tombstone", k.Log("t", 0), "2:a=2 6:b end 7")
	r.Query(`DELETE FROM t WHERE "offset" = 6`)
	kit.WantEqual(t, "in the gap at the end", k.Log("t", 5), "end 7")

	r.Query(`DELETE FROM t`)
	k.Produce("t", kafkatest.Anonymous, slices.Repeat(kafkatest.Keyed("x=1"), 99))
	r.Query(`DELETE FROM t WHERE "offset" < 105`)
	kit.WantEqual(t, "after DELETE", k.Log("t", 0), "105:x=1 end 106")
}

func TestTopicDirtyRatio(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_cleanup = 'compact', topic_config = 'min.cleanable.dirty.ratio=0.4'")
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("a=1", "b=1", "c=1"))
	r.CleanTopics(0)
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("a=2"))
	r.CleanTopics(0)
	kit.WantEqual(t, "a quarter is new", k.Log("t", 0), "0:a=1 1:b=1 2:c=1 3:a=2 end 4")
	r.Query("ALTER TABLE t SET (topic_config = 'min.cleanable.dirty.ratio=0.2')")
	r.CleanTopics(0)
	kit.WantEqual(t, "with a lower ratio", k.Log("t", 0), "1:b=1 2:c=1 3:a=2 end 4")
}

func TestOnlyProducersAddRecords(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, ", topic_partitions = 2")
	k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("a=1"))
	for statement, want := range map[string]string{
		`INSERT INTO t (value) VALUES (NULL)`:                            "it is a topic",
		`UPDATE t SET "offset" = 7`:                                      "it is a topic",
		`ALTER TABLE t ADD COLUMN x BIGINT`:                              "it is a topic",
		`ALTER TABLE t RENAME COLUMN "key" TO k`:                         "it is a topic",
		`ALTER TABLE t ADD PRIMARY KEY ("offset")`:                       "constraints",
		`ALTER TABLE t RESET (topic)`:                                    "topic",
		`ALTER TABLE t SET (topic_partitions = 1)`:                       "cannot be removed",
		`ALTER TABLE t SET (topic_retention = 'soon')`:                   "not a duration",
		`ALTER TABLE t SET (topic_config = 'segment.ms=soon')`:           "want a number",
		`ALTER TABLE t SET (topic_config = 'preallocat=')`:               "unknown configuration",
		`CREATE TABLE u (x BIGINT) WITH (topic = 'raw')`:                 "fixed columns",
		`CREATE TABLE u (x BIGINT) WITH (topic = 'xml')`:                 "not supported",
		`CREATE TABLE u (x BIGINT) WITH (topic_retention = '1 day')`:     "is not a topic",
		`CREATE TABLE u WITH (topic = 'raw', topic_partitions = 100000)`: "from 1 to 1000",
	} {
		testnode.WantRefusal(t, r.Client, statement, want)
	}
	for _, err := range []error{
		r.Client.MovePosition(t.Context(), wire.MovePosition{Table: "t", Name: "end/0", From: "1", To: "0"}),
		r.Engine.Must(auth.AsNode(t.Context()), catalog.Command{Change: &catalog.RollbackTable{Name: "t", To: 1}}),
	} {
		if err == nil || !strings.Contains(err.Error(), "it is a topic") {
			t.Errorf("got %v, want a refusal", err)
		}
	}

	r.Queries("CREATE TABLE copied CLONE t", "INSERT INTO copied SELECT * FROM t", "ALTER TABLE t RENAME TO renamed")
	kit.WantEqual(t, "a clone", k.Describe("copied"), code.InvalidTopic)
	kit.WantEqual(t, "renamed", k.Produce("renamed", kafkatest.Anonymous, kafkatest.Keyed("b=2")), "1")
	r.Query(strings.Replace(r.Query("SHOW CREATE TABLE renamed")[0], "renamed", "again", 1))
	kit.WantEqual(t, "from SHOW CREATE TABLE", k.Log("again", 0), "end 0")
	for _, name := range []string{"_schemas", "__debezium-heartbeat.x"} {
		kit.WantEqual(t, name, k.Describe(name), code.None)
		kit.WantEqual(t, name, k.Produce(name, kafkatest.Anonymous, kafkatest.Keyed("a=1")), "0")
	}
	kit.WantEqual(
		t,
		"in SQL",
		fmt.Sprint(r.Query(`SELECT count(*) FROM _schemas`), r.Query(`SELECT count(*) FROM "__debezium-heartbeat".x`)),
		"[1] [1]",
	)
	for _, name := range []string{"kafka:system.new", "kafka:new", ".private", "a b"} {
		if k.Describe(name) == code.None {
			t.Errorf("topic %q was created", name)
		}
	}
}

func TestTopicsInBackups(t *testing.T) {
	t.Parallel()
	r, k := newBroker(t, "")
	k.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1", "b=2"))
	kit.WantEqual(t, "commit", k.Commit("billing", "t", 1), code.None)
	vault := t.TempDir()
	r.BackUpTo(vault)

	second := testnode.NewManual(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	second.Start()
	kit.Must(second.Follow(vault))
	k = kafkatest.Dial(t, second)
	kit.WantEqual(t, "on the second site", k.Log("t", 0), "0:a=1 1:b=2 end 2")
	kit.WantEqual(
		t,
		"read-only",
		k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("c=3")),
		kafkatest.ErrorText(code.PolicyViolation),
	)

	second.Commit(&catalog.Promote{Backup: second.Engine.Catalog.View().Following().Backup})
	kit.WantEqual(
		t,
		"a retry",
		k.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1", "b=2")),
		"0",
	)
	kit.WantEqual(
		t,
		"the next batch",
		k.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 2}, kafkatest.Keyed("c=3")),
		fmt.Sprint(floorOf(second, "t")),
	)
	kit.WantEqual(t, "committed", k.Committed("billing", "t"), 1)
	kit.WantEqual(
		t, "lag", fmt.Sprint(second.Query("SELECT group_id, lag FROM system.consumer_offsets")), "[billing|2]",
	)
}

func newKafkaCluster(t *testing.T, nodes int, script string) (*testnode.Cluster, *rpc.Client) {
	c := &testnode.Cluster{T: t, Config: daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}}}
	c.Form(nodes)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, script)
	return c, admin
}

// tokenFor creates a token for a user or role.
func tokenFor(c *testnode.Cluster, admin *rpc.Client, role string) string {
	return kit.Must(rpc.Call(c.T.Context(), admin, wire.ActionCreateToken, wire.CreateToken{
		Name: "kafka-" + role,
		Role: role,
	})).Text
}

func kafkaAs(c *testnode.Cluster, i int, token string) *kafkatest.Client {
	k := kafkatest.Dial(c.T, c.Nodes[i])
	kit.WantEqual(c.T, "login", k.Login(token), code.None)
	return k
}

func TestKafkaRights(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t WITH (topic = 'raw'); CREATE TABLE secret WITH (topic = 'raw');
		CREATE USER app; CREATE USER ana; CREATE USER bob; GRANT INSERT ON t TO app; GRANT SELECT ON t TO ana, bob`)
	app := kafkaAs(c, 0, tokenFor(c, admin, "app"))
	ana := kafkaAs(c, 0, tokenFor(c, admin, "ana"))
	bob := kafkaAs(c, 0, tokenFor(c, admin, "bob"))
	denied := kafkatest.ErrorText(code.TopicAuthorizationFailed)
	kit.WantEqual(
		t, "producer", app.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1")), "0",
	)
	kit.WantEqual(t, "producer reads", app.Log("t", 0), denied)
	kit.WantEqual(t, "consumer", ana.Log("t", 0), "0:a=1 end 1")
	kit.WantEqual(t, "consumer writes", ana.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("a=2")), denied)
	for _, name := range []string{"secret", "missing"} {
		kit.WantEqual(t, name, ana.Describe(name), code.UnknownTopicOrPartition)
		kit.WantEqual(t, name, ana.Log(name, 0), kafkatest.ErrorText(code.UnknownTopicOrPartition))
	}
	kit.WantEqual(t, "listed", len(ana.Do(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics), 1)
	kit.WantEqual(
		t,
		"drop",
		ana.Do(&kmsg.DeleteTopicsRequest{
			Version:    5,
			TopicNames: []string{"t"},
		}).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode,
		code.TopicAuthorizationFailed,
	)
	kit.WantEqual(t, "own group", ana.Commit("g", "t", 1), code.None)
	join := &kmsg.JoinGroupRequest{
		Group:                "g",
		SessionTimeoutMillis: 10_000,
		ProtocolType:         "consumer",
		Protocols:            []kmsg.JoinGroupRequestProtocol{{}},
	}
	kit.WantEqual(t, "joining another user's group", app.Do(join).(*kmsg.JoinGroupResponse).ErrorCode,
		code.GroupAuthorizationFailed)
	kit.WantEqual(t, "another user's group", bob.Commit("g", "t", 0), code.GroupAuthorizationFailed)

	testnode.RunScript(t, admin,
		`ALTER TABLE t ALTER "value" SET TAG pii; CREATE MASK hide ON TAG pii USING NULL EXCEPT bob`)
	kit.WantEqual(t, "masked", ana.Log("t", 0), denied)
	kit.WantEqual(t, "masked producer", app.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("b=2")), "1")
	kit.WantEqual(t, "exempt", bob.Log("t", 1), "1:b=2 end 2")
	testnode.WantSQL(t, admin, "SELECT count(*) > 0 FROM system.audit WHERE user_name = 'bob' AND action = 'read'",
		"true")
	testnode.RunScript(t, admin, `CREATE POLICY none ON t USING (false)`)
	kit.WantEqual(t, "filtered", bob.Log("t", 0), denied)
	kit.WantEqual(t, "filtered producer", app.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("c=3")), denied)

	kit.WantEqual(t, "wrong token", kafkatest.Dial(t, c.Nodes[0]).Login("tarn_wrong"), code.SASLAuthenticationFailed)
	kit.Must(rpc.Call(t.Context(), admin, wire.ActionRevokeToken, wire.Revoke{Name: "kafka-ana"}))
	for name, k := range map[string]*kafkatest.Client{"revoked": ana, "anonymous": kafkatest.Dial(t, c.Nodes[0])} {
		req := &kmsg.MetadataRequest{Version: 12}
		// the connection may be closed already
		_, _ = k.Conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
		if _, err := k.Receive(req); err == nil {
			t.Errorf("a %s client got metadata", name)
		}
	}
}

func TestTopicLeaderFailsOver(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin := newKafkaCluster(t, 3, "CREATE TABLE t WITH (topic = 'raw')")
		token := tokenFor(c, admin, "writer")
		leader := func() (found int) {
			c.Until("a leader", func() bool {
				for i, n := range c.Nodes {
					found = i
					if n != nil {
						if topic.All(auth.AsNode(t.Context()), c.View(i), topic.Produce)[0].Leader().ID == n.ID.Node {
							return true
						}
					}
				}
				return false
			})
			return found
		}
		first := leader()
		kit.WantEqual(
			t,
			"on a follower",
			kafkaAs(c, (first+1)%3, token).Produce("t", kafkatest.Anonymous, kafkatest.Keyed("x=0")),
			kafkatest.ErrorText(code.NotLeaderOrFollower),
		)
		kit.WantEqual(
			t,
			"on the leader",
			kafkaAs(c, first, token).Produce(
				"t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1"),
			),
			"0",
		)

		c.Stop(first)
		c.Until("the broker to lose its topics", func() bool {
			return slices.ContainsFunc(
				c.Running().Engine.Catalog.View().Topology.Nodes(),
				func(n *topology.Node) bool { return !n.IsReady() },
			)
		})
		k := kafkaAs(c, leader(), token)
		kit.WantEqual(
			t, "a retry", k.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1")), "0",
		)
		kit.WantEqual(
			t,
			"the next batch",
			k.Produce("t", kafkatest.Sender{ID: 7, Epoch: 0, Sequence: 1}, kafkatest.Keyed("b=2")),
			"1",
		)
		kit.WantEqual(t, "log", k.Log("t", 0), "0:a=1 1:b=2 end 2")
	})
}

// FuzzKafkaPort sends one request on a new connection. The node must answer or close it, and must not panic.
func FuzzKafkaPort(f *testing.F) {
	var log kit.Buffer
	r := testnode.NewManual(f, daemon.Config{
		Kafka:  daemon.KafkaConfig{Listen: "127.0.0.1:0"},
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	r.Start()
	r.Query("CREATE TABLE t WITH (topic = 'raw')")
	for key := range int16(kmsg.MaxKey) {
		for req := kmsg.RequestForKey(key); req != nil &&
			req.GetVersion() <= req.MaxVersion(); req.SetVersion(req.GetVersion() + 1) {
			fillRequest(reflect.ValueOf(req).Elem())
			f.Add(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:])
		}
	}
	f.Add(kmsg.NewRequestFormatter().AppendRequest(
		nil,
		kafkatest.ProduceRequest("t", 0, kafkatest.Sender{ID: 1, Epoch: 0, Sequence: 0}, kafkatest.Keyed("a=1")),
		1,
	)[4:])
	f.Fuzz(func(t *testing.T, request []byte) {
		conn := kit.Must(net.Dial("tcp", r.KafkaAddr())).(*net.TCPConn)
		defer conn.Close()
		// the node may close the connection
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...))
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
