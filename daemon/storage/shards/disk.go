package shards

import (
	"context"
	"errors"
	"io"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// Disk is a disk that stores shards, either in this node or in another one (package
// peer). It is safe for concurrent use.
//
// tiering.IsNotExist holds for the error of a shard that is not there. An error that
// wraps ErrUnreachable says nothing about the data on the disk; every other error does.
type Disk interface {
	// Create begins a shard. It is aborted if ctx ends before Commit returns.
	Create(ctx context.Context, file topology.ShardFile, purpose tiering.Purpose) (NewShard, error)
	// Open opens a shard for reading. ctx only limits the call itself.
	Open(ctx context.Context, file topology.ShardFile) (File, error)
	// Hash reads a shard back on the node that has the disk, bypassing the page cache
	// if possible, and returns its size and hash.
	Hash(ctx context.Context, file topology.ShardFile) (tiering.Receipt, error)
	// Trash moves a shard to the trash. Either the catalog calls it garbage, or the
	// caller wrote it in its current epoch and will never commit it. index is the
	// catalog index on which the caller based that decision.
	Trash(ctx context.Context, file topology.ShardFile, index uint64) error
}

// ErrUnreachable is wrapped by errors of disks that cannot be accessed now: their node is down, too slow or refuses the
// call, or the disk is stalled.
var ErrUnreachable = tiering.ErrUnreachable

// unavailable gives errors of unreachable disks the code fault.Unavailable.
func unavailable(err error) error {
	if errors.Is(err, ErrUnreachable) {
		return fault.Errorf(fault.Unavailable, "%w", err).WithHint("tarn status")
	}
	return err
}

// NewShard is a shard that is being written: a *tiering.Writer, or its counterpart on
// another node. Write does not keep its argument. Writing no bytes is a heartbeat.
type NewShard interface {
	io.Writer
	Commit() (tiering.Receipt, error)
	Abort() error
}

// File is a shard open for reading. It is safe for concurrent use. Close is optional,
// because the garbage collector releases its resources, too.
type File interface {
	tiering.Source
	io.Closer
}

// attachedDisk implements Disk for a disk attached to this node.
type attachedDisk struct {
	store *Store
	disk  *tiering.Disk
}

func (d attachedDisk) Create(_ context.Context, file topology.ShardFile, purpose tiering.Purpose) (NewShard, error) {
	w, err := d.store.CreateLocal(d.disk, file, purpose)
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (d attachedDisk) Open(_ context.Context, file topology.ShardFile) (File, error) {
	f, err := d.disk.Open(file.String())
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d attachedDisk) Trash(_ context.Context, file topology.ShardFile, index uint64) error {
	return d.disk.Trash(file.String(), index)
}

func (d attachedDisk) Hash(ctx context.Context, file topology.ShardFile) (tiering.Receipt, error) {
	return hashFile(ctx, d.disk, file, nil)
}

// HashLocal reads a shard from a local disk, bypassing the page cache, and returns its size and hash. throttle, if not
// nil, is called after each MiB and blocks to limit the rate.
func (s *Store) HashLocal(
	ctx context.Context, disk string, file topology.ShardFile, throttle func(ctx context.Context, bytes int64) error,
) (tiering.Receipt, error) {
	m, here := s.LocalDisk(disk)
	if !here {
		return tiering.Receipt{}, fault.Errorf(fault.Unavailable, "%w: disk %s is not attached to this node",
			ErrUnreachable, disk)
	}
	return hashFile(ctx, m, file, throttle)
}

func hashFile(
	ctx context.Context, m *tiering.Disk, file topology.ShardFile, throttle func(context.Context, int64) error,
) (tiering.Receipt, error) {
	f, err := m.Open(file.String())
	if err != nil {
		return tiering.Receipt{}, err
	}
	defer f.Close()
	f.DropCache()

	h := xxh3.New()
	buf := make([]byte, min(hashChunkBytes, f.Size()+1))
	src := io.NewSectionReader(f, 0, f.Size())
	for {
		if ctx.Err() != nil {
			return tiering.Receipt{}, context.Cause(ctx)
		}
		n, err := io.ReadFull(src, buf)
		h.Write(buf[:n])
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return tiering.Receipt{Size: f.Size(), Hash: hashText(h)}, nil
		}
		if err != nil {
			return tiering.Receipt{}, err
		}
		if throttle != nil {
			if err := throttle(ctx, int64(n)); err != nil {
				return tiering.Receipt{}, err
			}
		}
	}
}

// hashChunkBytes is how much is read and hashed at a time.
const hashChunkBytes = 1 << 20

func hashText(h *xxh3.Hasher) string { return tiering.HashText(h.Sum128()) }
