// Package history gives gateways the facts from which they build Iceberg metadata: the segments of each retained table
// version, their zone maps, and their deleted rows.
package history

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/sql/filesizes"
	"github.com/tarnlake/tarn/daemon/sql/filtered"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// Service answers the requests from which gateways build Iceberg metadata, using the newest catalog state. It is safe
// for concurrent use.
type Service struct {
	Cluster string // UUID
	Read    func(context.Context) (*catalog.State, error)
	Open    func(context.Context, *catalog.Segment) (*format.Reader, error)

	Filtered *filtered.Service
}

// Ledger lists the segments in each retained version of a table.
func (s Service) Ledger(ctx context.Context, sess session.Session, req wire.GetLedger) (wire.Ledger, error) {
	view, err := s.Read(ctx)
	if err != nil {
		return wire.Ledger{}, err
	}
	t, err := access.Resolve(ctx, view, req.Name, expr.At{Table: req.Table}, access.Files)
	if err != nil {
		return wire.Ledger{}, err
	}
	switch f, err := s.Filtered.Open(ctx, sess, view, t); {
	case err != nil:
		return wire.Ledger{}, err
	case f != nil:
		return s.filteredLedger(ctx, view, t, f, req.Known)
	}
	_, commits, entries, err := view.Entries(t.Name, req.Table)
	if err != nil {
		return wire.Ledger{}, err
	}

	visible := visibleHistory{firstSchema: access.FirstSchema(ctx, view, t)}
	commits = visible.commits(commits)

	// Between commits, entries can only expire, so their count identifies them.
	tag := fmt.Sprint(t.ID, entries.Len(), " ", historyTag(view, t, commits), s.Cluster, view.Recovery().ID)
	tag += visible.suffix()
	out := wire.Ledger{Table: fmt.Sprint(t.ID), Name: t.Name, Tag: tag}
	if req.Known == tag {
		return out, nil
	}

	out.Cluster = s.Cluster
	out.Lineage = lineageOf(view, t) + visible.suffix()
	describe(&out, t)
	setHistory(&out, view, t, commits)

	out.Cursor = s.TableCursor(view, t)
	out.Cursor.Lineage += visible.suffix()
	changed := entries.All()
	if base := s.Base(view, t, visible.tableCursor(req.After)); base != nil {
		out.Partial = true
		changed = entries.ChangedAfter(base.Version)
	}
	for seg := range changed {
		out.Entries = append(out.Entries, wire.Entry{
			Segment: uint64(seg.ID),
			Schema:  int64(max(seg.SchemaID, visible.firstSchema)),
			Added:   int64(seg.Added),
			Since:   int64(seg.Since()),
			Until:   int64(seg.Removed),
			Rows:    seg.Rows,
			Deleted: seg.Rows - seg.LiveRows(),
		})
	}
	return out, nil
}

// Staged returns the ledger of a table from catalog.FutureTable.
func (s Service) Staged(view *catalog.State, t *catalog.Snapshot) wire.Ledger {
	out := wire.Ledger{
		Table:   fmt.Sprint(t.ID),
		Name:    t.Name,
		Cluster: s.Cluster,
		Kept:    spans([]catalog.Commit{t.Commit}),
	}
	out.Commits = []wire.ListedCommit{{Version: int64(t.Version), Time: view.Time(), SchemaID: t.Schema.ID}}
	describe(&out, t)
	return out
}

func describe(out *wire.Ledger, t *catalog.Snapshot) {
	out.PartitionBy = t.PartitionBy
	out.FormerPartitions = t.FormerPartitions
	out.Options = wire.TableOptions{
		PrimaryKey: t.Options.PrimaryKey,
		Comment:    t.Options.Comment,
		Properties: t.Options.Properties,
	}
	for _, id := range slices.Sorted(maps.Keys(t.Schemas)) {
		out.Schemas = append(out.Schemas, wire.SchemaInfo{ID: id, Fields: t.Schemas[id].Fields})
	}
}

// historyTag identifies the result of setHistory.
func historyTag(view *catalog.State, t *catalog.Snapshot, commits []catalog.Commit) string {
	state := fmt.Append(nil, t.Version, len(commits), view.TableStore.NamedVersions(t.ID, view.ExpiryTime()))
	for i := range commits {
		if c := &commits[i]; c.IsExpiredSnapshot {
			state = binary.AppendVarint(state, int64(c.Version))
		} else if !c.Delisted.IsZero() {
			state = binary.AppendVarint(state, -int64(c.Version))
		}
	}
	return fmt.Sprintf("%016x", xxh3.Hash(state))
}

