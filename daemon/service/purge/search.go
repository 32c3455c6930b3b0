package purge

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
)

// lead does the leader's part of a purge's stage.
func (s *Service) lead(ctx context.Context, p *purges.Purge, r *run) error {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil || view.Purges()[p.ID-1].Index != p.Index {
		return err
	}
	p = view.Purges()[p.ID-1]
	isDraining := func(n *topology.Node) bool { return n.State == topology.NodeUp && p.IsOpen(purges.NodeStep, n.ID) }
	if (p.Stage == purges.Draining && slices.ContainsFunc(view.Topology.Nodes(), isDraining)) ||
		view.TableStore.IsDeletingTables() {
		return nil
	}

	if !p.Searched && (p.Stage == purges.Rewriting || p.Stage == purges.Verifying) {
		if isClean, err := s.rewriteTables(ctx, view, p, r.found); !isClean {
			return err
		}
	}
	if p.Stage == purges.Verifying {
		if err := s.inspectCatalog(ctx, view, p, r); err != nil {
			return err
		}
	}
	next := catalog.NextStage(view, p)
	if p.Stage == purges.Rewriting {
		next.Rebuilt, err = s.rebuildViews(ctx, view, p)
	}
	if err == nil {
		err = s.Engine.Must(ctx, catalog.Command{Change: next})
	}
	return err
}

// rewriteTables rewrites the stripes that have rows of a purge in a catalog state, and reports whether there were none.
// Merges may copy such rows during a rewrite, so only a search without a result is final.
func (s *Service) rewriteTables(
	ctx context.Context, view *catalog.State, p *purges.Purge, known found,
) (isClean bool, _ error) {
	d, err := s.search(ctx, view, p, known)
	if err == nil && d.held != nil {
		err = d.held
	}
	if err == nil && len(d.stripes) == 0 {
		return true, nil
	}
	if err == nil {
		err = s.rewriteStripes(ctx, view, p, d)
	}
	if err != nil && !fault.IsCode(err, fault.Conflict) {
		err = s.note(ctx, p, purges.TableStep, fmt.Sprint(d.table), err)
	}
	return false, err
}

// found caches the rows of a purge in the segments that were searched.
type found map[foundKey]*roaring.Bitmap

type foundKey struct {
	table catalog.TableID
	file  mvcc.FileHash
}

// dirty is the result of a search in the catalog.
type dirty struct {
	rows    map[catalog.SegmentID]*roaring.Bitmap
	stripes map[catalog.SegmentID]topology.Location
	steps   []wire.PurgeStep // for a dry run
	held    error            // the first legal hold or object lock
	table   catalog.TableID  // to which an error belongs
}

// tablesIn returns the targets of a purge that a catalog state has.
func (s *Service) tablesIn(view *catalog.State, p *purges.Purge) []table {
	return s.tablesOf(view, p.TargetsIn(catalog.Relatives(view)))
}

func (s *Service) tablesOf(view *catalog.State, targets []purges.Target) (all []table) {
	open := func(ctx context.Context, seg *catalog.Segment) (*format.Reader, io.Closer, error) {
		r, err := s.Engine.Readers.OpenSegment(ctx, seg)
		return r, io.NopCloser(nil), err
	}
	for _, target := range targets {
		if t := view.TableStore.EvenDropped(target.Table); t != nil {
			all = append(all, table{target, t, withoutErrors(view.AllSegments(t.ID)), open, cmp.Or(t.Parent, t.ID)})
		}
	}
	return all
}

// search finds the rows of a purge on the cluster's disks.
func (s *Service) search(ctx context.Context, view *catalog.State, p *purges.Purge, known found) (*dirty, error) {
	d := &dirty{rows: map[catalog.SegmentID]*roaring.Bitmap{}, stripes: map[catalog.SegmentID]topology.Location{}}
	f, err := newFinder(view, &p.Erasure, s.tablesIn(view, p))
	for _, t := range f.tables {
		if err == nil {
			err = s.searchTable(ctx, f, t, known, d)
		}
		if (err != nil || d.held != nil) && d.table == 0 {
			d.table = t.ID
		}
	}
	if missed := len(f.values.hashes) - len(f.values.matched); missed > 0 {
		d.steps = append(d.steps, wire.PurgeStep{
			Place:   "values",
			Problem: fmt.Sprintf("no stored row matches %d of the values; check their spaces and case", missed),
		})
	}
	d.table = cmp.Or(d.table, p.Targets[0].Table)
	return d, err
}

func (s *Service) searchTable(ctx context.Context, f *finder, t table, known found, d *dirty) error {
	step := wire.PurgeStep{Place: f.view.TableStore.PlaceOf(t.ID)}
	var held error
	archived := 0
	for seg, err := range t.segments {
		switch {
		case err != nil:
			return err
		case !catalog.MaySearch(f.view, seg):
		case t.Match == purges.MatchView:
			held = cmp.Or(held, catalog.CheckPurgeHolds(f.view, seg.ID))
		case seg.IsArchived():
			archived++
		default:
			rows, err := d.searchStripe(ctx, f, t, seg, known)
			if err == nil && !rows.IsEmpty() {
				err = cmp.Or(catalog.CheckPurgeHolds(f.view, seg.ID), s.checkLocks(ctx, f.view, t, seg, rows))
			}
			if err != nil && !fault.IsCode(err, fault.Held) {
				return err
			}
			held = cmp.Or(held, err)
			step.Rows += int64(rows.GetCardinality())
		}
	}

	switch {
	case held != nil:
		step.Problem = problemOf(held)
	case t.Match == purges.MatchView:
		step.Problem = "it will be rebuilt, which needs the archived rows of its sources, " +
			"and will lose its old versions"
	case t.Problem != "":
		step.Problem = t.Problem
	case archived > 0:
		step.Problem = "the count omits " + fault.Count(archived, "archived segment")
	}
	d.held = cmp.Or(d.held, held)
	d.steps = append(d.steps, step)
	return nil
}

