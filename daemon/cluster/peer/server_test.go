package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// TestEveryCallHasARule: all calls are for nodes only. Package trust sees to it
// that there are no other rules.
func TestEveryCallHasARule(t *testing.T) {
	rules, err := os.ReadFile("../../auth/rules.go")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range service.Methods {
		names = append(names, m.MethodName)
	}
	for _, s := range service.Streams {
		names = append(names, s.StreamName)
	}
	for _, name := range names {
		if !strings.Contains(string(rules), `peerService + "`+name+`":`) {
			t.Errorf("call %s has no rule in package trust", name)
		}
	}
	if got := strings.Count(string(rules), "peerService + "); got != len(names) {
		t.Errorf("%d rules for %d calls", got, len(names))
	}
	if !strings.Contains(string(rules), `"/`+ServiceName+`/"`) {
		t.Errorf("the rules are not for %s", ServiceName)
	}
}

func TestPing(t *testing.T) {
	c := newCluster(t, 2)
	got, err := c.nodes["n1"].client.Ping(t.Context(), "n2", 0, false)
	if shows := time.Unix(0, got.Clock); time.Since(shows).Abs() > time.Hour {
		t.Errorf("its clock shows %v", shows)
	}
	got.Clock = 0
	want := (Pong{Node: "n2", Epoch: 2, Version: "v1", Protocols: protocols.BuildProtocols(), Index: c.State().Index()})
	if !reflect.DeepEqual(got, want) || err != nil {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestCatalogCalls(t *testing.T) {
	c := newCluster(t, 2)
	client := c.nodes["n1"].client
	for _, size := range []int{0, 1, 5 << 20} {
		entry := string(content(1, size))
		index, err := client.Propose(t.Context(), "n2", []byte(entry))
		n := len(c.nodes["n2"].applied)
		if err != nil || index != uint64(1000+n) || string(c.nodes["n2"].applied[n-1]) != entry {
			t.Errorf("an entry of %d bytes: index %d, %v", size, index, err)
		}
	}
	_, err := client.Propose(t.Context(), "n2", []byte("full"))
	if e := fault.FromError(err); e.Code != fault.DiskFull || e.Hint != "make some" {
		t.Errorf("got %v; want the leader's error", err)
	}
	if index, err := client.ReadIndex(t.Context(), "n2"); index != 77 || err != nil {
		t.Errorf("got %d, %v; want 77", index, err)
	}
	if _, err := client.ReadIndex(t.Context(), "n9"); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("a node that nobody knows: got %v; want %s", err, fault.Unavailable)
	}
	c.nodes["n2"].server.Stop()
	if _, err := client.Propose(t.Context(), "n2", nil); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("a node that is down: got %v; want %s", err, fault.Unavailable)
	}
}

// TestWhoMayCall: of another cluster, for another node, of a life that is over
// or has not begun.
func TestWhoMayCall(t *testing.T) {
	c := newCluster(t, 3)
	good := caller{cluster: shardstest.Cluster, node: "n1", to: "n2", epoch: 1}
	change := func(f func(*caller)) caller {
		other := good
		f(&other)
		return other
	}
	c.apply(catalog.Command{Change: &catalog.OpenEpoch{Node: "n3"}}) // 4
	c.apply(catalog.Command{Change: &catalog.SetNodeState{Node: "n3", State: topology.NodeLost}})
	for name, test := range map[string]struct {
		caller      caller
		ping, shard bool
	}{
		"good":    {good, true, true},
		"cluster": {change(func(c *caller) { c.cluster = "other" }), false, false},
		"node":    {change(func(c *caller) { c.to = "n3" }), false, false},
		"stale": {change(func(c *caller) {
			c.node = "n3"
			c.epoch = 3
		}), false, false},
		"lost": {change(func(c *caller) {
			c.node = "n3"
			c.epoch = 4
		}), false, false},
		"not yet begun": {change(func(c *caller) { c.epoch = 0 }), true, false},
		"newer":         {change(func(c *caller) { c.epoch = 9 }), true, true}, // than this node has heard
	} {
		ctx := test.caller.addTo(t.Context())
		err := invoke(ctx, c, ping, empty{}, nil)
		if (err == nil) != test.ping || (err != nil && !fault.IsCode(err, fault.Conflict)) {
			t.Errorf("%s: ping %v", name, err)
		}
		want := fault.Conflict
		if test.shard {
			want = fault.ShardNotFound
		}
		err = invoke(ctx, c, statShard, shardHeader{"n2d1", "00000001-00000001.seg"}, nil)
		if !fault.IsCode(err, want) {
			t.Errorf("%s: stat %v; want %s", name, err, want)
		}
		for stream, in := range map[string]any{
			createShard: shardHeader{"n2d1", "00000001-00000001.seg"},
			readShard:   rangeHeader{shardHeader{"n2d1", "00000001-00000001.seg"}, 0, 10},
		} {
			_, err := talk(ctx, c, stream, message(t, in, nil))
			if fault.IsCode(err, fault.Conflict) == test.shard {
				t.Errorf("%s: %s %v", name, stream, err)
			}
		}
	}
}

