package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// network connects the nodes. Each call is a request and an answer; both take time and
// may get lost.
type network struct {
	dice *dice

	mu    sync.Mutex
	cut   map[[2]string]time.Duration // from, to: how long a sender waits for its error
	rough bool                        // messages are lost, doubled, garbled and held up
}

func newNetwork(d *dice) *network { return &network{dice: d, cut: map[[2]string]time.Duration{}} }

// silentTime is the timeout of a call over a silent cut.
const silentTime = 10 * time.Second

// sever cuts the ways from some nodes to others. Senders get their errors after the time silence.
func (n *network) sever(from, to []*node, silence time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range from {
		for _, b := range to {
			n.cut[[2]string{a.id, b.id}] = silence
		}
	}
}

func (n *network) mend() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

func (n *network) setRough(rough bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rough = rough
}

func (n *network) isRough() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rough
}

var errCut = errors.New("the network is cut")

// pass delivers a message of a process to another node and returns the process that runs
// there.
func (n *network) pass(from *process, to *node) (*process, error) {
	n.mu.Lock()
	silence, cut := n.cut[[2]string{from.node.id, to.id}]
	rough := n.rough
	n.mu.Unlock()
	time.Sleep(silence)
	there := to.running()
	if cut || there == nil || !from.power.on() || (rough && n.dice.oneIn(60)) {
		return nil, errCut
	}
	return there, nil
}

// back takes an answer.
func (n *network) back(from, to *process) error {
	if !from.power.on() {
		return errCut
	}
	there, err := n.pass(from, to.node)
	if err == nil && there != to {
		err = errCut
	}
	return err
}

// forgets reports whether the answer to a client gets lost.
func (n *network) forgets() bool { return n.isRough() && n.dice.oneIn(8) }

// delay is how long a message is under way.
func (n *network) delay() {
	most := 1500 * time.Microsecond
	if n.isRough() && n.dice.oneIn(25) {
		most = maxDelay
	}
	time.Sleep(time.Duration(n.dice.below(int(most/time.Microsecond))) * time.Microsecond)
}

const maxDelay = 3 * time.Second

// call is a request and its answer.
func (n *network) call(from *process, to *node, do func(*process) error) error {
	n.delay()
	there, err := n.pass(from, to)
	if err != nil {
		return err
	}
	if err := do(there); err != nil {
		return err
	}
	n.delay()
	return n.back(there, from)
}

// raftTransport is Raft's transport of one process.
type raftTransport struct {
	*raft.InmemTransport
	process *process
}

// call makes a call of Raft to the current process of a node.
func (w *raftTransport) call(id raft.ServerID, do func() error) error {
	to := w.process.c.node(string(id))
	return w.process.c.net.call(w.process, to, func(there *process) error {
		w.InmemTransport.Connect(raft.ServerAddress(to.id), there.transport.InmemTransport)
		return do()
	})
}

func (w *raftTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	return w.call(id, func() error { return w.InmemTransport.AppendEntries(id, at, req, resp) })
}

func (w *raftTransport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return w.call(id, func() error { return w.InmemTransport.RequestVote(id, at, req, resp) })
}

func (w *raftTransport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return w.call(id, func() error { return w.InmemTransport.RequestPreVote(id, at, req, resp) })
}

func (w *raftTransport) InstallSnapshot(
	id raft.ServerID,
	at raft.ServerAddress,
	req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return w.call(id, func() error { return w.InmemTransport.InstallSnapshot(id, at, req, resp, data) })
}

func (w *raftTransport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return w.call(id, func() error { return w.InmemTransport.TimeoutNow(id, at, req, resp) })
}

// peers are the catalog's calls of other nodes.
type peers struct{ process *process }

func (p peers) Propose(ctx context.Context, node string, entry []byte) (uint64, error) {
	if link := p.process.slowLink.Load(); link != nil {
		link.delay()
	}
	return p.call(node, func(l *process) (uint64, error) { return l.catalog().ApplyEntry(ctx, entry) })
}