// searchStripe returns the rows of a segment. It also searches the other segments of its stripe, which stay on the
// disks after they have expired.
func (d *dirty) searchStripe(
	ctx context.Context, f *finder, t table, seg *catalog.Segment, known found,
) (own *roaring.Bitmap, _ error) {
	at, ok := f.view.Topology.Locate(seg.ID)
	if !ok {
		return nil, fault.Errorf(fault.Corrupt, "segment %s is in no stripe", seg.ID)
	}
	for _, member := range at.Data {
		file := &catalog.Segment{ID: member.Segment, Hash: member.Hash}
		if entry, _, isReferenced := f.view.TableStore.SegmentOf(member.Segment); isReferenced {
			file.Added = entry.Added
		}
		rows, err := known.rowsOf(ctx, f, t, file)
		if err != nil {
			return nil, err
		}
		if member.Segment == seg.ID {
			own = rows
		}
		if !rows.IsEmpty() {
			d.rows[member.Segment] = roaring.Or(rows, cmp.Or(d.rows[member.Segment], rows))
			d.stripes[at.ID] = at
		}
	}
	return own, nil
}

// rowsOf is finder.rowsOf with a cache.
func (known found) rowsOf(ctx context.Context, f *finder, t table, seg *catalog.Segment) (*roaring.Bitmap, error) {
	key := foundKey{t.ID, mvcc.FileHash{File: seg.ID, Hash: seg.Hash}}
	if rows := known[key]; rows != nil {
		return rows, nil
	}
	rows, err := f.rowsOf(ctx, t, seg)
	if err == nil {
		known[key] = rows
	}
	return rows, err
}

// checkLocks returns fault.Held if any of the rows is an object version under retention or a legal hold.
func (s *Service) checkLocks(
	ctx context.Context, view *catalog.State, t table, seg *catalog.Segment, rows *roaring.Bitmap,
) error {
	if _, dropped := view.TableByID(t.ID); dropped != nil || seg.Removed != 0 || t.ContentField() == 0 {
		return nil
	}
	deleted, err := s.deletedRows(ctx, seg)
	if err != nil {
		return err
	}
	r, err := s.Engine.Readers.OpenSegment(ctx, seg)
	if err != nil {
		return err
	}

	live := roaring.AndNot(rows, deleted)
	return eachBlock(ctx, r, fieldsNamed(r, "retain_until", "legal_hold"),
		func(first int, columns []arrow.Array) error {
			for i := range columns[0].Len() {
				isRetained := columns[0].IsValid(i) &&
					time.UnixMicro(int64(columns[0].(*array.Timestamp).Value(i))).After(s.Engine.Catalog.Now())
				if live.ContainsInt(first+i) && (isRetained || columns[1].ValueStr(i) == "ON") {
					return fault.Errorf(fault.Held,
						"an object of bucket %q cannot be purged because of its object lock",
						naming.BucketOf(t.Traits().ParentName(t.Name))).
						WithHint("release its legal hold, or wait until its retention has ended")
				}
			}
			return nil
		})
}

// rebuildViews computes the materialized views again, and returns their first new versions. A view that cannot be
// computed stays open in the receipt.
func (s *Service) rebuildViews(
	ctx context.Context, view *catalog.State, p *purges.Purge,
) (map[catalog.TableID]catalog.Version, error) {
	rebuilt := map[catalog.TableID]catalog.Version{}
	failures := map[catalog.TableID]error{} // by view
	views := slices.DeleteFunc(s.tablesIn(view, p), func(t table) bool { return t.Match != purges.MatchView })
	for _, t := range views {
		_, dropped := view.TableByID(t.ID)
		switch {
		case dropped != nil:
		case view.Following() != nil && t.NeedsRebuild:
			failures[t.root] = fault.Errorf(fault.Unsupported, "a second site cannot rebuild view %q", t.Name)
		case view.Following() == nil && t.Parent == 0:
			failures[t.ID] = s.Rebuild(ctx, t.Snapshot)
		}
	}

	for _, t := range views {
		now, dropped := s.Engine.Catalog.View().TableByID(t.ID)
		name := t.Traits().ParentName(t.Name)
		switch err := failures[t.root]; {
		case dropped != nil:
			rebuilt[t.ID] = t.Version
		case err == nil:
			rebuilt[t.ID] = now.Version
		case ctx.Err() != nil || isTransient(err):
			return nil, err
		default: // its message may quote a value
			problem := fmt.Sprintf("the view cannot be computed; "+
				"fix the error of REFRESH MATERIALIZED VIEW %s, or drop the view; then purge again",
				naming.SQLName(name))
			c := &catalog.NotePurge{
				ID:      p.ID,
				Index:   p.Index,
				Kind:    purges.TableStep,
				Step:    fmt.Sprint(t.ID),
				Problem: problem,
			}
			if err := s.Engine.Must(ctx, catalog.Command{Change: c}); err != nil {
				return nil, err
			}
		}
	}
	return rebuilt, nil
}

func isTransient(err error) bool {
	e := fault.FromError(err)
	return e.Retryable() ||
		slices.Contains([]fault.Code{fault.Conflict, fault.OutcomeUnknown, fault.VersionNotFound, fault.DiskFull},
			e.Code)
}
