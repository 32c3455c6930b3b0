package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on nodes.
var (
	ActionNodes     = declare[None, NodeList]("tarn.node.list", credential.Reader, retry, "list nodes")
	ActionDrainNode = declare[NodeName, None]("tarn.node.drain", credential.Admin, once,
		"move the shards of a node to other nodes")
	ActionEvictNode = declare[NodeName, None]("tarn.node.evict", credential.Admin, once,
		"evict a node that will not return")
	ActionRemoveNode = declare[NodeName, None]("tarn.node.remove", credential.Admin, once,
		"remove an empty node from the cluster")
	ActionReplaceNode = declare[ReplaceNode, None]("tarn.node.replace", credential.Admin, once, "replace a node")
	ActionMaintenance = declare[SetMaintenance, Maintenance]("tarn.node.maintenance", credential.Admin, retry,
		"suspend or resume the eviction of a node")
	ActionOKToStop = declare[NodeName, None]("tarn.node.ok_to_stop", credential.Reader, retry,
		"check that a node may be stopped")
)

// NodeList lists the nodes of the cluster.
type NodeList struct {
	Nodes []Node `json:"nodes"`
}

// Node is a node of the cluster.
type Node struct {
	ID        string    `json:"id"`   // UUID
	Name      string    `json:"name"` // for people
	Address   string    `json:"address"`
	Zone      string    `json:"zone,omitempty"`
	Version   string    `json:"version"`
	Protocols string    `json:"protocols"`        // protocol range, such as 1-2
	State     string    `json:"state"`            // up, down or lost
	Reason    string    `json:"reason,omitempty"` // of the state
	Since     time.Time `json:"since,omitzero"`   // of the state
	Vote      string    `json:"vote,omitempty"`   // role in Raft: leader, voter or learner; empty: none
	Gossip    string    `json:"gossip,omitempty"` // state in gossip
	Held      string    `json:"held,omitempty"`   // why it is not marked as down although it seems to be
	Disks     int       `json:"disks"`

	MaintenanceUntil time.Time `json:"maintenance_until,omitzero"` // zero: not in maintenance
}

// NodeName identifies a node by its name or its id, which may be abbreviated.
type NodeName struct {
	Node  string `json:"node"`
	Force bool   `json:"force,omitempty"` // proceed even if rows are lost
}

// ReplaceNode moves the shards of a node to another node, or rebuilds them there if the old node has failed.
type ReplaceNode struct {
	Node string `json:"node"` // name or id of the old node
	By   string `json:"by"`   // name or id of the new node
}

// SetMaintenance suspends the automatic eviction of a node and its disks, or resumes it.
type SetMaintenance struct {
	Node string        `json:"node"`          // name or id
	For  time.Duration `json:"for,omitempty"` // from now, at most 7 days; 0: end the maintenance
}

// Maintenance is the time window in which a node and its disks are not evicted automatically.
type Maintenance struct {
	Node  string    `json:"node"`           // its name
	Until time.Time `json:"until,omitzero"` // zero: the maintenance has ended
}
