package peer

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc"
)

// disk is a handle for a remote disk. If it was unreachable or too slow, further calls except Create fail at once until
// retryAt.
type disk struct {
	client  *Client
	id      string
	retryAt atomic.Int64 // in Unix nanoseconds
}

var _ shards.Disk = (*disk)(nil)

func (d *disk) header(file topology.ShardFile) shardHeader {
	return shardHeader{Disk: d.id, File: file.String()}
}

// node returns the disk's node, or an error while calls to the disk are backed off or the node is down.
func (d *disk) node() (string, error) {
	if left := time.Duration(d.retryAt.Load() - d.client.cfg.Now().UnixNano()); left > 0 {
		return "", fault.Errorf(fault.Unavailable, "disk %s did not answer; next attempt in %v",
			d.id, left.Round(time.Millisecond))
	}
	return d.liveNode()
}

// liveNode returns the disk's node, or an error while the node is down.
func (d *disk) liveNode() (string, error) {
	node, err := d.client.nodeOf(d.id)
	if isDown := d.client.cfg.IsDown; err == nil && isDown != nil && isDown(node) {
		return "", fault.Errorf(fault.Unavailable, "disk %s is on node %s, which is down", d.id, node)
	}
	return node, err
}

// checkError converts an RPC error to a shards.Disk error. If the remote disk did not answer, further calls to it fail
// fast for a while. A canceled ctx does not count against the disk, unless it was canceled because of the disk.
func (d *disk) checkError(ctx context.Context, err error) error {
	err = decodeError(err)
	if !errors.Is(err, shards.ErrUnreachable) {
		return err
	}
	code := fault.FromError(err).Code
	silent := ctx.Err() == nil && (code == fault.Unavailable || code == fault.DeadlineExceeded)
	if silent || errors.Is(context.Cause(ctx), shards.ErrUnreachable) {
		d.retryAt.Store(d.client.cfg.Now().Add(d.client.cfg.RetryDelay).UnixNano())
	}
	return err
}

// spinUpTime returns the extra time that a call gets because the disk may be idle, which only its own node knows.
func (d *disk) spinUpTime() time.Duration {
	if entry, known := d.client.cfg.View().Topology.Disk(d.id); known && tiering.IsSlow(entry.Tier) {
		return tiering.SpinUpTime
	}
	return 0
}

// withTimeout limits a call to the disk. It adds the time to spin up only while the node is alive, so that the failure
// of a node delays the reads of all tiers equally.
func (d *disk) withTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	spinUp := d.spinUpTime()
	ctx, cancel := context.WithTimeout(ctx, limit+spinUp)
	if spinUp == 0 {
		return ctx, cancel
	}
	go func() {
		for delay := limit; retry.Sleep(ctx, delay) == nil; delay = time.Second {
			if _, err := d.liveNode(); err != nil {
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// callDisk makes a unary RPC to the disk's node, with a time limit.
func callDisk[A any](ctx context.Context, d *disk, name string, header any, limit time.Duration) (a A, err error) {
	node, err := d.node()
	if err != nil {
		return a, decodeError(err)
	}
	bounded, cancel := d.withTimeout(ctx, limit)
	defer cancel()
	a, err = call[A](bounded, d.client, node, name, header, nil)
	return a, d.checkError(ctx, err)
}

func (d *disk) Open(ctx context.Context, file topology.ShardFile) (shards.File, error) {
	a, err := callDisk[receiptHeader](ctx, d, statShard, d.header(file), d.client.cfg.Stall)
	if err != nil {
		return nil, err
	}
	return &remoteFile{disk: d, file: file, size: a.Size}, nil
}

// CheckRoom implements shards.RoomChecker. Its deadline is short, so a failure does not back off other calls.
func (d *disk) CheckRoom(ctx context.Context) error {
	node, err := d.liveNode()
	if err != nil {
		return decodeError(err)
	}
	_, err = call[empty](ctx, d.client, node, checkRoom, shardHeader{Disk: d.id}, nil)
	return decodeError(err)
}

// hashTime is the timeout for hashing a remote shard. It is enough for the largest shard on a slow disk.
const hashTime = time.Hour

func (d *disk) Hash(ctx context.Context, file topology.ShardFile) (tiering.Receipt, error) {
	a, err := callDisk[receiptHeader](ctx, d, hashShard, d.header(file), hashTime)
	return tiering.Receipt{Size: a.Size, Hash: a.Hash}, err
}

func (d *disk) Trash(ctx context.Context, file topology.ShardFile, index uint64) error {
	_, err := callDisk[empty](ctx, d, trashShard, trashHeader{d.header(file), index}, d.client.cfg.Stall)
	return err
}

// remoteFile is a shard on another node. It keeps no state there, because each read is a
// call of its own.
type remoteFile struct {
	disk *disk
	file topology.ShardFile
	size int64
}

func (f *remoteFile) Size() int64  { return f.size }
func (f *remoteFile) Close() error { return nil }

// ReadAt reads a byte range of a remote shard, in several calls if it is large.
func (f *remoteFile) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, errors.New("read at a negative offset")
	}
	want := p[:min(int64(len(p)), max(f.size-off, 0))]
	done := 0
	for done < len(want) {
		n, err := f.read(want[done:min(done+maxRead, len(want))], off+int64(done))
		done += n
		if err != nil {
			return done, err
		}
	}
	if done < len(p) {
		return done, io.EOF
	}
	return done, nil
}

func (f *remoteFile) read(p []byte, off int64) (int, error) {
	node, err := f.disk.node()
	if err != nil {
		return 0, decodeError(err)
	}
	c := f.disk.client
	ctx, cancel := f.disk.withTimeout(context.Background(), c.readTime(int64(len(p))))
	defer cancel()
	n, err := c.readRange(ctx, node, rangeHeader{f.disk.header(f.file), off, int64(len(p))}, p)
	return n, f.disk.checkError(context.Background(), err)
}

// readRange fills p with a byte range of a shard on another node.
func (c *Client) readRange(ctx context.Context, node string, h rangeHeader, p []byte) (int, error) {
	stream, err := c.stream(ctx, node, &grpc.StreamDesc{ServerStreams: true}, readShard)
	if err != nil {
		return 0, err
	}
	in, err := newFrame(h, nil)
	if err == nil {
		err = sent(stream, stream.SendMsg(in))
	}
	if err == nil {
		err = stream.CloseSend()
	}
	n := 0
	for err == nil && n < len(p) {
		f := new(frame)
		err = stream.RecvMsg(f)
		if err == nil {
			if len(f.DataBody) == 0 || len(f.DataBody) > len(p)-n {
				return n, fault.Errorf(fault.Internal,
					"node %s sent %d bytes, but only %d remain of the requested range", node, len(f.DataBody), len(p)-n)
			}
			n += copy(p[n:], f.DataBody)
		}
	}
	if errors.Is(err, io.EOF) {
		// it was longer when it was opened
		return n, fault.Errorf(fault.Corrupt, "shard %s is truncated at byte %d", h.File, h.Offset+int64(n))
	}
	if err != nil {
		return n, fault.FromError(err)
	}
	return n, nil
}

// sent returns the real cause of a failed stream send: the error that the receiver returned.
func sent(stream grpc.ClientStream, err error) error {
	if errors.Is(err, io.EOF) {
		if err := stream.RecvMsg(new(frame)); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		return fault.Errorf(fault.Unavailable, "the stream ended early")
	}
	return err
}

func (c *Client) stream(
	ctx context.Context, node string, desc *grpc.StreamDesc, name string,
) (grpc.ClientStream, error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, err
	}
	stream, err := conn.NewStream(c.withCaller(ctx, node), desc, method(name))
	if err != nil {
		return nil, fault.FromError(err)
	}
	return stream, nil
}

