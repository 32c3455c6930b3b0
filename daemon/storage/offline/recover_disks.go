package offline

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/tiering"
)

// RebuildReport describes a catalog that was rebuilt from disks.
type RebuildReport struct {
	Replica    uint64                       `json:"replica"`    // last entry of the node's own catalog, if that is the base
	Checkpoint uint64                       `json:"checkpoint"` // index of the checkpoint that is the base; 0: none
	Kept       time.Time                    `json:"kept"`       // time of the base
	Disks      int                          `json:"disks"`
	Tables     []catalog.RestoredTable      `json:"tables"`     // tables with segments that are not in the base
	Superseded int                          `json:"superseded"` // segments whose rows are in merged segments
	Deleted    int                          `json:"deleted"`    // segments that were deleted
	Dropped    []catalog.DroppedConstraints `json:"dropped"`
	Problems   []recovery.Problem           `json:"problems"`
	NoTrust    bool                         `json:"no_trust"` // the certificate authority is lost: run "tarn cluster init" before other nodes can join
}

// RecoverFromDisks rebuilds the catalog of a stopped node from its disks and from the
// additional disks in more, which then belong to the node. It starts with the newest of
// the node's own catalog and all checkpoints, if there are any, and adds the segments
// that are not in it. A node that can start normally is rejected. An empty dir becomes a
// new node of the cluster that the disks belong to. confirm is as in Recover.
func RecoverFromDisks(ctx context.Context, dir string, more []nodedir.DiskConfig, confirm func(RecoveryPlan) (string, error)) (done RecoveryResult, err error) {
	for _, d := range more {
		if err := nodedir.CheckFormat(d.Path); err != nil {
			return done, err
		}
	}

	lock, err := nodedir.LockDir(dir)
	if err != nil {
		return done, err
	}

	defer lock.Close()
	r := &diskRecovery{dir: dir}
	if err := r.identify(more); err != nil {
		return done, err
	}

	if err := r.begin(); err != nil {
		return done, err
	}

	if err := r.restore(ctx); err != nil {
		return done, err
	}

	if err := checkConfirmation(confirm, r.plan()); err != nil {
		return done, err
	}

	return r.finish()
}

// diskRecovery is the working state for rebuilding a lost catalog from a node's disks.
type diskRecovery struct {
	dir     string
	id      nodedir.Identity
	own     *replica.Contents // nil: none, or damaged
	disks   []*tiering.Disk
	state   *catalog.State
	keyless bool // the cluster's keys for the newest checkpoint were not found
	report  RebuildReport
}

// identify reads or creates the node's identity, and mounts the disks.
func (r *diskRecovery) identify(more []nodedir.DiskConfig) error {
	_, err := os.Stat(filepath.Join(r.dir, "node.json"))
	switch {
	case err == nil:
		r.id, err = nodedir.LoadIdentity(r.dir, "")
	case errors.Is(err, fs.ErrNotExist) && len(more) > 0:
		r.id, err = identityOfDisk(r.dir, more[0].Path)
	case errors.Is(err, fs.ErrNotExist):
		err = fault.Errorf(fault.InvalidArgument, "%s is not a node's directory, and no disk was given", r.dir).WithHint("--disk PATH")
	}

	if err != nil {
		return err
	}

	if err := r.examine(); err != nil {
		return err
	}

	if err := r.mount(more); err != nil {
		return err
	}

	if r.own != nil && r.own.SoleVoter(r.id.Node) && recovery.AheadOf(r.own.State, r.disks) == nil {
		return fault.Errorf(fault.Conflict, "the node in %s needs no recovery: its catalog is intact and it is the only voter", r.dir).
			WithHint("tarn server --dir %s", r.dir)
	}

	return nil
}

// examine reads the node's own catalog replica, if it is readable.
func (r *diskRecovery) examine() error {
	x, err := replica.Inspect(nodedir.RaftDir(r.dir))
	if err != nil || x.State == nil || x.Last == 0 {
		return nil // missing or damaged: rebuild from the disks alone
	}
	r.own = x
	return checkReplica(x, r.id)
}

