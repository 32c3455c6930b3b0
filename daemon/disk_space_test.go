package daemon

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// TestMustReport checks that a node reports what only it can observe, and does not
// override an operator.
func TestMustReport(t *testing.T) {
	t.Parallel()
	const up = topology.DiskUp
	const suspect = topology.DiskSuspect
	const down = topology.DiskDown
	const draining = topology.DiskDraining
	const lost = topology.DiskLost
	for _, c := range []struct {
		name  string
		known topology.Disk
		is    topology.DiskState
		want  bool
	}{
		{"all is well", topology.Disk{State: up}, up, false},
		{"a first fault", topology.Disk{State: up}, suspect, true},
		{"it was only stalled", topology.Disk{State: suspect}, up, true},
		{"a drained one is well", topology.Disk{State: draining, Drains: true}, up, false},
		{"a drained one has a fault", topology.Disk{State: draining, Drains: true}, suspect, false},
		{"a drained one dies", topology.Disk{State: draining, Drains: true}, down, true},
		{"and would not be drained later", topology.Disk{State: draining}, down, false},
		{"a drained one is back", topology.Disk{State: down, Drains: true}, up, true},
		{"a replaced one dies", topology.Disk{State: draining, ReplacedBy: "x"}, down, true},
		{"a replaced one is back", topology.Disk{State: down, ReplacedBy: "x"}, up, true},
		{"it stayed down and is back", topology.Disk{State: lost, Reason: topology.StayedDown}, up, true},
		{"an operator gave it up", topology.Disk{State: lost, Reason: topology.OperatorSaid}, up, false},
	} {
		if got := mustReport(&c.known, c.is); got != c.want {
			t.Errorf("%s: told: %v; want %v", c.name, got, c.want)
		}
	}
}
