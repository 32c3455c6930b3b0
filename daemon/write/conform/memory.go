package conform

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
)

// Memory limits the memory for converting rows. Rows may take much more memory in the columns of a table than in
// their message, because dictionaries, runs and missing columns expand. So the size is known before rows are converted,
// and they wait until there is memory for it:
//
//	an append  holds its memory until it has its receipt
//	a load     holds it while it converts a slice; then the rows count as memory of the load
//
// The two do not wait for each other, because loads hold their memory while disks are busy.
type Memory struct{ *share.Pool }

// NewMemory returns a Memory of limit bytes.
func NewMemory(limit int64) Memory {
	return Memory{share.NewPool(share.Limits{Max: limit})}
}

// Reserve waits for the memory to hold and copy rows of the given size. A reservation above the limit waits until all
// memory is free.
func (m Memory) Reserve(ctx context.Context, bytes int64) (release func(), err error) {
	lease, err := m.Wait(ctx, share.CallerOf(ctx).User, 2*bytes)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "canceled while waiting for memory: %w", err)
	}
	return lease.Close, nil
}
