package offline

import (
	"context"
	"os"
	"path/filepath"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/flock"
	"github.com/tarnlake/tarn/tiering"
)

// RecoveryPlan describes the result of a recovery before anything is changed, for the
// confirmation.
type RecoveryPlan struct {
	Node      string        `json:"node"`
	Cluster   string        `json:"cluster"`
	Catalog   CatalogReport `json:"catalog"`
	Others    []string      `json:"others"`     // names of nodes that would be down
	SoleVoter bool          `json:"sole_voter"` // the node is already the only voter and needs no recovery

	// Checkpoint means that Catalog describes a checkpoint, not the node's own replica. Catalog.Last is then 0 if no
	// checkpoint was found.
	Checkpoint bool                   `json:"checkpoint"`
	Journaled  uint64                 `json:"journaled"` // number of log entries that a journal has added
	Disks      int                    `json:"disks"`     // number of examined disks; Rejoin examines none
	Later      []wire.LaterRows       `json:"later"`
	Missing    []recovery.MissingRows `json:"missing"`
	Problems   []recovery.Problem     `json:"problems"`
	NoTrust    bool                   `json:"no_trust"` // see RecoveryResult

	diverged uint64 // see CheckNotDiverged
}

// CheckNotDiverged returns an error if the recovery would build on a replica that the voters have outvoted, or on the
// checkpoints that it has written. Only the operator's explicit choice may confirm such a plan.
func (p RecoveryPlan) CheckNotDiverged() error {
	if p.diverged == 0 {
		return nil
	}
	return replica.DivergedError(p.diverged).
		WithHint("recover another node, even if its log is shorter, or restore a backup; " +
			"to make this wrong catalog that of the cluster, add --force")
}

// RecoveryResult describes a completed catalog recovery.
type RecoveryResult struct {
	Number     uint64 // recovery number
	OldCatalog string // path of the old catalog; "" if there was none
	LaterRows  bool   // the catalog lists later rows

	NoTrust bool // the certificate authority is lost: run InitCluster before other nodes can join
}

// Recover makes a stopped node the only voter of its cluster, with everything in its log,
// including entries that were never committed by a majority. confirm receives the plan
// and must return the id of the cluster; otherwise nothing is changed.
func Recover(
	ctx context.Context, master crypt.Master, dir string, confirm func(RecoveryPlan) (string, error),
) (RecoveryResult, error) {
	return RecoverBefore(ctx, master, dir, 0, confirm)
}

// RecoverBefore is Recover without the log entry at an index and all later entries. The index 0 omits nothing.
func RecoverBefore(
	ctx context.Context, master crypt.Master, dir string, index uint64, confirm func(RecoveryPlan) (string, error),
) (done RecoveryResult, err error) {
	lock, n, err := openStopped(ctx, master, dir, flock.Exclusive)
	if err != nil {
		return done, err
	}
	defer lock.Close()

	n.logEnd = index
	disks := availableDisks(dir, n.id)
	own, err := n.inspect(disks)
	if err != nil {
		return done, err
	}

	if index != 0 && own.Unapplied() == nil {
		if err := checkEndsBefore(own, index); err != nil {
			return done, err
		}
	}
	if err := checkReplica(own, n.id); err != nil {
		return done, err
	}

	r := &catalogRecoverer{offlineNode: n, ownReplica: own, disks: disks, base: own.State, diverged: own.Diverged}
	if index == 0 {
		if err := r.chooseNewest(); err != nil {
			return done, err
		}
	}
	return r.run(ctx, confirm)
}

// checkEndsBefore rejects a replica that does not have both a log entry and the state before it.
func checkEndsBefore(r *replica.Contents, index uint64) error {
	if r.State != nil && r.Omitted == 0 {
		return fault.Errorf(fault.InvalidArgument, "the log of this node has no entry %d: it ends at entry %d",
			index, r.Last)
	}
	if r.State == nil || r.Last != index-1 {
		return fault.Errorf(fault.InvalidArgument,
			"this node does not have the state before entry %d: its log is compacted or damaged", index).
			WithHint("tarn fsck --dir DIR; or choose another node")
	}
	return nil
}

