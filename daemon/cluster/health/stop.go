package health

import (
	"fmt"
	"maps"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// ReportsWithout returns the reports of the nodes that would still serve after a node has stopped.
func ReportsWithout(node string, reports map[string]Report) map[string]Report {
	rest := maps.Clone(reports)
	maps.DeleteFunc(rest, func(id string, r Report) bool { return id == node || r.Unready != "" })
	return rest
}

// CheckStop returns an error unless all rows can be read and written after node n has stopped. after has the facts of
// ReportsWithout.
func CheckStop(n *topology.Node, after Facts) error {
	if n.LockedOut() {
		return nil
	}
	why := after.whyNotServing()
	if why == "" {
		return nil
	}
	return fault.Errorf(fault.Conflict, "node %s must not stop now: %s", n.Name, why).
		WithHint("solve the problems that tarn status lists; with fewer than three nodes, plan an outage")
}

func (f Facts) whyNotServing() string {
	for _, n := range f.Nodes {
		for _, other := range f.unreachedBy(n) {
			if !f.silent(other) {
				return fmt.Sprintf("node %s cannot call %s", n.Name, other.Name)
			}
		}
	}
	switch v := f.votes(); {
	case v.Up <= v.Voters/2:
		return fmt.Sprintf("%d of %d voters would be up, which is no majority", v.Up, v.Voters)
	case f.losesRows():
		return "some rows could not be read without it"
	case f.LacksWritableDisks:
		return "too few disks would accept new rows"
	case len(f.Reports) == 1:
		return "no other node would receive the commits of the only voter"
	}
	return ""
}
