// Package leader has the jobs that only the leader of the catalog runs:
//
//	membership.go  pings all nodes, marks them up, down or lost, and assigns Raft replicas and votes
//	readiness.go   takes the tables, topics and buckets from nodes that are silent or full
//	handover.go    transfers the leadership if this node stops or is unfit to lead
//	evict.go       evicts disks that stay down
//
// The failure detectors themselves are in package liveness.
package leader

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/liveness"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
)

// Leader holds the dependencies and the latest results of the leader's jobs. Every node has one. It is safe for
// concurrent use.
type Leader struct {
	Node   string // id of this node
	Engine *engine.Engine
	Logger *slog.Logger
	Peers  *peer.Client   // nil on a standalone node
	Links  *peer.Links    // likewise
	Gossip *gossip.Gossip // likewise
	Clock  *clock.Guard
	Wall   func() time.Time // uncorrected time of this machine

	SlowLog    func() *error          // returns why the Raft log of this node is too slow for a leader, or nil
	LogsFaster func(node string) bool // reports whether a node's Raft log is fast enough to take over
	LogFill    func() peer.LogFill    // of this node

	held      atomic.Pointer[[]liveness.Held]
	evictions atomic.Pointer[[]health.PendingEviction]
	versions  atomic.Pointer[[]catalog.TableVersion]
}

// Held returns the down nodes that are not declared lost, with the reasons; nil on a follower.
func (le *Leader) Held() *[]liveness.Held { return le.held.Load() }

// Evictions returns the pending evictions of disks that are down; nil on a follower.
func (le *Leader) Evictions() *[]health.PendingEviction { return le.evictions.Load() }

// VersionsInUse returns the table versions that queries on other nodes read. It returns false on a follower, and before
// the leader's first round of pings.
func (le *Leader) VersionsInUse() ([]catalog.TableVersion, bool) {
	all := le.versions.Load()
	if all == nil {
		return nil, false
	}
	return *all, true
}
