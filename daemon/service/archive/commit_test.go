package archive

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

func restoredSegment(deletedRows int64) *catalog.Segment {
	return &catalog.Segment{
		ID: 9, Rows: 10, Hash: "restored", Deleted: &mvcc.Deleted{File: 8, Rows: deletedRows},
		Archived: &mvcc.Archived{
			File:        1,
			Hash:        "original",
			Vaults:      []string{"tape", "cloud"},
			Until:       time.Unix(1, 0),
			Intact:      []string{"tape"},
			Deleted:     &mvcc.FileHash{File: 2, Hash: "bitmap"},
			DeletedRows: 3,
		},
	}
}

func TestHasOrigin(t *testing.T) {
	for name, c := range map[string]struct {
		seg    *catalog.Segment
		vaults []string
		want   bool
	}{
		"unchanged":      {restoredSegment(3), []string{"cloud", "tape"}, true},
		"new vault":      {restoredSegment(3), []string{"tape", "disk"}, false},
		"more deletions": {restoredSegment(4), []string{"tape"}, false},
		"never archived": {&catalog.Segment{Rows: 10}, []string{"tape"}, false},
	} {
		if got := hasOrigin(c.seg, c.vaults); got != c.want {
			t.Errorf("%s: got %v; want %v", name, got, c.want)
		}
	}
}

// TestArchiveAgain expects an entry that refers to the original files only. The restored entry belongs to the catalog
// and must not change.
func TestArchiveAgain(t *testing.T) {
	seg := restoredSegment(3)
	to := again(seg, []string{"tape"}).to
	if !to.IsArchived() || to.Hash != "original" || to.LiveRows() != 7 || to.DeletedFile() != 0 ||
		to.Archived.Intact != nil ||
		!slices.Equal(to.Archived.Vaults, []string{"tape"}) || len(refsOf(to)) != 2 {
		t.Errorf("got %+v in %+v", to, to.Archived)
	}
	if seg.IsArchived() || seg.DeletedFile() != 8 || len(seg.Archived.Vaults) != 2 {
		t.Errorf("the restored entry has changed: %+v", seg)
	}
}
