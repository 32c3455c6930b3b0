package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit/bank"
	"github.com/tarnlake/tarn/tiering"
)

// checkpoint has each node write a checkpoint of the newest state.
func (c *cluster) checkpoint() (err error) {
	for _, l := range c.serving() {
		_, failed := l.catalog().Read(c.ctx)
		err = errors.Join(err, failed, l.eng.Load().Checkpoints.Save())
	}
	return err
}

// recoverImages recovers the bank now and then from copies of all disks, as a power failure would leave them (I24). The
// cluster goes on.
func (b *bankWork) recoverImages(rng *rand.Rand) {
	for ; !b.ended() && !b.c.check.failed(); pause(rng, 20*time.Second) {
		state, err := b.c.recoverImage(rng)
		if err != nil {
			b.c.check.fail("I24", "recovering from the disks: %v", err)
			return
		}
		b.verify("I24", bank.Read{Source: "recoveries", From: b.opened, To: time.Now(), State: state})
	}
}

// recoverImage takes the steps of "tarn recover --from-disks", and reads the bank. It takes no file out of the trash,
// because the newest checkpoint must not need any.
func (c *cluster) recoverImage(rng *rand.Rand) (state bank.State, err error) {
	disks, err := c.crashImage(rng)
	if err != nil {
		return state, err
	}
	keys, err := c.keysOn(disks)
	if err != nil {
		return state, err
	}
	base, damage := recovery.NewestOf(keys, disks)
	if base == nil {
		return state, fmt.Errorf("no disk has an intact checkpoint: %v", damage)
	}

	g := &recovery.Gatherer{Keys: keys, Report: func(recovery.Problem) {}} // reads will fail if it matters
	for _, m := range disks {
		if err := g.Add(m); err != nil {
			return state, err
		}
	}
	later, err := g.Later(c.ctx, base)
	if err != nil {
		return state, err
	}

	view := base.Recovered(c.nodes[0].id, "recovery", time.Now(), g.LastEpoch()).WithLaterRows(later)
	store := shards.NewStore(disks...)
	store.Keys = keys
	readers := engine.NewReaders(
		store, func() *catalog.State { return view }, func(topology.ShardAt, error) {}, format.NewCache(64<<20),
	)
	return c.stateOf(c.ctx, readers, view, "")
}

// crashImage mounts copies of all disks, taken at one instant.
func (c *cluster) crashImage(rng *rand.Rand) (disks []*tiering.Disk, err error) {
	synctest.Wait() // no other goroutine runs until this one blocks
	for _, n := range c.nodes {
		for _, d := range n.drives {
			m, err := tiering.Mount(d.fs.Load().Image(rng), mountAt, c.id)
			if err != nil {
				return nil, err
			}
			disks = append(disks, m)
		}
	}
	return disks, nil
}
