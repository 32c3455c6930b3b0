package system

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"google.golang.org/grpc/peer"
)

// event returns an event of a principal, which is zero if the caller is unknown. The query of a view that runs as its
// owner is attributed to the view's reader.
func (a *Auditor) event(p auth.Principal, action string) audit.Entry {
	e := audit.Entry{Time: a.engine.Catalog.Now(), Times: 1, Change: action}
	if p.Name != "" {
		e = audit.CallerOf(p).Attribute(e)
		e.User = cmp.Or(p.For, e.User)
	}
	return e
}

// RecordQuery records that a planned query reads tagged columns, if it does.
func (a *Auditor) RecordQuery(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, q *expr.Query, p *scan.Plan,
) error {
	tags := access.Tags(ctx, t)
	if len(tags) == 0 || auth.IsNode(ctx) {
		return nil
	}
	tags = slices.DeleteFunc(slices.Clone(tags), func(tag wire.Tag) bool { return !p.Reads(tag.Field) })
	if len(tags) == 0 {
		return nil
	}
	text := activity.Of(ctx).Text()
	if text == "" { // such as a scan of tarn-sqld
		text = sql.Format(q)
	}
	return a.recordRead(ctx, view, t, tags, activity.Redacted(text))
}

// RecordColumns records that an operation other than a query reads the stored values of some columns, if they have
// tags.
func (a *Auditor) RecordColumns(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, reads func(field int32) bool,
) error {
	tags := slices.DeleteFunc(slices.Clone(access.Tags(ctx, t)), func(tag wire.Tag) bool { return !reads(tag.Field) })
	if len(tags) == 0 {
		return nil
	}
	return a.recordRead(ctx, view, t, tags, activity.Redacted(activity.Of(ctx).Text()))
}

// RecordPartitions is RecordColumns for a listing with partition values. Listings omit masked columns.
func (a *Auditor) RecordPartitions(ctx context.Context, view *catalog.State, t *catalog.Snapshot) error {
	return a.RecordColumns(ctx, view, t, func(field int32) bool {
		return IsPartitionedBy(t, field) && !access.Of(ctx, view, t).IsMasked(field)
	})
}

// IsPartitionedBy reports whether the partition values of a table come from a column.
func IsPartitionedBy(t *catalog.Snapshot, field int32) bool {
	return slices.ContainsFunc(t.PartitionBy, func(p schema.Transform) bool { return p.FieldID == field })
}

// RecordDownload handles wire.ActionAuditDownload.
func (a *Auditor) RecordDownload(ctx context.Context, req wire.AuditDownload) (wire.None, error) {
	view := a.engine.Catalog.View()
	t, err := access.Resolve(ctx, view, "", expr.At{Table: req.Table}, access.Select)
	if err != nil { // this node may be behind
		view, err = a.engine.Catalog.Read(ctx)
		if err == nil {
			t, err = access.Resolve(ctx, view, "", expr.At{Table: req.Table}, access.Select)
		}
	}
	if err != nil {
		return wire.None{}, err
	}
	return wire.None{}, a.recordRead(ctx, view, t, access.Tags(ctx, t), "")
}

// recordRead records a read of the columns with some tags: one event for the stored values, and one for the masked
// values.
func (a *Auditor) recordRead(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, tags []wire.Tag, query string,
) error {
	allowed := access.OfClient(ctx, view, t)
	caller, _ := auth.PrincipalOf(ctx)
	for _, action := range []string{audit.Read, audit.MaskedRead} {
		var columns, names []string
		for _, tag := range tags {
			if allowed.HasOn(tag.Field, wire.Select) && allowed.IsMasked(tag.Field) == (action == audit.MaskedRead) {
				columns = append(columns, planner.ColumnName(t, tag.Field))
				names = append(names, tag.Name)
			}
		}
		if columns == nil {
			continue
		}

		e := a.event(caller, action)
		e.Object = t.Name
		e.Version = int64(t.Version)
		e.Columns = sortedList(columns)
		e.Detail = "tag " + sortedList(names)
		e.Query = query
		if err := a.record(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func sortedList(names []string) string {
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// countKill buffers the end of a query or session, unless the caller is its owner. It needs no quorum, like the kill.
func (a *Auditor) countKill(ctx context.Context, action, id, owner string) {
	if owner == session.User(ctx) {
		return
	}
	caller, _ := auth.PrincipalOf(ctx)
	e := a.event(caller, action)
	e.Object = id
	e.Detail = "user " + owner
	a.count(e)
}

// CountRefusal buffers the error that has ended a call, if it is a refusal.
func (a *Auditor) CountRefusal(ctx context.Context, p auth.Principal, err error) {
	if !activity.IsRefusal(p, err) {
		return
	}
	e := a.event(p, audit.Refusal)
	e.Detail, _, _ = strings.Cut(fault.FromError(err).Message, "\n") // DuckDB quotes the statement in later lines
	if at, ok := peer.FromContext(ctx); ok && p.Name == "" {
		if tcp, ok := at.Addr.(*net.TCPAddr); ok {
			e.Via = "address " + tcp.IP.String()
		}
	}
	if text, ok := activity.RefusedStatement(err); ok {
		e.Query = activity.RedactRejected(text)
	}
	a.count(e)
}

// EndCall counts a refusal. It ignores the calls of other nodes and of tarn-sqld, because their statement fails too.
func (a *Auditor) EndCall(ctx context.Context, err error) {
	if err != nil && !auth.IsPeerCall(ctx) && !auth.IsDelegated(ctx) {
		p, _ := auth.PrincipalOf(ctx)
		a.CountRefusal(ctx, p, err)
	}
}

// CountConsoleLogin buffers a login to the console.
func (a *Auditor) CountConsoleLogin(p auth.Principal) { a.count(a.event(p, "console login")) }
