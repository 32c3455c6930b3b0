package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// maxSummaryBytes limits the summary of an Iceberg snapshot, because each load of the table returns all of them.
const maxSummaryBytes = 8 << 10

// NewSnapshot makes a commit the snapshot of an Iceberg engine.
type NewSnapshot struct {
	wire.IcebergSnapshot
	After Version `json:"after,omitempty"` // no engine may have committed after this version; 0: no condition
}

// Check returns fault.Conflict if the snapshot cannot follow a table version.
func (n *NewSnapshot) Check(t *Snapshot) error {
	switch {
	case n == nil:
	case n.ID == 0 || n.Summary.Bytes() > maxSummaryBytes:
		return fault.Errorf(fault.InvalidArgument,
			"snapshot %d has a summary of %d bytes; want a nonzero id and at most %d bytes",
			n.ID, n.Summary.Bytes(), maxSummaryBytes)
	case n.After != 0:
		return checkNoSnapshotAfter(t, n.After)
	}
	return nil
}

// SnapshotRequirement holds if no Iceberg engine has committed a snapshot or a rollback to a table after a version.
// Native commits and merges do not count, because they conflict by row and by read set.
type SnapshotRequirement struct {
	Table TableID `json:"table"`
	After Version `json:"after"`
}

// CheckRequirements returns fault.Conflict unless all requirements hold.
func CheckRequirements(s *State, requirements ...SnapshotRequirement) error {
	for _, r := range requirements {
		t, err := s.TableByID(r.Table)
		if err != nil {
			return fault.Errorf(fault.Conflict, "table id %d was dropped or replaced concurrently", r.Table)
		}
		if err := checkNoSnapshotAfter(t, r.After); err != nil {
			return err
		}
	}
	return nil
}

// checkNoSnapshotAfter reads only the newest commit, so it also finds snapshots that have expired.
func checkNoSnapshotAfter(s *Snapshot, version Version) error {
	if s.Commit.LastSnapshot <= version {
		return nil
	}
	return fault.Errorf(fault.Conflict,
		"write conflict in table %q: branch main has changed, because another engine has committed a snapshot", s.Name)
}

// addTo records the snapshot, which may be nil, in its commit.
func (n *NewSnapshot) addTo(c *Commit) {
	if n != nil {
		c.Snapshot = &n.IcebergSnapshot
		c.LastSnapshot = c.Version
	}
}

// leaveFormatVersion1 upgrades a table from Iceberg's format version 1, which can represent neither deleted rows nor a
// removed partition field. t must be a copy.
func (t *tableState) leaveFormatVersion1() {
	if t.options.Properties[wire.FormatProperty] == "1" {
		t.options.Properties = t.options.Properties.With(wire.PropertyChanges{wire.FormatProperty: new("2")})
	}
}
