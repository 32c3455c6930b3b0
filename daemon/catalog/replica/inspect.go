package replica

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// Contents describes a stopped node's catalog replica: its Raft log, snapshot, membership and damage.
type Contents struct {
	Node, Cluster string // UUIDs that the store records

	Term     uint64    // term of the newest vote
	Last     uint64    // index of the newest entry, in log or snapshot
	LastTerm uint64    // term of that entry
	Time     time.Time // time of the newest command; zero: there is none

	Snapshot uint64   // index of the newest intact snapshot; 0: none
	Entries  uint64   // number of log entries
	Omitted  uint64   // number of later entries that InspectBefore has ignored
	Servers  []Server // members of the newest configuration; none if the node was never added

	// Diverged is the index at which the voters have outvoted this replica, or 0. Its State is then intact, but wrong.
	Diverged uint64

	// State is the newest snapshot with the log applied: every command that was acknowledged to this replica. It may
	// include commands that were never acknowledged, because the replica does not know the commit index. Nil if
	// Problems leave a gap.
	State *catalog.State

	// Problems describe what is damaged. An *ApplyError is not damage, but also leaves a gap.
	Problems []error
}

// Inspect reads the catalog in a directory and changes nothing. Damage is reported in
// Contents.Problems. The error is for a directory that cannot be read at all, that a process
// uses (fault.Conflict), or that needs a newer build (compat.ErrNewer). The data disks have
// further copies of the manifests. keys is as in Config.
func Inspect(keys *crypt.Keyring, dir string, disks ...*tiering.Disk) (*Contents, error) {
	return InspectBefore(0, keys, dir, disks...)
}

// InspectBefore is Inspect as if the log ended before the entry with the index end. 0 means the whole log.
func InspectBefore(end uint64, keys *crypt.Keyring, dir string, disks ...*tiering.Disk) (*Contents, error) {
	at := filepath.Join(storeDir(dir), logFile)
	if _, err := os.Stat(at); err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the catalog is missing: %w", err).
			WithHint("%s; if the catalog is lost: tarn recover --from-disks --dir DIR", missingHint)
	}

	x := &storeInspector{
		end:       cmp.Or(end, math.MaxUint64),
		dir:       dir,
		keys:      keys,
		r:         &Contents{},
		manifests: manifest.Offline(keys, append(manifest.On(disks...), ManifestDir(dir))...),
	}
	if err := x.readSnapshots(); err != nil {
		return nil, err
	}

	err := x.checkAndReplay(at)
	if fault.IsCode(err, fault.Conflict) {
		return nil, err
	}
	if err != nil {
		x.problem(err)
		x.broken = true
	}

	if x.state != nil { // the node may have stopped before it has created the protocol marker
		if err := protocols.BuildProtocols().Understands("the catalog in "+dir, x.state.Protocol()); err != nil {
			return nil, err
		}
	}

	x.conclude()
	return x.r, nil
}

// ManifestDir returns the directory beside the Raft log with the manifests of the catalog in dir.
func ManifestDir(dir string) manifest.Dir { return manifest.In(storeDir(dir)) }

// LastEntry returns the last Raft log index of a stopped node's catalog replica, or 0 if none can be read.
func LastEntry(dir string) (last uint64) {
	entries, _ := os.ReadDir(filepath.Join(storeDir(dir), "snapshots"))
	for _, e := range entries {
		if at, ok := snapshotPosition(e.Name()); ok {
			last = max(last, at.index)
		}
	}

	at := filepath.Join(storeDir(dir), logFile)
	if _, err := os.Stat(at); err != nil {
		return last
	}

	_ = catchDamage(at, func() error {
		bolt, err := openReadOnly(at)
		if err != nil {
			return err
		}
		defer bolt.Close()
		in, err := bolt.LastIndex()
		last = max(last, in)
		return err
	})

	return last
}

func openReadOnly(log string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{Path: log, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: lockWait}})
}

// catchDamage calls f and turns panics and memory faults into errors about a damaged Raft log. Raft's decoders do not
// validate their input.
func catchDamage(at string, f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the Raft log cannot be decoded: %v", p)
		}
		if err != nil && fault.FromError(err).Code == fault.Internal {
			err = damagedLog(at, err)
		}
	}()
	return f()
}

// storeInspector is the working state while Inspect reads a stopped node's Raft snapshots and log.
type storeInspector struct {
	end       uint64 // the first index that is ignored
	dir       string
	keys      *crypt.Keyring
	r         *Contents
	manifests *manifest.Store
	state     *catalog.State // newest intact snapshot, plus the entries applied so far
	broken    bool           // an entry after state is missing
}

func (x *storeInspector) problem(err error) { x.r.Problems = append(x.r.Problems, err) }

func (x *storeInspector) damagedEntry(index uint64, err error) {
	path := filepath.Join(storeDir(x.dir), logFile)
	x.problem(damagedLog(path, fmt.Errorf("entry %d: %w", index, err)))
}

func (x *storeInspector) conclude() {
	if x.state == nil && !x.broken {
		x.state = catalog.NewState()
	}
	if !x.broken {
		x.r.State = x.state
	}
	if x.state != nil {
		x.r.Time = x.state.Time()
	}
}

// readSnapshots checks all Raft snapshots of a stopped node, and loads the newest that is intact.
func (x *storeInspector) readSnapshots() error {
	at := filepath.Join(storeDir(x.dir), "snapshots")
	entries, err := os.ReadDir(at)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		dir := filepath.Join(at, e.Name())
		meta, s, err := x.readSnapshot(dir)
		switch {
		case errors.Is(err, compat.ErrNewer):
			return compat.In(dir, err)
		case err != nil:
			x.problem(damagedSnapshot(dir, err))
		case meta.Index >= x.end:
			x.r.Omitted = max(x.r.Omitted, meta.Index-x.end+1)
		case x.state == nil || meta.Index > x.r.Snapshot:
			x.state = s
			x.r.Snapshot = meta.Index
			x.r.Last = meta.Index
			x.r.LastTerm = meta.Term
			x.r.Servers = serversOf(meta.Configuration)
		}
	}

	return nil
}

