package mvcc

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/manifesttest"
)

// TestPagesHaveAllFields fails if a new field is missing in a binary encoding.
func TestPagesHaveAllFields(t *testing.T) {
	seg := manifesttest.Filled[Segment]()
	seg.Except = nil
	manifesttest.CheckCode(t, seg, (*Segment).Code)

	totals := manifesttest.Filled[Totals]()
	totals.last = &Segment{ID: 1, Added: 2, From: 3, Partition: seg.Partition}
	manifesttest.CheckCode(t, totals, (*Totals).code)
}