// identityOfDisk returns the identity of a new node in the cluster that a disk belongs
// to. It does not write it.
func identityOfDisk(dir, path string) (nodedir.Identity, error) {
	if err := nodedir.CheckForeign(dir); err != nil {
		return nodedir.Identity{}, err
	}
	cluster, err := tiering.ClusterOf(tiering.OSFS{}, path)
	if err != nil {
		return nodedir.Identity{}, fault.Errorf(fault.InvalidArgument, "%s is not a disk of a node: %w", path, err)
	}
	return nodedir.Identity{FormatVersion: nodedir.IdentityVersion, Node: uuid.NewString(), Cluster: cluster}, nil
}

func (r *diskRecovery) mount(more []nodedir.DiskConfig) error {
	known := len(r.id.Disks)
	for _, d := range more {
		at, err := filepath.Abs(d.Path)
		if err != nil {
			return err
		}
		r.id.Disks = append(r.id.Disks, nodedir.DiskEntry{Path: nodedir.Relative(r.dir, at), Tier: cmp.Or(d.Tier, tiering.Tiers[0])})
	}

	var mounted []nodedir.DiskEntry
	for i, d := range r.id.Disks {
		m, err := tiering.Mount(tiering.OSFS{}, nodedir.Absolute(r.dir, d.Path), r.id.Cluster)
		if err == nil && d.ID != "" && m.ID() != d.ID {
			err = fmt.Errorf("the disk in %s is %s; this node's is %s", d.Path, m.ID(), d.ID)
		}
		if err != nil && i < known {
			r.problem(recovery.Problem{Kind: recovery.Unreadable, Where: d.Path, What: err.Error(), Next: "mount the disk, if possible"})
			mounted = append(mounted, d)
			continue
		}
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "disk %s: %w", d.Path, err)
		}
		if slices.ContainsFunc(mounted, func(have nodedir.DiskEntry) bool { return have.ID == m.ID() }) {
			continue // given twice
		}
		d.ID = m.ID()
		mounted = append(mounted, d)
		r.disks = append(r.disks, m)
	}

	r.id.Disks = mounted
	r.report.Disks = len(r.disks)
	if len(r.disks) == 0 {
		return fault.Errorf(fault.InvalidArgument, "there is no disk to rebuild the catalog from").WithHint("--disk PATH")
	}

	return nil
}

func (r *diskRecovery) problem(p recovery.Problem) { r.report.Problems = append(r.report.Problems, p) }

// begin chooses the state on which the recovery builds: the node's own catalog, the newest checkpoint, or an empty state.
func (r *diskRecovery) begin() error {
	r.state = catalog.NewState()
	if r.own != nil {
		r.state = r.own.State
		r.report.Replica = r.own.Last
		r.report.Kept = r.own.Time
	}

	s, err := recovery.NewestOf(r.disks)
	if s != nil {
		secured := s.Trust().Cluster != ""
		s = s.KeysFrom(r.keys())
		r.keyless = secured && s.Trust().Cluster == ""
	}

	if s != nil && recovery.CheckpointName(s) > recovery.CheckpointName(r.state) {
		r.state = s
		r.report.Replica = 0
		r.report.Checkpoint = s.Index()
		r.report.Kept = s.Time()
	} else if err != nil {
		r.problem(recovery.Problem{Kind: recovery.Damaged, Where: r.dir, What: err.Error(), Next: "nothing: the catalog is rebuilt from segments alone"})
	}

	if t := r.state.Trust().Cluster; t != "" && t != r.id.Cluster {
		return fault.Errorf(fault.Corrupt, "the checkpoint belongs to cluster %s; the disks belong to %s", t, r.id.Cluster)
	}

	return nil
}

// keys returns the keys of the cluster, which checkpoints on disks do not have: from the node's own
// catalog, or from the file with the known peers.
func (r *diskRecovery) keys() auth.State {
	if r.own != nil && r.own.State.Trust().HasKeys() {
		return r.own.State.Trust()
	}
	return nodedir.KeysIn(r.dir, r.id.Cluster)
}

