// Package salvage loads later rows: rows that a catalog recovery found on the disks, and that are newer than the
// recovered state. They take the path of an ordinary load, which checks types, constraints and primary keys, and
// commits once.
package salvage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/write/ingest"
)

// Load loads the later rows of one table; see wire.LoadLaterRows. After an error it can be repeated.
func Load(
	ctx context.Context, e *engine.Engine, buckets *bucket.Service, req wire.LoadLaterRows,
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

	s := &salvager{e, buckets, view, view.Recovery().Later[i]}
	if req.As != "" {
		return s.copyTo(ctx, req.As)
	}
	return s.load(ctx, req.Force)
}

// salvager loads the later rows of one table.
type salvager struct {
	engine  *engine.Engine
	buckets *bucket.Service
	view    *catalog.State
	later   catalog.LaterTable
}

// copyTo writes all later rows to a new table without constraints.
func (s *salvager) copyTo(ctx context.Context, name string) (wire.LoadedRows, error) {
	if len(s.later.Segments) == 0 {
		return wire.LoadedRows{}, fault.Errorf(fault.InvalidArgument, "table %q has no later rows to copy",
			s.later.Table).
			WithHint("tarn recover rows")
	}
	create := wire.CreateTable{Name: name}
	names := map[int32]string{}
	for _, f := range s.later.Definition.Fields {
		create.Fields = append(create.Fields, nullable(f))
		names[f.ID] = f.Name
	}

	load, _, err := s.engine.Ingester().NewTable(ctx, create, wire.Sent{})
	if err != nil {
		return wire.LoadedRows{}, err
	}
	defer load.Abort()
	return s.commit(ctx, load, s.later.Segments, names)
}

func nullable(f schema.Field) schema.Field {
	return schema.Field{Name: f.Name, Type: f.Type, Nullable: true, Doc: f.Doc}
}

// load writes the later rows to their own table, unless that was done before.
func (s *salvager) load(ctx context.Context, force bool) (wire.LoadedRows, error) {
	done := wire.LoadedRows{Table: s.later.Table, Duplicate: true}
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
	case !committed:
		t, err := s.table(ctx)
		if err == nil {
			done, err = s.loadInto(ctx, t, force)
		}
		if err != nil {
			return wire.LoadedRows{}, err
		}
	}
	return done, s.engine.Must(ctx, catalog.Command{Change: &catalog.MarkLaterRowsLoaded{ID: s.later.ID}})
}

// table returns the table of the later rows. It creates a table that the recovered state lacks, with its old id.
func (s *salvager) table(ctx context.Context) (*catalog.Snapshot, error) {
	if t, err := s.view.TableByID(s.later.TableID); err == nil {
		return t, nil
	}
	if s.later.Version != 0 || s.view.TableStore.IsDropped(s.later.TableID) {
		return nil, errDropped(s.later.Table)
	}

	create := s.later.Definition
	create.Name = s.later.Table
	r, err := s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.CreateTable{
		CreateTable: create,
		Reserved:    s.later.TableID,
	}})
	return r.Table, err
}

func errDropped(table string) error {
	return fault.Errorf(fault.TableNotFound, "table %q was dropped", table).WithHint("tarn table undrop %s", table)
}

// errOutOfOrder leaves the decision to the user, because a segment does not record whether its rows were subject to the
// sequence column.
func errOutOfOrder(table string) error {
	return fault.Errorf(fault.Conflict,
		"table %q has later rows with decreasing sequence values, which may be late upserts or committed SQL changes",
		table).
		WithHint("to keep the highest sequence value of each key: tarn recover rows --load --table %s --force", table)
}

func (s *salvager) loadInto(ctx context.Context, t *catalog.Snapshot, force bool) (wire.LoadedRows, error) {
	put := wire.Put{Table: t.Name, Key: s.later.ID}
	segments := slices.DeleteFunc(slices.Clone(s.later.Segments), s.wasRepeated)
	skipped := int64(0)
	if len(t.Options.PrimaryKey) == 0 {
		segments = slices.DeleteFunc(segments, func(seg catalog.LaterSegment) bool { return seg.Updates })
		skipped = s.later.Updated
	} else {
		put.Mode = wire.ModeUpsert
	}
	if len(segments) == 0 {
		return wire.LoadedRows{Table: t.Name, Skipped: skipped}, nil
	}
	if err := s.checkRisks(t); err != nil && !force {
		return wire.LoadedRows{}, err
	}

	names, err := s.columnsIn(ctx, t)
	if err != nil {
		return wire.LoadedRows{}, err
	}
	load, before, err := s.engine.Ingester().NewChange(ctx, put)
	if err != nil || before != nil {
		return wire.LoadedRows{Table: t.Name, Duplicate: true}, err
	}
	defer load.Abort()
	load.AllowsNullSequence = true // of rows that SQL statements or appends wrote
	if !force {
		load.OutOfOrderError = errOutOfOrder(t.Name)
	}
	done, err := s.commit(ctx, load, segments, names)
	done.Skipped = skipped
	if force && t.Options.SequenceBy != "" {
		done.Superseded = load.Rows() - done.Rows
	}
	for _, seg := range segments {
		if seg.Key != "" && !slices.Contains(done.Keys, seg.Key) {
			done.Keys = append(done.Keys, seg.Key)
		}
	}
	return done, err
}

