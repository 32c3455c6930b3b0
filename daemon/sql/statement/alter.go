package statement

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// alter runs ALTER TABLE, ALTER VIEW or COMMENT ON. If that takes several catalog changes, they are one transaction.
func (n *Node) alter(ctx context.Context, sess session.Session, a *sql.Alter) error {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	_, isView := access.View(access.ForDDL(ctx), view, a.Name)
	t, missing := access.Resolve(ctx, view, a.Name, expr.At{}, access.Describe)
	first := a.Actions[0].Changes[0]
	readsTable := fills(first) || a.Actions[0].Identity != nil || a.Actions[0].Field != nil
	switch {
	case a.IfExists && !isView && missing != nil:
		return nil
	case a.Materialized && (isView || (missing == nil && t.Kind != wire.KindMaterializedView)):
		return tablekind.NotMaterializedError(a.Name)
	case a.View && missing == nil && t.Kind != wire.KindMaterializedView:
		return fault.Errorf(fault.InvalidArgument, "%q is a table, not a view", a.Name).
			WithHint("write TABLE instead of VIEW")
	case isView && first.Column != nil && !first.Column.IsComment():
		return fault.Errorf(fault.Unsupported, "the columns of view %q cannot have defaults or constraints",
			a.Name)
	}
	if t, err := access.Resolve(ctx, view, a.Name, expr.At{}, access.Alter); err == nil {
		if r := n.backgroundRewrite(ctx, sess, view, t, a); r != nil {
			return n.rewriteInBackground(ctx, sess, t, *r)
		}
		readsTable = readsTable || (first.Widen != nil && n.needsRewrite(view, t, first))
	}
	if len(a.Actions) == 1 && len(a.Actions[0].Changes) == 1 && !readsTable {
		return n.runAction(ctx, sess, a.Name, a.Actions[0])
	}

	// One attempt is cheaper than a rewrite in the background, but any concurrent write defeats it.
	fallback := n.fillInBackground(ctx, t, a)
	policy := conflict.Transaction
	if fallback != nil {
		policy = conflict.Once
	}
	run := func(ctx context.Context, sess session.Session) error { return n.runActions(ctx, sess, a) }
	err = n.Transactions.AtomicallyWith(ctx, sess, conflict.NewContender(policy, nil), run)
	if fallback != nil && fault.IsCode(err, fault.Conflict) {
		return n.rewriteInBackground(ctx, sess, t, *fallback)
	}
	return err
}

func (n *Node) runActions(ctx context.Context, sess session.Session, a *sql.Alter) error {
	if err := checkConversionsApart(a); err != nil {
		return err
	}
	for _, action := range a.Actions {
		if err := n.runAction(ctx, sess, a.Name, action); err != nil {
			return err
		}
	}
	return nil
}

// fills reports whether a change adds a column whose default the existing rows must receive.
func fills(change wire.AlterTable) bool { return change.Add != nil && change.Add.HasDefault() }

// RunAlter applies a change as ALTER TABLE does, so existing rows receive the default of a new column. ctx must have a
// transaction.
func (n *Node) RunAlter(ctx context.Context, sess session.Session, change wire.AlterTable) error {
	n.now = time.Now().Truncate(time.Microsecond).UTC()
	return n.runAction(ctx, sess, change.Name, sql.Action{Changes: []wire.AlterTable{change}})
}

