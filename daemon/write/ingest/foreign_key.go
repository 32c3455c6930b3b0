package ingest

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/foreignkey"
	"github.com/tarnlake/tarn/internal/schema"
)

// maxActions limits the steps of a cascade, each of which is a table version in one catalog command.
const maxActions = 1000

// enforce is the commit.EnforceFunc of the node.
func (g *Ingester) enforce(
	ctx context.Context, trial *replica.Transaction, effect *catalog.RowEffect,
) ([]catalog.Validation, error) {
	tx := replica.TransactionOf(ctx)
	ctx = trial.In(ctx)
	if effect != nil {
		if err := g.cascade(ctx, trial, *effect); err != nil {
			return nil, err
		}
	}

	references := trial.State().ReferencesSince(trial.Base())
	if tx != nil {
		references = slices.DeleteFunc(references, func(r catalog.Reference) bool {
			return tx.Defers(r) || (effect != nil && slices.Contains(effect.Truncated, r.Child.After.Name))
		})
	}
	return g.ForeignKeys.Check(ctx, references)
}

// cascade runs the actions that the write in a trial triggers, and those that they trigger in turn.
func (g *Ingester) cascade(ctx context.Context, trial *replica.Transaction, effect catalog.RowEffect) error {
	type trigger struct {
		catalog.Reference
		effect catalog.RowEffect
	}
	var pending []trigger
	noteChanges := func(before *catalog.State, effect catalog.RowEffect) {
		for _, r := range trial.State().ReferencesSince(before) {
			pending = append(pending, trigger{r, effect})
		}
	}

	noteChanges(trial.Base(), effect)
	for len(pending) > 0 {
		next := pending[0]
		pending = pending[1:]
		before := trial.State()
		child, err := before.TableByID(next.Child.After.ID) // an earlier action may have changed it
		if err != nil {
			return err
		}
		next.Child.After = child
		children, err := g.ForeignKeys.Triggered(ctx, next.Reference, next.effect)
		if err != nil {
			return err
		}
		if len(children.Parts) == 0 {
			continue
		}
		if len(trial.Changes()) >= maxActions {
			return fault.Errorf(fault.LimitExceeded, "the change triggers more than %d actions of foreign keys",
				maxActions).
				WithHint("delete the deepest rows first")
		}

		effect := catalog.RowEffect{Deletes: true}
		if next.Key.OnDelete != "CASCADE" {
			effect = catalog.RowEffect{Updates: next.Key.Columns}
		}
		if err := g.runAction(ctx, children, effect); err != nil {
			return g.ForeignKeys.ActionError(ctx, next.Reference, err)
		}
		noteChanges(before, effect)
	}
	return nil
}

// runAction deletes rows, or sets the columns that effect updates to null. As in PostgreSQL, the caller needs no
// privilege on their table.
func (g *Ingester) runAction(ctx context.Context, rows foreignkey.Rows, effect catalog.RowEffect) error {
	t := rows.Table
	l, err := g.begin(ctx, t, "", access.Changing(wire.Delete))
	if err != nil {
		return err
	}
	defer l.Abort()
	l.MarkUpdate()
	l.Effect = &effect
	l.VerifiesPolicies = true
	l.caller = g.Catalog.ViewIn(ctx).SubjectOf(audit.CallersOf(ctx))

	remove := l.Delete
	if effect.Deletes {
		remove = func(ids []int64) error { return l.DeleteKeys(ctx, ids) }
	}
	if err := rows.EachID(remove); err != nil {
		return err
	}
	if !effect.Deletes {
		rows.Table = t.WithLoadColumn()
		err := g.ForeignKeys.Read(ctx, rows, rows.Table.Schema.Names(), func(cols []arrow.Array) error {
			last := len(cols) - 1
			batch := withNulls(t.Schema, cols[:last], effect.Updates)
			return l.withLoadIDs(LoadIDs(cols[last]), func() error { return l.Write(ctx, batch, 0) })
		})
		if err != nil {
			return err
		}
	}
	_, err = l.Commit()
	return err
}

// withNulls returns rows of a table in which some columns are null.
func withNulls(s *schema.Schema, cols []arrow.Array, columns []string) arrow.RecordBatch {
	rows := cols[0].Len()
	fields := s.Arrow().Fields()
	for _, name := range columns {
		i := s.Index(name)
		fields[i].Nullable = true
		cols[i] = schema.UncheckedNulls(memAllocator, s.Fields[i].Type, rows)
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), cols, int64(rows))
}

// triggers returns the effect that selects the actions of enforced foreign keys, or nil. A load that replaces rows, or
// deletes them by their position, triggers none, because a later write may bring their keys back.
func (l *Load) triggers() *catalog.RowEffect {
	if l.Effect == nil && (l.mode == wire.ModeUpsert || l.mode == wire.ModeDelete) {
		return new(effectOfMode(l.table, l.mode))
	}
	return l.Effect
}

// mayTrigger reports whether the load may need actions, which a group commit does not run.
func (l *Load) mayTrigger() bool {
	return l.deletesRows() && l.g.Catalog.ViewIn(l.ctx).TableStore.MayTrigger(l.table, l.effect())
}

// checkActions refuses a load that removes rows of t, if that could trigger the action of an unenforced foreign key.
func (l *Load) checkActions(t *catalog.Snapshot) error {
	return l.g.Catalog.ViewIn(l.ctx).CheckActions(l.caller, t, l.effect())
}

func (l *Load) effect() catalog.RowEffect {
	if l.Effect == nil {
		return effectOfMode(l.table, l.mode)
	}
	return *l.Effect
}

// effectOfMode returns what a write in a mode may do to existing rows. A writer that deletes rows by their position,
// such as an Iceberg engine, may be updating any column.
func effectOfMode(t *catalog.Snapshot, mode string) catalog.RowEffect {
	switch mode {
	case wire.ModeUpsert:
		return UpsertEffect(t)
	case wire.ModeDelete, wire.ModeReplace:
		return catalog.RowEffect{Deletes: true}
	}
	return catalog.RowEffect{Deletes: true, Updates: t.Schema.Names()}
}

// UpsertEffect returns the effect of replacing rows by others with the same primary keys.
func UpsertEffect(t *catalog.Snapshot) catalog.RowEffect {
	isInKey := func(column string) bool { return slices.Contains(t.Options.PrimaryKey, column) }
	return catalog.RowEffect{Updates: slices.DeleteFunc(t.Schema.Names(), isInKey)}
}
