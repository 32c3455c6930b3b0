package shardstest

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Step is a kind of remote disk call at which a test can inject a fault.
type Step string

// Remote disk calls at which faults can be injected.
const (
	Create Step = "create"
	Write  Step = "write"
	Commit Step = "commit"
	Open   Step = "open"
	Read   Step = "read"
	Hashed Step = "hash"
	Trash  Step = "trash"
)

// Writing lists the steps of writing a shard.
var Writing = []Step{Create, Write, Commit}

// Fault injects an error or delay before a simulated remote disk call. It may block until ctx ends.
type Fault func(ctx context.Context, disk string, step Step) error

// faultyNetwork connects the nodes of a TestCluster to each other's disks.
type faultyNetwork struct {
	mu     sync.Mutex
	fault  Fault
	garble func(disk string, step Step, p []byte)
}

// Fault installs a fault injector for remote disk calls; nil removes it.
func (r *TestCluster) Fault(f Fault) {
	r.net.mu.Lock()
	defer r.net.mu.Unlock()
	r.net.fault = f
}

// Garble installs f, which may corrupt the bytes of every Write and Read between nodes.
func (r *TestCluster) Garble(f func(disk string, step Step, p []byte)) {
	r.net.mu.Lock()
	defer r.net.mu.Unlock()
	r.net.garble = f
}

// Down makes these disks unreachable for other nodes, and all others reachable.
func (r *TestCluster) Down(disks ...string) {
	gone := map[string]bool{}
	for _, d := range disks {
		gone[d] = true
	}
	r.Fault(func(_ context.Context, disk string, _ Step) error {
		if gone[disk] {
			return fmt.Errorf("%w: node down", shards.ErrUnreachable)
		}
		return nil
	})
}

func (n *faultyNetwork) before(ctx context.Context, disk string, step Step) error {
	n.mu.Lock()
	fault := n.fault
	n.mu.Unlock()
	if fault == nil {
		return nil
	}
	return fault(ctx, disk, step)
}

func (n *faultyNetwork) pass(disk string, step Step, p []byte) {
	n.mu.Lock()
	garble := n.garble
	n.mu.Unlock()
	if garble != nil {
		garble(disk, step, p)
	}
}

// remoteDisk is a disk as seen by another test node, through the fault-injecting network.
type remoteDisk struct {
	cluster *TestCluster
	from    string // the calling node
	id      string
}

func (l remoteDisk) disk() shards.Disk {
	d, here := l.cluster.owner(l.id).Local(l.id)
	if !here {
		panic("disk " + l.id + " is not where the catalog says")
	}
	return d
}

func (l remoteDisk) Create(
	ctx context.Context, file topology.ShardFile, purpose tiering.Purpose,
) (shards.NewShard, error) {
	if err := l.cluster.net.before(ctx, l.id, Create); err != nil {
		return nil, err
	}
	to, err := l.disk().Create(ctx, file, purpose)
	if err != nil {
		return nil, err
	}
	m := &remoteShard{remoteDisk: l, ctx: ctx, to: to}
	context.AfterFunc(ctx, func() { _ = m.Abort() }) // this simulates a stream that breaks off
	return m, nil
}

func (l remoteDisk) Open(ctx context.Context, file topology.ShardFile) (shards.File, error) {
	if err := l.cluster.net.before(ctx, l.id, Open); err != nil {
		return nil, err
	}
	f, err := l.disk().Open(ctx, file)
	if err != nil {
		return nil, err
	}
	return remoteFile{f, l}, nil
}

func (l remoteDisk) Hash(ctx context.Context, file topology.ShardFile) (tiering.Receipt, error) {
	if err := l.cluster.net.before(ctx, l.id, Hashed); err != nil {
		return tiering.Receipt{}, err
	}
	return l.disk().Hash(ctx, file)
}

func (l remoteDisk) Trash(ctx context.Context, file topology.ShardFile, index uint64) error {
	if err := l.cluster.net.before(ctx, l.id, Trash); err != nil {
		return err
	}
	view := l.cluster.State()
	if view.Verdict(l.id, file) != topology.Trash && !view.OwnedBy(l.from, l.cluster.Epoch(l.from), file) {
		return fmt.Errorf("%w: shard %s is not garbage on its node", shards.ErrUnreachable, file)
	}
	return l.disk().Trash(ctx, file, index)
}

// remoteShard is a shard that is written from another node.
type remoteShard struct {
	remoteDisk
	ctx context.Context
	mu  sync.Mutex // guards to, because the end of ctx aborts it from another goroutine
	to  shards.NewShard
}

func (m *remoteShard) Write(p []byte) (int, error) {
	if err := m.cluster.net.before(m.ctx, m.id, Write); err != nil {
		return 0, err
	}
	p = bytes.Clone(p)
	m.cluster.net.pass(m.id, Write, p)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.to.Write(p)
}

func (m *remoteShard) Commit() (tiering.Receipt, error) {
	if err := m.cluster.net.before(m.ctx, m.id, Commit); err != nil {
		return tiering.Receipt{}, errors.Join(err, m.Abort())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.to.Commit()
}

func (m *remoteShard) Abort() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.to.Abort()
}

type remoteFile struct {
	shards.File
	remoteDisk
}

func (f remoteFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.cluster.net.before(context.Background(), f.id, Read); err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, off)
	f.cluster.net.pass(f.id, Read, p[:n])
	return n, err
}

// Hash returns the hexadecimal xxh3-128 hash of content, as a disk reports it for a written file.
func Hash(content []byte) string {
	sum := xxh3.Hash128(content).Bytes()
	return hex.EncodeToString(sum[:])
}
