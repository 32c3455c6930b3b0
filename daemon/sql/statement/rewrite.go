package statement

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// An ALTER TABLE that changes all rows runs in one of two places. In a transaction, it replaces the rows there, and
// conflicts with any concurrent write. Otherwise it begins a catalog.Rewrite, whose job catches up with such writes.

// needsRewrite reports whether only a conversion of all rows can give a column its new type.
func (n *Node) needsRewrite(view *catalog.State, t *catalog.Snapshot, change wire.AlterTable) bool {
	w := change.Widen
	if n.hasPostgresText(t, *w) { // see checkNewText
		return false
	}
	if w.Rewrites {
		return true
	}
	if w.IsAutomatic || !n.Tables.MayRewrite() {
		return false
	}
	isOfField := w.Type == "" // its type is set later
	if isOfField || hasType(t, w) {
		return false
	}
	i := t.Schema.Index(w.Column)
	to, err := schema.ParseType(w.Type)
	if i < 0 || err != nil {
		return false
	}
	from := t.Schema.Fields[i].Type
	if w.Using == "" && arrow.IsNested(from.ID()) && arrow.IsNested(to.ID()) { // it might drop a struct's fields
		return false
	}
	if w.Using != "" && schema.RoundsToDouble(from, to) { // an instant change refuses to round
		return true
	}
	_, err = view.Preview(t.Name, asInstant(change))
	return err != nil || n.checkNewText(t, *w) != nil
}

// checkInstant rejects a change of type that needs a rewrite, in a cluster that cannot have one yet.
func (n *Node) checkInstant(view *catalog.State, t *catalog.Snapshot, change wire.AlterTable) error {
	if n.Tables.MayRewrite() {
		return n.checkNewText(t, *change.Widen)
	}
	if _, err := view.Preview(t.Name, change); fault.IsCode(err, fault.InvalidArgument) {
		return fault.FromError(err).WithHint("to convert each value, upgrade all nodes, then: tarn cluster finalize")
	}
	return n.checkNewText(t, *change.Widen)
}

func asInstant(change wire.AlterTable) wire.AlterTable {
	change.Widen = new(*change.Widen)
	change.Widen.Using = ""
	return change
}

// conversionSteps returns the changes that convert a column of t. They evaluate a constant default for the new type.
func conversionSteps(t *catalog.Snapshot, change wire.AlterTable) []wire.AlterTable {
	change.Widen = new(*change.Widen)
	change.Widen.Rewrites = true
	i := t.Schema.Index(change.Widen.Column)
	if i < 0 || t.Schema.Fields[i].Default.Value == "" {
		return []wire.AlterTable{change}
	}

	f := t.Schema.Fields[i]
	setDefault := func(text string) wire.AlterTable {
		column := &wire.AlterColumn{Name: f.Name, Default: &schema.Default{SQL: text}}
		return wire.AlterTable{Name: t.Name, Column: column}
	}
	return []wire.AlterTable{setDefault(""), change, setDefault(f.Default.SQL)}
}

// backgroundRewrite returns the rewrite for a statement with a new partition key or a conversion of existing rows. It
// returns nil for any other, and for one that a transaction must run.
func (n *Node) backgroundRewrite(
	ctx context.Context, sess session.Session, view *catalog.State, t *catalog.Snapshot, a *sql.Alter,
) *catalog.Rewrite {
	id, _ := sess.ScopedStatementID(ctx)
	if r := view.TableStore.RewriteOf(t.ID); r != nil && r.ID == id { // the statement is a retry
		return r
	}

	r := n.rewriteOf(ctx, t, a)
	isNeeded := func(change wire.AlterTable) bool {
		isOneOfSeveral := change.PartitionBy != nil && len(r.Changes) > 1 // Tables.Alter handles a single one
		return isOneOfSeveral || (change.Widen != nil && n.needsRewrite(view, t, change))
	}
	if r == nil || !slices.ContainsFunc(r.Alterations(t.Name), isNeeded) {
		return nil
	}
	return r
}

// fillInBackground returns the rewrite that can replace a statement with ADD COLUMN … DEFAULT, or nil. t may be nil.
func (n *Node) fillInBackground(ctx context.Context, t *catalog.Snapshot, a *sql.Alter) *catalog.Rewrite {
	r := n.rewriteOf(ctx, t, a)
	if r == nil || !slices.ContainsFunc(r.Alterations(t.Name), fills) {
		return nil
	}
	if n.Ingester.Catalog.View().CheckRewritable(t.ID) != nil {
		return nil
	}
	return r
}

