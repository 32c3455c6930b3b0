package health

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// secondCopy returns a problem if the only voter cannot copy its commits to another node, or to a second device.
func (f Facts) secondCopy() (all []wire.Problem) {
	for _, n := range f.Nodes {
		r := f.Reports[n.ID]
		isSecondNode := func(other *topology.Node) bool { return other != n && other.State != topology.NodeLost }
		p := wire.Problem{Code: CommitsAtRisk, Level: wire.LevelWarning, Node: n.Name}
		switch {
		case r.LacksSecondNode:
			p.Text = fmt.Sprintf("no other node receives the commits of node %s, the only voter: "+
				"new commits, such as drops and revocations, would be lost with it", n.Name)
			p.Next = "start or reconnect the other node; if it is gone for good: tarn node evict NODE"
		case r.LacksSecondDevice && !slices.ContainsFunc(f.Nodes, isSecondNode):
			p.Level = wire.LevelDanger
			p.Text = fmt.Sprintf("no second device accepts the commits of node %s: writes are refused, "+
				"and new drops and revocations would be lost with its --dir", n.Name)
			p.Next = "free space on its disks, or repair, replace or evict those that have failed: tarn disk list"
		default:
			continue
		}
		all = append(all, p)
	}
	return all
}
