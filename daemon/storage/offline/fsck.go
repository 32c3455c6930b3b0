// Package offline has the commands for a stopped node: Fsck checks it; Recover,
// RecoverFromCheckpoint, RecoverFromDisks and Rejoin restore a catalog; InitCluster
// gives the node certificates; Undelete restores files from the trash of a disk.
//
// Example: two of three nodes are lost, and the last one has no majority. "tarn recover"
// calls Recover on it: the node becomes the only voter, with everything in its log.
//
// Each command takes the lock of the directory first, so that the node cannot start
// meanwhile; ExportCheckpoint and Undelete also work while it runs. Commands that change a
// catalog ask for a confirmation first, and keep the old catalog under another name.
package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// lockStopped locks a stopped node's existing directory; how is the flock operation. It creates nothing.
func lockStopped(dir string, how int) (*os.File, error) {
	if dir == "" {
		return nil, fault.Errorf(fault.InvalidArgument, "no node directory was given").WithHint("--dir DIR")
	}

	if err := nodedir.CheckFormat(dir); err != nil {
		return nil, err
	}

	if _, err := os.Stat(filepath.Join(dir, "node.json")); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is not a node's directory: %w", dir, err).
			WithHint("give the --dir that the node is started with")
	}

	f, err := os.Open(filepath.Join(dir, nodedir.LockName))
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is not a node's directory: %w", dir, err)
	}

	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fault.Errorf(fault.Conflict, "the node in %s is running", dir).WithHint("stop it first")
	}

	return f, nil
}

// openStopped locks a stopped node's directory and reads the node's identity.
func openStopped(dir string, how int) (*os.File, nodedir.Identity, error) {
	lock, err := lockStopped(dir, how)
	if err != nil {
		return nil, nodedir.Identity{}, err
	}
	id, err := nodedir.LoadIdentity(dir, "")
	if err != nil {
		lock.Close()
	}
	return lock, id, err
}

// CatalogReport describes the catalog replica of a stopped node.
type CatalogReport struct {
	Intact   bool      `json:"intact"`
	Term     uint64    `json:"term"`      // term of the newest vote
	Last     uint64    `json:"last"`      // index of the newest entry
	LastTerm uint64    `json:"last_term"` // its term; the node with the highest (last_term, last) has the newest catalog
	Time     time.Time `json:"time"`      // of the newest command
	Snapshot uint64    `json:"snapshot"`
	Entries  uint64    `json:"entries"`
	Voters   []string  `json:"voters"`
	Tables   int       `json:"tables"`
	Segments int       `json:"segments"` // live segments
	Rows     int64     `json:"rows"`     // live rows
}

func reportCatalog(r *replica.Contents) CatalogReport {
	c := CatalogReport{
		Intact: r.State != nil && len(r.Problems) == 0, Term: r.Term, Last: r.Last, LastTerm: r.LastTerm, Time: r.Time, Snapshot: r.Snapshot, Entries: r.Entries,
	}
	for _, s := range r.Servers {
		if s.Voter {
			c.Voters = append(c.Voters, s.Node)
		}
	}

	if r.State == nil {
		return c
	}

	for _, t := range r.State.Tables() {
		c.Tables++
		c.Segments += t.SegmentCount()
		for s := range t.All() {
			c.Rows += s.LiveRows()
		}
	}

	return c
}

// FsckReport is the result of checking a stopped node's catalog and disks.
type FsckReport struct {
	Node     string                `json:"node"`
	Cluster  string                `json:"cluster"`
	Catalog  CatalogReport         `json:"catalog"`
	Disks    []recovery.DiskReport `json:"disks"`
	Problems []recovery.Problem    `json:"problems"`
}

func (c *FsckReport) problem(p recovery.Problem) { c.Problems = append(c.Problems, p) }

// Fsck verifies a stopped node: its identity, its catalog, and every file on its disks and on the additional disks. It changes
// nothing. Damage is in the report; the error is only for something that cannot be checked at all.
func Fsck(ctx context.Context, dir string, disks []nodedir.DiskConfig) (c FsckReport, err error) {
	lock, id, err := openStopped(dir, unix.LOCK_SH)
	if err != nil {
		return c, err
	}
	defer lock.Close()
	c.Node = id.Node
	c.Cluster = id.Cluster
	state, err := c.catalog(dir, id)
	if err != nil {
		return c, err
	}
	return c, c.disks(ctx, dir, id, state, disks)
}