// TestLifeEndsWhileWriting: a zombie's shard is not taken, however long ago it
// began.
func TestLifeEndsWhileWriting(t *testing.T) {
	c := newCluster(t, 2)
	w, err := c.remote().Create(t.Context(), topology.SegmentFile(c.NewID("n1")), tiering.ForData)
	if err == nil {
		_, err = w.Write(content(1, maxChunk))
	}
	if err != nil {
		t.Fatal(err)
	}
	c.apply(catalog.Command{Change: &catalog.OpenEpoch{Node: "n1"}})
	if _, err := w.Commit(); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want %s", err, fault.Conflict)
	}
	c.nodes["n2"].empty()
}

func TestMetadataOfCalls(t *testing.T) {
	c := newCluster(t, 2)
	whole := []string{
		keyCluster, shardstest.Cluster, keyNode, "n1", keyTo, "n2", keyHello, replica.Hello{}.String(), keyEpoch, "1",
	}
	for name, pairs := range map[string][]string{
		"none": nil, "no cluster": whole[2:], "no epoch": whole[:8], "twice": append(whole[:10:10], keyNode, "n1"),
		"epoch": append(whole[:9:9], "-1"), "large epoch": append(whole[:9:9], "4294967296"),
		"hello": append(append(whole[:7:7], "x"), whole[8:]...),
	} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), pairs...)
		if err := invoke(ctx, c, ping, empty{}, nil); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%s: got %v; want %s", name, err, fault.InvalidArgument)
		}
	}
}

// TestStrangersAreRefused: a node whose catalog went another way, or that is too
// old for the cluster, and the node learns of it.
func TestStrangersAreRefused(t *testing.T) {
	c := newCluster(t, 2)
	own := replica.Hello{Lineage: "1-x", Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 2}, Protocol: 2}
	met := make(chan replica.Hello, 10)
	c.nodes["n2"].restart(ServerConfig{
		Hello:   func() replica.Hello { return own },
		Foreign: func(h replica.Hello, _ error) { met <- h },
	})
	for _, test := range []struct {
		hello replica.Hello
		want  fault.Code
	}{
		{own, ""},
		{replica.Hello{Lineage: "0", Protocols: own.Protocols, Protocol: 1}, fault.Conflict},
		{
			replica.Hello{Lineage: "1-x", Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 1}, Protocol: 1},
			fault.Unsupported,
		},
	} {
		ctx := caller{cluster: shardstest.Cluster, node: "n1", to: "n2", hello: test.hello, epoch: 1}.addTo(t.Context())
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		err := dialTo(t, c).Invoke(ctx, method(ping), message(t, empty{}, nil), new(frame))
		cancel()
		if (test.want == "" && (err != nil || len(met) > 0)) ||
			(test.want != "" && (!fault.IsCode(err, test.want) || len(met) != 1 || <-met != test.hello)) {
			t.Errorf("%q: %v; want %q, and that the node is told", test.hello, err, test.want)
		}
	}
}

