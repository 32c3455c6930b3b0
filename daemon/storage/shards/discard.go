package shards

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
)

// discardTime is how long to wait for other nodes when deleting an uncommitted stripe's shards.
const discardTime = 2 * time.Second

// Discard moves the shards of uncommitted stripes to the trash. This node must have written them since its start, and
// no commit may ever refer to them; index is the catalog log index on which that decision is based. Other nodes refuse
// if they know of a commit. Shards on unreachable disks become garbage after this node's next restart.
func (s *Store) Discard(index uint64, stripes ...topology.NewStripe) error {
	files := map[string][]topology.ShardFile{}
	for _, st := range stripes {
		for i, disk := range st.Placed {
			if disk != "" {
				files[disk] = append(files[disk], st.FileOf(schemeOf(st), i))
			}
		}
	}

	var errs []error
	var calls []<-chan struct{}
	for _, id := range slices.Sorted(maps.Keys(files)) {
		local, isLocal := s.LocalDisk(id)
		if !isLocal {
			calls = append(calls, s.discardRemote(id, files[id], index))
			continue
		}
		var names []string
		for _, file := range files[id] {
			names = append(names, file.String())
		}
		errs = append(errs, local.TrashAll(names, index)...)
	}

	waiting, cancel := context.WithTimeout(context.Background(), discardTime)
	defer cancel()
	for _, done := range calls {
		select {
		case <-done:
		case <-waiting.Done(): // thousands of files go on in the background
		}
	}
	return cmp.Or(errs...)
}

// discardRemote trashes files on the disk of another node, until it stops answering.
func (s *Store) discardRemote(id string, files []topology.ShardFile, index uint64) (done <-chan struct{}) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		disk, err := s.Disk(id)
		if err != nil {
			return
		}
		for _, file := range files {
			ctx, cancel := context.WithTimeout(context.Background(), discardTime)
			err := contain.Call("discarding a file", func() error { return disk.Trash(ctx, file, index) })
			isSilent := ctx.Err() != nil || fault.IsCode(err, fault.Unavailable)
			cancel()
			if isSilent {
				return
			}
		}
	}()
	return ended
}
