package planner

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
)

// ResolveNames gives the names in a statement their stored spelling. Reads, writes and DDL all pass through it, and
// everything after it compares names exactly.
func (s *Planner) ResolveNames(
	ctx context.Context, sess session.Session, parsed *sql.Statement,
) (*sql.Statement, error) {
	return parsed.Resolve(func(name sql.Name) (string, error) {
		// An exact match needs no linearizable read: if the table is gone, the statement will not find it.
		isExact := name.Class == sql.RelationName && access.SeesName(ctx, s.engine.Catalog.ViewIn(ctx), name.Text)
		if isExact || !needsQuorum(name.Text) {
			return name.Text, nil
		}
		view, err := sess.State(ctx, s.engine.Catalog)
		if err != nil {
			return "", err
		}
		stored, err := lookUpName(ctx, view, name)
		if err != nil || stored != "" {
			return stored, err
		}

		schema, object := wire.SplitName(name.Text)
		if schema == "" {
			return name.Text, nil
		}
		stored, err = access.SchemaName(ctx, view, schema)
		return naming.JoinName(cmp.Or(stored, schema), object), err
	})
}

// lookUpName returns the stored name of an object that the caller sees, or "".
func lookUpName(ctx context.Context, view *catalog.State, name sql.Name) (string, error) {
	var visible []string
	switch name.Class {
	case sql.RelationName:
		return access.RelationName(ctx, view, name.Text)
	case sql.SchemaName:
		return access.SchemaName(ctx, view, name.Text)
	case sql.TaskName:
		for _, t := range OwnTasks(ctx, view) {
			visible = append(visible, t.Name)
		}
	case sql.DroppedName:
		for _, d := range access.Dropped(ctx, view) {
			visible = append(visible, d.Table.Name)
		}
	}
	return wire.ResolveName(name.Text, visible)
}
