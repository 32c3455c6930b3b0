package split

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// TestDivide checks that each block is in one part, on its node, and that no part is more than a block too large.
func TestDivide(t *testing.T) {
	const blockRows = 1 << 16
	rapid.Check(t, func(t *rapid.T) {
		var segments []Segment
		byID := map[string]Segment{}
		total := int64(0)
		for i, rows := range rapid.SliceOf(rapid.Int64Range(1, 40*blockRows)).Draw(t, "rows") {
			seg := Segment{ID: fmt.Sprint(i), Rows: rows, Blocks: int((rows + blockRows - 1) / blockRows)}
			seg.Node = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "node")
			segments = append(segments, seg)
			byID[seg.ID] = seg
			total += rows
		}
		count := rapid.IntRange(1, 50).Draw(t, "parts")

		parts := Divide(segments, count)
		if len(parts) != count {
			t.Fatalf("got %d parts", len(parts))
		}
		nextBlock := map[string]int{}
		for i, ranges := range parts {
			rows := int64(0)
			for _, r := range ranges {
				if r.Segments == nil || (r.Blocks != nil && len(r.Segments) != 1) {
					t.Fatalf("part %d has the invalid range %+v", i, r)
				}
				for _, id := range r.Segments {
					seg := byID[id]
					first, end := 0, seg.Blocks
					if r.Blocks != nil {
						first, end = r.Blocks.First, r.Blocks.End
					}
					if first != nextBlock[id] || r.Node != seg.Node {
						t.Fatalf("part %d has %+v after block %d of %+v", i, r, nextBlock[id], seg)
					}
					nextBlock[id] = end
					rows += seg.Rows * int64(end-first) / int64(seg.Blocks)
				}
			}
			if len(ranges) == 0 || rows > total/int64(count)+blockRows+2 {
				t.Fatalf("part %d has %d ranges, and %d of %d rows", i, len(ranges), rows, total)
			}
		}
		for _, seg := range segments {
			if nextBlock[seg.ID] != seg.Blocks {
				t.Fatalf("%+v ends at block %d", seg, nextBlock[seg.ID])
			}
		}
	})
}
