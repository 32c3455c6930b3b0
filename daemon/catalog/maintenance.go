package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/span"
)

func init() { register(&SetMaintenance{}) }

// maxMaintenance limits a maintenance window, because the node's shards are not rebuilt during it.
const maxMaintenance = 7 * 24 * time.Hour

// SetMaintenance suspends the automatic eviction of a node and its disks. The window outlasts restarts of the node.
type SetMaintenance struct {
	Node string        `json:"node"`
	For  time.Duration `json:"for,omitempty"` // the window starts with the command; 0 ends the maintenance
}

func (*SetMaintenance) kind() changeKind {
	return changeKind{"set_maintenance", onFollower | onFullDisk}
}

func (c *SetMaintenance) audit(before *State, _ Result) audit.Entry {
	detail := "end"
	if c.For > 0 {
		detail = "for " + span.Text(c.For)
	}
	return audit.Entry{Change: "node maintenance", Object: before.Topology.nodeName(c.Node), Detail: detail}
}

func (c *SetMaintenance) apply(s *State) (Result, error) {
	n, ok := s.Topology.nodes.Get(c.Node)
	switch {
	case !ok:
		return Result{}, noSuchNode(c.Node)
	case c.For < 0 || c.For > maxMaintenance:
		return Result{}, fault.Errorf(fault.InvalidArgument, "maintenance cannot last %s; the limit is %s",
			span.Text(c.For), span.Text(maxMaintenance)).
			WithHint("for a longer absence: tarn node drain %s", n.Name)
	case c.For > 0 && n.State == NodeLost:
		return Result{}, fault.Errorf(fault.Conflict, "node %q was already evicted", n.Name).WithHint("tarn status")
	}

	next := *n
	next.MaintenanceUntil = time.Time{}
	if c.For > 0 {
		next.MaintenanceUntil = s.time.Add(c.For)
	}
	collections.Edit(&s.Topology.nodes).Set(n.ID, &next)
	return Result{}, nil
}

// InMaintenance reports whether the automatic eviction of the node and its disks is suspended at a time.
func (n *Node) InMaintenance(now time.Time) bool { return now.Before(n.MaintenanceUntil) }
