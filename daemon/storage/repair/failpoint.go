package repair

import (
	"context"
	"io"

	"github.com/tarnlake/tarn/daemon/storage/shards"
)

// copyBlindly is a deliberate bug for tests (failpoint.BlindRebuild): it rebuilds a shard by copying it from any disk,
// unverified.
func (r *Rebuilder) copyBlindly(ctx context.Context, shard stripeShard, to io.Writer) error {
	for _, m := range shard.at.DataCopies() {
		src, err := r.Shards.OpenOn(ctx, m.Disk, shard.file(), shard.expectedShard().Bytes)
		if err != nil || m.Disk == shard.disk() {
			continue
		}
		defer src.Close()
		_, err = io.Copy(to, io.NewSectionReader(src, 0, src.Size()))
		return err
	}
	return shards.ErrUnreachable
}