// setHistory describes the newest commits of a table.
func setHistory(out *wire.Ledger, view *catalog.State, t *catalog.Snapshot, commits []catalog.Commit) {
	validity := view.TableStore.Validity(t.ID)
	first := len(validity) - len(commits)
	isListed := catalog.ListedVersions(view, t.ID)[first:]
	out.Created = t.Created
	out.Named = view.TableStore.NamedVersions(t.ID, view.ExpiryTime())
	out.Kept = spans(commits)
	out.Expired = expiredRanges(commits, isListed)
	out.Commits = listed(commits, isListed, validity[first:], view.TableStore.WasCreatedEmpty(t.ID))
	out.SnapshotIDs = map[int64]int64{}
	for i := range commits {
		c := &commits[i]
		if c.Snapshot != nil {
			out.SnapshotIDs[int64(c.Version)] = c.Snapshot.ID
		} else if view.TableStore.IsAmbiguous(t, c.Version) {
			out.SnapshotIDs[int64(c.Version)] = substituteSnapshotID(t.ID, c.Version)
		}
		if c.SnapshotFrom != 0 && endsSnapshot(commits, i) {
			out.Transactions = append(out.Transactions, wire.VersionRange{
				First: int64(c.SnapshotFrom),
				Last:  int64(c.Version),
			})
		}
	}
	for _, p := range view.TableStore.PositionsWith(t.ID, naming.CheckpointPrefix) {
		var summary wire.Properties
		if json.Unmarshal([]byte(p.Value), &summary) == nil { // any writer may create a position with this prefix
			delete(summary, naming.CheckpointUser)
			out.Checkpoints = append(out.Checkpoints, summary)
		}
	}
}

// substituteSnapshotID returns the id of a snapshot whose version number is the id of another table's snapshot. Like
// the id of an engine, it is far above all version numbers.
func substituteSnapshotID(table catalog.TableID, v catalog.Version) int64 {
	return int64(xxh3.HashString(fmt.Sprint(table, " ", v))>>1) | 1<<62
}

// endsSnapshot reports whether commit i is the last version of an Iceberg snapshot.
func endsSnapshot(commits []catalog.Commit, i int) bool {
	return i == len(commits)-1 || commits[i+1].SnapshotFrom == 0 || commits[i+1].SnapshotFrom > commits[i].Version
}

func spans(commits []catalog.Commit) (all []wire.Span) {
	for _, c := range commits {
		v := int64(c.Version)
		if last := len(all) - 1; last >= 0 && all[last].Last == v-1 && all[last].Schema == c.SchemaID {
			all[last].Last = v
			continue
		}
		all = append(all, wire.Span{First: v, Last: v, Schema: c.SchemaID})
	}
	return all
}

// expiredRanges returns wire.Ledger.Expired. A name lists an expired version again.
func expiredRanges(commits []catalog.Commit, isListed []bool) (all []wire.VersionRange) {
	for i := range commits {
		v := int64(commits[i].Version)
		switch last := len(all) - 1; {
		case isListed[i] || !commits[i].IsExpiredSnapshot:
		case last >= 0 && all[last].Last == int64(commits[i-1].Version):
			all[last].Last = v
		default:
			all = append(all, wire.VersionRange{First: v, Last: v})
		}
	}
	return all
}

// listed returns wire.Ledger.Commits. The slices have an element for each commit.
func listed(
	commits []catalog.Commit, isListed []bool, validity []wire.Validity, wasCreatedEmpty bool,
) (all []wire.ListedCommit) {
	var previous wire.Validity
	inherited := mvcc.InheritedProperties(commits)
	for i := range commits {
		if !isListed[i] || !endsSnapshot(commits, i) {
			continue
		}
		c := &commits[i]
		next := wire.ListedCommit{
			Version:      int64(c.Version),
			Time:         c.Time,
			Operation:    cmp.Or(c.SnapshotOperation, c.Operation),
			SchemaID:     c.SchemaID,
			Snapshot:     c.Snapshot,
			IsAppendOnly: wasCreatedEmpty && c.TotalDeleted == 0 && c.LastPurge == 0,
		}
		if inherited[i] != nil {
			next.Inherited = &inherited[i]
		}
		next.RollbackTo, _ = wire.Commit{Operation: c.Operation, Detail: c.Detail}.RolledBackTo()
		next.AddsNoSnapshot = c.IsEngineDDL || (next.RollbackTo != 0 && c.IsByEngine())
		crossesPurge := c.Operation == catalog.OperationPurge ||
			(next.RollbackTo != 0 && next.RollbackTo < int64(c.LastPurge))
		next.HasUnknownChanges = crossesPurge || next.Operation == mvcc.OperationRestore

		since := validity[i].From
		beginsPeriod := !since.Equal(previous.From)
		if beginsPeriod && !since.Equal(c.Time) {
			next.Since = since
		}
		if beginsPeriod && all != nil && !since.Equal(previous.To) {
			all[len(all)-1].Until = previous.To
		}
		all = append(all, next)
		previous = validity[i]
	}
	return all
}