// checkReplica rejects a replica that is damaged, empty or belongs to another node.
func checkReplica(r *replica.Contents, id nodedir.Identity) error {
	if failure := r.Unapplied(); failure != nil {
		return fault.Errorf(fault.Conflict, "%w", failure).WithHint("%s", failure.Advice())
	}
	if r.State == nil {
		return fault.Errorf(fault.Corrupt, "the catalog of this node is damaged: %w", r.Problems[0]).
			WithHint("choose another survivor; if there is none: " +
				"tarn recover --from-disks --dir DIR, which takes the newest checkpoint on the disks")
	}
	if r.Node != id.Node || r.Cluster != id.Cluster {
		return fault.Errorf(fault.Conflict,
			"the catalog belongs to node %s in cluster %s; this is node %s in cluster %s",
			r.Node, r.Cluster, id.Node, id.Cluster)
	}
	if r.Last == 0 {
		return fault.Errorf(fault.InvalidArgument, "this node's catalog replica is empty").
			WithHint("choose another survivor")
	}
	return nil
}

func checkConfirmation(confirm func(RecoveryPlan) (string, error), s RecoveryPlan) error {
	typed, err := confirm(s)
	if err != nil {
		return err
	}
	if typed != s.Cluster {
		return fault.Errorf(fault.InvalidArgument, "%.100q is not the id of this cluster, %s: nothing was changed",
			typed, s.Cluster)
	}
	return nil
}

// availableDisks mounts the disks of a stopped node, without those that cannot be
// mounted.
func availableDisks(dir string, id nodedir.Identity) (disks []*tiering.Disk) {
	for _, d := range id.Disks {
		if m, err := tiering.Mount(tiering.Host, nodedir.Absolute(dir, d.Path), id.Cluster); err == nil {
			disks = append(disks, m)
		}
	}
	return disks
}

func otherNodes(s *catalog.State, node string) (names []string) {
	for _, n := range s.Topology.Nodes() {
		if n.ID != node {
			names = append(names, n.Name)
		}
	}
	return names
}

// Rejoin moves the catalog of a stopped node away, because the cluster was recovered
// without this node, and returns the new path. At its next start the node gets the
// catalog of the cluster and compares its disks with it. The only voter may have the only
// catalog, so it is rejected unless anyway is set. confirm is as in Recover.
func Rejoin(
	ctx context.Context, master crypt.Master, dir string, anyway bool, confirm func(RecoveryPlan) (string, error),
) (before string, err error) {
	lock, n, err := openStopped(ctx, master, dir, flock.Exclusive)
	if err != nil {
		return "", err
	}
	defer lock.Close()

	id := n.id
	if !id.Secured {
		return "", fault.Errorf(fault.InvalidArgument, "the node in %s is a single node: its catalog is the only one",
			dir)
	}

	s := RecoveryPlan{Node: id.Node, Cluster: id.Cluster, SoleVoter: id.WasSoleVoter(n.keys, dir)}
	if r, err := n.inspect(availableDisks(dir, id)); err == nil {
		s.Catalog = reportCatalog(r)
		if r.State != nil { // a damaged replica may lack the newest configuration
			s.SoleVoter = r.SoleVoter(id.Node)
		}
	}

	if s.SoleVoter && !anyway {
		return "", fault.Errorf(fault.Conflict,
			"the catalog in %s may be the only one, because it names no other voter", dir).
			WithHint("start this node, and run --rejoin on the node that missed the recovery; "+
				"if the cluster runs without this node: %s",
				nodedir.CommandLine("tarn recover --rejoin --force", master, dir))
	}

	if err := checkConfirmation(confirm, s); err != nil {
		return "", err
	}

	id.Initialized = false // first, so that the next start accepts a missing catalog
	if err := id.Write(dir); err != nil {
		return "", err
	}

	if s.SoleVoter { // its checkpoints may have a higher recovery number than the cluster, and would count as newer
		for _, m := range availableDisks(dir, id) {
			if err := m.DropCheckpoints(); err != nil {
				return "", err
			}
		}
	}

	if err := os.MkdirAll(nodedir.RaftDir(dir), 0o700); err != nil { // the catalog may be lost altogether
		return "", err
	}
	before = nodedir.RaftDir(dir) + ".before-" + uuid.NewString()
	if err := os.Rename(nodedir.RaftDir(dir), before); err != nil {
		return "", err
	}

	return before, nodedir.SyncDir(filepath.Clean(dir))
}
