package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
)

// coordinator runs a restore, or a step of a second site, for one call. It works in rounds:
//
//	plan ─▶ compare the backup with the staged tables ─┬─ they differ ─▶ check the space, stage, copy ─▶ next round
//	                                                   └─ they match ──▶ publish
//
// A round depends only on the catalog and the backup. So the same code begins a restore, continues it after any
// failure, and verifies it, and what is published was planned a moment ago.
type coordinator struct {
	engine  *engine.Engine
	vault   *vault.Vault
	meter   *progress.Meter
	plan    func(*catalog.State) (*plan, error)
	restore catalog.Restore

	hasBegun  bool
	copyCount int // of the rounds that have copied all that they found missing

	mu        sync.Mutex // guards the fields below while batches run
	readBytes int64
	stalledAt time.Time      // the first failure since the last batch; zero: none
	failures  map[string]int // the consecutive failures of each other node
}

const (
	// maxStall is how long a coordinator retries without any progress. It outlasts an election and a restart.
	maxStall = 2 * time.Minute

	// maxCopyCount ends a restore whose staged tables are dropped as fast as it fills them.
	maxCopyCount = 20

	// maxWorkerFailures is the number of consecutive failures after which a node gets no more batches.
	maxWorkerFailures = 3

	// groupTimeout limits the wait for the leader to create the placement groups of a new scheme.
	groupTimeout = 30 * time.Second

	// thawFor is the time that the operator has to repeat a restore from an archive storage class.
	thawFor = 7 * 24 * time.Hour
)

var roundBackoff = retry.Policy{Delay: 100 * time.Millisecond, MaxDelay: 5 * time.Second}

var errTakenOver = fault.Errorf(fault.Conflict,
	"the restore was abandoned, ended by a purge or a promotion, or taken over by another command").
	WithHint("tarn backup progress; then repeat the command if necessary")

// temporaryError is the error of a round that the next round may not have.
type temporaryError struct{ error }

func (e temporaryError) Unwrap() error { return e.error }

// run returns the plan that it has published. After an error other than an unknown outcome, no client sees a change.
func (c *coordinator) run(ctx context.Context) (*plan, error) {
	c.restore.Run = rand.Text()
	c.failures = map[string]int{}
	for failures := 0; ; {
		c.restore.Round++
		published, err := c.round(ctx)
		if published != nil {
			return published, nil
		}
		if err == nil {
			continue
		}

		if c.stalledAt.IsZero() {
			c.stalledAt = time.Now()
			failures = 0
		}
		failures++
		_, isTemporary := errors.AsType[temporaryError](err)
		if !isTemporary || time.Since(c.stalledAt) > maxStall ||
			retry.Sleep(ctx, roundBackoff.Backoff(failures)) != nil {
			return nil, c.fail(ctx, err)
		}
		c.engine.Ingester().Logger.Warn("a restore continues after an error", "backup", c.restore.Backup, "error", err)
	}
}

// round returns the published plan, or nil if another round must follow.
func (c *coordinator) round(ctx context.Context) (*plan, error) {
	view, err := c.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, c.classify(err)
	}
	known := view.TableStore.RestoreOf(c.restore.Table)
	if c.hasBegun && (known == nil || known.Run != c.restore.Run) {
		return nil, errTakenOver
	}
	p, err := c.plan(view)
	if err != nil {
		return nil, err
	}
	if err := p.check(c.restore.Confirm); err != nil {
		return nil, err
	}

	isStaged := c.restore.Continues(known) && p.findStaged(view, c.restore.Table)
	pl := newPlacer(view)
	work, err := pl.estimate(ctx, p)
	if err != nil {
		return nil, err
	}
	if !isStaged || work.tasks > 0 {
		return nil, c.classify(c.copyMissing(ctx, p, pl, work))
	}

	p.complete(c.engine.Ingester().Cluster)
	if err := c.stage(ctx, p, work); err != nil {
		return nil, c.classify(err)
	}
	p.command.Attempt = c.restore.Attempt()
	p.command.Revision = known.Revision
	switch err := p.publish(ctx, c.engine); {
	case errors.Is(err, catalog.ErrRestoreChanged):
		return nil, temporaryError{err}
	case err != nil:
		return nil, err
	}
	return p, nil
}

