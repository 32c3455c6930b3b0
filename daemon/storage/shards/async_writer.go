package shards

import (
	"context"
	"errors"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// asyncWriter writes one copy of a segment in a goroutine of its own. A short queue of
// chunks lets the copies progress at different speeds.
type asyncWriter struct {
	chunks chan []byte // closed to commit
	cancel context.CancelCauseFunc

	receipt tiering.Receipt // valid after the end, like err
	err     error
}

const (
	chunkBytes      = 256 << 10
	maxQueuedChunks = 4

	// maxStandbyChunks is the queue length of a standby copy, which is given up when its queue is full. The queue of a
	// failing copy must be full earlier.
	maxStandbyChunks = 4 * maxQueuedChunks

	// heartbeatInterval is how often an idle writer sends a heartbeat, because a load may
	// keep a segment open for any length of time.
	heartbeatInterval = 20 * time.Second
)

// startAsync starts a goroutine that writes one segment replica to a disk. It calls ended once, at the end; ended must
// not block.
func startAsync(disk Disk, file topology.ShardFile, purpose tiering.Purpose, queue int, ended func()) *asyncWriter {
	ctx, cancel := context.WithCancelCause(context.Background())
	w := &asyncWriter{chunks: make(chan []byte, queue), cancel: cancel}
	go func() {
		defer ended()
		defer cancel(nil)
		defer contain.Recover("writing a shard", &w.err)
		w.receipt, w.err = w.run(ctx, disk, file, purpose)
	}()
	return w
}

func (w *asyncWriter) run(
	ctx context.Context, disk Disk, file topology.ShardFile, purpose tiering.Purpose,
) (tiering.Receipt, error) {
	to, err := disk.Create(ctx, file, purpose)
	if err != nil {
		return tiering.Receipt{}, err
	}
	beat := time.NewTicker(heartbeatInterval)
	defer beat.Stop()
	for {
		var err error
		select {
		case chunk, more := <-w.chunks:
			if !more {
				return to.Commit()
			}
			_, err = to.Write(chunk)
		case <-beat.C:
			_, err = to.Write(nil)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err != nil {
			return tiering.Receipt{}, errors.Join(err, to.Abort())
		}
	}
}
