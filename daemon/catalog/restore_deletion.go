package catalog

// FoundDeletion is a deletion file that a recovery has found.
type FoundDeletion struct {
	File  SegmentID
	Table TableID             // whose rows are deleted; clones still have them
	Rows  map[SegmentID]int64 // how many, by segment
}

// selectDeletions chooses the newest deletion file of each segment, which has the most rows. As with segments, it is unknown
// whether the file was committed.
func (a *restoration) selectDeletions(found []FoundDeletion) {
	for _, d := range found {
		st, ok := a.stripes[d.File]
		if a.knows(d.File) || !a.s.recovery.inDoubt(d.File.Epoch()) || !ok {
			continue
		}
		if err := a.checkFound(st); err != nil {
			a.reject(d.File, err)
			continue
		}
		for id, rows := range d.Rows {
			at := tableSegment{d.Table, id}
			if rows > a.deleted[at].Rows {
				a.deleted[at] = Deleted{File: d.File, Rows: rows}
			}
		}
	}

	a.s.TableStore.eachLive(func(table TableID, seg *Segment) {
		if a.deleted[tableSegment{table, seg.ID}].Rows > seg.Rows-seg.LiveRows() {
			a.tableOf(table).deleted = true
		}
	})
}

// deletionOf returns the found deletion for a segment, or nil if it is not newer than the deletion in the segment's entry.
func (a *restoration) deletionOf(table TableID, seg *Segment, version Version) *Deleted {
	d := a.deleted[tableSegment{table, seg.ID}]
	if d.Rows <= seg.Rows-seg.LiveRows() || d.Rows > seg.Rows {
		return nil
	}
	d.Version = version
	if _, stored := a.s.TableStore.segments.Get(d.File); !stored {
		edit(&a.s.TableStore.segments).Set(d.File, segmentRef{table, version})
		a.live[a.stripes[d.File].ID]++
	}
	return &d
}