// checkRisks returns fault.Conflict if loading the later rows into t requires force. It lists all reasons, because
// force overrides all.
func (s *salvager) checkRisks(t *catalog.Snapshot) error {
	var risks []string
	hint := "load them anyway"
	if len(t.Options.PrimaryKey) > 0 && s.hasChanged(t) {
		risks = append(risks, "has changed since the recovery, and its later rows could replace newer rows")
	}
	isWriters := func(p wire.Position) bool {
		return p.Name == catalog.FilesPosition || (p.Retain == 0 && !catalog.IsOwnPosition(p.Name))
	}
	if slices.ContainsFunc(s.view.TableStore.Positions(t.ID), isWriters) {
		risks = append(risks, "has a writer's position, and that writer would write the later rows again")
		hint = "restart the writer; or " + hint
	}
	if s.later.HasTombstones && cmp.Or(t.Options.SequenceBy, s.later.Definition.Options.SequenceBy) != "" {
		risks = append(risks, "has later tombstones, so its later rows could restore deleted rows")
		hint += ", and then repeat the deletes"
	}
	if len(risks) == 0 {
		return nil
	}
	return fault.Errorf(fault.Conflict, "table %q %s", t.Name, strings.Join(risks, "; it also ")).
		WithHint("%s: tarn recover rows --load --table %s --force", hint, t.Name)
}

// wasRepeated reports whether the load that wrote a segment has been committed again under its idempotency key.
func (s *salvager) wasRepeated(seg catalog.LaterSegment) bool {
	_, committed := s.view.TableStore.CommittedKey(s.later.TableID, seg.Key)
	return committed
}

// hasChanged reports whether rows were written to t since the recovery.
func (s *salvager) hasChanged(t *catalog.Snapshot) bool {
	history, _ := s.view.History(t.Name)
	return slices.ContainsFunc(history, func(c catalog.Commit) bool {
		return c.Version > s.later.Version && c.Operation != catalog.OperationMerge && c.Rows+c.Deleted > 0
	})
}

// columnsIn returns the column of t for each field id in the later segments. It adds the columns that the recovery has
// lost.
func (s *salvager) columnsIn(ctx context.Context, t *catalog.Snapshot) (map[int32]string, error) {
	names := map[int32]string{}
	for _, f := range t.Schema.Fields {
		if f.ID <= s.later.LastField {
			names[f.ID] = f.Name
		}
	}

	for _, f := range s.later.Definition.Fields {
		if f.ID <= s.later.LastField {
			continue
		}
		// it was dropped and added again
		maps.DeleteFunc(names, func(_ int32, name string) bool { return name == f.Name })
		names[f.ID] = f.Name
		if t.Schema.Index(f.Name) >= 0 {
			continue
		}
		added := nullable(f)
		err := s.engine.Must(ctx, catalog.Command{Change: &catalog.AlterTable{Name: t.Name, Add: &added}})
		if err != nil {
			return nil, err
		}
	}
	return names, nil
}

// commit writes segments to a load, and ends it. names has the column for each field id; other fields are left out.
func (s *salvager) commit(
	ctx context.Context, load *ingest.Load, segments []catalog.LaterSegment, names map[int32]string,
) (wire.LoadedRows, error) {
	r := newReader(s.engine.Shards, s.view, s.later.Stripes, names)
	for _, seg := range segments {
		if err := r.copy(ctx, seg, load); err != nil {
			return wire.LoadedRows{}, err
		}
	}
	receipt, err := load.Commit()
	return wire.LoadedRows{
		Table:     load.Table().Name,
		Rows:      receipt.Rows,
		Replaced:  receipt.Replaced,
		Duplicate: receipt.Duplicate,
	}, err
}
