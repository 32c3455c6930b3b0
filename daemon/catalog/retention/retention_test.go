package retention

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/test/kit"
)

var start = time.Date(2026, 3, 1, 12, 0, 10, 0, time.UTC)

// tableOf returns a table without segments. Its versions are numbered from 1, and are a second apart.
func tableOf(commits ...mvcc.Commit) *Table {
	for i := range commits {
		commits[i].Version = base.Version(i + 1)
		commits[i].Time = second(i)
		commits[i].Index = uint64(i + 1)
	}
	newest := &mvcc.Snapshot{Name: "t", Version: base.Version(len(commits)), Options: wire.DefaultTableOptions()}
	history := mvcc.History{}.WithLive(nil).Append(commits...)
	return &Table{History: &history, Newest: newest, Readers: slices.Values([]Reader{})}
}

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

func wantVersions(t *testing.T, s *Selection, want ...base.Version) {
	t.Helper()
	history := s.History()
	var got []base.Version
	for _, c := range history.Commits() {
		got = append(got, c.Version)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the versions %v; want %v", got, want)
	}
}

func TestVersionBeforeADeleteStaysForRetainFor(t *testing.T) {
	table := tableOf(mvcc.Commit{}, mvcc.Commit{}, mvcc.Commit{Deleted: 1}, mvcc.Commit{})
	table.Newest.Options.RetainVersions = 1 // otherwise all versions stay, because they take no space
	for age, want := range map[time.Duration][]base.Version{24 * time.Hour: {2, 4}, 8 * 24 * time.Hour: {4}} {
		s := table.Select()
		s.Retain(start.Add(age), nil)
		wantVersions(t, s, want...)
	}
}

func TestReaderRetainsUntilItFallsBehind(t *testing.T) {
	table := tableOf(mvcc.Commit{}, mvcc.Commit{}, mvcc.Commit{}, mvcc.Commit{})
	table.Readers = slices.Values([]Reader{{Version: 2}})
	for age, want := range map[time.Duration][]base.Version{24 * time.Hour: {2, 3, 4}, 8 * 24 * time.Hour: {4}} {
		s := table.Select()
		s.KeepPositions(start.Add(age))
		wantVersions(t, s, want...)
	}
}

func TestTimeIsAnsweredExactlyOrNotAtAll(t *testing.T) {
	merge := mvcc.Commit{Operation: mvcc.OperationMerge}
	table := tableOf(mvcc.Commit{}, merge, mvcc.Commit{Deleted: 1}, mvcc.Commit{}, merge)
	s := table.Select()
	s.KeepVersion(2)
	table.History = new(s.History())

	for n, want := range []base.Version{2, 2, 0, 5, 5} {
		c, _ := table.At(second(n))
		kit.WantEqual(t, fmt.Sprint("the version at second ", n), c.Version, want)
	}
}

// TestRetentionSkipsOldDeletions has many segments that lost rows before the oldest version, in pairs that share a
// deletion file.
func TestRetentionSkipsOldDeletions(t *testing.T) {
	var entries []*mvcc.Segment
	for id := range base.SegmentID(2 * mvcc.WindowSize) {
		entries = append(entries, &mvcc.Segment{
			ID:      1 + id,
			Added:   1,
			From:    2,
			Bytes:   mvcc.DiskSpace(1),
			Deleted: &mvcc.Deleted{File: 1<<32 + id/2},
		})
	}
	gone := entries[:3]
	kept := &Table{History: new(mvcc.History{}.WithLive(entries[3:]).Append(mvcc.Commit{Version: 3}))}

	sharing := slices.Collect(kept.SharingFiles(gone))
	got := mvcc.UnreferencedFiles(gone, slices.Values(sharing))
	if len(sharing) != 1 || !slices.Equal(got, mvcc.UnreferencedFiles(gone, kept.Entries().All())) {
		t.Errorf("%d entries share files, and %v are garbage", len(sharing), got)
	}
	files := kept.Files(kept.retentionHorizon(), nil)
	if len(files) != 1 || files[0].Bytes != kept.Entries().Totals().Bytes {
		t.Errorf("got %v; want one file with the space of all segments", files)
	}
}