// readSnapshot verifies and decodes a snapshot.
func (x *storeInspector) readSnapshot(dir string) (meta raft.SnapshotMeta, s *catalog.State, err error) {
	meta, err = verifySnapshot(dir)
	if err != nil {
		return meta, nil, err
	}

	f, err := os.Open(filepath.Join(dir, "state.bin"))
	if err != nil {
		return meta, nil, err
	}
	defer f.Close()
	content, err := x.keys.NewReader(f, meta.Size, meta.Index)
	if err != nil {
		return meta, nil, err
	}

	s, err = catalog.DecodeRoot(bufio.NewReaderSize(content, 1<<20), x.manifests)
	if err != nil {
		return meta, nil, err
	}
	return meta, s, s.Manifests().Verify()
}

func readBounded(path string, most int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, most+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > most {
		return nil, fmt.Errorf("%s is longer than %d bytes", path, most)
	}
	return b, nil
}

func serversOf(c raft.Configuration) (all []Server) {
	for _, s := range c.Servers {
		all = append(all, Server{string(s.ID), s.Suffrage == raft.Voter})
	}
	return all
}

// checkAndReplay replays the Raft log, unless its bbolt pages are damaged.
func (x *storeInspector) checkAndReplay(at string) error {
	if err := checkLog(at); err != nil {
		return err
	}
	return catchDamage(at, func() error { return x.replayLog(at) })
}

// replayLog replays the Raft log, whose bbolt pages were already checked.
func (x *storeInspector) replayLog(at string) error {
	bolt, err := openReadOnly(at)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return logInUseError(at)
	}
	if err != nil {
		return err
	}
	defer bolt.Close()

	log := checksummedLog{encryptLog(bolt, x.keys)}
	node, nodeErr := log.Get(keyNode)
	cluster, clusterErr := log.Get(keyCluster)
	if err := errors.Join(nodeErr, clusterErr); err != nil {
		return fmt.Errorf("the stored node and cluster ids cannot be read: %w", err)
	}

	x.r.Node = string(node)
	x.r.Cluster = string(cluster)
	if err := log.verifyVotes(); err != nil {
		x.problem(damagedLog(at, err))
	}

	x.r.Diverged, err = divergedAt(log)
	if err != nil {
		x.problem(damagedLog(at, err))
	}

	x.r.Term, _ = log.GetUint64(keyTerm) // missing if it has never voted
	return x.replayEntries(log)
}

// replayEntries verifies a stopped node's whole Raft log, and applies the entries after the snapshot.
func (x *storeInspector) replayEntries(log checksummedLog) error {
	first, firstErr := log.FirstIndex()
	last, lastErr := log.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil || last == 0 {
		return err
	}
	if last >= x.end {
		x.r.Omitted = max(x.r.Omitted, last-x.end+1)
		last = x.end - 1
	}
	if min(first, x.end) > x.r.Snapshot+1 {
		x.problem(fault.Errorf(fault.Corrupt, "the catalog's log begins at entry %d, and no snapshot reaches that far",
			first))
		x.broken = true
	}

	for i := first; i <= last; i++ {
		var l raft.Log
		err := log.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) && i <= x.r.Snapshot {
			continue // installing a snapshot leaves a gap in the log
		}
		if err != nil {
			x.damagedEntry(i, err)
			x.broken = x.broken || i > x.r.Snapshot
			continue
		}
		x.r.Entries++
		x.replayEntry(&l)
	}

	return nil
}

func (x *storeInspector) replayEntry(l *raft.Log) {
	if l.Index <= x.r.Snapshot {
		return
	}

	x.r.Last = l.Index
	x.r.LastTerm = l.Term
	switch {
	case l.Type == raft.LogConfiguration:
		x.r.Servers = serversOf(raft.DecodeConfiguration(l.Data))
	case l.Type != raft.LogCommand || isBarrier(l.Data) || x.broken:
	default:
		cmd, err := catalog.DecodeCommand(l.Data)
		if err != nil {
			x.damagedEntry(l.Index, err)
			x.broken = true
			return
		}
		if x.state == nil {
			x.state = catalog.NewState()
		}
		if err := x.apply(cmd, l.Index); err != nil {
			x.problem(err)
			x.broken = true
		}
	}
}

// apply advances the state. A panic is an *ApplyError, unless a manifest is unreadable.
func (x *storeInspector) apply(cmd catalog.Command, index uint64) error {
	err := contain.Call("a catalog command", func() (err error) {
		defer manifest.Recover(&err)
		contain.Point("apply", cmd.Name(), "on", x.r.Node)
		x.state, _ = x.state.Apply(cmd, index)
		return nil
	})
	if contain.IsPanic(err) {
		return &ApplyError{Index: index, Cause: fmt.Errorf("command %s: %w", cmd.Name(), err)}
	}
	return err
}

// Unapplied returns the problem of the entry at which the replica stops, or nil.
func (r *Contents) Unapplied() *ApplyError {
	failure, _ := errors.AsType[*ApplyError](errors.Join(r.Problems...))
	return failure
}

// SoleVoter reports whether node is the cluster's only voter. Then every entry of its log is
// committed.
func (r *Contents) SoleVoter(node string) bool {
	voters := slices.DeleteFunc(slices.Clone(r.Servers), func(s Server) bool { return !s.Voter })
	return len(voters) == 1 && voters[0].Node == node
}