// rewriteOf returns a statement's changes as a rewrite, or nil if a job cannot make them, or there are no rows.
func (n *Node) rewriteOf(ctx context.Context, t *catalog.Snapshot, a *sql.Alter) *catalog.Rewrite {
	isPrivate := t == nil || t.Kind == wire.KindTemporary || replica.TransactionOf(ctx) != nil
	if isPrivate || !n.Tables.MayRewrite() {
		return nil
	}
	if t.SegmentCount() == 0 || convertsNewValues(a) {
		return nil
	}

	r := &catalog.Rewrite{
		TimeZone:     n.Source.TimeZone,
		DateOrder:    n.Source.DateOrder,
		IsPostgreSQL: n.Source.IsPostgreSQL(),
	}
	for _, action := range a.Actions {
		if action.Field != nil || action.Identity != nil {
			return nil
		}
		if (action.Optional && isDone(t, action.Changes[0])) || hasType(t, action.Changes[0].Widen) {
			continue
		}
		for _, change := range action.Changes {
			needsSequence := change.Add != nil && (change.Add.HasSequence() || change.Add.Default.Options != nil)
			stored, isPossible := catalog.RewriteChangeOf(change)
			if !isPossible || needsSequence {
				return nil
			}
			r.Changes = append(r.Changes, stored)
		}
	}
	return r
}

// rewriteInBackground begins a rewrite; see ddl.Tables.Rewrite.
func (n *Node) rewriteInBackground(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, r catalog.Rewrite,
) error {
	if r.ID == "" { // otherwise the statement is a retry
		changes := r.Alterations(t.Name)
		r.Changes = nil
		for _, change := range changes {
			if err := n.addToRewrite(ctx, sess, t, &r, change); err != nil {
				return err
			}
		}
	}
	r.Detail = ""
	_, err := n.Tables.Rewrite(ctx, sess, t, r)
	return err
}

// addToRewrite appends a change to a rewrite. It binds a default to the type that the earlier changes give its column.
func (n *Node) addToRewrite(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, r *catalog.Rewrite, change wire.AlterTable,
) error {
	view := n.Ingester.Catalog.View()
	steps := []wire.AlterTable{change}
	if w := change.Widen; w != nil {
		if n.hasPostgresText(t, *w) {
			return n.checkNewText(t, *w)
		}
		before, err := view.PreviewRewrite(t.ID, r)
		if err != nil {
			return err
		}
		steps = conversionSteps(before, change)
	}

	for _, step := range steps {
		before, err := view.PreviewRewrite(t.ID, r)
		if err != nil {
			return err
		}
		if step.Column != nil && step.Column.Default != nil {
			err = n.bindSetDefault(ctx, sess, before, &step)
		} else {
			err = n.BindAlter(ctx, sess, &step)
		}
		if err != nil {
			return err
		}
		stored, _ := catalog.RewriteChangeOf(step)
		r.Changes = append(r.Changes, stored)
	}
	return nil
}

// convertsNewValues reports whether a statement changes the type of a column that it has added or converted before.
// A rewrite computes each value only once.
func convertsNewValues(a *sql.Alter) bool {
	var earlier []string
	for _, action := range a.Actions {
		w := action.Changes[0].Widen
		if w != nil && slices.ContainsFunc(earlier, func(name string) bool { return ident.Equal(name, w.Column) }) {
			return true
		}
		earlier = append(earlier, columnWithNewValues(action.Changes[0]))
	}
	return false
}

// columnWithNewValues returns the name that stands for other values after a change, or "".
func columnWithNewValues(change wire.AlterTable) string {
	switch {
	case change.Widen != nil:
		return change.Widen.Column
	case change.Add != nil:
		return change.Add.Name
	}
	return change.Drop
}

// noteRewrite tells the client that existing rows will follow a statement's change.
func (n *Node) noteRewrite(ctx context.Context, a *sql.Alter) {
	changesLayout := func(action sql.Action) bool {
		return slices.ContainsFunc(action.Changes, func(c wire.AlterTable) bool {
			return c.PartitionBy != nil || c.SortBy != nil
		})
	}
	if !slices.ContainsFunc(a.Actions, changesLayout) {
		return
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return
	}
	t, err := access.Resolve(ctx, view, a.Name, expr.At{}, access.Alter)
	if err == nil && view.TableStore.RewriteProgress(t) != nil {
		n.Notice = fmt.Sprintf("existing rows are rewritten in the background; to wait for that: OPTIMIZE TABLE %s",
			naming.SQLName(t.Name))
	}
}

