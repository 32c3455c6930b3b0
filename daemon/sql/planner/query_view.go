package planner

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/barrier"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// barrierView is a view that runs as its owner, as one reader has opened it. The owner's query runs apart from the
// reader's query, which scans its result as a stream. See docs/internals/security.md#security-barriers.
type barrierView struct {
	planner *Planner
	sess    session.Session // of the reader
	state   *catalog.State
	view    *wire.View
	access  rights.Access  // of the reader
	request wire.Statement // the view's current query, with the reader's settings
	names   []string       // that this query gives to its columns
	columns *schema.Schema // their ids are their positions, from 1
}

// planBarrier is plan for a view that runs as its owner.
func (s *Planner) planBarrier(
	ctx context.Context, sess session.Session, state *catalog.State, v *wire.View, q *expr.Query, evict func(error),
) (*scan.Plan, error) {
	readsPart := q.Stored != 0 || q.Segments != nil || q.Take != nil || q.Sample != 0
	if q.At.IsPinned() || q.Except != (expr.At{}) || readsPart {
		return nil, fault.Errorf(fault.Unsupported, "view %q has no old versions and no segments", v.Name).
			WithHint("query its current rows")
	}
	// The view does not get q.Now, because a client can choose it.
	b, err := s.openBarrier(ctx, sess, state, v, wire.Statement{TimeZone: q.TimeZone, ExactDecimals: q.ExactDecimals})
	if err != nil {
		return nil, err
	}

	q.At = expr.At{}
	q.Restriction = b.access.Restriction(b.columns, time.Now())
	t := &catalog.Snapshot{Name: v.Name, Schema: b.columns, Schemas: map[int]*schema.Schema{b.columns.ID: b.columns}}
	return scan.NewStreamed(ctx, t, b.stream, q, s.ScanOptions(ctx, sess, evict))
}

// openBarrier authorizes the reader of a view, and finds its columns. It reads no rows.
func (s *Planner) openBarrier(
	ctx context.Context, sess session.Session, state *catalog.State, v *wire.View, settings wire.Statement,
) (_ *barrierView, err error) {
	current := sql.CurrentView(v)
	if current.Stopped != nil {
		return nil, current.Stopped
	}
	b := &barrierView{planner: s, sess: sess, state: state, view: v, request: settings}
	b.request.SQL = current.Query
	b.access, err = access.ToBarrier(ctx, state, v)
	if err != nil {
		return nil, err
	}

	ownerCtx, owner := b.asOwner(ctx)
	fields, err := s.ColumnsOf(ownerCtx, owner, b.request)
	if isInvalidQuery(err) {
		return nil, fault.Errorf(fault.SchemaMismatch,
			"view %q is stopped: its query can no longer be planned", v.Name).
			WithHint("the owner can run the query to see the error: SHOW CREATE VIEW %s", naming.SQLName(v.Name))
	}
	if err != nil {
		return nil, b.hideError(ctx, err)
	}
	if v.Output != nil && len(fields) != len(v.Output) { // the catalog does not know the columns of external files
		if err := b.checkBinding(ctx); err != nil {
			return nil, err
		}
		return nil, fault.Errorf(fault.SchemaMismatch, "the query of view %q no longer has %d columns",
			v.Name, len(v.Output)).
			WithHint("define the view again with CREATE OR REPLACE")
	}

	for i := range fields {
		b.names = append(b.names, fields[i].Name)
		fields[i].ID = int32(i + 1)
		if i < len(current.Columns) {
			fields[i].Name = current.Columns[i]
		}
	}
	b.columns = &schema.Schema{ID: 1, Fields: fields}
	return b, nil
}

func isInvalidQuery(err error) bool {
	return fault.IsCode(err, fault.InvalidArgument) || fault.IsCode(err, fault.ColumnNotFound) ||
		fault.IsCode(err, fault.Unsupported)
}

// asOwner returns the context and the session of the view's own query.
func (b *barrierView) asOwner(reader context.Context) (context.Context, session.Session) {
	return access.AsViewOwner(reader, b.state, b.view), b.sess.WithArchived(wire.ArchivedFail)
}

// stream implements scan.Stream.
func (b *barrierView) stream(
	ctx context.Context, fields []schema.Field, filter *index.Pred, yield func(arrow.RecordBatch) bool,
) (err error) {
	view := barrier.View{Query: b.request.SQL, Fields: b.columns.Fields}
	if filter != nil {
		view.Plain = b.planner.resolveDefinition(ctx, b.state, view.Query).PlainColumns(b.names)
	}
	request := transport.Forwarded{Statement: b.request}
	request.SQL, request.Parameters, err = view.Select(fields, filter)
	if err != nil {
		return err
	}

	consume := func(found []schema.Field, rows iter.Seq2[arrow.RecordBatch, error]) error {
		if err := b.checkBinding(ctx); err != nil {
			return err
		}
		for i, f := range fields {
			if !arrow.TypeEqual(f.Type, found[i].Type) {
				return SourceChanged(b.view.Name)
			}
		}
		for batch, err := range rows {
			if err != nil || !yield(batch) {
				return err
			}
		}
		return nil
	}
	ownerCtx, owner := b.asOwner(ctx)
	if err := resultset.Runner(b.planner.Query).Stream(ownerCtx, owner, request, consume); err != nil {
		return b.hideError(ctx, err)
	}
	return nil
}

