package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/internal/crypt"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

const missingHint = "check first that the right disk is mounted"

// storeDir returns the path of the Raft store. The catalog's directory has:
//
//	store/log.db      bbolt: the Raft log, votes, terms, and the ids of node and cluster
//	store/snapshots/  the two newest snapshots
//	store/manifests/  older segment entries, to which the snapshots refer
//	store.tmp/        an unfinished store
//	ballast           reserved space, see KeepBallast
func storeDir(dir string) string { return filepath.Join(dir, "store") }

const logFile = "log.db"

// dirMode denies access to other users, because the Raft log and snapshots hold the cluster's keys.
const dirMode fs.FileMode = 0o700

// prepareDir makes sure that the catalog's directory has a Raft store. It creates one only in an empty directory, to
// bootstrap or join.
func prepareDir(cfg Config) error {
	if cfg.Volume != nil {
		return prepareVolume(cfg)
	}
	if _, err := os.Stat(storeDir(cfg.Dir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !cfg.Bootstrap && !cfg.Join {
		return fault.Errorf(fault.Corrupt, "the catalog is missing: there is no %s", storeDir(cfg.Dir)).
			WithHint(missingHint)
	}
	if err := os.MkdirAll(cfg.Dir, dirMode); err != nil {
		return err
	}

	entries, err := os.ReadDir(cfg.Dir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if e.Name() != "store.tmp" {
			return fault.Errorf(fault.InvalidArgument,
				"the catalog was not created in %s: the directory is not empty (it holds %q)", cfg.Dir, e.Name()).
				WithHint("use an empty or new directory")
		}
	}

	return makeStore(cfg)
}

// makeStore creates an empty Raft store, or the store of a new cluster with this node as its only voter. It is renamed
// when it is complete, so a crash leaves all of it or nothing.
func makeStore(cfg Config) error {
	tmp := storeDir(cfg.Dir) + ".tmp"
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	if err := os.Mkdir(tmp, dirMode); err != nil {
		return err
	}
	if err := initializeStore(cfg, tmp); err != nil {
		return fmt.Errorf("creating the catalog in %s: %w", cfg.Dir, err)
	}
	if err := errors.Join(syncDir(filepath.Join(tmp, "snapshots")), syncDir(tmp)); err != nil {
		return err
	}
	if err := os.Rename(tmp, storeDir(cfg.Dir)); err != nil {
		return err
	}

	return errors.Join(syncDir(cfg.Dir), syncDir(filepath.Dir(cfg.Dir)))
}

func initializeStore(cfg Config, dir string) error {
	d, err := openStorage(cfg, dir)
	if err != nil {
		return err
	}
	return errors.Join(d.begin(cfg), d.Close())
}

// begin writes the node and cluster ids to an empty Raft store, and prepares it to bootstrap or join a cluster.
func (d *raftStorage) begin(cfg Config) error {
	err := errors.Join(d.bolt.Set(keyNode, []byte(cfg.Node)), d.bolt.Set(keyCluster, []byte(cfg.Cluster)))
	if cfg.Bootstrap {
		return errors.Join(err, bootstrap(cfg, d))
	}
	return errors.Join(err, d.bolt.Set(keyCatchUp, []byte{1}))
}

// bootstrap makes this node the only Raft voter of a new cluster. Its Raft address is its node id.
func bootstrap(cfg Config, d *raftStorage) error {
	voters := soleVoterConfiguration(cfg.Node)
	return raft.BootstrapCluster(raftConfig(cfg), d.bolt, d.bolt, d.snapshots, cfg.Transport, voters)
}

func soleVoterConfiguration(node string) raft.Configuration {
	voter := raft.Server{ID: raft.ServerID(node), Address: raft.ServerAddress(node), Suffrage: raft.Voter}
	return raft.Configuration{Servers: []raft.Server{voter}}
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// The keys for the node and cluster ids in Raft's stable store. They are part of the disk format.
var (
	keyNode    = []byte("tarn.node")
	keyCluster = []byte("tarn.cluster")
)

// raftStorage is an open Raft log and snapshot store, in files or in a Volume.
type raftStorage struct {
	bolt      checksummedLog
	snapshots raft.SnapshotStore
	manifests manifest.Dir
	close     func() error
}

// Volume is an alternative to files for Raft's log, votes and snapshots, as in a simulation. Every completed write must
// survive a crash of the node. A new volume is empty.
type Volume struct {
	Log interface {
		raft.LogStore
		raft.StableStore // raftboltdb.ErrKeyNotFound for a key that was never set
	}
	Snapshots raft.SnapshotStore
	Manifests manifest.Dir
}

// storage returns the volume's stores, encrypted unless keys is nil.
func (v *Volume) storage(keys *crypt.Keyring) *raftStorage {
	return &raftStorage{
		bolt:      checksummedLog{encryptLog(v.Log, keys)},
		snapshots: encryptSnapshots(v.Snapshots, keys),
		manifests: v.Manifests,
		close:     func() error { return nil },
	}
}

// prepareVolume initializes an empty Volume, the alternative to Raft's files, if the node is to bootstrap or join a
// cluster.
func prepareVolume(cfg Config) error {
	d := cfg.Volume.storage(cfg.Keys)
	_, err := d.bolt.Get(keyNode)
	if !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return err
	}
	if !cfg.Bootstrap && !cfg.Join {
		return fault.Errorf(fault.Corrupt, "the catalog is missing: its volume is empty").WithHint(missingHint)
	}
	return d.begin(cfg)
}

// lockWait is how long opening the Raft log waits for another process's file lock.
const lockWait = time.Second

func openStorage(cfg Config, dir string) (*raftStorage, error) {
	if cfg.Volume != nil {
		return cfg.Volume.storage(cfg.Keys), nil
	}

	at := filepath.Join(dir, logFile)
	if err := checkLog(at); err != nil {
		return nil, err
	}

	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: at,
		BoltOptions: &bbolt.Options{
			Timeout:        lockWait,
			FreelistType:   bbolt.FreelistMapType,
			NoFreelistSync: true,
		},
	})

	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fault.Errorf(fault.Conflict, "the catalog in %s is in use by another process", cfg.Dir).
			WithHint("stop the other server, or use another directory")
	}
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the catalog's log %s cannot be opened: %w", at, err)
	}

	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, 2, newRaftLogger(cfg.Logger))
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	if err := removeUnfinishedSnapshots(dir); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}

	volume := &Volume{Log: bolt, Snapshots: snapshots, Manifests: manifest.In(dir)}
	d := volume.storage(cfg.Keys)
	d.close = bolt.Close
	return d, nil
}

