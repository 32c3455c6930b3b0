package replica

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/zeebo/xxh3"
)

// decodedCommands caches commands from their validation until they are applied, so that each log entry is decoded once.
type decodedCommands struct {
	cache *lru.Cache[xxh3.Uint128, catalog.Command] // maps an entry's hash to its command
	large chan struct{}                             // semaphore with one slot
}

func newDecodedCommands() decodedCommands {
	return decodedCommands{
		cache: lru.New[xxh3.Uint128, catalog.Command](catalog.MaxCommandBytes),
		large: make(chan struct{}, 1),
	}
}

// decode returns the command in an entry, and caches it.
func (d decodedCommands) decode(entry []byte) (catalog.Command, error) {
	cmd, err := d.take(entry)
	if err != nil {
		return cmd, err
	}
	d.cache.Put(xxh3.Hash128(entry), cmd, int64(len(entry)))
	return cmd, nil
}

// take returns the command in an entry, and removes it from the cache.
func (d decodedCommands) take(entry []byte) (catalog.Command, error) {
	key := xxh3.Hash128(entry)
	if cmd, ok := d.cache.Get(key); ok {
		d.cache.Remove(key)
		return cmd, nil
	}
	return catalog.DecodeCommand(entry)
}

// forget removes an entry that will not be applied from the cache.
func (d decodedCommands) forget(entry []byte) { d.cache.Remove(xxh3.Hash128(entry)) }

// largeBytes is the size from which an entry is decoded before it is proposed. Decoding it takes about 10 ms.
const largeBytes = 256 << 10

// prepare decodes a large entry that this node proposes, so that Raft's goroutines need not. Only one is in flight at a
// time, to limit memory. Call done once it is applied.
func (d decodedCommands) prepare(ctx context.Context, entry []byte) (done func(), err error) {
	if len(entry) < largeBytes {
		return func() {}, nil
	}
	select {
	case d.large <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if _, err := d.decode(entry); err != nil {
		<-d.large
		return nil, err
	}
	return func() { <-d.large }, nil
}
