package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// RecoverFromDisks restores the catalog of a stopped node from its disks and from the additional disks in more, which
// then belong to the node. It takes the newest of the node's own catalog and all checkpoints, or else an empty catalog,
// and lists the later rows. A node that can start normally is rejected. An empty dir becomes a node of the cluster that
// the disks belong to. confirm is as in Recover.
func RecoverFromDisks(
	ctx context.Context,
	master crypt.Master,
	dir string,
	more []nodedir.DiskConfig,
	confirm func(RecoveryPlan) (string, error),
) (done RecoveryResult, err error) {
	for _, d := range more {
		if err := nodedir.CheckFormat(d.Path); err != nil {
			return done, err
		}
	}

	lock, err := lockOrCreate(dir)
	if err != nil {
		return done, err
	}
	defer lock.Close()

	r := &catalogRecoverer{offlineNode: offlineNode{dir: dir}}
	if err := r.identify(ctx, master, more); err != nil {
		return done, err
	}

	if err := r.chooseNewest(); err != nil {
		return done, err
	}
	if !r.hasIdentity {
		r.succeedSingleNode()
	}
	return r.run(ctx, confirm)
}

// succeedSingleNode gives a new directory the id of the catalog's only node, which would otherwise keep its name and
// count as down.
func (r *catalogRecoverer) succeedSingleNode() {
	if nodes := r.base.Topology.Nodes(); len(nodes) == 1 {
		r.id.Node = nodes[0].ID
	}
}

// identify reads or creates the node's identity, decrypts its keys, and mounts the disks.
func (r *catalogRecoverer) identify(ctx context.Context, master crypt.Master, more []nodedir.DiskConfig) error {
	_, err := os.Stat(filepath.Join(r.dir, "node.json"))
	switch {
	case err == nil:
		r.hasIdentity = true
		r.id, err = nodedir.LoadIdentity(r.dir, "")
	case errors.Is(err, fs.ErrNotExist) && len(more) > 0:
		r.id, err = identityOfDisk(r.dir, more[0].Path)
	case errors.Is(err, fs.ErrNotExist):
		err = fault.Errorf(fault.InvalidArgument, "%s is not a node's directory, and no disk was given", r.dir).
			WithHint("--disk PATH")
	}
	if err != nil {
		return err
	}

	r.id.FindDisks(r.dir, more...)
	if err := r.unlock(ctx, master, more...); err != nil {
		return err
	}

	if err := r.readOwnReplica(); err != nil {
		return err
	}

	if err := r.mount(more); err != nil {
		return err
	}

	isIntactSoleVoter := r.ownReplica != nil && len(r.ownReplica.Problems) == 0 && r.ownReplica.SoleVoter(r.id.Node)
	if isIntactSoleVoter && recovery.AheadOf(r.ownReplica.State, r.disks) == nil {
		return fault.Errorf(fault.Conflict,
			"the node in %s needs no recovery: its catalog is intact and it is the only voter", r.dir).
			WithHint("%s", nodedir.CommandLine("tarn server", master, r.dir))
	}

	return nil
}

// readOwnReplica reads the node's own catalog replica, if it is readable.
func (r *catalogRecoverer) readOwnReplica() error {
	x, err := r.inspect(availableDisks(r.dir, r.id))
	if errors.Is(err, compat.ErrNewer) {
		return err
	}
	if err != nil {
		return nil // missing: the checkpoints remain
	}
	r.diverged = x.Diverged
	if x.State == nil || x.Last == 0 {
		return nil // damaged or empty
	}
	r.ownReplica = x
	return checkReplica(x, r.id)
}

// identityOfDisk returns the identity of a new node in the cluster that a disk belongs
// to. It does not write it.
func identityOfDisk(dir, path string) (nodedir.Identity, error) {
	if err := nodedir.CheckForeign(dir); err != nil {
		return nodedir.Identity{}, err
	}
	cluster, err := tiering.ClusterOf(tiering.Host, path)
	if err != nil {
		return nodedir.Identity{}, fault.Errorf(fault.InvalidArgument, "%s is not a disk of a node: %w", path, err)
	}
	return nodedir.Identity{FormatVersion: compat.NodeDirectory.Version, Node: uuid.NewString(), Cluster: cluster}, nil
}

// mountEntry mounts a disk, which must have the entry's id, unless that is empty.
func (r *catalogRecoverer) mountEntry(d nodedir.DiskEntry) (*tiering.Disk, error) {
	m, err := tiering.Mount(tiering.Host, nodedir.Absolute(r.dir, d.Path), r.id.Cluster)
	if err != nil {
		return nil, err
	}
	if d.ID != "" && m.ID() != d.ID {
		return nil, fmt.Errorf("the disk in %s is %s; this node's is %s", d.Path, m.ID(), d.ID)
	}
	return m, nil
}

// mount mounts the node's disks and those in more. A known disk that fails is only reported; one in more is an error.
func (r *catalogRecoverer) mount(more []nodedir.DiskConfig) error {
	known := len(r.id.Disks)
	for _, d := range more {
		at, err := filepath.Abs(d.Path)
		if err != nil {
			return err
		}
		r.id.Disks = append(r.id.Disks, nodedir.DiskEntry{
			Path: nodedir.Relative(r.dir, at),
			Tier: cmp.Or(d.Tier, disktier.Names[0]),
		})
	}

	var mounted []nodedir.DiskEntry
	for i, d := range r.id.Disks {
		m, err := r.mountEntry(d)
		if errors.Is(err, compat.ErrNewer) {
			return err
		}
		if err != nil && i < known {
			r.problem(recovery.Problem{
				Kind:  recovery.Unreadable,
				Where: d.Path,
				What:  err.Error(),
				Next:  "mount the disk, if possible",
			})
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
	if len(r.disks) == 0 {
		return fault.Errorf(fault.InvalidArgument, "there is no disk to recover the catalog from").
			WithHint("--disk PATH")
	}

	return nil
}
