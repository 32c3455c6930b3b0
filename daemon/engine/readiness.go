package engine

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/retry"
)

// DeclareReady gives this node its share of the tables, topics and buckets. Call it after Begin, once the node's ports
// serve. It waits for a leader until ctx ends.
func (e *Engine) DeclareReady(ctx context.Context) error {
	e.isReady.Store(true)
	ready := &catalog.SetReadiness{
		Node:  e.cfg.Replica.Node,
		Epoch: e.Epoch(),
		From:  topology.Starting,
		To:    topology.Ready,
	}
	return e.Catalog.UntilAnswered(ctx, func(ctx context.Context) error {
		return e.Must(ctx, catalog.Command{Change: ready})
	})
}

// stoppingTimeout limits DeclareStopping, because the cluster may have lost its majority.
const stoppingTimeout = 2 * time.Second

// DeclareStopping gives the tables, topics and buckets of this node to the other nodes, and waits for the changes that
// they have forwarded. Call it while the node still serves. If it fails, the leader notices the node's silence.
func (e *Engine) DeclareStopping(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stoppingTimeout)
	defer cancel()

	self := e.cfg.Replica.Node
	successors := e.Catalog.View().Topology.Owners(func(n *topology.Node) bool { return n.ID != self })
	if len(successors) > 0 && e.hasMajority() {
		stopping := &catalog.SetReadiness{Node: self, Epoch: e.Epoch(), To: topology.Stopping}
		if err := e.Must(ctx, catalog.Command{Change: stopping}); err != nil {
			e.cfg.Logger.Info("the stop could not be announced to the other nodes", "error", err)
		}
	}

	e.isReady.Store(false)
	for e.receiving.Load() > 0 {
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
	}
}

// declareDiverged records in the catalog why this node stops, so that the status of the other nodes shows it.
func (e *Engine) declareDiverged(ctx context.Context, reason error) {
	ctx, cancel := context.WithTimeout(ctx, stoppingTimeout)
	defer cancel()

	diverged := &catalog.SetReadiness{Node: e.cfg.Replica.Node, Epoch: e.Epoch(), To: topology.Diverged}
	if err := e.Must(ctx, catalog.Command{Change: diverged}); err != nil {
		e.cfg.Logger.Warn("the divergence could not be announced to the other nodes", "error", err)
	}
	e.cfg.Diverged(reason)
}

// hasMajority reports whether most voters are running, as far as the catalog shows.
func (e *Engine) hasMajority() bool {
	var voters, running int
	for _, server := range e.Catalog.Servers() {
		if !server.Voter {
			continue
		}
		voters++
		if n, ok := e.Catalog.View().Topology.Node(server.Node); ok && !n.IsAway() {
			running++
		}
	}
	return running > voters/2
}