// classify marks the errors that a concurrent command or the failure of another node can cause.
func (c *coordinator) classify(err error) error {
	if err == nil {
		return nil
	}
	e := fault.FromError(err)
	hasPeers := len(c.engine.Catalog.View().Topology.Nodes()) > 1
	isUnanswered := e.Code == fault.OutcomeUnknown || e.Code == fault.DeadlineExceeded || e.Code == fault.Canceled
	isUnreachable := e.Retryable() || isUnanswered || errors.Is(err, shards.ErrUnreachable)
	if e.Code == fault.Conflict || (hasPeers && isUnreachable) {
		return temporaryError{err}
	}
	return err
}

// copyMissing checks the space, stages the tables, and copies what they lack.
func (c *coordinator) copyMissing(ctx context.Context, p *plan, pl *placer, work estimate) error {
	if c.copyCount == maxCopyCount {
		return fault.Errorf(fault.Internal, "the staged tables still differ from backup %s after %d rounds",
			p.backup.Name, maxCopyCount)
	}
	nodes, free := c.probe(ctx, p.view, work)
	work, err := pl.fit(ctx, p, work, free)
	if err != nil {
		return err
	}
	if err := p.importKeys(ctx, c.engine, c.vault); err != nil {
		return err
	}
	if err := c.stage(ctx, p, work); err != nil {
		return err
	}
	c.awaitGroups(ctx, work)

	view, err := c.engine.Catalog.Read(ctx) // it has the last batches of the attempts that are now fenced
	if err != nil {
		return err
	}
	if !p.findStaged(view, c.restore.Table) {
		return catalog.ErrRestoreChanged
	}
	done, expected := c.meter.Rows()
	c.meter.Expect(done + work.rows - expected)

	const batchesPerNode = 8 // so that the nodes finish at about the same time
	size := min(max(work.tasks/(batchesPerNode*len(nodes)), minBatchSegments), maxBatchSegments)
	empty := batch{Attempt: c.restore.Attempt(), AllowsCopies: work.asCopies.beyond(free) == nil}
	d := newDispatcher(nodes, empty, size, func(node string, b *batch) error { return c.runBatch(ctx, node, b) })
	err = d.finish(pl.eachStripe(ctx, p, d.add))
	if fault.IsCode(err, fault.Archived) && !c.restore.IsStep {
		return cmp.Or(c.thaw(ctx, p, pl), err)
	}
	if err != nil {
		return err
	}
	c.copyCount++
	return nil
}

