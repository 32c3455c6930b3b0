package catalog

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// speaking registers a node of a build.
func speaking(node string, oldest, newest protocols.Protocol) Command {
	build := protocols.ProtocolRange{Oldest: oldest, Newest: newest}
	return Command{Change: &RegisterNode{Node: node, Name: node, Version: fmt.Sprint("v", newest), Protocols: build}}
}

func finalize(to protocols.Protocol) Command { return Command{Change: &FinalizeUpgrade{To: to}} }

// TestRollingUpgrade: the cluster can finalize when all nodes are up with the newer build, and never goes back.
func TestRollingUpgrade(t *testing.T) {
	w := newWorld(t)
	wantPending := func(want *wire.Upgrade) {
		t.Helper()
		if got := w.s.PendingUpgrade(); !reflect.DeepEqual(got, want) || w.s.Protocol() != 1 {
			t.Fatalf("protocol %d with the upgrade %+v; want 1 with %+v", w.s.Protocol(), got, want)
		}
	}
	w.must(Command{Change: &SetNodeState{Node: "storage", State: topology.NodeLost}}) // of withDisk
	for _, n := range []string{"a", "b", "c"} {
		w.must(speaking(n, 1, 1))
	}
	wantPending(nil)
	w.must(speaking("a", 1, 2))
	wantPending(&wire.Upgrade{Protocol: 2, Blockers: []string{"node b runs v1", "node c runs v1"}})
	w.refuse(finalize(2), fault.Conflict)
	w.must(speaking("a", 1, 1))
	wantPending(nil)

	w.must(speaking("a", 1, 2))
	w.must(speaking("b", 1, 2))
	w.must(speaking("c", 1, 3))
	w.must(Command{Change: &SetNodeState{Node: "c", State: topology.NodeDown}})
	wantPending(&wire.Upgrade{Protocol: 2, Blockers: []string{"node c is down"}})
	w.refuse(finalize(2), fault.Conflict)
	w.must(speaking("c", 1, 3))
	w.must(Command{Change: &SetReadiness{Node: "c", To: topology.Stopping}})
	wantPending(&wire.Upgrade{Protocol: 2, Blockers: []string{"node c is stopping"}})
	w.refuse(finalize(2), fault.Conflict)
	w.must(openEpoch("c"))
	wantPending(&wire.Upgrade{Protocol: 2})
	w.refuse(finalize(3), fault.Conflict)
	w.must(finalize(2))
	w.must(finalize(1))
	if w.s.Protocol() != 2 {
		t.Errorf("protocol %d after a raise to 1; want 2: it is never lowered", w.s.Protocol())
	}
	var b bytes.Buffer
	if err := w.s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	again, err := DecodeState(&b)
	if err != nil || again.Protocol() != 2 {
		t.Errorf("after a restart: %v, %v; want protocol 2", again, err)
	}
	if n, _ := again.Topology.Node("c"); n.Protocols != (protocols.ProtocolRange{Oldest: 1, Newest: 3}) {
		t.Errorf("node c speaks %v; want 1-3", n.Protocols)
	}
}

// TestNodesOfOtherTimesAreRefused: what cannot follow the cluster must not join
// it, nor come back to it.
func TestNodesOfOtherTimesAreRefused(t *testing.T) {
	w := newWorld(t)
	w.must(Command{Change: &SetNodeState{Node: "storage", State: topology.NodeLost}})
	w.must(speaking("a", 1, 3))
	w.must(speaking("old", 1, 2))
	w.must(Command{Change: &SetNodeState{Node: "old", State: topology.NodeLost}})
	w.must(finalize(3)) // an evicted node does not count
	w.refuse(speaking("old", 1, 2), fault.Unsupported)
	w.refuse(speaking("new", 4, 5), fault.Unsupported)
	w.must(speaking("new", 3, 4))
	w.refuse(Command{Change: &RegisterNode{Node: "ancient", Name: "ancient"}}, fault.Unsupported)
}

func TestNewClusterUsesTheNewestProtocol(t *testing.T) {
	s, r := NewState().Apply(speaking("a", 2, 3), 1)
	if r.Err != nil || s.Protocol() != 3 || s.PendingUpgrade() != nil {
		t.Errorf("protocol %d with the upgrade %+v, %v; want 3 without one", s.Protocol(), s.PendingUpgrade(), r.Err)
	}
}

// TestNoEpochForAnEvictedNode: one that is evicted between registering
// and its epoch would work, and be counted as gone for ever.
func TestNoEpochForAnEvictedNode(t *testing.T) {
	w := newWorld(t)
	register := Command{Change: &RegisterNode{
		Node:  "a",
		Name:  "a",
		Disks: []topology.DiskFacts{{ID: "d", Tier: "hot", Bytes: 1 << 40}},
	}}
	w.must(register)
	w.must(Command{Change: &SetNodeState{Node: "a", State: topology.NodeLost}})
	w.refuse(openEpoch("a"), fault.Conflict)
	w.must(register)
	w.must(openEpoch("a"))
	if n, _ := w.s.Topology.Node("a"); n.State != topology.NodeUp {
		t.Errorf("node a is %s; want up", n.State)
	}
}
