package planner

import (
	"context"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// nameVersion handles wire.ActionNameVersion.
func (s *Planner) nameVersion(
	ctx context.Context, sess session.Session, req wire.NameVersion,
) (named wire.NamedVersion, _ error) {
	view, at, err := s.engine.Catalog.ReadAt(ctx, req.Table, req.At)
	if err != nil {
		return named, err
	}
	t, err := access.Resolve(ctx, view, req.Table, expr.At{}, access.Write.For(tablekind.NameVersion))
	if err != nil {
		return named, err
	}
	if err := access.CheckUnambiguous(ctx, view, t, req.At); err != nil {
		return named, err
	}
	req.At = at
	req.At.Table = fmt.Sprint(t.ID)
	r, err := action.Propose(
		ctx, sess, s.engine.Catalog, catalog.Command{Change: &catalog.NameVersion{NameVersion: req}},
	)
	if err != nil {
		return named, err
	}
	named = wire.NamedVersion{Name: req.Name, Version: int64(r.Version)}
	for _, n := range s.engine.Catalog.View().TableStore.NamedVersions(t.ID, time.Time{}) {
		if n.Name == named.Name && n.Version == named.Version {
			named.Until = n.Until
		}
	}
	return named, nil
}

// namedVersions handles wire.ActionNamedVersions.
func (s *Planner) namedVersions(ctx context.Context, req wire.GetTable) (list wire.NamedVersions, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Select)
	if err == nil {
		list.Versions = view.TableStore.NamedVersions(t.ID, time.Now())
	}
	return list, err
}

// countBlocks handles wire.ActionCountBlocks.
func (s *Planner) countBlocks(
	ctx context.Context, sess session.Session, req wire.Statement,
) (counts wire.BlockCounts, _ error) {
	err := s.withNumbered(ctx, sess, req, func(ctx context.Context, p Prepared, pinned expr.Query) (err error) {
		t := p.plan.Snapshot()
		counts.Query = pinned
		counts.IsVolatile = expr.Contains(p.pinned.Where, func(e *expr.Expr) bool {
			return (e.Op == expr.Call && e.Name == "now") ||
				(e.Op == expr.Column && expr.Clock(e.Name) != nil && t.Schema.Index(e.Name) < 0)
		})
		counts.Blocks, err = s.rowsByBlock(ctx, sess, p.plan, *p.pinned)
		return err
	})
	return counts, err
}

// withNumbered plans a query whose rows a client reads in several calls, and calls use within the limits of a
// statement, because it may scan. pinned is the query for these calls, which fails if the table or the caller's
// restriction has changed. Its version is kept for a while afterwards.
func (s *Planner) withNumbered(
	ctx context.Context, sess session.Session, req wire.Statement,
	use func(_ context.Context, p Prepared, pinned expr.Query) error,
) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, end, err := s.Track(ctx, cancel)
	defer func() { err = end(err) }()
	if err != nil {
		return err
	}
	NoteText(ctx, transport.Descriptor{Statement: req})

	view, err := sess.State(ctx, s.engine.Catalog)
	if err != nil {
		return err
	}
	p, err := s.prepare(
		ctx, sess, len(req.SQL), func() (*sql.Statement, error) { return sql.ParseStatement(req) }, cancel,
	)
	if err != nil {
		return err
	}
	if err := checkNumbered(ctx, view, p); err != nil {
		return err
	}
	defer s.engine.InUse.Begin(p.plan.Version())(true)

	t := p.plan.Snapshot()
	pinned := *p.pinned
	pinned.At.Table = fmt.Sprint(t.ID)
	pinned.Restriction = nil
	pinned.RestrictionID = new(access.RestrictionID(ctx, view, view.TableStore.EvenDropped(t.ID)))
	return use(ctx, p, pinned)
}

// checkNumbered fails unless the rows of a statement can be read by number.
func checkNumbered(ctx context.Context, view *catalog.State, p Prepared) error {
	const hint = "store the rows in a table first: CREATE TABLE NEW AS SELECT …"
	isTable := p.plan != nil && !naming.IsSystemTable(p.Query.Table)
	if isTable {
		_, isView := access.View(ctx, view, p.Query.Table)
		isTable = !isView && !p.plan.Snapshot().Options.View.IsAdditive()
	}
	switch {
	case p.Refusal != nil && !fault.IsCode(p.Refusal, fault.Unsupported):
		return p.Refusal
	case p.Refusal != nil:
		return fault.Errorf(fault.Unsupported,
			"a split, reader or take requires a table, and a filter that the node's engine supports: %s",
			fault.FromError(p.Refusal).Message).
			WithHint(hint)
	case p.Query == nil:
		return fault.Errorf(fault.InvalidArgument, "a split, reader or take requires a query, not %s", p.Verb)
	case !isTable || p.Explain != nil:
		return fault.Errorf(fault.Unsupported, "a split, reader or take requires a table, not a view or system table").
			WithHint(hint)
	}
	return p.plan.CheckTake()
}

// rowsByBlock counts the result rows of q, which is the query of p.
func (s *Planner) rowsByBlock(
	ctx context.Context, sess session.Session, p *scan.Plan, q expr.Query,
) (blocks []wire.BlockCount, _ error) {
	q.Select = []expr.Item{{Expr: expr.Col(transport.RowID)}}
	if q.Restriction != nil {
		q.Restriction = new(*q.Restriction)
		q.Restriction.IDKey = nil
	}
	for _, seg := range p.Segments() {
		counts := make([]int64, format.BlocksOf(seg.Rows))
		if q.Where == nil && !p.IsRestricted() && seg.Deleted == nil {
			for b := range counts {
				counts[b] = min(seg.Rows-int64(b)*format.BlockRows, format.BlockRows)
			}
		} else {
			one := p.Snapshot().WithSegments([]*catalog.Segment{seg})
			for batch, err := range s.scanUnrestricted(ctx, sess, one, &q) {
				if err != nil {
					return nil, session.ScanError(ctx, err)
				}
				for _, id := range batch.Column(0).(*array.Int64).Int64Values() {
					_, row := deletion.PlaceOf(id)
					counts[row/format.BlockRows]++
				}
			}
		}
		for b, n := range counts {
			if n > 0 {
				blocks = append(blocks, wire.BlockCount{Segment: seg.ID.String(), Block: b, Rows: n})
			}
		}
	}
	return blocks, nil
}
