package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/span"
)

// maxMaintenance limits a maintenance window, because the node's shards are not rebuilt during it.
const maxMaintenance = 7 * 24 * time.Hour

// SetMaintenance starts a maintenance window of a node, or ends it if the period is 0.
func (top Topology) SetMaintenance(node string, period time.Duration, now time.Time) (Topology, error) {
	n, err := top.ExistingNode(node)
	switch {
	case err != nil:
		return top, err
	case period < 0 || period > maxMaintenance:
		return top, fault.Errorf(fault.InvalidArgument, "maintenance cannot last %s; the limit is %s",
			span.Text(period), span.Text(maxMaintenance)).
			WithHint("for a longer absence: tarn node drain %s", n.Name)
	case period > 0 && n.State == NodeLost:
		return top, fault.Errorf(fault.Conflict, "node %q was already evicted", n.Name).WithHint("tarn status")
	}

	next := top.editNode(n)
	next.MaintenanceUntil = time.Time{}
	if period > 0 {
		next.MaintenanceUntil = now.Add(period)
	}
	return top, nil
}

// InMaintenance reports whether the automatic eviction of the node and its disks is suspended at a time.
func (n *Node) InMaintenance(now time.Time) bool { return now.Before(n.MaintenanceUntil) }

// SetLogErasure begins or ends a node's turn to erase its Raft log.
func (top Topology) SetLogErasure(node string, isRunning bool) (Topology, error) {
	n, err := top.ExistingNode(node)
	if err != nil {
		return top, err
	}
	if err := top.CheckLogErasure(node); err != nil && isRunning {
		return top, err
	}
	top.editNode(n).ErasesLog = isRunning
	return top, nil
}

// CheckLogErasure returns fault.Conflict if another node that is up is erasing its Raft log.
func (top *Topology) CheckLogErasure(node string) error {
	for _, other := range top.Nodes() {
		if other.ID != node && other.ErasesLog && other.State == NodeUp {
			return fault.Errorf(fault.Conflict, "node %s is erasing its Raft log", other.Name)
		}
	}
	return nil
}

// UpgradeBlockers says which nodes keep the cluster from using a protocol. A node that is down or stopping
// does, because an operator may be rolling it back.
func (top *Topology) UpgradeBlockers(to protocols.Protocol) (blockers []string) {
	for _, n := range top.Nodes() {
		switch {
		case n.State == NodeLost:
		case n.Protocols.Known().Newest < to:
			blockers = append(blockers, fmt.Sprintf("node %s runs %s", n.Name, n.Version))
		case n.State != NodeUp:
			blockers = append(blockers, fmt.Sprintf("node %s is %s", n.Name, n.State))
		case n.Unready == Stopping:
			blockers = append(blockers, fmt.Sprintf("node %s is stopping", n.Name))
		}
	}
	slices.Sort(blockers)
	return blockers
}