// thaw requests the volumes that a plan needs from an archive storage class.
func (c *coordinator) thaw(ctx context.Context, p *plan, pl *placer) error {
	files := vault.Set{}
	err := pl.eachStripe(ctx, p, func(st stripeTask) error {
		for _, task := range st.Segments {
			if task.copiesRows() {
				files.Add(vaultcopy.RefOf(task.File.File.File, task.File.File.Hash))
			}
			for _, e := range task.Deletions {
				for _, file := range e.Deleted {
					files.Add(vaultcopy.RefOf(file.File, file.Hash))
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.vault.Thaw(files, thawFor)
}

// probe returns the nodes that reach the vault, beginning with this node, and the free space. A disk whose node does
// not answer counts as empty, because only a certain lack of space may refuse a restore.
func (c *coordinator) probe(ctx context.Context, view *catalog.State, work estimate) (nodes []string, _ freeSpace) {
	g := c.engine.Ingester()
	nodes = []string{g.Node}
	if work.bytes == 0 {
		return nodes, nil
	}
	req := c.request(nil)
	req.Needed = work.asCopies.total()
	room := roomOf(c.engine, req.Needed)

	var asked contain.WaitGroup
	for _, n := range view.Topology.Nodes() {
		if n.ID == g.Node || !n.IsReady() || g.Forward == nil {
			continue
		}
		asked.Go(func() {
			answer, err := ask(ctx, c.engine, n.ID, req)
			c.mu.Lock()
			defer c.mu.Unlock()
			maps.Copy(room, answer.Room)
			if err == nil && c.failures[n.ID] < maxWorkerFailures {
				nodes = append(nodes, n.ID)
			}
		})
	}
	asked.Wait()

	free := freeSpace{}
	for _, d := range view.Topology.Disks() {
		left, isKnown := room[d.ID]
		if !isKnown {
			left = tiering.Room{Bytes: d.Bytes, Inodes: tiering.UnlimitedInodes}
		}
		if d.State != topology.DiskLost && !d.Leaves() {
			free[d.Tier] = append(free[d.Tier], left)
		}
	}
	return nodes, free
}

func (c *coordinator) request(b *batch) workerRequest {
	return workerRequest{Vault: c.restore.Vault, Backup: c.restore.Backup, Run: c.restore.Run, Batch: b}
}

// stage begins the round's attempt, and stages the planned tables.
func (c *coordinator) stage(ctx context.Context, p *plan, work estimate) error {
	begin := p.begin(c.restore)
	begin.Restore.Bytes = work.bytes
	begin.IsRetry = c.hasBegun
	if err := c.engine.Must(ctx, catalog.Command{Change: begin}); err != nil {
		return err
	}
	c.hasBegun = true
	return p.stageTables(ctx, c.engine, c.restore.Attempt())
}

// awaitGroups waits for the placement groups of the staged tables' schemes. If they do not come, as on nearly full
// disks, each stripe falls back to copies or fails.
func (c *coordinator) awaitGroups(ctx context.Context, work estimate) {
	hasGroups := func(view *catalog.State) bool {
		missing := maps.Clone(work.striped)
		for _, g := range view.Topology.Groups() {
			delete(missing, shards.StorageClass{Tier: g.Tier, Scheme: g.Scheme})
		}
		return len(missing) == 0
	}
	if hasGroups(c.engine.Catalog.View()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	_ = c.engine.Place(ctx) // the leader's job tries again
	awaitState(ctx, c.engine, hasGroups)
}

// runBatch runs a batch on a node. Any failure of another node is temporary, because it may lack a key or see a stale
// vault: if the error is real, this node will have it too.
func (c *coordinator) runBatch(ctx context.Context, node string, b *batch) (err error) {
	isLocal := node == c.engine.Ingester().Node
	var answer workerAnswer
	if isLocal {
		answer.ReadBytes, err = b.run(ctx, c.engine, c.vault)
	} else {
		answer, err = ask(ctx, c.engine, node, c.request(b))
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.readBytes += answer.ReadBytes
		c.stalledAt = time.Time{}
		c.failures[node] = 0
		c.meter.Done(b.rows)
	case isLocal:
	case answer.Err != nil && answer.Err.Retryable(): // the node works, but a third node is away
		return temporaryError{err}
	default:
		c.failures[node]++
		return temporaryError{err}
	}
	return err
}

// fail returns the error for the client. It abandons a restore that has copied nothing.
func (c *coordinator) fail(ctx context.Context, err error) error {
	cause := fault.FromError(err)
	hints := []string{cause.Hint}
	if failed, is := errors.AsType[*tableError](err); is {
		if cause.Code == fault.Corrupt && !c.restore.IsStep && c.restore.Table == "" {
			hints = []string{
				cmp.Or(cause.Hint, vaultcopy.TryAnother), "or restore the other tables: --exclude " + failed.table,
			}
		}
		err = fault.Errorf(cause.Code, "table %q cannot be copied from backup %s, and no table was changed: %w",
			failed.table, c.restore.Backup, cause.WithHint(""))
	} else if !c.hasBegun || errors.Is(err, errTakenOver) {
		return err
	}

	switch r := c.engine.Catalog.View().TableStore.RestoreOf(c.restore.Table); {
	case r == nil || r.Run != c.restore.Run:
	case r.CopiedBytes == 0:
		abandon := &catalog.AbandonRestore{Table: r.Table, Run: r.Run}
		_ = c.engine.Must(ctx, catalog.Command{Change: abandon}) // otherwise tarn status reports the restore
	default:
		hints = append(hints, continueHint(r))
	}
	hints = slices.DeleteFunc(hints, func(hint string) bool { return hint == "" })
	return fault.FromError(err).WithHint("%s", strings.Join(hints, "; "))
}

func continueHint(r *catalog.Restore) string {
	return "to continue: " + r.Command + "; to delete the copied files: " + r.AbandonCommand()
}