// Stored returns the metadata and zone maps of segments as written, that is, including rows deleted since.
func (s Service) Stored(ctx context.Context, sess session.Session, req wire.GetStored) (list wire.StoredList, _ error) {
	view, err := s.Read(ctx)
	if err != nil {
		return list, err
	}
	if len(req.Segments) > wire.MaxStoredZones {
		return list, errTooMany
	}
	t, err := access.Resolve(ctx, view, "", expr.At{Table: req.Table}, access.Files)
	if err == nil {
		err = access.CheckRestriction(ctx, view, t, req.Restriction)
	}
	if err != nil {
		return list, err
	}
	switch f, err := s.Filtered.Open(ctx, sess, view, t); {
	case err != nil:
		return list, err
	case f != nil:
		return filteredStored(ctx, view, t, f, req.Segments)
	}
	if err := access.CheckStored(ctx, view, t, req.Schema); err != nil {
		return list, err
	}
	newest := t
	t, err = view.Stored(t.Name, req.Table, req.Schema, req.Segments)
	if err != nil {
		return list, err
	}
	if len(req.Segments)*len(t.Schema.Fields) > wire.MaxStoredZones {
		return list, errTooMany
	}

	for seg := range t.All() {
		if t.FormerPartitions.ChangesBetween(seg.SchemaID, req.Schema) { // a dropped column may be in its partition
			if err := access.CheckStored(ctx, view, newest, seg.SchemaID); err != nil {
				return wire.StoredList{}, err
			}
		}
		stored := wire.Stored{Segment: filesizes.Describe(t, seg)}
		for _, f := range t.Schema.Fields {
			stored.Zones = append(stored.Zones, zoneOf(t, seg, f))
		}
		list.Segments = append(list.Segments, stored)
	}
	return list, nil
}

var errTooMany = fault.Errorf(fault.LimitExceeded, "the request is for more than %d zone maps", wire.MaxStoredZones).
	WithHint("split the request")

// zoneOf returns a column's zone map, converted to the column's type in t.
func zoneOf(t *catalog.Snapshot, seg *catalog.Segment, f schema.Field) wire.Zone {
	written := t.Schemas[seg.SchemaID]
	i := written.ByID(f.ID)
	if i < 0 {
		return wire.Zone{Known: true, Nulls: seg.Rows}
	}
	z, known := seg.Zones.Of(f.ID)
	if t.Schema != written {
		types := t.TypesSince(seg.SchemaID, f.ID)
		if len(types) > 1 {
			z, _ = index.ConvertZone(z, types...) // after an error it has no bounds
		}
	}
	return wire.Zone{Known: known, Nulls: z.Nulls, Min: z.Min, Max: z.Max}
}

// Deleted returns a segment's deletion bitmap as of a table version. For an archived segment it returns a placeholder
// with the same count, because DuckDB also reads the delete files of pruned partitions. The placeholder is never
// applied, because a restored segment has another id.
func (s Service) Deleted(ctx context.Context, req wire.GetDeleted) (out wire.DeletedRows, _ error) {
	view, err := s.Read(ctx)
	if err != nil {
		return out, err
	}
	t, err := access.Resolve(ctx, view, "", expr.At{Table: req.Table}, access.Read)
	if err != nil {
		return out, err
	}
	entries, err := view.TableStore.EntriesOf(t, req.Segment)
	if err != nil {
		return out, err
	}

	i := slices.IndexFunc(entries, func(seg *catalog.Segment) bool {
		return int64(seg.Since()) == req.Since && seg.Deleted != nil
	})
	switch {
	case i < 0:
		return out, fault.Errorf(fault.VersionNotFound,
			"table %q does not keep rows of segment %s that were deleted in version %d", t.Name, req.Segment, req.Since)
	case entries[i].DeletedFile() == 0:
		first := roaring.New()
		first.AddRange(0, uint64(entries[i].Deleted.Rows))
		out.Bitmap, err = index.NewRowNumbers(nil, first)
		return out, err
	}
	files := deletion.Files{Open: s.Open}
	out.Bitmap, err = files.Rows(ctx, entries[i])
	return out, err
}
