package api

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// reclaimTimeout limits the wait for a node that deletes its files.
const reclaimTimeout = 10 * time.Minute

// retention describes old table versions, and expires them early.
type retention struct {
	engine *engine.Engine
	self   string       // node UUID
	peers  *peer.Client // nil without a cluster
}

func (s *retention) register(h handlers) {
	handle(h, wire.ActionOldVersions, s.oldVersions)
	handle(h, wire.ActionExpire, s.expire)
}

func (s *retention) oldVersions(ctx context.Context, req wire.GetTable) (list wire.OldVersionsList, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	if req.Name == "" {
		for _, t := range access.Tables(ctx, view) {
			list.Tables = append(list.Tables, view.OldVersions(t.ID))
		}
		return list, nil
	}

	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Read)
	if err != nil {
		return list, err
	}
	return wire.OldVersionsList{Tables: []wire.OldVersions{view.OldVersions(t.ID)}}, nil
}

// expire drops old versions and dropped tables, and makes all nodes remove their files.
func (s *retention) expire(ctx context.Context, req wire.Expire) (done wire.Expired, _ error) {
	if req.All == (req.Table != "") || req.OlderThan < 0 {
		return done, fault.Errorf(fault.InvalidArgument, "expiry requires either one table or all tables, and a non-negative age").WithHint("tarn table expire --help")
	}
	before, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}

	// A query that begins after the nodes have listed theirs reads a version that was current at early.Before, or a later one.
	early := &catalog.ExpireEarly{Table: req.Table, Before: before.Time(), InUse: s.running(ctx, before)}
	if limit := s.engine.Catalog.Now().Add(-req.OlderThan); req.OlderThan > 0 && limit.Before(early.Before) {
		early.Before = limit
	}
	r, err := propose(ctx, s.engine.Catalog, catalog.Command{Change: early})
	if err != nil {
		return done, err
	}

	done = countExpired(ctx, before, s.engine.Catalog.View(), req.Table)
	since := r.Index
	if req.All && req.OlderThan == 0 {
		since = 0
	}
	done.Bytes, done.Unreached = s.reclaim(ctx, before, since)
	return done, nil
}

// countExpired compares the catalog states around an expiry of the named table, or of all tables.
func countExpired(ctx context.Context, before, after *catalog.State, name string) (done wire.Expired) {
	for _, t := range access.Tables(ctx, before) {
		had, _ := before.History(t.Name)
		has, err := after.History(t.Name)
		if err != nil || name != "" && name != t.Name {
			continue
		}
		kept := sort.Search(len(has), func(i int) bool { return has[i].Version >= t.Version })
		done.Kept += kept
		done.Versions += len(had) - 1 - kept
	}
	done.Dropped = max(0, len(access.Dropped(ctx, before))-len(access.Dropped(ctx, after)))
	return done
}

// running returns the table versions that are being read now, on the nodes that answer.
func (s *retention) running(ctx context.Context, view *catalog.State) []catalog.TableVersion {
	answers, _ := askAll(view, func(node string) ([]catalog.TableVersion, error) {
		if node == s.self {
			return s.engine.InUse.Running(), nil
		}
		return s.peers.Running(ctx, node)
	})
	return slices.Concat(answers...)
}

// reclaim runs engine.Engine.Reclaim on all nodes.
func (s *retention) reclaim(ctx context.Context, view *catalog.State, since uint64) (freed int64, unreached []string) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	answers, unreached := askAll(view, func(node string) (int64, error) {
		if node == s.self {
			return s.engine.Reclaim(ctx, since)
		}
		return s.peers.Reclaim(ctx, node, since)
	})
	for _, bytes := range answers {
		freed += bytes
	}
	return freed, unreached
}

// askAll calls ask concurrently for the nodes that are up. failed has the names of the nodes that are down or return an error.
func askAll[T any](view *catalog.State, ask func(node string) (T, error)) (answers []T, failed []string) {
	nodes := view.Topology.Nodes()
	answers = make([]T, len(nodes))
	errs := make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		if n.State == catalog.NodeUp {
			calls.Go(func() { answers[i], errs[i] = ask(n.ID) })
		}
	}
	calls.Wait()

	for i, n := range nodes {
		if errs[i] != nil || n.State == catalog.NodeDown {
			failed = append(failed, n.Name)
		}
	}
	return answers, failed
}
