// Package split divides the segments of a scan into parts of equal size, for parallel readers:
//
//	node       a     a     a     b     b        ordered by node
//	segment    1     3     3     2     4
//	block      0     0     1     0     0
//	part       └── 0 ──┘   └─ 1 ─┘     2
//
// A part is read in ranges, each from one node. See docs/internals/protocol.md#parallel-scans.
package split

import (
	"slices"
	"sort"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// Segment is a segment with rows to read.
type Segment struct {
	ID     string
	Node   string // the address of a node that stores it, or ""
	Rows   int64  // which are assumed to be spread evenly over the blocks
	Bytes  int64  // as stored; 0: not told
	Blocks int    // the number of blocks up to the last one that is read
}

// The limits of a range of several segments. A reader that resumes makes the node skip rows within the range.
const (
	maxRangeSegments = 256
	maxRangeRows     = 4 << 20
)

// Divide returns exactly count parts, which together have each block once. A part without rows has one empty range.
// Divide reorders segments.
func Divide(segments []Segment, count int) [][]wire.ScanRange {
	slices.SortStableFunc(segments, func(a, b Segment) int { return strings.Compare(a.Node, b.Node) })
	total := int64(1) // so that the last block is in the last part
	for _, seg := range segments {
		total += seg.Rows
	}

	parts := make([]partBuilder, count)
	before := int64(0)
	for _, seg := range segments {
		partOf := func(block int) int64 {
			middle := before + seg.Rows*int64(2*block+1)/int64(2*seg.Blocks)
			return middle * int64(count) / total
		}
		for first := 0; first < seg.Blocks; {
			part := partOf(first)
			end := sort.Search(seg.Blocks, func(block int) bool { return partOf(block) > part })
			parts[part].add(seg, expr.Blocks{First: first, End: end})
			first = end
		}
		before += seg.Rows
	}

	ranges := make([][]wire.ScanRange, count)
	for i, part := range parts {
		ranges[i] = part.ranges
		if len(part.ranges) == 0 {
			ranges[i] = []wire.ScanRange{{Segments: []string{}}}
		}
	}
	return ranges
}

// partBuilder collects the ranges of a part.
type partBuilder struct{ ranges []wire.ScanRange }

func (p *partBuilder) add(seg Segment, blocks expr.Blocks) {
	isWhole := blocks == expr.Blocks{End: seg.Blocks}
	if isWhole && p.canExtend(seg) {
		last := &p.ranges[len(p.ranges)-1]
		last.Segments = append(last.Segments, seg.ID)
		last.Rows += seg.Rows
		last.Bytes += seg.Bytes
		return
	}

	share := func(total int64) int64 {
		return total*int64(blocks.End)/int64(seg.Blocks) - total*int64(blocks.First)/int64(seg.Blocks)
	}
	next := wire.ScanRange{Segments: []string{seg.ID}, Node: seg.Node, Rows: share(seg.Rows), Bytes: share(seg.Bytes)}
	if !isWhole {
		next.Blocks = &blocks
	}
	p.ranges = append(p.ranges, next)
}

// canExtend reports whether a whole segment fits into the last range.
func (p *partBuilder) canExtend(seg Segment) bool {
	if len(p.ranges) == 0 {
		return false
	}
	last := p.ranges[len(p.ranges)-1]
	hasRoom := len(last.Segments) < maxRangeSegments && last.Rows+seg.Rows <= maxRangeRows
	return last.Blocks == nil && last.Node == seg.Node && hasRoom
}
