package replica

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
)

// A replica follows the rename of its source table, with everything that is attached to it. If another table has taken
// the old name, as in an online schema change, the replica keeps its name and copies that table instead.
//
// PostgreSQL's catalog reveals a rename by the table's id. MySQL has no ids, but its log has the statement.

// findRename returns a published table that the survey has found under a new name, or nil.
func (s *session) findRename(found survey) (_ *table, source string) {
	for _, t := range s.tables {
		isPublished := t.IsPublished && found.lakeIDs[t] == t.LakeID
		hasFailed := t.State == objdef.SyncStopped && !t.HasProblem // perhaps in this rename
		if !isPublished || hasFailed {
			continue
		}
		for name, definition := range found.definitions {
			if hasSameIDs(definition, t.Definition) && s.canRename(t, name, found.existing) {
				return t, name
			}
		}
	}
	return nil, ""
}

// canRename reports whether a replica may follow its source to a new name. existing has all tables of the source.
func (s *session) canRename(t *table, source string, existing []string) bool {
	return s.Config.Selects(source) && s.table(source) == nil && !slices.Contains(existing, t.Source)
}

// commitRename follows a rename from findRename. It returns errReplan after a success.
func (s *session) commitRename(ctx context.Context, t *table, source string) error {
	err := s.update(ctx, func(c *commit) error {
		hadCopy := t.Copy != nil
		if err := c.dropCopy(t); err != nil {
			return err
		}
		renamed, err := s.renameTable(c, t, source)
		if err != nil {
			return err
		}

		// The patterns of columns may match differently under the new name.
		chosen, problem := s.choose(renamed.Definition, excludedByID(t.Definition))
		if hadCopy || problem != nil || !hasSameColumns(chosen, t.Definition) {
			c.leave(renamed, objdef.SyncPending, "it was renamed")
		}
		return nil
	})
	if err != nil {
		return blame(t, err)
	}
	return errReplan
}

// followRename follows a rename in the log, and returns the table's new state.
func (s *session) followRename(c *commit, t *table, source string) (*table, error) {
	existing, err := s.source.Names(c.ctx)
	if err != nil {
		return nil, err
	}
	if t.Copy != nil || !s.canRename(t, source, existing) {
		return nil, cdc.Recopy(t.Source, "it was renamed or replaced")
	}
	return s.renameTable(c, t, source)
}

// renameTable renames a published table. It replaces its state, because a survey reads names without a lock.
func (s *session) renameTable(c *commit, t *table, source string) (*table, error) {
	renamed := *t
	renamed.Name = s.lakeName(source)
	renamed.Source = source
	renamed.Definition.Name = source
	if err := c.unlock(t); err != nil {
		return nil, err
	}
	if renamed.Name != t.Name {
		if err := c.alterAll(t.Name, []wire.AlterTable{{RenameTo: renamed.Name}}); err != nil {
			return nil, err
		}
	}

	c.forget(t)
	c.add(&renamed)
	c.save(&renamed)
	s.printf("%s is renamed to %s", t.Name, renamed.Name)
	return &renamed, nil
}

// absence is a table that the source's catalog lacks, while the log has not yet told why.
type absence struct {
	since time.Time

	// logEnd includes the statement that removed the name, or is still unknown. It is from a later survey, because the
	// catalog shows a statement a moment before the position does.
	logEnd string
}

// awaitsRename reports whether the log may still reveal that a missing table was renamed. The plan must wait for that,
// or it would stop the table and copy it under its new name. Time cannot tell, because the log may be read with any
// delay. The caller holds s.mu.
func (s *session) awaitsRename(found survey) (awaits bool) {
	earlier := s.absences
	s.absences = map[string]absence{}
	for _, t := range s.in(objdef.SyncFollowing) {
		if found.logEnd == "" || slices.Contains(found.existing, t.Source) {
			continue
		}
		a, isKnown := earlier[t.Source]
		switch {
		case !isKnown:
			a.since = time.Now()
		case a.logEnd == "" && found.began.Sub(a.since) >= objdef.SyncHeartbeat:
			a.logEnd = found.logEnd
		}
		s.absences[t.Source] = a
		awaits = awaits || a.logEnd == "" || !s.source.Includes(s.status.Position, a.logEnd)
	}
	return awaits
}
