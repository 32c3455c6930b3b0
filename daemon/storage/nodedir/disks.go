package nodedir

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/flock"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
	"golang.org/x/sys/unix"
)

// DiskConfig is a directory that the node may use as a disk, ideally on its own device.
type DiskConfig struct {
	Path string
	Tier string // hot, warm, cold or archive; default: a known disk keeps its tier, a new disk is hot
}

// DiskEntry is a disk in node.json. The header on the disk has the same id, which identifies the disk. The path is
// only where it was last found.
type DiskEntry struct {
	ID   string `json:"id"` // UUID of the disk
	Path string `json:"path"`
	Tier string `json:"tier"`
}

// Dir is the locked directory of a running node: its identity, its disks, and the locks
// of both. It is not safe for concurrent use.
type Dir struct {
	Identity
	path       string
	stallAfter time.Duration // time limit of an operation; after that the disk is stalled
	Logger     *slog.Logger
	locks      []flock.Lock // the locks of the directory and of each disk
	added      []string     // ids of disks that are new since this start

	// FS returns the file system of the disk at a path. Nil: the operating system's.
	FS func(disk string) tiering.FS
}

// Open creates a node directory if it does not exist, and locks it. Operations on its disks that take longer than
// stallAfter fail. Call Close in the end, even after an error.
func Open(path string, stallAfter time.Duration, logger *slog.Logger) (*Dir, error) {
	n := &Dir{path: path, stallAfter: stallAfter, Logger: logger}
	lock, err := LockDir(path)
	if err != nil {
		return n, err
	}
	n.locks = append(n.locks, lock)
	return n, n.closeToOthers(path)
}

// Load reads the node's identity. A new node gets an identity in the given cluster, or in a new cluster if cluster is
// empty.
func (n *Dir) Load(cluster string) (err error) {
	n.Identity, err = LoadIdentity(n.path, cluster)
	return err
}

// CheckNewLake refuses to create a lake with a disk of an existing one. The node's directory is then probably lost or
// not mounted, and a new identity in it would make the recovery fail.
func (n *Dir) CheckNewLake(master crypt.Master, given []DiskConfig) error {
	var flags []string
	for _, d := range given {
		flags = append(flags, "--disk", d.Path)
	}
	recovery := fault.Command(CommandLine("tarn recover --from-disks", master, n.path), flags...)

	for _, d := range given {
		cluster, err := tiering.ClusterOf(n.guard(d.Path), d.Path)
		if err != nil { // MountDisks formats the disk, or reports the error
			continue
		}
		return fault.Errorf(fault.Conflict, "%s has no node, but %s is a disk of cluster %s", n.path, d.Path, cluster).
			WithHint("if --dir is not mounted, mount it; for a new lake, use empty disks; "+
				"if --dir was lost and no other node has the catalog: %s", recovery)
	}
	return nil
}

// Close releases all locks.
func (n *Dir) Close() error {
	var errs []error
	for _, l := range n.locks {
		errs = append(errs, l.Close())
	}
	n.locks = nil
	return errors.Join(errs...)
}

// MountDisks mounts the known disks of the node, and adds the given disks. An empty directory is formatted; a disk from
// another node of the cluster keeps its files. A known disk that is missing is never formatted again: the node starts
// without it, unless no disk is left.
func (n *Dir) MountDisks(given []DiskConfig) ([]*tiering.Disk, error) {
	if len(given) == 0 && len(n.Disks) == 0 {
		given = []DiskConfig{{Path: filepath.Join(n.path, "disks", "0"), Tier: disktier.Names[0]}}
	}

	found, err := n.mountPaths(given)
	if err != nil {
		return nil, err
	}
	disks, missing := n.lockKnown(found)
	for _, d := range given {
		m, err := n.AddDisk(d)
		if err != nil {
			return nil, err
		}
		if m != nil {
			disks = append(disks, m)
			n.added = append(n.added, m.ID())
		}
	}

	if len(disks) == 0 {
		return nil, missing
	}

	if missing != nil {
		n.Logger.Error("the node starts without some of its disks", "error", missing)
	}

	for _, m := range disks {
		if err := m.RemoveLeftovers(); err != nil { // a crash may have cut off writes
			return nil, fault.Errorf(fault.Unavailable, "removing unfinished writes: %w", err)
		}
	}

	n.WarnShared(disks)
	return disks, nil
}

// OtherTier returns the error for adding a known disk with a tier that differs from its current tier.
func OtherTier(disk, path, has, wanted string) *fault.Error {
	return fault.Errorf(fault.Conflict, "disk %s in %s is of tier %s, not %s", disk, path, has, wanted).
		WithHint("tarn disk alter %s tier=%s", disk, wanted)
}

