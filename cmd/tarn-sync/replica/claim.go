package replica

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/internal/replication"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

var errReplaced = fault.Errorf(fault.Conflict, "another tarn sync has taken over this replication, or has dropped it").
	WithHint("tarn sync status")

// claim makes this run the owner of the replication in its first session, and otherwise checks that it still is.
func (s *session) claim(ctx context.Context) error {
	isOwner := s.status.Owner == s.owner
	if s.isClaimed && !isOwner {
		return errReplaced
	}
	identity, err := s.source.Identity(ctx)
	if err != nil {
		return err
	}
	restarts := !isOwner && slices.Contains(s.Config.Recopy, "*")
	if err := s.checkSource(identity); err != nil && !restarts {
		return err
	}
	if isOwner {
		s.isClaimed = true
		return nil
	}

	if err := s.checkStart(ctx, restarts); err != nil {
		return err
	}
	err = s.update(ctx, func(c *commit) error { return s.takeOver(c, identity, restarts || s.status.IsOnce) })
	s.isClaimed = err == nil
	return err
}

// checkStart rejects the settings of a run before it changes anything.
func (s *session) checkStart(ctx context.Context, restarts bool) error {
	if s.exists() && s.Config.Once && !s.status.IsOnce {
		return fault.Errorf(fault.InvalidArgument, "schema %q follows the source's log, so --once cannot copy into it",
			s.schema).
			WithHint("omit --once, or use another schema")
	}
	for _, pattern := range s.Config.Recopy {
		if pattern != "*" &&
			!slices.ContainsFunc(s.tables, func(t *table) bool { return isNamed([]string{pattern}, t) }) {
			return fault.Errorf(fault.InvalidArgument, "--recopy %s matches no replicated table", pattern).
				WithHint("tarn sync status")
		}
	}
	if s.exists() && !s.status.IsOnce && !restarts {
		return nil
	}
	tables, err := s.check(ctx, s.source)
	for i := 0; err == nil && !s.exists() && i < len(tables); i++ {
		err = s.checkFree(ctx, s.lakeName(tables[i].Name))
	}
	return err
}

// isNamed reports whether a pattern matches a table's name in the source or in the lake.
func isNamed(patterns []string, t *table) bool {
	return replication.MatchesTable(patterns, t.Source) || replication.MatchesTable(patterns, t.Name)
}

// checkFree rejects the name of an existing table, which a replication must never overwrite.
func (s *state) checkFree(ctx context.Context, name string) error {
	found, err := s.lake.Find(ctx, name)
	if err != nil || len(found.Tables)+len(found.Views) == 0 {
		return err
	}
	return fault.Errorf(fault.TableExists, "the lake already has a table or view %q", name).
		WithHint("rename it, and restart tarn sync")
}

// checkSource rejects a source that is not the database of the replication.
func (s *session) checkSource(identity string) error {
	if !s.exists() || s.status.Identity == identity {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"schema %q is a replica of %s, but the URL points to a different database, or to a restored copy",
		s.schema, s.status.Source).
		WithHint("check the URL; to replace all tables, add --recopy '*'")
}

// takeOver applies the settings of this run to the state. With restarts, it gives up the position in the log.
func (s *session) takeOver(c *commit, identity string, restarts bool) error {
	if !s.exists() {
		if err := s.createState(c); err != nil {
			return err
		}
	}
	c.status.Owner = s.owner
	c.status.Identity = identity
	c.status.Source = withoutPassword(s.Config.Source)
	c.status.IsOnce = s.Config.Once
	c.status.Error = ""
	if restarts {
		c.status.Position = ""
		c.status.CopyPosition = ""
	}

	for _, t := range c.tables {
		isAsked := isNamed(s.Config.Recopy, t)
		chosen, err := s.choose(t.Definition, excludedByID(t.Definition))
		switch {
		case t.State == objdef.SyncDetached && (restarts || !isAsked):
		case isAsked || restarts || (t.State == objdef.SyncStopped && !t.AwaitsLog):
			c.leave(t, objdef.SyncPending, "")
		case err != nil || !hasSameColumns(chosen, t.Definition):
			c.leave(t, objdef.SyncPending, "the choice of columns has changed")
		}
		if isAsked && !slices.Contains(s.Config.Recopy, "*") {
			t.Definition.Columns = nil // lifts the earlier exclusions, and the types that decimals have reached
		}
	}
	return nil
}

func (s *session) createState(c *commit) error {
	if !wire.IsDefaultSchema(s.schema) {
		if err := c.exec(syntax.NewUtility("CREATE SCHEMA IF NOT EXISTS", tableRef(s.schema))); err != nil {
			return err
		}
	}
	options := wire.TableOptions{PrimaryKey: []string{stateFields[0].Name}}
	_, err := s.Lake.CreateTable(c.ctx, wire.CreateTable{Name: s.name(), Fields: stateFields, Options: options})
	return err
}