// checkConversionsApart rejects a USING that reads a column which an earlier action adds, drops or converts. It must
// see the old values, which a transaction has replaced by then.
func checkConversionsApart(a *sql.Alter) error {
	var earlier []string
	for _, action := range a.Actions {
		if w := action.Changes[0].Widen; w != nil && w.Rewrites {
			value, err := sql.Conversion(w)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(earlier, func(name string) bool { return name != "" && sql.Mentions(value, name) }) {
				return fault.Errorf(fault.Unsupported,
					"the USING of column %q reads a column that the same statement has changed", w.Column).
					WithHint("put that action last, or into a later statement")
			}
		}
		earlier = append(earlier, columnWithNewValues(action.Changes[0]))
	}
	return nil
}

// rewriteInTransaction replaces all rows of a table after a change that the current transaction has just made to
// version t.
func (n *Node) rewriteInTransaction(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, change wire.AlterTable,
) error {
	if err := n.Tables.CheckSpace(); err != nil {
		return err
	}
	load, _, err := n.newLoad(ctx, t.Name, wire.Sent{}, access.Alter)
	if err != nil {
		return err
	}
	defer load.Abort()
	load.Effect = &catalog.RowEffect{}
	load.MarkUpdate()
	if err := n.copyRows(ctx, sess, load, t, t.Segments(), []wire.AlterTable{change}); err != nil {
		return err
	}
	_, err = load.Commit()
	return err
}

// CopyToShadow adds the rows of some segments of t to a load into its shadow table.
func (n *Node) CopyToShadow(
	ctx context.Context, sess session.Session, load *ingest.Load, t *catalog.Snapshot, segments []*catalog.Segment,
	r *catalog.Rewrite,
) error {
	zone, err := schema.LoadZone(r.TimeZone)
	if err != nil {
		return err
	}
	n.now = r.Began.Truncate(time.Microsecond).In(zone)
	n.Source = wire.Statement{TimeZone: r.TimeZone, DateOrder: r.DateOrder, ExactDecimals: r.IsPostgreSQL}
	return n.copyRows(ctx, sess, load, t, segments, r.Alterations(t.Name))
}

// copyRows writes the rows of some segments of t to a load whose table has had changes since.
func (n *Node) copyRows(
	ctx context.Context, sess session.Session, load *ingest.Load, t *catalog.Snapshot, segments []*catalog.Segment,
	changes []wire.AlterTable,
) error {
	if err := checkColumns(t); err != nil {
		return err
	}
	next := load.Table()
	plan := &rowPlan{ctx: ctx, node: n, table: next}
	for _, f := range next.Schema.Fields {
		if t.Schema.ByID(f.ID) >= 0 || catalog.IsHiddenField(f.ID) {
			continue
		}
		source, err := plan.newColumn(f, changes)
		if err != nil {
			return err
		}
		plan.fields = append(plan.fields, f)
		plan.columns = append(plan.columns, source)
	}
	if err := n.expectGrowth(schema.OmittedBytes(plan.fields) + plan.constantBytes); err != nil {
		return err
	}

	load.KeepsKeys = !next.IsKeyed(plan.fields)
	_, alias := wire.SplitName(t.Name)
	c := newRowCopier(sess, load, t, alias, plan)
	c.namesRows = len(plan.computed) > 0
	return c.copy(ctx, segments)
}

// optimize runs OPTIMIZE TABLE.
func (n *Node) optimize(ctx context.Context, sess session.Session, m *sql.Modify) error {
	parsed, err := sql.ParseGenerated(n.generated(m.Query(nil)).Statement)
	if err != nil {
		return err
	}
	if parsed.Refusal != nil || parsed.Query == nil {
		return fault.Errorf(fault.Unsupported, "the condition of OPTIMIZE is too complex to select partitions").
			WithHint("compare columns with constants, as in WHERE day >= '2026-01-01'")
	}
	parsed.Query.Table = m.Table
	return n.Tables.Optimize(ctx, sess, parsed.Query)
}
