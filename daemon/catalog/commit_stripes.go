package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// checkStripes checks that a commit's stripes contain exactly its new segments and its deletion file.
func (c *CommitSegments) checkStripes() error {
	segments := map[SegmentID]Segment{}
	for _, seg := range c.Segments {
		if !seg.IsArchived() {
			segments[seg.ID] = seg
		}
	}

	if c.Delete != nil {
		f := c.Delete.File
		segments[f.Segment] = Segment{ID: f.Segment, Bytes: f.Bytes, Hash: f.Hash}
	}

	for _, st := range c.Stripes {
		if len(st.Data) == 0 || st.ID != st.Data[0].Segment {
			return fault.Errorf(fault.InvalidArgument, "stripe %s is not named after its first segment", st.ID)
		}
		for _, m := range st.Data {
			seg, ok := segments[m.Segment]
			if !ok || seg.Bytes != m.Bytes || seg.Hash != m.Hash {
				return fault.Errorf(fault.InvalidArgument, "stripe %s: shard %s is not a segment of the commit",
					st.ID, m.Segment)
			}
			delete(segments, m.Segment)
		}
		for _, m := range st.Parity {
			if m.Segment != 0 || m.Bytes < 0 {
				return fault.Errorf(fault.InvalidArgument, "stripe %s has invalid parity", st.ID)
			}
		}
	}

	if len(segments) > 0 {
		return fault.Errorf(fault.InvalidArgument, "%s of the commit are in no stripe",
			fault.Count(len(segments), "segment"))
	}

	return nil
}

// NewStripes returns the stripes that a command adds. Its proposer may change them through the pointers.
func (c Command) NewStripes() (all []*topology.NewStripe) {
	var own []topology.NewStripe
	switch change := c.Change.(type) {
	case *CommitSegments:
		own = change.Stripes
	case *RewriteSegments:
		own = change.Stripes
	case *MergeTombstones:
		own = change.Stripes
	case *StageSegments:
		own = change.Stripes
	case *Transaction:
		for _, nested := range change.Changes {
			all = append(all, nested.NewStripes()...)
		}
	}
	for i := range own {
		all = append(all, &own[i])
	}
	return all
}