// mountPaths mounts the known and the given paths, and saves the new paths of the disks that have moved among them.
func (n *Dir) mountPaths(given []DiskConfig) (map[string]mountResult, error) {
	before := slices.Clone(n.Disks)
	found := n.findDisks(n.path, given, func(path string) (*tiering.Disk, error) {
		return tiering.Mount(n.guard(path), path, n.Cluster)
	})
	for _, at := range found {
		if errors.Is(at.err, compat.ErrNewer) { // starting without the disk would have its shards rebuilt elsewhere
			return nil, at.err
		}
	}
	if slices.Equal(before, n.Disks) {
		return found, nil
	}
	for i, d := range n.Disks {
		if d != before[i] && found[Absolute(n.path, d.Path)].has(d) {
			n.Logger.Info("a disk has a new path", "disk", d.ID, "path", d.Path, "before", before[i].Path)
		}
	}
	return found, n.Write(n.path)
}

// lockKnown locks the disks listed in node.json. missing has an error for each disk that failed.
func (n *Dir) lockKnown(found map[string]mountResult) (disks []*tiering.Disk, missing error) {
	for _, d := range n.Disks {
		at := found[Absolute(n.path, d.Path)]
		if err := n.lockFound(d, at); err != nil {
			missing = errors.Join(missing, err)
			continue
		}
		disks = append(disks, at.disk)
	}
	return disks, missing
}

// lockFound locks a disk of node.json. It fails unless that disk was found at its path.
func (n *Dir) lockFound(d DiskEntry, at mountResult) error {
	if at.err != nil {
		return at.err
	}
	if !at.has(d) {
		return fault.Errorf(fault.Conflict, "the disk in %s is %s; this node's is %s", d.Path, at.disk.ID(), d.ID).
			WithHint("put back the node's own disk, or add its present path with --disk")
	}
	return n.lockDisk(at.disk.Dir())
}

// guard returns the file system of a disk, with a time limit for its operations.
func (n *Dir) guard(disk string) *tiering.Guard {
	if n.FS != nil {
		return tiering.NewGuard(n.FS(disk), n.stallAfter)
	}
	return tiering.NewGuard(tiering.Host, n.stallAfter)
}

// AddDisk mounts or formats a directory, locks it, and saves it in node.json. It returns
// nil if the node has the disk already.
func (n *Dir) AddDisk(d DiskConfig) (*tiering.Disk, error) {
	dir := n.path
	id := &n.Identity
	at, err := filepath.Abs(d.Path)
	if err != nil {
		return nil, err
	}

	hasSamePath := func(have DiskEntry) bool { return Absolute(dir, have.Path) == Absolute(dir, at) }
	if slices.ContainsFunc(id.Disks, hasSamePath) {
		return nil, nil
	}

	m, err := mountOrFormat(n.guard(at), at, id.Cluster)
	if err != nil {
		return nil, err
	}

	if slices.ContainsFunc(id.Disks, func(have DiskEntry) bool { return have.ID == m.ID() }) {
		return nil, fault.Errorf(fault.Conflict,
			"the disk in %s is already attached to this node at another path: it was copied or moved", at).
			WithHint("remove the copy; if the disk was moved, restart the node with --disk %s", at)
	}

	if err := n.lockDisk(at); err != nil {
		return nil, err
	}

	id.Disks = append(id.Disks, DiskEntry{ID: m.ID(), Path: Relative(dir, at), Tier: cmp.Or(d.Tier, disktier.Names[0])})
	return m, id.Write(dir)
}

// lockDisk locks a disk until the process ends, so that no other node on this machine can
// use the same directory.
func (n *Dir) lockDisk(at string) error {
	f, err := os.Open(at)
	if err != nil {
		return DirError(at, err)
	}
	if slices.ContainsFunc(n.locks, func(have flock.Lock) bool { return sameFile(have.File, f) }) {
		return f.Close() // the disk was removed and is back
	}
	lock, err := flock.Try(f, flock.Exclusive)
	if err != nil {
		return fault.Errorf(fault.Conflict, "the disk in %s belongs to a running node", at).
			WithHint("give each node directories of its own")
	}
	if err := n.closeToOthers(at); err != nil {
		lock.Close()
		return err
	}
	n.locks = append(n.locks, lock)
	return nil
}

// UnlockDisk releases the lock of a disk that has failed or was removed, and reports whether it was held.
func (n *Dir) UnlockDisk(at string) bool {
	before := len(n.locks)
	n.locks = slices.DeleteFunc(n.locks, func(lock flock.Lock) bool {
		if lock.Name() != at {
			return false
		}
		lock.Close() // read-only
		return true
	})
	return len(n.locks) < before
}