func (n *Node) runAction(ctx context.Context, sess session.Session, name string, a sql.Action) error {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, view, name, expr.At{}, access.Alter)
	switch {
	case a.Field != nil && err != nil:
		return err
	case a.Field != nil:
		return n.setFieldType(ctx, sess, t, a)
	case err != nil: // Alter reports it, unless the name is a view or the statement is a retry
	case a.Optional && a.Changes[0].AddIndex != nil:
		if view.HasIndexName(t.ID, a.Changes[0].AddIndex.Name) {
			return nil
		}
	case a.Optional && isDone(t, a.Changes[0]), hasType(t, a.Changes[0].Widen):
		return nil
	case a.Changes[0].Widen != nil && n.needsRewrite(view, t, a.Changes[0]):
		a.Changes = conversionSteps(t, a.Changes[0])
	case a.Changes[0].Widen != nil:
		a.Changes = []wire.AlterTable{asInstant(a.Changes[0])}
		if err := n.checkInstant(view, t, a.Changes[0]); err != nil {
			return err
		}
	case a.Identity != nil:
		if err := n.alterIdentity(ctx, sess, t, a.Changes[0].Column.Name, *a.Identity); err != nil {
			return err
		}
	case a.AddsKey && len(t.Options.PrimaryKey) > 0:
		return fault.Errorf(fault.InvalidArgument, "table %q already has the primary key (%s)",
			t.Name, strings.Join(t.Options.PrimaryKey, ", ")).
			WithHint("to replace it: ALTER TABLE %s SET (primary_key = '…')", expr.Col(t.Name))
	}

	for _, change := range a.Changes {
		change.Name = name
		if asksForEnforcement(change) {
			n.warnUnenforced(ctx, name)
		}
		if err := n.runChange(ctx, sess, t, change); err != nil {
			return err
		}
	}
	return nil
}

// setFieldType adds or retypes a struct field, as a change of its column's type.
func (n *Node) setFieldType(ctx context.Context, sess session.Session, t *catalog.Snapshot, a sql.Action) error {
	change := a.Changes[0]
	column := change.Widen.Column
	i := t.Schema.Index(column)
	if i < 0 {
		return missingColumn(t.Name, column, t.Schema.Fields)
	}

	edit := schema.RetypeField
	if a.Field.IsNew {
		edit = schema.AddField
	}
	to, err := edit(t.Schema.Fields[i].Type, a.Field.Path, a.Field.Type)
	switch {
	case a.Optional && errors.Is(err, schema.ErrFieldExists):
		return nil
	case err != nil:
		return fault.Errorf(fault.InvalidArgument, "table %q: field %s.%s: %w",
			t.Name, column, strings.Join(a.Field.Path, "."), err)
	}

	// The other fields of an inferred column still come from its rows, so it must stay inferred.
	f := t.Schema.Fields[i]
	parsesText := slices.ContainsFunc(schema.TypeChanges("", f.Type, to), schema.TypeChange.IsTextToJSON)
	if f.IsInferred && parsesText { // an automatic change would quote the text instead
		return fault.Errorf(fault.Unsupported, "table %q: text in the inferred column %q cannot become JSON",
			t.Name, column).
			WithHint("declare the whole column: ALTER TABLE %s ALTER %s TYPE %s",
				naming.SQLName(t.Name), expr.Col(column), schema.TypeText(to))
	}
	change.Widen = &wire.Widen{Column: column, Type: schema.TypeText(to), IsAutomatic: f.IsInferred}
	return n.runAction(ctx, sess, t.Name, sql.Action{Changes: []wire.AlterTable{change}})
}

// isDone reports whether the column that a change adds exists, or the column or constraint that it drops does not.
func isDone(t *catalog.Snapshot, change wire.AlterTable) bool {
	switch {
	case change.Add != nil:
		return t.Schema.Index(change.Add.Name) >= 0
	case change.Drop != "":
		return t.Schema.Index(change.Drop) < 0
	case change.Field != nil:
		i := t.Schema.Index(change.Field.Column)
		if i < 0 {
			return true
		}
		_, err := schema.AlterField(t.Schema.Fields[i].Type, change.Field.Path, "")
		return errors.Is(err, schema.ErrNoField)
	}
	return !slices.Contains(tablerules.ConstraintNames(t.Name, t.Options), change.DropConstraint)
}

