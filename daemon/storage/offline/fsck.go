package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/flock"
	"github.com/tarnlake/tarn/tiering"
	"golang.org/x/sys/unix"
)

// lockStopped locks a stopped node's existing directory. It creates nothing.
func lockStopped(dir string, mode flock.Mode) (flock.Lock, error) {
	if dir == "" {
		return flock.Lock{}, fault.Errorf(fault.InvalidArgument, "no node directory was given").WithHint("--dir DIR")
	}

	if err := nodedir.CheckFormat(dir); err != nil {
		return flock.Lock{}, err
	}

	if err := checkProtocol(dir); err != nil {
		return flock.Lock{}, err
	}

	if _, err := os.Stat(filepath.Join(dir, nodedir.IdentityName)); err != nil {
		return flock.Lock{}, fault.Errorf(fault.InvalidArgument, "%s is not a node's directory: %w", dir, err).
			WithHint("give the --dir that the node is started with")
	}

	if mode == flock.Exclusive {
		if err := checkOwner(dir); err != nil {
			return flock.Lock{}, err
		}
	}

	f, err := os.Open(filepath.Join(dir, nodedir.LockName))
	if err != nil {
		return flock.Lock{}, fault.Errorf(fault.InvalidArgument, "%s is not a node's directory: %w", dir, err)
	}

	lock, err := flock.Try(f, mode)
	if err != nil {
		return flock.Lock{}, fault.Errorf(fault.Conflict, "the node in %s is running", dir).WithHint("stop it first")
	}

	return lock, nil
}

// lockOrCreate is lockStopped for a command that changes the directory, which may be new.
func lockOrCreate(dir string) (flock.Lock, error) {
	if err := checkOwner(dir); err != nil {
		return flock.Lock{}, err
	}
	lock, err := nodedir.LockDir(dir)
	if err != nil {
		return flock.Lock{}, err
	}
	if err := checkProtocol(dir); err != nil {
		lock.Close()
		return flock.Lock{}, err
	}
	return lock, nil
}

// checkOwner keeps root from changing the directory of another user's node, which could not read the new files.
func checkOwner(dir string) error {
	var file unix.Stat_t
	err := unix.Stat(filepath.Join(dir, nodedir.IdentityName), &file)
	if err != nil { // the package creates an empty directory for its user
		err = unix.Stat(dir, &file)
	}
	if err != nil {
		return nil // the directory is new, or the command reports it
	}
	if os.Geteuid() != 0 || file.Uid == 0 {
		return nil
	}

	owner := fmt.Sprint("#", file.Uid) // as sudo spells a user without a name
	if u, err := user.LookupId(fmt.Sprint(file.Uid)); err == nil {
		owner = u.Username
	}
	return fault.Errorf(fault.InvalidArgument,
		"the node in %s runs as the user %s, who could not read the files that root writes", dir, owner).
		WithHint("repeat the command with: sudo -u %s", fault.ShellWord(owner))
}

// checkProtocol refuses a node directory that a newer release has finalized, which this build would take for damaged.
func checkProtocol(dir string) error {
	return replica.CheckProtocol(nodedir.RaftDir(dir), protocols.BuildProtocols())
}

// offlineNode is the directory of a node, with its identity and its keys.
type offlineNode struct {
	dir  string
	id   nodedir.Identity
	keys *crypt.Keyring // nil: no encryption
	ring crypt.Ring

	logEnd uint64 // see replica.InspectBefore
}

// unlock decrypts the node's keys. master is nil for a lake without encryption.
func (n *offlineNode) unlock(ctx context.Context, master crypt.Master, more ...nodedir.DiskConfig) error {
	store, err := n.id.Unlock(ctx, keystore.Config{Master: master}, n.dir, more...)
	if err != nil {
		return err
	}
	if store.Keys != nil {
		n.keys = store.Keys
		n.ring = store.Ring()
	}
	return nil
}

func openNode(ctx context.Context, master crypt.Master, dir string) (n offlineNode, err error) {
	n.dir = dir
	n.id, err = nodedir.LoadIdentity(dir, "")
	if err != nil {
		return n, err
	}
	n.id.FindDisks(dir)
	for _, d := range n.id.Disks { // a repair would take the files of another build for damage
		if err := nodedir.CheckFormat(nodedir.Absolute(dir, d.Path)); err != nil {
			return n, err
		}
	}
	err = n.unlock(ctx, master)
	return n, err
}