// TestBadMessages: whatever the bytes, the answer is an error, and the node
// goes on.
func TestBadMessages(t *testing.T) {
	c := newCluster(t, 2)
	c.Put("n2d1", topology.SegmentFile(base.NewSegmentID(1, 1)), content(1, 100))
	ctx := caller{cluster: shardstest.Cluster, node: "n1", to: "n2", epoch: 1}.addTo(t.Context())
	raw := func(text string) *frame { return &frame{DataHeader: []byte(text)} }
	file := shardHeader{"n2d1", "00000001-00000002.seg"}
	begin := message(t, file, nil)
	chunk := func(n int) *frame { return &frame{DataBody: make([]byte, n)} }
	for name, test := range map[string]struct {
		call string
		in   []*frame
	}{
		"no header":         {createShard, []*frame{chunk(10)}},
		"no JSON":           {createShard, []*frame{raw("{")}},
		"two headers":       {createShard, []*frame{raw("{}{}")}},
		"other JSON":        {createShard, []*frame{raw("[1]")}},
		"long header":       {createShard, []*frame{raw(`{"disk":"` + strings.Repeat("x", maxHeader) + `"}`)}},
		"no disk":           {createShard, []*frame{message(t, shardHeader{"", file.File}, nil)}},
		"path":              {createShard, []*frame{message(t, shardHeader{"n2d1", "../../etc/passwd"}, nil)}},
		"header with bytes": {createShard, []*frame{message(t, file, []byte("x"))}},
		"long chunk":        {createShard, []*frame{begin, chunk(maxChunk + 1)}},
		"too few bytes":     {createShard, []*frame{begin, chunk(10), message(t, endHeader{11}, nil)}},
		"too many bytes":    {createShard, []*frame{begin, chunk(10), message(t, endHeader{-1}, nil)}},
		"no end":            {createShard, []*frame{begin, chunk(10)}},
		"read: no header":   {readShard, []*frame{chunk(0)}},
		"read: negative": {
			readShard, []*frame{message(t, rangeHeader{shardHeader{"n2d1", "00000001-00000001.seg"}, -1, 10}, nil)},
		},
		"read: short": {
			readShard, []*frame{message(t, rangeHeader{shardHeader{"n2d1", "00000001-00000001.seg"}, 0, -10}, nil)},
		},
		"read: long": {
			readShard, []*frame{message(t, rangeHeader{shardHeader{"n2d1", "00000001-00000001.seg"}, 0, 1 << 62}, nil)},
		},
		"read: no such file": {readShard, []*frame{message(t, rangeHeader{file, 0, 10}, nil)}},
	} {
		if _, err := talk(ctx, c, test.call, test.in...); err == nil || fault.IsCode(err, fault.Internal) {
			t.Errorf("%s: got %v; want an error that says what is wrong", name, err)
		}
	}
	far := message(t, rangeHeader{shardHeader{"n2d1", "00000001-00000001.seg"}, 1 << 40, maxRead}, nil)
	if out, err := talk(ctx, c, readShard, far); err != nil || len(out) > 0 {
		t.Errorf("past the end: got %d messages, %v; want none", len(out), err)
	}
	if err := invoke(ctx, c, statShard, file, make([]byte, 1)); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("bytes that do not belong: got %v; want %s", err, fault.LimitExceeded)
	}
}

// TestProgress has a node count the rows of another one, but not those of a fragment that fails.
func TestProgress(t *testing.T) {
	c := newCluster(t, 2)
	c.nodes["n2"].restart(ServerConfig{
		Scan: func(_ context.Context, fragment []byte, meter *progress.Meter, send func([]byte) error) error {
			meter.Expect(100)
			meter.Done(30)
			if err := send([]byte("some")); err != nil {
				return err
			}
			meter.Done(70)
			if string(fragment) == "fails" {
				return fault.Errorf(fault.Corrupt, "a bad block")
			}
			defer meter.Add(progress.Usage{CPU: time.Second}) // after the last result
			return send([]byte("rest"))
		},
	})

	for fragment, want := range map[string][]int64{"works": {31, 101}, "fails": {31, 1}} {
		var m progress.Meter
		m.Done(1)
		var got []int64
		for range c.nodes["n1"].client.Scan(t.Context(), "n2", []byte(fragment), &m) {
			done, _ := m.Rows()
			got = append(got, done)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %d rows; want %d", fragment, got, want)
		}
		if cpu := m.Usage().CPU; fragment == "works" && cpu.Truncate(time.Second) != time.Second {
			t.Errorf("got CPU time %v; want 1s", cpu)
		}
	}
}

// TestNoCallWithoutDeadline: what waits for ever is held for ever.
func TestNoCallWithoutDeadline(t *testing.T) {
	c := newCluster(t, 2)
	ctx := caller{cluster: shardstest.Cluster, node: "n1", to: "n2", epoch: 1}.addTo(context.Background())
	in := message(t, empty{}, nil)
	if err := dialTo(t, c).Invoke(ctx, method(ping), in, new(frame)); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("got %v; want %s", err, fault.InvalidArgument)
	}
}

