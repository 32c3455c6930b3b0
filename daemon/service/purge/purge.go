package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/retry"
)

// Config has the dependencies of a Service.
type Config struct {
	Engine        *engine.Engine
	Cluster, Node string // UUIDs
	Places        vaultcopy.Places
	TempDir       string // for a segment on its way to a vault; "": the system's

	// Rebuild replaces all rows of a materialized view.
	Rebuild func(context.Context, *catalog.Snapshot) error

	// SaveReads writes the node's partition read counts to their file.
	SaveReads func() error

	RemoveOldCatalogs func() error // deletes the catalogs that recoveries have replaced
}

// Service starts purges, and runs this node's part of them. It is safe for concurrent use.
type Service struct {
	Config
	wake    job.Signal
	runs    map[int64]*run // belongs to the job "purge"
	failing sync.Map       // since when each failingStep has failed
	erased  sync.Map       // a set of erasedVault

	erasedBefore uint64 // the Raft log has nothing before this index; belongs to the job "purge"
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{Config: cfg, wake: job.NewSignal(), runs: map[int64]*run{}}
}

// run is this process's progress with a purge.
type run struct {
	found     found
	problems  map[foundKey][]string      // see inspection.problems
	index     uint64                     // the Purge.Index to which the following fields apply
	since     time.Time                  // when this node first saw that index
	leftovers map[string]map[string]bool // by disk or node; see run.awaitRemoval
}

// Begin handles wire.ActionPurge.
func (s *Service) Begin(ctx context.Context, req wire.Purge) (wire.PurgeReceipt, error) {
	view, e, err := s.erasure(ctx, req)
	if err == nil {
		e.Orphans = s.orphans(ctx, view, &purges.Purge{Erasure: e}, found{})
		err = s.Engine.Must(ctx, catalog.Command{Statement: "purge " + e.UID, Change: &catalog.BeginPurge{Erasure: e}})
	}
	if err != nil {
		return wire.PurgeReceipt{}, err
	}
	s.wake.Send()
	view = s.Engine.Catalog.View()
	return catalog.ReceiptOf(view,
		view.Purges()[slices.IndexFunc(view.Purges(), func(p *purges.Purge) bool { return p.UID == e.UID })],
	), nil
}

// Count handles wire.ActionCountPurge.
func (s *Service) Count(ctx context.Context, req wire.Purge) (wire.PurgeReceipt, error) {
	view, e, err := s.erasure(ctx, req)
	if err != nil {
		return wire.PurgeReceipt{}, err
	}
	defer s.Engine.InUse.Keep(view)()
	p := &purges.Purge{Erasure: e}
	known := found{}
	dirty, err := s.search(ctx, view, p, known)
	r := wire.PurgeReceipt{
		Table:     e.Table,
		Column:    e.Column,
		Values:    len(e.Hashes) / purges.HashBytes,
		State:     wire.PurgeDryRun,
		Requested: e.Time,
		Exempt:    e.Exemptions(),
		Orphans:   s.orphans(ctx, view, p, known),
	}
	r.Stripes = len(dirty.stripes)
	r.Steps = dirty.steps
	return r, err
}

// Receipts handles wire.ActionReceipts.
func (s *Service) Receipts(ctx context.Context, _ wire.None) (list wire.PurgeReceiptList, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	for _, p := range view.Purges() {
		list.Receipts = append(list.Receipts, catalog.ReceiptOf(view, p))
	}
	list.Restored = view.RestoredReceipts
	return list, nil
}

// Jobs returns the background jobs of a node. Vaults have their own job, because a vault may hang.
func (s *Service) Jobs() []job.Job {
	return []job.Job{
		{
			Name:    "purge",
			IsHeavy: true,
			Pause:   s.pause,
			Wake:    s.wake,
			Retry:   retry.Policy{Delay: 200 * time.Millisecond, MaxDelay: 5 * time.Second},
			Run:     s.runSteps,
		},
		{
			Name:    "purge-vaults",
			IsHeavy: true,
			Pause:   s.pause,
			Retry:   retry.Policy{Delay: time.Second, MaxDelay: 30 * time.Second},
			Run:     s.each(s.stepVaults),
		},
	}
}

