package growth

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"

	"github.com/tarnlake/tarn/bench/synthetic"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/sql"
)

var entryOperations = []operation{{"plan of a point query", readPause, planPointQuery}, idle}

// planPointQuery finds the segment of a random key. LIMIT 0 keeps the node from opening its file, which does not exist.
func planPointQuery(ctx context.Context, l *lake) error {
	q, err := sql.Parse(fmt.Sprintf("SELECT * FROM big WHERE id = %d LIMIT 0", rand.IntN(l.size*synthetic.SegmentRows)))
	if err != nil {
		return err
	}
	plan, err := l.Client.Explain(ctx, q)
	if left := plan.Segments - plan.PrunedZone; err == nil && left != 1 {
		return fmt.Errorf("the plan has %d segments; want 1", left)
	}
	return err
}

// fillEntries gives a stopped node a catalog with made-up segments. They are on the disks of made-up nodes, because the
// node would report missing files on its own disks.
func fillEntries(dir string, size int) error {
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	own, err := replica.Inspect(nil, nodedir.RaftDir(dir))
	if err != nil {
		return err
	}
	id, err := nodedir.LoadIdentity(dir, "")
	if err != nil {
		return err
	}
	made := synthetic.New(own.State, 12, 24)
	groups, err := placeGroups(made)
	if err != nil {
		return err
	}

	store := manifest.Offline(nil, manifest.In(nodedir.Absolute(dir, id.Disks[0].Path)))
	for made.CreateTable(10); made.Segments < size && made.Err == nil; {
		made.Commit(100, groups)
		made.State = made.State.Spill(store, catalog.SpillAfter)
		for _, err := range store.Save(nil) {
			return err
		}
	}
	_, err = replica.Rebuild(
		replica.Config{Dir: nodedir.RaftDir(dir), Node: own.Node, Cluster: own.Cluster}, made.State, own.Term+1,
	)
	return errors.Join(made.Err, err)
}

// placeGroups creates the placement groups that the leader would create, and returns the groups with parity.
func placeGroups(made *synthetic.Lake) ([]topology.Group, error) {
	for made.Err == nil {
		plan, err := repair.PlanPlacement(made.State, 1<<20, nil)
		if err != nil || len(plan) == 0 {
			return slices.DeleteFunc(
				made.State.Topology.Groups(), func(g topology.Group) bool { return g.Scheme.Copies() },
			), err
		}
		for _, cmd := range plan {
			made.Apply(cmd.Change)
		}
	}
	return nil, made.Err
}