// hasType reports whether the column of an ALTER COLUMN … TYPE, which may be nil, is declared with that type already.
func hasType(t *catalog.Snapshot, change *wire.Widen) bool {
	if change == nil || change.Rewrites {
		return false
	}
	i := t.Schema.Index(change.Column)
	to, err := schema.ParseType(change.Type)
	if i < 0 || err != nil {
		return false
	}
	f := t.Schema.Fields[i]
	return schema.TypeText(f.Type) == schema.TypeText(to) && f.Declared == change.Declared && !f.IsInferred
}

// checkNewText rejects a change to text if this session's cast would give another text. Stored values are converted
// whenever they are read, so their text cannot depend on a session: it is that of DuckDB in UTC.
func (n *Node) checkNewText(t *catalog.Snapshot, change wire.Widen) error {
	isUTC := slices.Contains([]string{"UTC", "Etc/UTC"}, n.now.Location().String())
	hasLocalText := !isUTC && becomesText(t, change, schema.IsZoned)
	if !hasLocalText && !n.hasPostgresText(t, change) {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "table %q: column %q cannot be converted to %s in this session, "+
		"because its casts give another text", t.Name, change.Column, change.Type).
		WithHint("add a column of that type, and fill it with UPDATE; "+
			"or, for DuckDB's text in UTC: tarn table alter %s widen %s %q",
			fault.ShellWord(t.Name), fault.ShellWord(change.Column), change.Type)
}

// hasPostgresText reports whether a change to text needs PostgreSQL's text, which no rewrite can compute.
func (n *Node) hasPostgresText(t *catalog.Snapshot, change wire.Widen) bool {
	return n.Source.IsPostgreSQL() && becomesText(t, change, hasOwnPostgresText)
}

// becomesText reports whether a change turns existing values of a matching type into text.
func becomesText(t *catalog.Snapshot, change wire.Widen, matches func(arrow.DataType) bool) bool {
	i := t.Schema.Index(change.Column)
	to, err := schema.ParseType(change.Type)
	if i < 0 || err != nil || t.Commit.TotalRows == 0 {
		return false // the catalog reports an error
	}
	return schema.BecomesText(t.Schema.Fields[i].Type, to, matches)
}

// hasOwnPostgresText reports whether PostgreSQL and DuckDB print a type differently, as in 2 and 2.0, or 0.5 and .5.
func hasOwnPostgresText(t arrow.DataType) bool {
	if d, isDecimal := t.(*arrow.Decimal128Type); isDecimal {
		return d.Precision == d.Scale || schema.IsPlainNumeric(t) // a plain numeric has no trailing zeros
	}
	return arrow.IsFloating(t.ID()) || schema.IsInterval(t) || t.ID() == arrow.DURATION
}

// runChange applies one change to table t, which is nil for a view.
func (n *Node) runChange(ctx context.Context, sess session.Session, t *catalog.Snapshot, change wire.AlterTable) error {
	if err := n.BindAlter(ctx, sess, &change); err != nil {
		return err
	}
	changesRows := fills(change) || (change.Widen != nil && change.Widen.Rewrites)
	if t == nil || !changesRows {
		_, err := n.Tables.Alter(ctx, sess, change)
		return err
	}

	t, err := access.Resolve(ctx, n.Ingester.Catalog.ViewIn(ctx), t.Name, expr.At{}, access.Alter)
	if err != nil {
		return err
	}
	change.ValidatedAt = int64(t.Version)
	if _, err := n.Tables.Alter(ctx, sess, change); err != nil {
		return err
	}
	return n.rewriteInTransaction(ctx, sess, t, change)
}

// clone runs CREATE TABLE … CLONE.
func (n *Node) clone(ctx context.Context, sess session.Session, c *sql.Clone) error {
	_, err := n.Tables.Clone(ctx, sess, c.CloneTable)
	if c.IfNotExists && fault.IsCode(err, fault.TableExists) {
		return nil
	}
	return err
}