// resolveDefinition resolves a view's query through all barriers, whatever the caller may see.
func (s *Planner) resolveDefinition(ctx context.Context, state *catalog.State, query string) *pushdown.Text {
	lookUp := s.lookUpSource(access.ForDDL(access.Trusted(ctx)), state)
	return pushdown.Resolve(syntax.First(query).Tree(), func(name string) (wire.TableInfo, bool) {
		info, found := lookUp(name)
		return info, found || info.View != nil
	})
}

// checkBinding rejects a result that may have other columns than the view, because its query may have read a newer
// catalog state than the view comes from.
func (b *barrierView) checkBinding(ctx context.Context) error {
	state, err := b.planner.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	now, exists := access.BehindBarrier(state, b.view.Name)
	isRebound := exists && now != b.view && now.Query == b.view.Query
	if isRebound && sql.CurrentQuery(now.Query, now.Sources) != b.request.SQL {
		return SourceChanged(b.view.Name)
	}
	return nil
}

// hideError replaces an error of the owner's query, whose message may quote hidden values or their sizes. The code of
// the result keeps tarn-sqld from running the view again.
func (b *barrierView) hideError(ctx context.Context, err error) error {
	if reason := session.EndReason(ctx); reason != nil {
		return reason
	}
	owner, _ := rights.OwnerOf(b.view.Rules)
	code := fault.FromError(err).Code
	message := fmt.Sprintf("the query of view %q has failed with %s when it ran as %s", b.view.Name, code, owner)
	switch code {
	case fault.Canceled, fault.DeadlineExceeded, fault.Unavailable, fault.Conflict:
		return err
	case fault.LimitExceeded:
	default:
		code = fault.PermissionDenied
	}
	return fault.Errorf(code, "%s", message).
		WithHint("the owner can run the query to see the error: SHOW CREATE VIEW %s", naming.SQLName(b.view.Name))
}

// storedColumnsOf returns the types of those columns of a view that are columns of tables. The PostgreSQL port needs
// their declared types, such as char(n), but cannot see the tables behind a barrier. A column that is computed
// from char(n) is reported as char without a length, although it may have any type.
func (s *Planner) storedColumnsOf(ctx context.Context, state *catalog.State, v *wire.View) (fields []schema.Field) {
	ctx = access.ForDDL(access.Trusted(ctx))
	current := sql.CurrentView(v)
	text := s.resolveDefinition(ctx, state, current.Query)
	text.Columns = current.Columns
	fromCharacter := characterLineage{state, map[string][]bool{}}.of(ctx, v)
	for i, name := range v.Output {
		if f, found := text.StoredField(name); found {
			fields = append(fields, schema.Field{Name: name, Type: f.Type, Declared: f.Declared, Nullable: true})
		} else if fromCharacter[i] {
			declared := schema.DeclaredType{Name: schema.DeclaredChar}
			fields = append(fields, schema.Field{Name: name, Type: arrow.BinaryTypes.String, Declared: declared})
		}
	}
	return fields
}

// characterLineage finds the columns of views that are computed from char(n). It visits each view once.
type characterLineage struct {
	state *catalog.State
	views map[string][]bool
}

// of returns the answer for each column of a view.
func (l characterLineage) of(ctx context.Context, v *wire.View) []bool {
	if found, isKnown := l.views[v.Name]; isKnown {
		return found
	}
	found := make([]bool, len(v.Output))
	l.views[v.Name] = found
	for _, source := range v.Sources {
		for _, c := range source.Columns {
			if !c.IsRead || !l.isCharacter(ctx, source.Current, cmp.Or(c.Current, c.Name)) {
				continue
			}
			for i := range found {
				found[i] = found[i] || !source.IsTraced || slices.Contains(source.Lineage[c.Name], i)
			}
		}
	}
	return found
}

func (l characterLineage) isCharacter(ctx context.Context, relation, column string) bool {
	if v, isView := access.View(ctx, l.state, relation); isView {
		i := slices.Index(v.Output, column)
		return i >= 0 && l.of(ctx, v)[i]
	}
	t, err := access.Resolve(ctx, l.state, relation, expr.At{}, access.Describe)
	if err != nil { // the view is stopped
		return false
	}
	i := t.Schema.Index(column)
	return i >= 0 && t.Schema.Fields[i].Declared.Name == schema.DeclaredChar
}

// SourceChanged returns the error for a view whose source was changed during its use.
func SourceChanged(view string) error {
	return fault.Errorf(fault.Conflict, "a source of view %q was changed concurrently", view).
		WithHint("run the statement again")
}
