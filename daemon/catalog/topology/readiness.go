package topology

// Unreadiness is the reason why a node owns no tables, topics, consumer groups or buckets. A change of owner moves no
// data, so it need not wait until the node is down. See docs/internals/cluster.md#readiness.
type Unreadiness string

// A node itself ends Starting, and begins Stopping and Diverged. The leader makes the other changes.
const (
	Ready    Unreadiness = ""
	Starting Unreadiness = "starting" // from its join or its new epoch until its ports serve
	Stopping Unreadiness = "stopping" // from the beginning of a planned stop until its next epoch
	Silent   Unreadiness = "silent"   // it does not answer the leader's pings, or does not call the leader
	LogFull  Unreadiness = "full"     // it serves, but refuses rows because its Raft log lacks space
	Diverged Unreadiness = "diverged" // it has stopped because of its catalog's hash; until its next epoch
)

// IsReady reports whether the node serves clients and accepts rows.
func (n *Node) IsReady() bool { return n.State == NodeUp && n.Unready == Ready }

// IsAway reports whether a call to the node would probably fail.
func (n *Node) IsAway() bool {
	return n.State != NodeUp || n.Unready == Stopping || n.Unready == Silent || n.Unready == Diverged
}

// Owners returns the ready nodes among the eligible nodes, ordered by id. If there are none, it returns those whose log
// is full, so that a full lake can be read and emptied. If isEligible is nil, all nodes are eligible.
func (top *Topology) Owners(isEligible func(*Node) bool) []*Node {
	var ready, full []*Node
	for _, n := range top.Nodes() {
		switch {
		case isEligible != nil && !isEligible(n):
		case n.IsReady():
			ready = append(ready, n)
		case n.State == NodeUp && n.Unready == LogFull:
			full = append(full, n)
		}
	}
	if len(ready) == 0 {
		return full
	}
	return ready
}

// SetUnready changes Node.Unready. It ignores an unknown node.
func (top Topology) SetUnready(node string, why Unreadiness) Topology {
	if n, ok := top.nodes.Get(node); ok {
		top.editNode(n).Unready = why
	}
	return top
}
