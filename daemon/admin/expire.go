package admin

import (
	"context"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/contain"
)

// reclaimTimeout limits the wait for a node that deletes its files.
const reclaimTimeout = 10 * time.Minute

// retention describes old table versions, and expires them early.
type retention struct {
	engine *engine.Engine
	self   string       // node UUID
	peers  *peer.Client // nil without a cluster
}

func (s *retention) register(h action.Handlers) {
	action.Handle(h, wire.ActionOldVersions, s.oldVersions)
	action.Handle(h, wire.ActionExpire, s.expire)
}

func (s *retention) oldVersions(ctx context.Context, req wire.GetTable) (list wire.OldVersionsList, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	if req.Name == "" {
		for _, t := range access.Tables(ctx, view, access.Read) {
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
		return done, fault.Errorf(fault.InvalidArgument,
			"expiry requires either one table or all tables, and a non-negative age").
			WithHint("tarn table expire --help")
	}
	before, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}

	if err := s.engine.CheckNoLeap(); err != nil && req.OlderThan > 0 {
		return done, err
	}
	inUse, err := s.running(ctx, before)
	if err != nil {
		return done, err
	}

	// A query that begins after the nodes have listed their queries reads a version that was current at early.Before,
	// or a later version.
	early := &catalog.ExpireEarly{Table: req.Table, Before: before.Time(), InUse: inUse, Force: req.Force}
	if limit := s.engine.Catalog.Now().Add(-req.OlderThan); req.OlderThan > 0 && limit.Before(early.Before) {
		early.Before = limit
	}
	r, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: early})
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
	covers, err := (&catalog.ExpireEarly{Table: name}).Selection(before)
	if err != nil {
		return done // the table was created concurrently
	}
	for _, t := range access.Tables(ctx, before, access.Read) {
		had, _ := before.History(t.Name)
		has, err := after.History(t.Name)
		if err != nil || !covers(t) {
			continue
		}
		kept := sort.Search(len(has), func(i int) bool { return has[i].Version >= t.Version })
		done.Kept += kept
		done.Versions += len(had) - 1 - kept
		for _, l := range after.Leases {
			if l.KeepsOldVersions(after, t.ID) && !slices.Contains(done.Leases, l.ID) {
				done.Leases = append(done.Leases, l.ID)
			}
		}
		for _, p := range after.TableStore.Positions(t.ID) {
			switch {
			case p.Lost && !before.TableStore.Position(t.ID, p.Name).Lost:
				done.LostPositions = append(done.LostPositions, t.Name+"/"+p.Name)
			case !p.Lost && p.Retain != 0 && p.Retain < int64(t.Version):
				done.Positions = append(done.Positions, t.Name+"/"+p.Name)
			}
		}
	}
	done.Dropped = max(0, len(access.Dropped(ctx, before))-len(access.Dropped(ctx, after)))
	return done
}

// running returns the table versions that are being read now. It fails unless every node that is up lists them.
func (s *retention) running(ctx context.Context, view *catalog.State) ([]catalog.TableVersion, error) {
	answers, failed, _ := askAll(view, func(node string) ([]catalog.TableVersion, error) {
		if node == s.self {
			return s.engine.InUse.Running(), nil
		}
		return s.peers.Running(ctx, node)
	})
	if len(failed) > 0 {
		return nil, fault.Errorf(fault.Unavailable,
			"no version was expired: these nodes did not list their running queries: %s", strings.Join(failed, ", ")).
			WithHint("retry when tarn node list shows them as reachable or down")
	}
	return slices.Concat(answers...), nil
}

// reclaim runs engine.Engine.Reclaim on all nodes.
func (s *retention) reclaim(ctx context.Context, view *catalog.State, since uint64) (freed int64, unreached []string) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	answers, failed, down := askAll(view, func(node string) (int64, error) {
		if node == s.self {
			return s.engine.Reclaim(ctx, since)
		}
		return s.peers.Reclaim(ctx, node, since)
	})
	for _, bytes := range answers {
		freed += bytes
	}
	return freed, append(failed, down...)
}

// askAll calls ask concurrently for the nodes that are up. It also returns the names of the nodes that fail, and that
// are down.
func askAll[T any](view *catalog.State, ask func(node string) (T, error)) (answers []T, failed, down []string) {
	nodes := view.Topology.Nodes()
	answers = make([]T, len(nodes))
	errs := make([]error, len(nodes))
	var calls contain.WaitGroup
	for i, n := range nodes {
		if n.State == topology.NodeUp {
			calls.Go(func() { answers[i], errs[i] = ask(n.ID) })
		}
	}
	calls.Wait()

	for i, n := range nodes {
		switch {
		case errs[i] != nil:
			failed = append(failed, n.Name)
		case n.State == topology.NodeDown:
			down = append(down, n.Name)
		}
	}
	return answers, failed, down
}
