// Package salvage loads later rows: rows that a catalog recovery found on the disks, and that are newer than the
// recovered state. They take the path of an ordinary load, which checks types, constraints and primary keys, and
// commits once.
//
// They never go into an existing table or bucket. The disks do not show all deletes, so deleted rows could come back.
package salvage

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
)

// Load loads the later rows of one table; see wire.LoadLaterRows. After an error it can be repeated.
func Load(
	ctx context.Context, e *engine.Engine, buckets *bucket.Service, histories *loads.Service, req wire.LoadLaterRows,
) (wire.LoadedRows, error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	i := slices.IndexFunc(view.Recovery().Later, func(t catalog.LaterTable) bool { return t.ID == req.ID })
	if i < 0 {
		return wire.LoadedRows{}, fault.Errorf(fault.InvalidArgument, "there are no later rows with id %.80q", req.ID).
			WithHint("tarn recover rows")
	}

	s := &salvager{e, buckets, histories, view, view.Recovery().Later[i]}
	if req.As != "" {
		return s.copyTo(ctx, req.As)
	}
	return s.load(ctx)
}

// salvager loads the later rows of one table.
type salvager struct {
	engine    *engine.Engine
	buckets   *bucket.Service
	histories *loads.Service
	view      *catalog.State
	later     catalog.LaterTable
}

// copyTo writes the later rows to a new table without constraints.
func (s *salvager) copyTo(ctx context.Context, name string) (wire.LoadedRows, error) {
	if len(s.later.Segments) == 0 {
		return wire.LoadedRows{}, fault.Errorf(fault.InvalidArgument, "table %q has no later rows to copy",
			s.later.Table).
			WithHint("tarn recover rows")
	}
	create := wire.CreateTable{Name: name}
	for _, f := range s.later.Definition.Fields {
		create.Fields = append(create.Fields, schema.Field{Name: f.Name, Type: f.Type, Nullable: true, Doc: f.Doc})
	}

	records, err := s.laterRecords(ctx)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	repeats, err := s.histories.Repeats(ctx, s.view, s.later.TableID, records)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	load, _, err := s.engine.Ingester().NewTable(ctx, create, wire.Sent{})
	if err != nil {
		return wire.LoadedRows{}, err
	}
	defer load.Abort()
	return s.commit(ctx, load, selection{skips: s.wasRepeated, repeats: repeats})
}

// wasRepeated reports whether the load that wrote a segment has been committed again under its idempotency key.
func (s *salvager) wasRepeated(seg catalog.LaterSegment) bool {
	_, committed := s.view.TableStore.CommittedKey(s.later.TableID, seg.Key)
	return committed
}

// load recovers a missing table, or the missing objects of a bucket, unless that was done before.
func (s *salvager) load(ctx context.Context) (done wire.LoadedRows, err error) {
	done = wire.LoadedRows{Table: s.later.Table, Duplicate: true}
	if s.later.Loaded {
		return done, nil
	}
	if b, isBucket := s.bucketOf(s.later); isBucket {
		return s.loadBucket(ctx, b)
	}

	_, committed := s.view.TableStore.CommittedKey(s.later.TableID, s.later.ID)
	switch treatment := tablekind.Of(s.later.Kind).LaterRows; {
	case treatment == tablekind.RecomputeLaterRows:
		done = wire.LoadedRows{Table: s.later.Table}
	case treatment != tablekind.LoadLaterRows:
		return wire.LoadedRows{}, fault.Errorf(fault.Unsupported,
			"the later records of table %q cannot be loaded, because their offsets may have been assigned again",
			s.later.Table)
	case committed:
		err = s.restoreHistory(ctx)
	case s.tableExists():
		return wire.LoadedRows{Table: s.later.Table, Exists: true}, nil
	default:
		done, err = s.createTable(ctx)
	}
	if err != nil {
		return wire.LoadedRows{}, err
	}
	return done, s.engine.Must(ctx, catalog.Command{Change: &catalog.MarkLaterRowsLoaded{ID: s.later.ID}})
}

// tableExists reports whether the table of the later rows exists, or another table has its name.
func (s *salvager) tableExists() bool {
	_, byID := s.view.TableByID(s.later.TableID)
	_, byName := s.view.Table(s.later.Table)
	return byID == nil || byName == nil
}

// createTable creates a table that the recovered state lacks, with its old id and its rows. That takes one commit, so
// no client can write to the table before the rows arrive.
func (s *salvager) createTable(ctx context.Context) (wire.LoadedRows, error) {
	if s.later.Version != 0 || s.view.TableStore.IsDropped(s.later.TableID) {
		return wire.LoadedRows{}, fault.Errorf(fault.TableNotFound, "table %q was dropped", s.later.Table).
			WithHint("tarn recover rows --table %s --as NAME", fault.ShellWord(s.later.Table))
	}

	records, err := s.restorableRecords(ctx)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	create := s.later.Definition
	create.Name = s.later.Table
	load, err := s.engine.Ingester().NewRecoveredTable(ctx, create, s.later.TableID, s.later.ID)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	defer load.Abort()

	done, err := s.commit(ctx, load, selection{skips: s.skipsUpdates, recorded: idsOf(records)})
	if err != nil {
		return wire.LoadedRows{}, err
	}
	if len(create.Options.PrimaryKey) == 0 {
		done.Skipped = s.later.Updated
	}
	if create.Options.SequenceBy != "" {
		done.Superseded = load.Rows() - done.Rows
	}
	return done, s.histories.Restore(ctx, s.later.TableID, records)
}

// skipsUpdates reports whether a segment has new versions of rows, which no primary key would replace.
func (s *salvager) skipsUpdates(seg catalog.LaterSegment) bool {
	return seg.Updates && len(s.later.Definition.Options.PrimaryKey) == 0
}

// selection says which later rows are written.
type selection struct {
	skips    func(catalog.LaterSegment) bool
	repeats  loads.Repeats  // their rows are skipped too
	recorded map[int64]bool // the loads that the table's history will have; nil: the rows go to another table
}

// commit writes the selected rows to a load, and ends it.
func (s *salvager) commit(ctx context.Context, load *ingest.Load, rows selection) (wire.LoadedRows, error) {
	done := wire.LoadedRows{Table: load.Table().Name}
	r := s.readerOf(s.later)
	for _, seg := range s.later.Segments {
		if rows.skips(seg) {
			continue
		}
		wanted := func(id int64) bool {
			if rows.repeats.Has(id, seg.Key) {
				return false
			}
			if key := rows.unrecordedKey(seg, id); key != "" && !slices.Contains(done.Keys, key) {
				done.Keys = append(done.Keys, key)
			}
			return true
		}
		err := r.each(ctx, seg, wanted, func(batch arrow.RecordBatch) error { return load.Write(ctx, batch, 0) })
		if err != nil {
			return wire.LoadedRows{}, err
		}
	}

	receipt, err := load.Commit()
	done.Rows = receipt.Rows
	return done, err
}

// unrecordedKey returns the key of a load whose repetition would write its rows again, or "".
func (s selection) unrecordedKey(seg catalog.LaterSegment, id int64) string {
	switch {
	case s.recorded[id]:
		return ""
	case id != 0 && s.recorded != nil:
		return cmp.Or(seg.Key, "unknown") // a merge keeps no key
	}
	return seg.Key
}

func (s *salvager) readerOf(t catalog.LaterTable) *reader {
	names := map[int32]string{}
	for _, f := range t.Definition.Fields {
		names[f.ID] = f.Name
	}
	return newReader(s.engine.Shards, s.view, t.Stripes, names)
}
