package shards_test

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
)

// descriptorSpyFS counts the requests for the descriptors of its files.
type descriptorSpyFS struct {
	tiering.FS
	requests atomic.Int64
}

func (s *descriptorSpyFS) Open(path string) (tiering.Handle, error) {
	h, err := s.FS.Open(path)
	if err != nil {
		return nil, err
	}
	return descriptorSpyFile{h, s}, nil
}

type descriptorSpyFile struct {
	tiering.Handle
	spy *descriptorSpyFS
}

func (f descriptorSpyFile) SyscallConn() (syscall.RawConn, error) {
	f.spy.requests.Add(1)
	return nil, errors.ErrUnsupported
}

// TestHashDropsCacheOfGuardedDisk hashes an empty shard. Nothing is read, so only the eviction needs the descriptor.
func TestHashDropsCacheOfGuardedDisk(t *testing.T) {
	r := shardstest.New(t, 1, 1)
	file := topology.SegmentFile(r.NewID("n1"))
	r.Put("n1d1", file, nil)
	spy := &descriptorSpyFS{FS: r.FS("n1d1")}
	disk, err := tiering.Mount(tiering.NewGuard(spy, time.Minute), shardstest.Dir, shardstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}

	spy.requests.Store(0)
	if _, err := shards.NewStore(disk).HashLocal(t.Context(), "n1d1", file, nil); err != nil {
		t.Fatal(err)
	}
	if spy.requests.Load() == 0 {
		t.Error("the shard was not evicted from the page cache")
	}
}