// restore scans the disks and adds the segments that it finds to the catalog being rebuilt.
func (r *diskRecovery) restore(ctx context.Context) error {
	g := &recovery.Gatherer{Report: r.problem}
	for _, m := range r.disks {
		if err := g.Add(m); err != nil {
			return err
		}
	}

	base := r.state.AfterRecovery(lastRecovery(r.dir, r.id)).Recovered(r.id.Node, uuid.NewString(), time.Now(), g.LastEpoch())
	found, err := g.Gather(ctx, base.InDoubt)
	if err != nil {
		return err
	}

	reg, err := r.registration(base)
	if err != nil {
		return err
	}

	s, restored, err := catalog.Restore(base, reg, found)
	if err != nil {
		return err
	}

	r.report.Tables = restored.Tables
	r.report.Superseded = restored.Superseded
	r.report.Deleted = restored.Deleted
	r.report.Dropped = restored.Dropped
	for _, x := range restored.Rejected {
		r.problem(recovery.Problem{Kind: recovery.Unknown, Where: x.Segment.String(), What: x.Reason, Next: "keep it"})
	}

	for _, d := range restored.Conflicts {
		r.problem(recovery.Problem{
			Kind: recovery.Doubtful, Where: "table " + d.Table, What: fmt.Sprintf("%d rows of %d segments may be duplicated: merged segments with too many inputs to list may contain them, too", d.Rows, d.Segments),
			Next: "look for duplicate rows when the node runs; see docs/operations/recovery.md",
		})
	}

	r.report.NoTrust = s.Trust().Cluster == "" && (r.id.Secured || r.keyless)
	r.state, err = reread(s)
	return err
}

// reread encodes and decodes a rebuilt catalog state, so that an inconsistency shows now and not at the next start.
func reread(s *catalog.State) (*catalog.State, error) {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		return nil, err
	}
	again, err := catalog.DecodeState(&b)
	if err != nil {
		return nil, fault.Errorf(fault.Internal, "the rebuilt catalog is inconsistent; nothing was changed: %w", err)
	}
	return again, nil
}

// registration returns the entry of the node in the new catalog. It keeps the old name
// and addresses, if they are known.
func (r *diskRecovery) registration(s *catalog.State) (catalog.RegisterNode, error) {
	reg := catalog.RegisterNode{Node: r.id.Node, Name: r.id.Node, Protocols: catalog.BuildProtocols()}
	if n, ok := s.Topology.Node(r.id.Node); ok {
		reg.Name = n.Name
		reg.Address = n.Address
		reg.Gossip = n.Gossip
		reg.Zone = n.Zone
		reg.Version = n.Version
	}

	for _, m := range r.disks {
		facts, err := r.id.DiskFacts(m)
		if err != nil {
			return reg, err
		}
		reg.Disks = append(reg.Disks, facts)
	}

	return reg, nil
}

func (r *diskRecovery) plan() RecoveryPlan {
	x := &replica.Contents{Node: r.id.Node, Cluster: r.id.Cluster, State: r.state, Last: r.state.Index(), Time: r.state.Time()}
	return RecoveryPlan{Node: r.id.Node, Cluster: r.id.Cluster, Catalog: reportCatalog(x), Others: otherNodes(r.state, r.id.Node), Rebuilt: &r.report}
}

// finish writes the node's identity and the rebuilt catalog.
func (r *diskRecovery) finish() (RecoveryResult, error) {
	if r.report.NoTrust {
		r.id.Secured = false // the authority of its certificate is lost
	}
	r.id.Initialized = true
	r.id.Joining = false
	if err := r.id.Write(r.dir); err != nil {
		return RecoveryResult{}, err
	}
	term := uint64(1)
	if r.own != nil {
		term += max(r.own.Term, r.own.LastTerm)
	}
	before, err := replica.Rebuild(replica.Config{Dir: nodedir.RaftDir(r.dir), Node: r.id.Node, Cluster: r.id.Cluster}, r.state, term)
	return RecoveryResult{r.state.Recovery().Number, before, r.report.NoTrust}, err
}
