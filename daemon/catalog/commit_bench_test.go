package catalog

import (
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// BenchmarkCommitToLargeTable commits to a table of 100,000 segments: appends, and deletions of some rows, each with
// and without a reader that needs the segments of every version.
func BenchmarkCommitToLargeTable(b *testing.B) {
	const segments = 100_000
	for _, change := range []string{"append", "delete"} {
		for _, reads := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/reads=%v", change, reads), func(b *testing.B) {
				s := withDisk()
				index := s.Index()
				apply := func(cmd Command) Result {
					index++
					var r Result
					s, r = s.Apply(cmd.ByNode(), index)
					if r.Err != nil {
						b.Fatal(r.Err)
					}
					return r
				}
				e := apply(openEpoch("n")).Epoch
				t := apply(createTable("t")).Table
				n := uint32(0)
				next := func(count int) Command {
					ids := make([]uint32, count)
					for i := range ids {
						n++
						ids[i] = n
					}
					cmd := commitOf(e, t, ids...)
					cmd.Change.(*CommitSegments).Txn = fmt.Sprint(n)
					return cmd
				}
				for range 10 {
					apply(next(segments / 10))
				}

				for b.Loop() {
					cmd := next(1)
					if change == "delete" {
						c := cmd.Change.(*CommitSegments)
						c.Delete = &DeleteRows{
							File: c.Stripes[0].Data[0],
							From: []DeletedFrom{{base.NewSegmentID(e, 1+n%(segments/2)), 1, 0, 0}},
						}
						c.Segments = nil
					}
					r := apply(cmd)
					if reads && len(r.Table.Segments()) < segments {
						b.Fatal("segments are missing")
					}
				}
			})
		}
	}
}