func sameFile(a, b *os.File) bool {
	x, err1 := a.Stat()
	y, err2 := b.Stat()
	return err1 == nil && err2 == nil && os.SameFile(x, y)
}

// ForgetRejected removes the disks that are new since this start from node.json, if the
// cluster has rejected them. The next start without them can then succeed.
func (n *Dir) ForgetRejected(reason error) {
	if len(n.added) == 0 || !fault.IsCode(reason, fault.Conflict) {
		return
	}
	n.Disks = slices.DeleteFunc(n.Disks, func(d DiskEntry) bool { return slices.Contains(n.added, d.ID) })
	if err := n.Write(n.path); err != nil {
		n.Logger.Error("a rejected disk is still in node.json", "error", err)
	}
}

// WarnShared warns about disks that share a file system with other data, usually because the right device is not
// mounted. There is no warning if the node directory and all disks are on one file system, because that is a trial
// setup.
func (n *Dir) WarnShared(disks []*tiering.Disk) {
	var dirs []string
	for _, m := range disks {
		dirs = append(dirs, m.Dir())
	}
	for _, s := range findShared(n.path, dirs, deviceOf) {
		n.Logger.Warn("a disk shares its file system with other data and may be lost together with it: "+
			"is the right device mounted?", "disk", s.disk, "other", s.other)
	}
}

// sharedDevice names a disk and another directory on the same file system.
type sharedDevice struct{ disk, other string }

// findShared finds the disks that share a file system with the root directory or with an earlier disk. A disk below
// own, the node directory, may be on the root file system, because a node without --disk has its disk there. It finds
// nothing if everything is on one file system.
func findShared(own string, disks []string, device func(dir string) (uint64, bool)) (all []sharedDevice) {
	if onOneDevice(own, disks, device) {
		return nil
	}

	first := map[uint64]string{}
	if root, ok := device("/"); ok {
		first[root] = "/"
	}

	for _, dir := range disks {
		at, ok := device(dir)
		if !ok {
			continue
		}
		other, taken := first[at]
		mayShareRoot := other == "/" && !filepath.IsAbs(Relative(own, dir))
		if !taken || mayShareRoot {
			first[at] = dir
			continue
		}
		all = append(all, sharedDevice{dir, other})
	}

	return all
}

// onOneDevice reports whether a node directory and all its disks are on one file system.
func onOneDevice(own string, disks []string, device func(dir string) (uint64, bool)) bool {
	home, known := device(own)
	for _, dir := range disks {
		at, ok := device(dir)
		known = known && ok && at == home
	}
	return known
}

func deviceOf(dir string) (uint64, bool) {
	var st unix.Stat_t
	err := unix.Stat(dir, &st)
	return st.Dev, err == nil
}

func mountOrFormat(disk tiering.FS, at, cluster string) (*tiering.Disk, error) {
	m, err := tiering.Mount(disk, at, cluster)
	if errors.Is(err, tiering.ErrForeign) {
		return nil, fault.Errorf(fault.Conflict, "%w", err).
			WithHint("mount the right disk, or use an empty directory; the existing files were left unchanged")
	}

	if !errors.Is(err, fs.ErrNotExist) {
		return m, err
	}

	if err := os.MkdirAll(at, 0o700); err != nil {
		return nil, DirError(at, err)
	}

	if err := tiering.Format(disk, at, cluster, uuid.NewString()); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s cannot be a disk of the node: %w", at, err)
	}

	for _, d := range []string{filepath.Dir(at), filepath.Dir(filepath.Dir(at))} {
		if err := SyncDir(d); err != nil {
			return nil, err
		}
	}

	return tiering.Mount(disk, at, cluster)
}

// Relative returns a path below dir relative to dir, so that a node directory can be moved. Other paths are returned
// unchanged.
func Relative(dir, path string) string {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return path
	}
	rel, err := filepath.Rel(abs, path)
	if err != nil || !filepath.IsLocal(rel) {
		return path
	}
	return rel
}

// Absolute returns a disk's absolute path. A relative path starts at dir, the node directory.
func Absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	abs, err := filepath.Abs(filepath.Join(dir, path))
	if err != nil {
		return path
	}
	return abs
}

// DiskFacts returns a local disk's id, tier and size for the catalog.
func (id *Identity) DiskFacts(m *tiering.Disk) (topology.DiskFacts, error) {
	space, err := m.Space()
	if err != nil {
		return topology.DiskFacts{}, err
	}
	i := slices.IndexFunc(id.Disks, func(d DiskEntry) bool { return d.ID == m.ID() })
	return topology.DiskFacts{ID: m.ID(), Tier: id.Disks[i].Tier, Bytes: space.Total}, nil
}
