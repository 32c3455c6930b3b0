package scale

import (
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/memberlist"
)

// Sizes on the wire, from daemon/cluster/gossip and memberlist's messages.
const (
	sealBytes = 1 + 16 + 12 + 16 // encryption overhead per message: kind, cluster, nonce and tag
	pingBytes = 150              // an encrypted ping or ack: two UUIDs as text, an address, field names
	metaBytes = 1 + 16 + 1 + 2 + 3 + 21 + 10 + 8

	// stateBytes is one node's size in a memberlist push/pull exchange: msgpack with seven field names, the node name,
	// a 16-byte address, metadata and six version numbers.
	stateBytes = 1 + (35 + 7) + (2 + 36) + (2 + 16) + 3 + (2 + metaBytes) + 5 + 1 + (2 + 6)

	mostMeta    = 478     // maximum metadata bytes per node
	streamBytes = 4 << 20 // maximum gossip message size
)

// gossipTables evaluates memberlist's formulas for its LAN settings, which daemon/cluster/gossip uses.
func gossipTables() ([]table, error) {
	t := table{
		name: "gossip",
		head: []string{
			"nodes", "storm, at most", "probes", "push/pull", "every", "average rate", "propagation time",
			"first noticed", "suspected for", "failure detection time", "leader's pings",
		},
	}
	c := memberlist.DefaultLANConfig()
	for _, n := range []int{10, 100, 1000, 5000} {
		storm := float64(c.GossipNodes*c.UDPBufferSize) / c.GossipInterval.Seconds()
		exchange := float64(n*stateBytes + sealBytes)
		if most := n*(stateBytes-metaBytes+mostMeta) + sealBytes; most > streamBytes {
			return nil, fmt.Errorf("the gossip state of %d nodes may need %d bytes; the limit is %d",
				n, most, streamBytes)
		}
		every := pushPullEvery(c, n)
		least, most := suspicion(c, n)
		// Per interval, each node starts one exchange and answers one; both are bidirectional.
		average := 2 * 2 * exchange / every.Seconds()
		noticed := firstNoticed(c, n)
		t.add(count(float64(n)), scaled(storm)+"/s", scaled(probeBytes(c))+"/s", scaled(exchange), seconds(every),
			scaled(average)+"/s",
			seconds(rumour(c, n)), seconds(noticed), seconds(least)+" to "+seconds(most),
			seconds(noticed+least)+" to "+seconds(noticed+most), count(float64(n-1))+"/s")
	}
	return []table{t}, nil
}

// probeBytes returns a node's probe traffic per second. On average it sends one probe and receives one per interval.
func probeBytes(c *memberlist.Config) float64 { return 4 * pingBytes / c.ProbeInterval.Seconds() }

// suspicion returns memberlist's minimum suspicion timeout, and the maximum, which applies if no other node confirms.
func suspicion(c *memberlist.Config, n int) (least, most time.Duration) {
	scale := math.Max(1, math.Log10(math.Max(1, float64(n))))
	least = time.Duration(c.SuspicionMult) * time.Duration(scale*1000) * c.ProbeInterval / 1000
	return least, time.Duration(c.SuspicionMaxTimeoutMult) * least
}

// pushPullEvery returns the interval between full state exchanges for n nodes, as memberlist's pushPullScale does.
func pushPullEvery(c *memberlist.Config, n int) time.Duration {
	const threshold = 32
	if n <= threshold {
		return c.PushPullInterval
	}
	return time.Duration(math.Ceil(math.Log2(float64(n))-math.Log2(threshold))+1) * c.PushPullInterval
}

// firstNoticed returns the mean time until a dead node is suspected. In one interval, all n-1 other nodes miss it with
// probability (1-1/(n-1))^(n-1). A failed probe, including indirect probes, takes one interval.
func firstNoticed(c *memberlist.Config, n int) time.Duration {
	missed := math.Pow(1-1/float64(n-1), float64(n-1))
	intervals := 1/(1-missed) - 0.5 + 1 // on average, the node dies mid-interval
	return time.Duration(intervals * float64(c.ProbeInterval))
}

// rumour returns the time for news to reach all nodes. Each informed node gossips to three others per interval, so the
// informed set quadruples until it covers half, and then the rest decays.
func rumour(c *memberlist.Config, n int) time.Duration {
	fan := float64(c.GossipNodes)
	rounds := math.Log(float64(n))/math.Log(1+fan) + math.Log(float64(n))/fan
	return time.Duration(math.Ceil(rounds) * float64(c.GossipInterval))
}

func seconds(d time.Duration) string { return few(d.Seconds()) + " s" }