const nextCatalog = "in a cluster: tarn recover --rejoin --dir DIR, if other voters have the catalog; else: tarn recover --from-disks --dir DIR"

// catalog checks a stopped node's catalog replica and records its problems. It returns the catalog state, or nil if it is
// unreadable.
func (c *FsckReport) catalog(dir string, id nodedir.Identity) (*catalog.State, error) {
	disks := availableDisks(dir, id)
	r, err := replica.Inspect(nodedir.RaftDir(dir), disks...)
	if fault.IsCode(err, fault.Conflict) {
		return nil, err
	}

	if err != nil {
		c.problem(recovery.Problem{Kind: recovery.Unreadable, Where: nodedir.RaftDir(dir), What: err.Error(), Next: nextCatalog})
		return nil, nil
	}

	for _, p := range r.Problems {
		c.problem(recovery.Problem{Kind: recovery.Damaged, Where: nodedir.RaftDir(dir), What: p.Error(), Next: nextCatalog})
	}

	if r.Node != "" && (r.Node != id.Node || r.Cluster != id.Cluster) {
		c.problem(recovery.Problem{Kind: recovery.Unreadable, Where: nodedir.RaftDir(dir), Next: "put back the right directory",
			What: fmt.Sprintf("it is the catalog of node %s in cluster %s; this is node %s in cluster %s", r.Node, r.Cluster, id.Node, id.Cluster)})
	}

	c.Catalog = reportCatalog(r)
	store := manifest.Offline(append(manifest.On(disks...), manifestDir(dir))...)
	for _, d := range manifest.On(disks...) {
		names, err := recovery.ManifestsOn(d.Disk())
		if err != nil {
			c.problem(recovery.Problem{Kind: recovery.Damaged, Where: d.Disk().Dir(), What: err.Error(), Next: "start the node: new checkpoints replace the file"})
		}
		c.manifests(d, names, store)
	}
	if r.State == nil {
		return nil, nil
	}
	c.manifests(manifestDir(dir), r.State.Manifests().Names(), store)
	if err := r.State.Check(); err != nil {
		c.problem(recovery.Problem{Kind: recovery.Damaged, Where: nodedir.RaftDir(dir), What: err.Error(), Next: nextCatalog})
	}
	return r.State, nil
}

func (c *FsckReport) manifests(d manifest.Dir, names []string, store *manifest.Store) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		err := d.Verify(name)
		if err == nil {
			continue
		}
		p := recovery.Problem{Kind: recovery.Damaged, Where: filepath.Join(d.Path, name), What: err.Error(), Next: "start the node: a scrub replaces the copy"}
		if tiering.IsNotExist(err) {
			p.Kind = recovery.Missing
		}
		if _, err := store.Content(name); err != nil {
			p.Next = "in a cluster: start the node, which fetches a copy; else: tarn recover --from-checkpoint FILE, or restore a backup"
		}
		c.problem(p)
	}
}

// disks checks the node's disks, and the additional disks in more.
func (c *FsckReport) disks(ctx context.Context, dir string, id nodedir.Identity, state *catalog.State, more []nodedir.DiskConfig) error {
	places := id.Disks
	for _, d := range more {
		if err := nodedir.CheckFormat(d.Path); err != nil {
			return err
		}
		places = append(places, nodedir.DiskEntry{Path: d.Path})
	}

	check := &recovery.Checker{State: state, Report: c.problem}
	seen := map[string]bool{}
	for _, p := range places {
		at := nodedir.Absolute(dir, p.Path)
		if p.ID == "" { // an additional disk: relative to the working directory
			at = p.Path
		}
		m, err := tiering.Mount(tiering.OSFS{}, at, id.Cluster)
		if err == nil && p.ID != "" && m.ID() != p.ID {
			err = fmt.Errorf("the disk there is %s; this node's is %s", m.ID(), p.ID)
		}
		if err != nil {
			c.problem(recovery.Problem{Kind: recovery.Unreadable, Where: at, What: err.Error(), Next: nextDisk(err)})
			continue
		}
		if seen[m.ID()] {
			continue
		}
		seen[m.ID()] = true
		r, err := check.Disk(ctx, m)
		if err != nil {
			return err
		}
		c.Disks = append(c.Disks, r)
	}

	return nil
}

func nextDisk(err error) string {
	if errors.Is(err, fs.ErrNotExist) {
		return "mount the disk; if it is gone for good: tarn disk evict DISK, in the running cluster"
	}
	return "put the right disk there; if it is damaged: tarn disk evict DISK, in the running cluster"
}
