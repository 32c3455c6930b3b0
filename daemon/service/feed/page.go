package feed

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// The feed's own columns.
var (
	typeColumn      = expr.Col(naming.ChangeTypeColumn)
	versionColumn   = expr.Col(naming.CommitVersionColumn)
	timestampColumn = expr.Col(naming.CommitTimestampColumn)
	offsetColumn    = expr.Col(naming.ChangeOffsetColumn)
)

// Resolve returns the feed of a table, given the name of either, if the caller may read any of its rows.
func Resolve(ctx context.Context, view *catalog.State, table string) (*catalog.Feed, error) {
	if _, err := access.Resolve(ctx, view, table, expr.At{}, access.Select); err != nil {
		return nil, err
	}
	return catalog.FeedOf(view, table)
}

// CatchUp waits until the feed of a table has all changes that were committed before the call, for at most
// wire.MaxChangesWait. It fails if the feed must still restart, because its offsets are then about to change.
func (s *Service) CatchUp(ctx context.Context, table string) (*catalog.Feed, error) {
	f, err := s.awaitChanges(ctx, table)
	if err == nil && f.IsBroken {
		return nil, errBroken(s.Engine.Catalog.View(), f)
	}
	return f, err
}

func (s *Service) awaitChanges(ctx context.Context, table string) (*catalog.Feed, error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	now, err := Resolve(ctx, view, table)
	if err != nil || view.Following() != nil || replica.TransactionOf(ctx) != nil {
		return now, err
	}

	hasCaughtUp := func(f *catalog.Feed) bool {
		return (!f.IsBroken && f.Reached >= now.Source.Version) || f.Source.ID != now.Source.ID
	}
	f, err := s.await(ctx, table, expediteAfter, hasCaughtUp)
	if err != nil || hasCaughtUp(f) {
		return f, err
	}
	s.Engine.Catalog.Expedite(ctx)
	return s.await(ctx, table, wire.MaxChangesWait-expediteAfter, hasCaughtUp)
}

// expediteAfter is the wait after which a reader assumes that the leader has deferred the feed's commit.
const expediteAfter = 2 * writeInterval