// TestSilentWriter: a writer of which nothing is heard is given up.
func TestSilentWriter(t *testing.T) {
	c := newCluster(t, 2)
	c.nodes["n2"].restart(ServerConfig{Idle: 20 * time.Millisecond})
	ctx := caller{cluster: shardstest.Cluster, node: "n1", to: "n2", epoch: 1}.addTo(t.Context())
	stream, err := dialTo(t, c).NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, method(createShard))
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.SendMsg(message(t, shardHeader{"n2d1", "00000001-00000001.seg"}, nil)); err != nil {
		t.Fatal(err)
	}
	if err := stream.RecvMsg(new(frame)); !fault.IsCode(err, fault.DeadlineExceeded) {
		t.Errorf("got %v; want %s", err, fault.DeadlineExceeded)
	}
}

func message(t *testing.T, header any, body []byte) *frame {
	t.Helper()
	f, err := newFrame(header, body)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// dialTo connects to n2 without a Client.
func dialTo(t testing.TB, c *cluster) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///n2:1", grpc.WithContextDialer(c.dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(transport.Codec())))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// invoke makes a call of one message to n2.
func invoke(ctx context.Context, c *cluster, name string, header any, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	in, err := newFrame(header, body)
	if err != nil {
		return err
	}
	return dialTo(c.t, c).Invoke(ctx, method(name), in, new(frame))
}

// talk sends messages to n2 and returns what comes back.
func talk(ctx context.Context, c *cluster, name string, in ...*frame) (out []*frame, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	stream, err := dialTo(c.t, c).NewStream(
		ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method(name),
	)
	if err != nil {
		return nil, err
	}
	for _, f := range in {
		if err := stream.SendMsg(f); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	if err := stream.CloseSend(); err != nil {
		return nil, err
	}
	for {
		f := new(frame)
		switch err := stream.RecvMsg(f); {
		case errors.Is(err, io.EOF):
			return out, nil
		case err != nil:
			return out, err
		}
		out = append(out, f)
	}
}

// FuzzHeader: whatever the bytes of a header, it is one that is within its
// limits, or an error; and what was read is written and read the same.
func FuzzHeader(f *testing.F) {
	for _, h := range []any{
		shardHeader{"n2d1", "00000001-00000001.seg"},
		rangeHeader{shardHeader{"d", "00000001-00000001.p3"}, 5, 7},
		trashHeader{shardHeader{"d", "x"}, 9},
		endHeader{12},
		receiptHeader{1, "00"},
		indexHeader{7},
		Pong{
			"n", 3, "v", protocols.BuildProtocols(), 9, 11, []catalog.TableVersion{{Table: 1, Version: 7}}, 8,
			LogHasRoom,
		},
		pingHeader{true, -5},
	} {
		b, err := json.Marshal(h)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, 0)
	}
	f.Add([]byte("{}{}"), 1)
	f.Fuzz(func(t *testing.T, header []byte, body int) {
		in := &frame{DataHeader: header, DataBody: make([]byte, max(0, min(body, 100)))}
		if h, err := decode[rangeHeader](in, 10); err == nil {
			if len(in.DataBody) > 10 || len(header) > maxHeader {
				t.Fatal("over the limits")
			}
			again(t, h)
			if h.check() == nil &&
				(h.Offset < 0 || h.Length < 0 || h.Length > maxRead || h.Offset+h.Length < h.Offset) {
				t.Fatalf("range %+v was let pass", h)
			}
			if file, err := h.shard(); err == nil && file.String() != h.File {
				t.Fatalf("file %q was read as %q", h.File, file)
			}
		}
		if h, err := decode[trashHeader](in, 10); err == nil {
			again(t, h)
		}
		if h, err := decode[Pong](in, 10); err == nil {
			again(t, h)
		}
		if h, err := decode[pingHeader](in, 10); err == nil {
			again(t, h)
		}
	})
}

func again[H any](t *testing.T, h H) {
	f, err := newFrame(h, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(f.DataHeader) > maxHeader {
		return // what was escaped got longer
	}
	got, err := decode[H](f, 0)
	if err != nil {
		t.Fatalf("%+v: %v", h, err)
	}
	if written, err := newFrame(got, nil); err != nil || !bytes.Equal(written.DataHeader, f.DataHeader) {
		t.Fatalf("%+v was read as %+v, %v", h, got, err)
	}
}
