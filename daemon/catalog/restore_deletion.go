package catalog

// FoundDeletion is a deletion bitmap file that a catalog recovery has found on a disk.
type FoundDeletion struct {
	File  SegmentID
	Table TableID             // whose rows are deleted; clones still have them
	Rows  map[SegmentID]int64 // how many, by segment
}

// selectDeletions chooses each segment's deletion bitmap file in a catalog recovery: the newest, which has the most rows. It is unknown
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

// deletionOf returns the row deletion that a catalog recovery has found for a segment, or nil if the catalog's own is as new.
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