func (p peers) ReadIndex(ctx context.Context, node string) (uint64, error) {
	return p.call(node, func(l *process) (uint64, error) { return l.catalog().ReadIndex(ctx) })
}

func (p peers) Hashes(_ context.Context, node string) (hashes []replica.IndexedHash, err error) {
	var first sync.Once
	_, err = p.call(node, func(l *process) (uint64, error) {
		first.Do(func() { hashes = l.catalog().Hashes() })
		return 0, nil
	})
	if err != nil {
		return nil, err
	}
	p.process.c.check.hashesOf(node, hashes)
	return hashes, nil
}

func (p peers) Moved(
	_ context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (to map[catalog.SegmentID]index.RowNumbers, err error) {
	var first sync.Once
	_, err = p.call(node, func(l *process) (uint64, error) {
		there, err := l.eng.Load().Moved(table, id, rows)
		first.Do(func() { to = there })
		return 0, err
	})
	return to, err
}

// Forward is delivered at most once, like a gRPC call that its sender never repeats.
func (p peers) Forward(ctx context.Context, node string, change []byte) ([]byte, error) {
	var answer []byte
	err := p.process.c.net.call(p.process, p.process.c.node(node), func(there *process) (err error) {
		if there.catalog() == nil {
			return errCut
		}
		answer, err = there.eng.Load().Receive(ctx, change)
		return err
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// call makes a call, which an unreliable network may deliver twice. A rejection is
// delivered like an answer.
func (p peers) call(node string, do func(*process) (uint64, error)) (index uint64, refusal error) {
	n := p.process.c.net
	err := n.call(p.process, p.process.c.node(node), func(there *process) error {
		if there.catalog() == nil {
			return errCut
		}
		if n.isRough() && n.dice.oneIn(5) {
			go n.again(there, do)
		}
		index, refusal = do(there)
		return nil
	})
	if err != nil {
		return 0, fault.Errorf(fault.Unavailable, "calling %s: %w", node, err)
	}
	return index, refusal
}

// again delivers a call a second time, at once or much later, and ignores the answer.
func (n *network) again(there *process, do func(*process) (uint64, error)) {
	if n.dice.oneIn(2) {
		time.Sleep(time.Duration(n.dice.below(int(maxLate/time.Millisecond))) * time.Millisecond)
	}
	if there.power.on() {
		_, _ = do(there)
	}
}

// maxLate is how late a message is at most that comes a second time.
const maxLate = 15 * time.Second

// remote is a disk on another node. It behaves like package peer.
type remote struct {
	from *process
	disk string
}

// unreachable wraps the error of a disk that cannot be reached.
func unreachable(err error) error { return fmt.Errorf("%w: %w", shards.ErrUnreachable, err) }

// find delivers a request to the node that has the disk.
func (r remote) find() (*process, shards.Disk, error) {
	d, ok := r.from.catalog().View().Topology.Disk(r.disk)
	if !ok {
		return nil, nil, unreachable(errCut)
	}
	there, err := r.from.c.net.pass(r.from, r.from.c.node(d.Node))
	if err != nil {
		return nil, nil, unreachable(err)
	}
	if there.catalog() == nil {
		return nil, nil, unreachable(errCut)
	}
	if own := r.from.ownEpoch(); own == 0 || isClosed(there.catalog().View(), own) {
		return nil, nil, unreachable(errors.New("the epoch of the caller is over"))
	}
	disk, here := there.eng.Load().Shards.Local(r.disk)
	if !here {
		return nil, nil, unreachable(errors.New("the disk is not there"))
	}
	return there, disk, nil
}

// isClosed reports whether an epoch is closed, as package peer does.
func isClosed(view *catalog.State, e catalog.Epoch) bool {
	return view.Verdict("", topology.SegmentFile(base.NewSegmentID(e, 0))) == topology.Trash
}

// reply converts the error of a call: the error of a node without power is not one of its
// disk.
func (r remote) reply(there *process, err error) error {
	if lost := r.from.c.net.back(there, r.from); lost != nil {
		return unreachable(lost)
	}
	return err
}

func (r remote) Create(ctx context.Context, file topology.ShardFile, purpose tiering.Purpose) (shards.NewShard, error) {
	r.from.c.net.delay()
	there, disk, err := r.find()
	if err != nil {
		return nil, err
	}
	to, err := disk.Create(ctx, file, purpose)
	err = r.reply(there, err)
	if err != nil {
		if to != nil {
			_ = to.Abort()
		}
		return nil, err
	}
	m := &remoteShard{remote: r, there: there, to: to}
	stop := context.AfterFunc(ctx, func() { _ = m.Abort() }) // as a stream that breaks off
	context.AfterFunc(r.from.ctx, func() { stop(); _ = m.Abort() })
	return m, nil
}

func (r remote) Open(ctx context.Context, file topology.ShardFile) (shards.File, error) {
	there, disk, err := r.find()
	if err != nil {
		return nil, err
	}
	f, err := disk.Open(ctx, file)
	err = r.reply(there, err)
	if err != nil {
		return nil, err
	}
	return remoteFile{f, r, file}, nil
}

func (r remote) Hash(ctx context.Context, file topology.ShardFile) (tiering.Receipt, error) {
	there, disk, err := r.find()
	if err != nil {
		return tiering.Receipt{}, err
	}
	got, err := disk.Hash(ctx, file)
	return got, r.reply(there, err)
}

func (r remote) Trash(ctx context.Context, file topology.ShardFile, index uint64) error {
	there, disk, err := r.find()
	if err != nil {
		return err
	}
	view := there.catalog().View()
	if view.Index() < index {
		return unreachable(fmt.Errorf("state %d has not come there", index))
	}
	if view.Verdict(r.disk, file) != topology.Trash && !view.OwnedBy(r.from.node.id, r.from.ownEpoch(), file) {
		r.from.c.check.kept(view, r.from.node.id, r.disk, file)
		return unreachable(fmt.Errorf("%s is not trash there", file))
	}
	return r.reply(there, disk.Trash(ctx, file, view.Index()))
}

// remoteShard is a shard that comes from another node.
type remoteShard struct {
	remote
	there *process
	mu    sync.Mutex // of to
	to    shards.NewShard
	done  bool
}

// reach takes a message of the stream to the process that it began with.
func (m *remoteShard) reach() error {
	m.from.c.net.delay()
	there, err := m.from.c.net.pass(m.from, m.there.node)
	if err == nil && there != m.there {
		err = errCut
	}
	if err != nil {
		return unreachable(err)
	}
	return nil
}

func (m *remoteShard) Write(p []byte) (int, error) {
	if err := m.reach(); err != nil {
		return 0, err
	}
	if n := m.from.c.net; len(p) > 0 && n.isRough() && n.dice.oneIn(30) {
		p = bytes.Clone(p)
		p[n.dice.below(len(p))] ^= 4
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.to.Write(p)
	return n, m.reply(m.there, err)
}

// Commit syncs at the other node, whatever becomes of the caller meanwhile.
func (m *remoteShard) Commit() (tiering.Receipt, error) {
	if err := m.reach(); err != nil {
		return tiering.Receipt{}, errors.Join(err, m.Abort())
	}
	m.mu.Lock()
	m.done = true
	m.mu.Unlock()
	receipt, err := m.to.Commit()
	m.from.c.net.delay()
	return receipt, m.reply(m.there, err)
}

// Abort gives the shard up, unless its Commit has begun.
func (m *remoteShard) Abort() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.done {
		return nil
	}
	return m.to.Abort()
}

type remoteFile struct {
	shards.File
	remote
	name topology.ShardFile
}

func (f remoteFile) ReadAt(p []byte, off int64) (int, error) {
	there, disk, err := f.find()
	if err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, off)
	if errors.Is(err, crashfs.ErrCrashed) && there.power.on() { // the file was opened by an earlier process of the node
		var again shards.File
		again, err = disk.Open(context.Background(), f.name)
		if err == nil {
			n, err = again.ReadAt(p, off)
			_ = again.Close()
		}
	}
	return n, f.reply(there, err)
}