// openStopped locks a stopped node's directory, and reads the node's identity and keys.
func openStopped(
	ctx context.Context, master crypt.Master, dir string, mode flock.Mode,
) (flock.Lock, offlineNode, error) {
	lock, err := lockStopped(dir, mode)
	if err != nil {
		return flock.Lock{}, offlineNode{}, err
	}
	n, err := openNode(ctx, master, dir)
	if err != nil {
		lock.Close()
	}
	return lock, n, err
}

// inspect reads the node's catalog replica.
func (n offlineNode) inspect(disks []*tiering.Disk) (*replica.Contents, error) {
	return replica.InspectBefore(n.logEnd, n.keys, nodedir.RaftDir(n.dir), disks...)
}

// newestOn returns the newest intact checkpoint on some disks; see recovery.NewestOf.
func (n offlineNode) newestOn(disks []*tiering.Disk) (*catalog.State, error) {
	return recovery.NewestOf(n.keys, disks, manifestDir(n.dir))
}

// savedTrust returns the cluster's secrets from the file with the known peers.
func (n offlineNode) savedTrust() auth.State { return nodedir.KeysIn(n.keys, n.dir, n.id.Cluster) }

// CatalogReport describes the catalog replica of a stopped node. The node with the highest (LastTerm, Last) has the
// newest catalog.
type CatalogReport struct {
	Intact   bool      `json:"intact"`
	Term     uint64    `json:"term"`      // term of the newest vote
	Last     uint64    `json:"last"`      // index of the newest entry
	LastTerm uint64    `json:"last_term"` // term of the newest entry
	Time     time.Time `json:"time"`      // time of the newest command
	Snapshot uint64    `json:"snapshot"`
	Entries  uint64    `json:"entries"`
	Voters   []string  `json:"voters"`
	Tables   int       `json:"tables"`
	Segments int       `json:"segments"` // live segments
	Rows     int64     `json:"rows"`     // live rows

	Unapplied uint64 `json:"unapplied,omitempty"` // index of the entry that cannot be applied
	Omitted   uint64 `json:"omitted,omitempty"`   // number of entries that RecoverBefore discards
	Diverged  uint64 `json:"diverged,omitempty"`  // index at which the voters have outvoted this replica
}

