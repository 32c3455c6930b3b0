package cluster

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// maxGapAtCut is the longest time for which a cut, or its end, may keep a client from writing.
const maxGapAtCut = 20 * time.Second

// silentCut drops packets between three nodes. L is the leader, and A and B are the followers.
type silentCut struct {
	name    string
	ways    string // "AB" is the way from A to B
	isPort  bool   // only the calls are dropped, and not all packets
	healthy string // a majority that can reach each other
}

var silentCuts = []silentCut{
	{name: "follower", ways: "AL AB LA BA", healthy: "LB"},
	{name: "leader", ways: "LA LB AL BL", healthy: "AB"},
	{name: "from-follower", ways: "AL AB", healthy: "LB"},
	{name: "to-leader", ways: "AL BL", healthy: "AB"},
	{name: "calls-of-follower", ways: "AL AB", isPort: true, healthy: "LB"},
	{name: "calls-to-follower", ways: "LA BA", isPort: true, healthy: "LB"},
	{name: "calls-of-leader", ways: "LA LB", isPort: true, healthy: "AB"},
	{name: "calls-to-leader", ways: "AL BL", isPort: true, healthy: "AB"},
	{name: "leader-and-follower", ways: "LA AL", healthy: "LB"},
	{name: "leader-to-follower", ways: "LA", isPort: true, healthy: "LB"},
	{name: "follower-to-leader", ways: "AL", isPort: true, healthy: "LB"},
	{name: "followers", ways: "AB BA", healthy: "LA"},
	{name: "follower-to-follower", ways: "AB", isPort: true, healthy: "LA"},
}

// BenchmarkSilentCuts drops packets for TARN_CUT_FOR on each link and node, and measures the longest time between two
// successful writes on each port. Run it with -benchtime 1x.
func BenchmarkSilentCuts(b *testing.B) {
	netns.Require(b)
	span := kit.Must(time.ParseDuration(cmp.Or(os.Getenv("TARN_CUT_FOR"), "2m")))
	c := &cluster{t: b, disks: 2, postgres: true, allPorts: true, production: true}
	c.form(3)
	w := (&agedCluster{cluster: c}).startWorkload()
	w.Query("CREATE TABLE probes (n INTEGER)")
	for _, cut := range silentCuts {
		if only := os.Getenv("TARN_CUT"); only == "" || slices.Contains(strings.Split(only, ","), cut.name) {
			w.measureCut(cut, span)
		}
	}
	w.finish()
}

func (w *portWorkload) measureCut(cut silentCut, span time.Duration) {
	leader := w.leader()
	followers := w.without(leader)
	byRole := map[rune]*testproc.Node{'L': leader, 'A': followers[0], 'B': followers[1]}
	var healthy []*testproc.Node
	for _, role := range cut.healthy {
		healthy = append(healthy, byRole[role])
	}
	w.connectTo(healthy...)

	during := w.during(func() {
		for way := range strings.FieldsSeq(cut.ways) {
			drop := w.Network.Cut
			if cut.isPort {
				drop = w.Network.Block
			}
			drop(w.index(byRole[rune(way[0])]), w.index(byRole[rune(way[1])]))
		}
		time.Sleep(span)
	})
	verdict := w.nodeProblems(healthy[0])
	if other := w.nodeProblems(healthy[1]); verdict == "" || other != verdict {
		w.t.Errorf("%s: the healthy nodes report %q and %q; want the same problems", cut.name, verdict, other)
	}

	w.Network.Heal()
	healed := time.Now()
	for _, n := range w.Nodes {
		kit.Await(w.t, "the end of the problems", func() bool { return w.nodeProblems(n) == "" })
		w.sh(`eventually tarn query "INSERT INTO probes VALUES (1)" --addr "$1"`, n.Addr)
	}
	after := time.Since(healed)
	w.connectTo(w.without(healthy...)...)

	fmt.Printf("%s: gaps %v; all serve %.1f s after its end; %s\n", cut.name, during, after.Seconds(), verdict)
	for port, gap := range during {
		if gap > maxGapAtCut {
			w.t.Errorf("%s: the %s port did not serve for %v", cut.name, port, gap)
		}
	}
	if after > maxGapAtCut {
		w.t.Errorf("%s: the nodes needed %v after its end", cut.name, after)
	}
}

// connectTo moves the clients to some nodes, and waits until each port serves there.
func (w *portWorkload) connectTo(nodes ...*testproc.Node) {
	w.pause()
	w.setAddresses(nodes)
	w.resume()
}

// nodeProblems returns the links that a node reports as broken, and the nodes that it misses.
func (w *portWorkload) nodeProblems(n *testproc.Node) string {
	admin := w.dialAt(n.Addr)
	defer admin.Close()
	var status wire.Status
	kit.Until(w.t, func() (err error) {
		status, err = admin.Status(w.t.Context())
		return err
	})

	var texts []string
	for _, p := range status.Health.Problems {
		switch p.Code {
		case "link_down":
			texts = append(texts, p.Text)
		case "node_down", "node_silent", "node_held":
			texts = append(texts, p.Node+" is away")
		}
	}
	return strings.Join(texts, "; ")
}