func (d *raftStorage) Close() error { return d.close() }

// checkIdentity rejects the Raft store of another node or cluster.
func (d *raftStorage) checkIdentity(cfg Config) error {
	if err := d.checkID(cfg.Dir, "cluster", keyCluster, cfg.Cluster); err != nil {
		return err
	}
	return d.checkID(cfg.Dir, "node", keyNode, cfg.Node)
}

func (d *raftStorage) checkID(dir, kind string, key []byte, want string) error {
	got, err := d.bolt.Get(key)
	if err != nil {
		return fault.Errorf(fault.Corrupt, "the node and cluster of the catalog in %s cannot be read: %w", dir, err)
	}
	if string(got) != want {
		return fault.Errorf(fault.Conflict, "the catalog in %s belongs to %s %s, not to %s", dir, kind, got, want).
			WithHint("check that the right disk is mounted")
	}
	return nil
}

// failStop stops the node after the first failure of Raft's storage. The state of the disk is then unknown, so no write
// may be retried and no request answered, not even a vote.
type failStop struct {
	call  func(error)
	once  sync.Once
	fatal chan struct{} // closed when cause is set
	cause error
}

func newFailStop(call func(error)) *failStop {
	return &failStop{call: call, fatal: make(chan struct{})}
}

// kill reports a fatal Raft storage failure and never returns.
func (f *failStop) kill(err error) {
	f.once.Do(func() {
		f.cause = fmt.Errorf("the catalog was stopped: %w", err)
		close(f.fatal)
		f.call(f.cause)
	})
	select {}
}

// err returns the fatal storage failure, or nil.
func (f *failStop) err() error {
	select {
	case <-f.fatal:
		return f.cause
	default:
		return nil
	}
}

// logBackend stores Raft's log and votes.
type logBackend interface {
	raft.LogStore
	raft.StableStore
}

// failStopLog wraps Raft's log and vote storage, and stops the node at the first error.
type failStopLog struct {
	checksummedLog
	failStop *failStop
	decode   commandDecoder
	watch    *diskWatchdog // nil: there is no other voter
	journal  journalFeed
	close    func() error
	closed   atomic.Bool
	pages    sync.RWMutex // read-locked by each transaction, so that a purge can overwrite free pages

	// configurationIndex is the index of the last membership change that this process has appended. Raft appends a
	// change before it takes effect. The index that Raft's GetConfiguration returns is always 0.
	configurationIndex atomic.Uint64
}