func reportCatalog(r *replica.Contents) CatalogReport {
	c := CatalogReport{
		Intact:   r.State != nil && len(r.Problems) == 0,
		Term:     r.Term,
		Last:     r.Last,
		LastTerm: r.LastTerm,
		Time:     r.Time,
		Snapshot: r.Snapshot,
		Entries:  r.Entries,
		Omitted:  r.Omitted,
		Diverged: r.Diverged,
	}
	if failure := r.Unapplied(); failure != nil {
		c.Unapplied = failure.Index
		c.Intact = len(r.Problems) == 1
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

// Fsck verifies a stopped node: its identity, its catalog, and every file on its disks and on the additional disks. It
// changes nothing. Damage is in the report; the error is only for something that cannot be checked at all.
func Fsck(ctx context.Context, master crypt.Master, dir string, disks []nodedir.DiskConfig) (c FsckReport, err error) {
	lock, n, err := openStopped(ctx, master, dir, flock.Shared)
	if err != nil {
		return c, err
	}
	defer lock.Close()

	n.id.FindDisks(dir, disks...)
	c.Node = n.id.Node
	c.Cluster = n.id.Cluster
	c.checkKeyRing(dir)
	state, err := c.checkCatalog(n, n.id.CatalogAdvice(n.keys, master, dir))
	if err != nil {
		return c, err
	}
	return c, c.checkDisks(ctx, n, state, disks)
}

func (c *FsckReport) checkKeyRing(dir string) {
	if _, err := keystore.In(dir).Read(); err != nil {
		c.problem(recovery.Problem{
			Kind:  recovery.Damaged,
			Where: dir,
			What:  err.Error(),
			Next:  "start the node, which replaces the key ring",
		})
	}
}

// checkCatalog checks a stopped node's catalog replica and records its problems. It returns the catalog state, or nil
// if it is unreadable.
func (c *FsckReport) checkCatalog(n offlineNode, catalogAdvice string) (*catalog.State, error) {
	dir := n.dir
	id := n.id
	disks := availableDisks(dir, id)
	r, err := n.inspect(disks)
	if fault.IsCode(err, fault.Conflict) || errors.Is(err, compat.ErrNewer) {
		return nil, err
	}

	if err != nil {
		c.problem(recovery.Problem{
			Kind:  recovery.Unreadable,
			Where: nodedir.RaftDir(dir),
			What:  err.Error(),
			Next:  catalogAdvice,
		})
		return nil, nil
	}

	for _, p := range r.Problems {
		found := recovery.Problem{
			Kind:  recovery.Damaged,
			Where: nodedir.RaftDir(dir),
			What:  p.Error(),
			Next:  catalogAdvice,
		}
		if failure, is := errors.AsType[*replica.ApplyError](p); is {
			found.Kind = recovery.Unapplied
			found.Next = failure.Advice()
		}
		c.problem(found)
	}

	if r.Diverged != 0 {
		c.problem(recovery.Problem{
			Kind:  recovery.Diverged,
			Where: nodedir.RaftDir(dir),
			What:  replica.DivergedError(r.Diverged).Error(),
			Next:  catalogAdvice,
		})
	}

	if r.Node != "" && (r.Node != id.Node || r.Cluster != id.Cluster) {
		c.problem(recovery.Problem{
			Kind:  recovery.Unreadable,
			Where: nodedir.RaftDir(dir),
			Next:  "put back the right directory",
			What: fmt.Sprintf("it is the catalog of node %s in cluster %s; this is node %s in cluster %s",
				r.Node, r.Cluster, id.Node, id.Cluster),
		})
	}

	c.Catalog = reportCatalog(r)
	c.checkManifests(n, disks, r.State)
	if r.State == nil {
		return nil, nil
	}
	if err := r.State.Check(); err != nil {
		c.problem(recovery.Problem{
			Kind:  recovery.Damaged,
			Where: nodedir.RaftDir(dir),
			What:  err.Error(),
			Next:  catalogAdvice,
		})
	}
	return r.State, nil
}

// checkDisks checks the node's disks, and the additional disks in more.
func (c *FsckReport) checkDisks(
	ctx context.Context, n offlineNode, state *catalog.State, more []nodedir.DiskConfig,
) error {
	places := n.id.Disks
	for _, d := range more {
		if err := nodedir.CheckFormat(d.Path); err != nil {
			return err
		}
		places = append(places, nodedir.DiskEntry{Path: d.Path})
	}

	check := &recovery.Checker{State: state, Keys: n.keys, Report: c.problem}
	seen := map[string]bool{}
	for _, p := range places {
		at := nodedir.Absolute(n.dir, p.Path)
		if p.ID == "" { // an additional disk: relative to the working directory
			at = p.Path
		}
		m, err := mountExpected(at, n.id.Cluster, p.ID)
		if err != nil {
			c.problem(recovery.Problem{Kind: recovery.Unreadable, Where: at, What: err.Error(), Next: diskAdvice(err)})
			continue
		}
		if seen[m.ID()] {
			continue
		}
		seen[m.ID()] = true
		c.checkKeyRing(at)
		r, err := check.Disk(ctx, m)
		if err != nil {
			return err
		}
		c.Disks = append(c.Disks, r)
	}

	return nil
}

// mountExpected mounts the disk at a path, which must have the given id, unless that is empty.
func mountExpected(path, cluster, id string) (*tiering.Disk, error) {
	m, err := tiering.Mount(tiering.Host, path, cluster)
	if err != nil {
		return nil, err
	}
	if id != "" && m.ID() != id {
		return nil, fmt.Errorf("the disk there is %s; this node's is %s", m.ID(), id)
	}
	return m, nil
}

func diskAdvice(err error) string {
	if errors.Is(err, fs.ErrNotExist) {
		return "mount the disk; if it is gone for good: tarn disk evict DISK, in the running cluster"
	}
	return "put the right disk there; if it is damaged: tarn disk evict DISK, in the running cluster"
}