// await returns the feed of a table once it meets a condition, or after a timeout.
func (s *Service) await(
	ctx context.Context, table string, timeout time.Duration, isReady func(*catalog.Feed) bool,
) (*catalog.Feed, error) {
	late := time.NewTimer(timeout)
	defer late.Stop()
	for {
		changed := s.Engine.Catalog.Changed()
		f, err := Resolve(ctx, s.Engine.Catalog.View(), table)
		if err != nil || isReady(f) {
			return f, err
		}
		select {
		case <-changed:
		case <-late.C:
			return f, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Next handles wire.ActionNextChanges.
func (s *Service) Next(ctx context.Context, req wire.NextChanges) (page wire.ChangePage, _ error) {
	if replica.TransactionOf(ctx) != nil {
		return page, fault.Errorf(fault.Unsupported, "a change feed cannot be followed in a transaction").
			WithHint("FROM %s%s SINCE VERSION …", req.Table, naming.FeedSuffix)
	}
	f, err := s.CatchUp(ctx, req.Table)
	switch {
	case err != nil:
		return page, err
	case f.Source.Name != req.Table:
		return page, fault.Errorf(fault.InvalidArgument, "%q is a change feed", req.Table).
			WithHint("name its table: tarn changes %s", fault.ShellWord(f.Source.Name))
	case req.Since == "":
		return s.snapshot(ctx, f)
	}

	from, err := s.offsetOf(ctx, f, req.Since)
	if err == nil && from == f.End {
		position := positionOf(f, from)
		f, err = s.await(ctx, req.Table, min(req.Wait, wire.MaxChangesWait), func(now *catalog.Feed) bool {
			return positionOf(now, now.End) != position
		})
		if err == nil {
			from, err = s.offsetOf(ctx, f, position)
		}
	}
	if err != nil {
		return page, err
	}

	layout, end := f.LayoutAt(from)
	end = min(end, windowEnd(f, from, pageBytes))
	page = wire.ChangePage{Position: positionOf(f, end), Offset: end}
	if end > from {
		t := f.Table.WithSchema(layout.Schema)
		page.Query = changesQuery(t, s.readable(ctx, t), from, end)
	}
	if end == f.End {
		page.Version = int64(f.Reached)
	}
	return page, nil
}

func errBroken(view *catalog.State, f *catalog.Feed) error {
	if view.Following() != nil {
		return fault.Errorf(fault.Unsupported, "the change feed of table %q cannot be followed on a standby",
			f.Source.Name).
			WithHint("read it on the primary cluster")
	}
	return fault.Errorf(fault.Unavailable, "the change feed of table %q has not restarted yet", f.Source.Name).
		WithHint("SELECT * FROM system.jobs WHERE name = 'change-feeds'")
}

// positionOf returns a position such as "1200@5f1c9a3e". Its second part identifies the feed, because a new table or a
// recovered cluster repeats versions and offsets.
func positionOf(f *catalog.Feed, offset int64) string {
	return fmt.Sprintf(
		"%d@%08x", offset, uint32(xxh3.HashString(fmt.Sprint(f.Table.ID, " ", f.Table.Created.UnixNano()))),
	)
}

// offsetOf returns the offset of the first change after wire.NextChanges.Since.
func (s *Service) offsetOf(ctx context.Context, f *catalog.Feed, since string) (int64, error) {
	if since == wire.SinceNow {
		return f.End, nil
	}
	number, _, isPosition := strings.Cut(since, "@")
	n, err := strconv.ParseInt(number, 10, 64)
	switch {
	case err != nil || n < 0:
		return 0, fault.Errorf(fault.InvalidArgument,
			"%.40q is neither a position of a change feed nor a table version", since).
			WithHint("for example 1200@5f1c9a3e, 42 or now")
	case !isPosition:
		return s.offsetAfter(ctx, f, catalog.Version(n))
	case since != positionOf(f, n) || n < f.Start || n > f.End:
		return 0, f.Gap("at position " + since)
	}
	return n, nil
}

func (s *Service) offsetAfter(ctx context.Context, f *catalog.Feed, v catalog.Version) (int64, error) {
	if err := f.CheckSince(v); err != nil {
		return 0, err
	}
	if v > f.Reached {
		return 0, fault.Errorf(fault.Unavailable,
			"the change feed of table %q is at version %d, and has not reached version %d yet",
			f.Source.Name, f.Reached, v)
	}
	return s.first(ctx, f, stream.Compare(versionColumn, expr.Gt, int64(v)))
}

// first returns the offset of the first readable change that matches a condition, or the end of the feed.
func (s *Service) first(ctx context.Context, f *catalog.Feed, where *expr.Expr) (int64, error) {
	rows, err := s.Numbers(access.Trusted(ctx), stream.Query(
		f.Table, expr.AllOf([]*expr.Expr{where, between(f.Start, f.End)}), expr.New(expr.Min, offsetColumn),
	))
	if err != nil || rows[0][0] == stream.None {
		return f.End, err
	}
	return rows[0][0], nil
}

// snapshot returns the page with the table's rows at the version that the feed has reached.
func (s *Service) snapshot(ctx context.Context, f *catalog.Feed) (page wire.ChangePage, _ error) {
	t, err := f.Snapshot()
	if err != nil {
		return page, err
	}
	cast := func(e *expr.Expr, to string) *expr.Expr {
		return &expr.Expr{Op: expr.Cast, Name: to, Args: []*expr.Expr{e}}
	}
	own := []*expr.Expr{
		expr.Str(wire.ChangeSnapshot),
		cast(expr.Num(fmt.Sprint(t.Version)), "BIGINT"),
		cast(expr.Str(timeText(t.Commit.Time)), "TIMESTAMP WITH TIME ZONE"),
		cast(expr.Lit(expr.Null, ""), "BIGINT"),
	}
	q := stream.Query(t, nil, append(own, columnsOf(s.readable(ctx, t))...)...)
	for i, field := range naming.FeedFields() {
		q.Select[i].As = field.Name
	}
	return wire.ChangePage{Query: q, Position: positionOf(f, f.End), Offset: f.End, Version: int64(t.Version)}, nil
}

func timeText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000000Z07:00") }

// readable returns the names of the columns on which the caller has SELECT, without rights.Access.RemovedColumns.
func (s *Service) readable(ctx context.Context, t *catalog.Snapshot) (names []string) {
	a := access.Of(ctx, s.Engine.Catalog.View(), t)
	removed := &schema.Schema{Fields: a.RemovedColumns(t.Schema, t.Schemas)}
	for _, f := range t.StoredFields() {
		if a.HasOn(f.ID, wire.Select) && removed.ByID(f.ID) < 0 {
			names = append(names, f.Name)
		}
	}
	return names
}

func columnsOf(names []string) (columns []*expr.Expr) {
	for _, name := range names {
		columns = append(columns, expr.Col(name))
	}
	return columns
}

// Limits for a page of changes, which is sorted in memory.
const (
	pageBytes  = 16 << 20
	maxWindow  = 16 << 10
	minWindow  = 16
	eventBytes = 256 // of an Event, besides its rows
)

// EventBytes estimates the size of an Event of a feed.
func EventBytes(f *catalog.Feed) int64 {
	const compression = 5
	totals := f.Table.Totals()
	return eventBytes + int64(16*len(f.Table.Schema.Fields)) + compression*totals.Bytes/max(totals.Rows, 1)
}

// windowEnd returns the end of the changes from an offset on that have about a given size.
func windowEnd(f *catalog.Feed, from, bytes int64) int64 {
	return min(f.End, from+min(maxWindow, minWindow+bytes/EventBytes(f)))
}

func between(from, end int64) *expr.Expr {
	return expr.AllOf([]*expr.Expr{
		stream.Compare(offsetColumn, expr.Ge, from), stream.Compare(offsetColumn, expr.Lt, end),
	})
}

// changesQuery returns the query for some columns of the changes from an offset to end-1, with each preimage before its
// postimage. t is the feed with the schema of these changes.
func changesQuery(t *catalog.Snapshot, columns []string, from, end int64) *expr.Query {
	q := stream.Query(t, between(from, end), columnsOf(columns)...)
	q.At.Schema = t.Schema.ID
	q.OrderBy = []expr.Order{{Expr: offsetColumn}, {Expr: typeColumn, Desc: true}}
	return q
}