// Create starts writing a shard to a remote disk. Each send has the timeout ClientConfig.Stall; Commit, which waits for
// fsync, has three times as long. Create is never backed off: a commit may need this disk, and writers avoid failed
// disks where they have a choice.
func (d *disk) Create(ctx context.Context, file topology.ShardFile, purpose tiering.Purpose) (shards.NewShard, error) {
	node, err := d.liveNode()
	if err != nil {
		return nil, decodeError(err)
	}
	streaming, cancel := context.WithCancelCause(ctx)
	w := &remoteWriter{disk: d, asked: ctx, streaming: streaming, cancel: cancel}
	err = w.step(d.client.cfg.Stall, func() (err error) {
		w.stream, err = d.client.stream(streaming, node, &grpc.StreamDesc{ClientStreams: true}, createShard)
		if err != nil {
			return err
		}
		return w.send(createHeader{d.header(file), purpose}, nil)
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}

// remoteWriter is a shard that is sent to another node. It is not safe for concurrent
// use.
type remoteWriter struct {
	disk      *disk
	asked     context.Context // the caller's context
	streaming context.Context // canceled when the stream has ended
	cancel    context.CancelCauseFunc
	stream    grpc.ClientStream
	size      int64
}

// step runs one operation of a shard upload with a timeout, and ends the gRPC stream if it fails.
func (w *remoteWriter) step(limit time.Duration, do func() error) error {
	if w.streaming.Err() != nil { // a send could be buffered, and seem to succeed
		return w.disk.checkError(w.asked, fault.Errorf(fault.Canceled, "the write of the shard was canceled"))
	}
	late := time.AfterFunc(limit+w.disk.spinUpTime(), func() { w.cancel(shards.ErrUnreachable) })
	err := do()
	if !late.Stop() && err != nil {
		err = w.disk.client.timeoutError(createShard)
	}
	if err == nil {
		return nil
	}
	w.cancel(nil)
	return w.disk.checkError(w.asked, err)
}

func (w *remoteWriter) send(header any, body []byte) error {
	f, err := newFrame(header, body)
	if err != nil {
		return err
	}
	return sent(w.stream, w.stream.SendMsg(f))
}

// Write sends a shard's bytes to the remote disk in chunks. Writing no bytes sends an empty chunk as a heartbeat.
func (w *remoteWriter) Write(p []byte) (int, error) {
	done := 0
	err := w.step(w.disk.client.cfg.Stall, func() error {
		for {
			n := min(len(p)-done, maxChunk)
			if err := w.send(nil, p[done:done+n]); err != nil {
				return err
			}
			done += n
			if done == len(p) {
				return nil
			}
		}
	})
	w.size += int64(done)
	return done, err
}

// Commit finishes the shard, and returns its size and hash on the remote disk.
func (w *remoteWriter) Commit() (receipt tiering.Receipt, err error) {
	err = w.step(3*w.disk.client.cfg.Stall, func() error {
		if err := w.send(endHeader{w.size}, nil); err != nil {
			return err
		}
		if err := w.stream.CloseSend(); err != nil {
			return err
		}
		out := new(frame)
		if err := w.stream.RecvMsg(out); err != nil {
			return err
		}
		a, err := decode[receiptHeader](out, 0)
		receipt = tiering.Receipt{Size: a.Size, Hash: a.Hash}
		return err
	})
	w.cancel(nil)
	return receipt, err
}

// Abort ends the stream early, so that the other node discards the shard.
func (w *remoteWriter) Abort() error {
	w.cancel(context.Canceled)
	return nil
}
