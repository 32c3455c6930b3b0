package offline

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/tiering"
)

// catalogRecoverer makes a stopped node the only voter of an earlier catalog state. All forms of recovery share it, and
// differ only in how they choose that state. The tables of the state are never changed, so the result is a state that
// existed.
type catalogRecoverer struct {
	offlineNode
	hasIdentity bool              // dir had an identity before RecoverFromDisks
	ownReplica  *replica.Contents // nil: none, or damaged
	diverged    uint64            // of the node's own replica, even if that is damaged; see replica.Contents
	disks       []*tiering.Disk
	base        *catalog.State
	keyless     bool   // the cluster's keys for the checkpoint were not found
	journaled   uint64 // see RecoveryPlan
	problems    []recovery.Problem
}

func (r *catalogRecoverer) problem(p recovery.Problem) { r.problems = append(r.problems, p) }

// chooseNewest chooses the node's own catalog or a checkpoint on the disks, whichever is newer, or else an empty
// catalog. It adds the commands of the journals.
func (r *catalogRecoverer) chooseNewest() error {
	r.base = catalog.NewState()
	if r.ownReplica != nil {
		r.base = r.ownReplica.State
	}

	s, damage := r.newestOn(r.disks)
	if errors.Is(damage, compat.ErrNewer) {
		return damage
	}
	if damage != nil {
		r.problem(recovery.Problem{
			Kind:  recovery.Damaged,
			Where: "checkpoint",
			What:  damage.Error(),
			Next:  "nothing: the newest intact state is used",
		})
	}
	if s != nil && recovery.CheckpointName(s) > recovery.CheckpointName(r.base) {
		r.base = s
	}

	s, damage = recovery.ReplayJournals(r.keys, r.base, r.disks)
	if errors.Is(damage, compat.ErrNewer) {
		return damage
	}
	if damage != nil {
		r.problem(recovery.Problem{
			Kind:  recovery.Damaged,
			Where: "journal",
			What:  damage.Error(),
			Next:  "nothing: the commits before the damage are used",
		})
	}
	r.journaled = s.Index() - r.base.Index()
	r.base = s.KeysFrom(r.trust())
	r.keyless = s.Trust().Cluster != "" && r.base.Trust().Cluster == ""
	return nil
}

// trust returns the keys of the cluster, which checkpoints on disks do not have: from the node's own
// catalog, or from the file with the known peers.
func (r *catalogRecoverer) trust() auth.State {
	if r.ownReplica != nil && r.ownReplica.State.Trust().HasKeys() {
		return r.ownReplica.State.Trust()
	}
	return r.savedTrust()
}

// run compares the disks with the chosen state, asks for the confirmation, and installs the state.
func (r *catalogRecoverer) run(
	ctx context.Context, confirm func(RecoveryPlan) (string, error),
) (done RecoveryResult, err error) {
	if t := r.base.Trust().Cluster; t != "" && t != r.id.Cluster {
		return done, fault.Errorf(fault.Corrupt, "the checkpoint belongs to cluster %s; the disks belong to %s",
			t, r.id.Cluster)
	}

	if err := protocols.BuildProtocols().Understands("the checkpoint", r.base.Protocol()); err != nil {
		return done, err
	}

	g := &recovery.Gatherer{Keys: r.keys, Report: r.problem}
	for _, m := range r.disks {
		if err := g.Add(m); err != nil {
			r.problem(recovery.Problem{
				Kind:  recovery.Unreadable,
				Where: m.Dir(),
				What:  err.Error(),
				Next:  "check the filesystem",
			})
		}
	}

	later, err := g.Later(ctx, r.base)
	if err != nil {
		return done, err
	}
	next := r.base.AfterRecovery(r.lastRecovery())
	next = next.Recovered(r.id.Node, uuid.NewString(), time.Now(), g.LastEpoch())
	next = next.WithLaterRows(later)
	next = next.AfterFinalization(replica.MarkedProtocol(nodedir.RaftDir(r.dir)))
	if err := checkRecovered(next); err != nil {
		return done, fault.Errorf(fault.Internal, "the recovered catalog is inconsistent; nothing was changed: %w", err)
	}

	plan := r.plan(next, g)
	if err := checkConfirmation(confirm, plan); err != nil {
		return done, err
	}
	if err := g.Undelete(next); err != nil {
		return done, err
	}
	before, err := r.install(next, plan.NoTrust)
	return RecoveryResult{
		Number:     next.Recovery().Number,
		OldCatalog: before,
		LaterRows:  len(plan.Later) > 0,
		NoTrust:    plan.NoTrust,
	}, err
}

// lastRecovery returns the number of the latest catalog recovery that the node's replica or checkpoints record. The
// next recovery needs a higher number, or it would count as older.
func (r *catalogRecoverer) lastRecovery() (last uint64) {
	if own, err := r.inspect(r.disks); err == nil && own.State != nil {
		last = own.State.Recovery().Number
	}
	for _, m := range r.disks {
		if number, _, ok := recovery.NewestName(m); ok {
			last = max(last, number)
		}
	}
	return last
}

// checkRecovered encodes and decodes a recovered catalog state, so that an inconsistency shows now and not at the next
// start.
func checkRecovered(s *catalog.State) error {
	var b bytes.Buffer
	if err := s.EncodeRoot(&b); err != nil {
		return err
	}
	if _, err := catalog.DecodeRoot(&b, manifest.Offline(nil)); err != nil {
		return err
	}
	return s.Check()
}

func (r *catalogRecoverer) plan(next *catalog.State, g *recovery.Gatherer) RecoveryPlan {
	p := RecoveryPlan{
		Node:       r.id.Node,
		Cluster:    r.id.Cluster,
		Others:     otherNodes(next, r.id.Node),
		Checkpoint: r.ownReplica == nil || r.ownReplica.State != r.base,
		Journaled:  r.journaled,
		Disks:      len(r.disks),
		Later:      next.LaterRows(),
		Missing:    g.Missing(next),
		Problems:   r.problems,
		NoTrust:    next.Trust().Cluster == "" && (r.id.Secured || r.keyless),
		diverged:   r.diverged,
	}
	if p.Checkpoint {
		p.Catalog = reportCatalog(&replica.Contents{State: r.base, Last: r.base.Index(), Time: r.base.Time()})
	} else {
		p.Catalog = reportCatalog(r.ownReplica)
		p.SoleVoter = p.Catalog.Intact && r.logEnd == 0 && r.ownReplica.SoleVoter(r.id.Node)
	}
	return p
}

// install writes the node's identity and its new catalog, and returns the path of the old catalog.
func (r *catalogRecoverer) install(s *catalog.State, noTrust bool) (before string, err error) {
	if noTrust {
		r.id.Secured = false // the authority of its certificate is lost
	}
	r.id.Initialized = true
	r.id.Joining = false
	if r.keys != nil {
		err = r.id.WriteKeyRing(r.dir, r.ring)
	} else {
		err = r.id.Write(r.dir)
	}
	if err != nil {
		return "", err
	}

	term := uint64(1)
	if r.ownReplica != nil {
		term += max(r.ownReplica.Term, r.ownReplica.LastTerm)
	}
	cfg := replica.Config{Dir: nodedir.RaftDir(r.dir), Node: r.id.Node, Cluster: r.id.Cluster, Keys: r.keys}
	return replica.Rebuild(cfg, s, term)
}