// Close closes the storage. Later calls fail without stopping the node, because Raft does not wait for its metrics
// goroutine, which reads the log.
func (s *failStopLog) Close() error {
	s.closed.Store(true)
	return s.close()
}

// write runs a Raft log or vote write under the watchdog for hanging disks, and stops the node if it fails.
func (s *failStopLog) write(op string, do func() error) error {
	s.pages.RLock()
	defer s.pages.RUnlock()
	return s.check(op, s.watch.watchWrite(op, do))
}

// check stops the node for all errors of open Raft storage, except missing entries, missing keys and rejected appends.
func (s *failStopLog) check(op string, err error) error {
	if err == nil || s.closed.Load() {
		return err
	}
	notFound := errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, raftboltdb.ErrKeyNotFound)
	if notFound || errors.Is(err, errInvalidEntry) {
		return err
	}
	s.failStop.kill(fmt.Errorf("raft log: %s: %w", op, err))
	return err
}

// FirstIndex returns the index of the oldest Raft log entry.
func (s *failStopLog) FirstIndex() (uint64, error) {
	s.pages.RLock()
	defer s.pages.RUnlock()
	i, err := s.logBackend.FirstIndex()
	return i, s.check("read", err)
}

// LastIndex returns the index of the newest Raft log entry.
func (s *failStopLog) LastIndex() (uint64, error) {
	s.pages.RLock()
	defer s.pages.RUnlock()
	i, err := s.logBackend.LastIndex()
	return i, s.check("read", err)
}

// GetLog reads a Raft log entry.
func (s *failStopLog) GetLog(index uint64, l *raft.Log) error {
	s.pages.RLock()
	defer s.pages.RUnlock()
	return s.check("read", s.checksummedLog.GetLog(index, l))
}

// StoreLog appends a Raft log entry.
func (s *failStopLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends Raft log entries with one fsync. The watchdog for hanging disks does not count the time for
// validation.
func (s *failStopLog) StoreLogs(logs []*raft.Log) error {
	if err := addChecksums(logs, s.decode); err != nil {
		return s.check("append", err)
	}
	for _, l := range logs {
		if l.Type == raft.LogConfiguration {
			s.configurationIndex.Store(l.Index)
		}
	}
	return s.journal.during(logs, s.decode, func() error {
		return s.write("append", func() error { return s.logBackend.StoreLogs(logs) })
	})
}

// deleteStep is the number of old entries that one transaction deletes. Appends wait for the transaction, and the
// watchdog would take a long one for a hanging disk.
const deleteStep = 256

// DeleteRange deletes the Raft log entries from first to last. It deletes the beginning of the log in steps, oldest
// first. The end of the log takes one transaction, because a crash must not leave a gap.
func (s *failStopLog) DeleteRange(first, last uint64) error {
	newest, err := s.LastIndex()
	if err != nil {
		return err
	}
	for first <= last {
		end := last
		if last < newest {
			end = min(last, first+deleteStep-1)
		}
		err := s.write("truncate", func() error { return s.logBackend.DeleteRange(first, end) })
		if err != nil || end == last {
			return err
		}

		oldest, err := s.FirstIndex() // skips the gap before an installed snapshot
		if err != nil {
			return err
		}
		first = max(end+1, oldest)
	}
	return nil
}

// Set writes a value, such as a vote, to Raft's stable store.
func (s *failStopLog) Set(key, value []byte) error {
	return s.write("vote", func() error { return s.checksummedLog.Set(key, value) })
}

// Get reads a value from Raft's stable store.
func (s *failStopLog) Get(key []byte) ([]byte, error) {
	s.pages.RLock()
	defer s.pages.RUnlock()
	v, err := s.checksummedLog.Get(key)
	return v, s.check("read", err)
}

// SetUint64 writes a number, such as the term, to Raft's stable store.
func (s *failStopLog) SetUint64(key []byte, v uint64) error {
	return s.write("term", func() error { return s.checksummedLog.SetUint64(key, v) })
}

// GetUint64 reads a number from Raft's stable store.
func (s *failStopLog) GetUint64(key []byte) (uint64, error) {
	s.pages.RLock()
	defer s.pages.RUnlock()
	v, err := s.checksummedLog.GetUint64(key)
	return v, s.check("read", err)
}