func (s *Service) pause() time.Duration {
	view := s.Engine.Catalog.View()
	if slices.ContainsFunc(view.Purges(), func(p *purges.Purge) bool {
		return isUnfinished(p) && catalog.ReceiptOf(view, p).State == wire.PurgeRunning
	}) {
		return 100 * time.Millisecond
	}
	return 2 * time.Second
}

func isUnfinished(p *purges.Purge) bool {
	return p.Stage < purges.Cleaning || (!p.IsComplete() && p.Stage != purges.Refused) ||
		(p.Stage == purges.Cleaning &&
			p.HasOpen(purges.NodeStep, purges.DiskStep, purges.BackupsStep, purges.VolumesStep))
}

// each returns a function that takes a step of each unfinished purge. A conflict is no failure, because the next run
// sees the change.
func (s *Service) each(step func(context.Context, *purges.Purge) error) func(context.Context) error {
	return func(ctx context.Context) (errs error) {
		for _, p := range s.Engine.Catalog.View().Purges() {
			if !isUnfinished(p) {
				continue
			}
			if err := step(ctx, p); err != nil && !fault.IsCode(err, fault.Conflict) {
				errs = errors.Join(errs, fmt.Errorf("purge %d: %w", p.ID, err))
			}
		}
		return errs
	}
}

// runSteps takes a step of each purge. Then it ends a turn that a failure or a late commit has left to this node.
func (s *Service) runSteps(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.endLogErasure(ctx)) }()
	view := s.Engine.Catalog.View()
	for _, p := range view.Purges() {
		if !isUnfinished(p) {
			delete(s.runs, p.ID)
		}
		if p.Stage == purges.Cleaning && s.Engine.Catalog.Leads() {
			err = errors.Join(err, s.endExpiredPast(ctx, view, p))
		}
	}
	return errors.Join(err, s.each(s.step)(ctx))
}

// step does the next part of a purge that concerns the cluster's disks.
func (s *Service) step(ctx context.Context, p *purges.Purge) error {
	r := cmp.Or(s.runs[p.ID], &run{found: found{}, problems: map[foundKey][]string{}})
	if r.index != p.Index {
		r.index = p.Index
		r.since = time.Now()
		r.leftovers = map[string]map[string]bool{}
	}
	s.runs[p.ID] = r

	var err error
	switch p.Stage {
	case purges.Draining:
		err = s.drain(ctx, p, r)
	case purges.Cleaning:
		clear(r.found)
		clear(r.problems)
		return s.clean(ctx, p, r)
	}
	if err != nil || !s.Engine.Catalog.Leads() {
		return err
	}
	return s.lead(ctx, p, r)
}

type failingStep struct {
	purge int64
	kind  purges.StepKind
	id    string
}

// patience is how long a step may fail before the receipt shows its error.
const patience = 15 * time.Second

// note records the outcome of a step, and returns failure.
func (s *Service) note(ctx context.Context, p *purges.Purge, kind purges.StepKind, id string, failure error) error {
	key := failingStep{p.ID, kind, id}
	c := &catalog.NotePurge{ID: p.ID, Index: p.Index, Kind: kind, Step: id, IsHeld: fault.IsCode(failure, fault.Held)}
	if failure == nil {
		s.failing.Delete(key)
		return s.Engine.Must(ctx, catalog.Command{Change: c})
	}

	since, _ := s.failing.LoadOrStore(key, time.Now())
	c.Problem = problemOf(failure)
	isLasting := c.IsHeld || time.Since(since.(time.Time)) >= patience
	if !isLasting || c.Problem == p.Problem(kind, id) || ctx.Err() != nil {
		return failure
	}
	return cmp.Or(s.Engine.Must(ctx, catalog.Command{Change: c}), failure)
}

func problemOf(err error) string {
	e := fault.FromError(err)
	if e.Hint == "" {
		return fmt.Sprintf("%.500s", e.Message)
	}
	return fmt.Sprintf("%.500s; %s", e.Message, e.Hint)
}
