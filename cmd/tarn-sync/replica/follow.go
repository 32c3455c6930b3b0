package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
)

const (
	// flushBytes limits the memory of the collected changes. A larger source transaction is written in parts, into one
	// open commit.
	flushBytes = 64 << 20

	commitInterval = 200 * time.Millisecond
	// between commits while the changes are older than that, because large commits are cheaper
	backlogInterval = 2 * time.Second
)

// follower applies the source's log to the tables that are following or catching up. If tables are catching up, it
// reads the log again from their position, and skips the events that the other tables already have.
type follower struct {
	*session
	log        cdc.Log
	writers    []*writer // by cdc.Event.Table
	catchingUp []*table

	open          *commit // nil: nothing has been written since the last commit
	bytes         int     // of the collected changes
	inTransaction bool
	position      string    // after the last whole transaction; "": the log has not confirmed any yet
	oldest        time.Time // source time of the first uncommitted transaction
	committed     time.Time
}

func (s *session) newFollower(ctx context.Context) (f *follower, err error) {
	// The first commit may only confirm the start position, which says nothing about a backlog.
	f = &follower{session: s, catchingUp: s.in(objdef.SyncCatchingUp), oldest: s.status.CurrentAt}
	from := s.status.Position
	var followed []cdc.Followed
	for _, t := range s.in(objdef.SyncFollowing, objdef.SyncCatchingUp) {
		after := s.status.Position
		if t.Copy != nil {
			after = t.Copy.First
			from = s.status.CopyPosition
		}
		followed = append(followed, cdc.Followed{Table: t.Definition, After: after})
		f.writers = append(f.writers, s.newWriter(t))
	}
	f.log, err = s.source.Follow(ctx, from, followed)
	if err == nil && s.status.CopyPosition == "" {
		s.announceFollowing()
	}
	return f, err
}

func (f *follower) close() { f.log.Close() }

func (f *follower) run(ctx context.Context) error {
	defer f.endCommit()
	for {
		e, err := f.log.Next(ctx)
		if err == nil {
			err = f.handle(ctx, e)
		}
		switch {
		case err != nil:
		case f.inTransaction && f.bytes > flushBytes:
			err = f.flush(ctx, f.writers...)
		case !f.inTransaction && f.isDue(e):
			err = f.commit(ctx)
		}
		if err != nil {
			return err
		}
	}
}

func (f *follower) handle(ctx context.Context, e cdc.Event) error {
	switch e.Kind {
	case cdc.Idle:
		return nil
	case cdc.Commit:
		if f.inTransaction && f.oldest.IsZero() {
			f.oldest = cmp.Or(e.Time, time.Now())
		}
		f.inTransaction = false
		f.position = e.Position
		return nil
	}

	f.inTransaction = true
	w := f.writers[e.Table]
	switch e.Kind {
	case cdc.Truncate:
		w.changes.truncate()
	case cdc.Alter:
		if err := f.flush(ctx, w); err != nil {
			return err
		}
		return f.alter(e.Table, *e.Definition)
	case cdc.Cascade:
		return f.cascade(ctx, w.table)
	case cdc.Change:
		bytes, err := w.add(e.Old, e.New)
		f.bytes += bytes
		return err
	}
	return nil
}

// cascade handles changes that the log may have omitted. A copy continues, and is published as stale. Otherwise a table
// whose parent keeps changing would never become visible.
func (f *follower) cascade(ctx context.Context, t *table) error {
	if t.Copy == nil {
		return cascadeError(t)
	}
	if t.Copy.MayLackCascade {
		return nil
	}
	if err := f.flush(ctx); err != nil { // opens the commit
		return err
	}
	t.Copy.MayLackCascade = true
	f.open.save(t)
	return nil
}

func cascadeError(t *table) *cdc.TableError {
	reason := errors.New("a cascading foreign key may have changed its rows, which the log omits")
	return &cdc.TableError{Table: t.Source, Err: reason, IsRecopy: true}
}

func (f *follower) alter(index int, definition cdc.Table) error {
	t := f.writers[index].table
	if t.Copy == nil {
		if err := f.open.unlock(t); err != nil {
			return blame(t, err)
		}
	}
	if err := f.alterTable(f.open, t, definition); err != nil {
		return blame(t, err)
	}
	if definition.Name != t.Source {
		renamed, err := f.followRename(f.open, t, definition.Name)
		if err != nil {
			return blame(t, err)
		}
		t = renamed
	}
	f.writers[index] = f.newWriter(t)
	return nil
}

// isDue reports whether to commit after an event that is not inside a source transaction.
func (f *follower) isDue(e cdc.Event) bool {
	waited := time.Since(f.committed)
	switch {
	case f.position == "":
		return false
	case f.bytes > flushBytes || f.open != nil || waited >= objdef.SyncHeartbeat:
		return true
	case f.oldest.IsZero():
		return waited >= commitInterval && f.hasCaughtUp()
	case e.Kind == cdc.Commit && !e.Time.IsZero() && time.Since(e.Time) > backlogInterval:
		return waited >= backlogInterval
	}
	return waited >= commitInterval
}

// hasCaughtUp reports whether there are hidden tables, and whether they are consistent with the other tables at the
// current position.
func (f *follower) hasCaughtUp() bool {
	return len(f.catchingUp) > 0 && f.source.Includes(f.position, f.status.Position) &&
		!slices.ContainsFunc(f.catchingUp, func(t *table) bool { return !f.source.Includes(f.position, t.Copy.Last) })
}

// flush writes collected changes into the open commit, which it begins if necessary.
func (f *follower) flush(ctx context.Context, writers ...*writer) (err error) {
	if f.open == nil {
		f.open, err = f.begin(ctx)
		if err != nil {
			return err
		}
	}
	for _, w := range writers {
		if !w.changes.isEmpty() {
			if err := w.flush(f.open); err != nil {
				return blameRows(w.table, err)
			}
		}
	}
	if len(writers) == len(f.writers) {
		f.bytes = 0
	}
	return nil
}

func (f *follower) commit(ctx context.Context) error {
	f.committed = time.Now()
	held, err := f.log.Check(ctx)
	if err == nil {
		err = f.flush(ctx, f.writers...)
	}
	if err != nil {
		return err
	}
	f.advance(held)
	if err := f.open.finish(); err != nil {
		return err
	}
	if f.status.CopyPosition == "" {
		f.log.Confirm(f.position)
	}
	f.endCommit()
	f.oldest = time.Time{}
	if !f.hasCaughtUp() {
		return nil
	}

	if err := f.publish(ctx, f.catchingUp); err != nil {
		return err
	}
	f.catchingUp = nil
	if len(f.toCopy()) > 0 {
		return errReplan
	}
	return nil
}

// advance sets the status for the open commit.
func (f *follower) advance(heldBytes int64) {
	if f.source.Includes(f.position, f.status.Position) {
		f.status.Position = f.position
	}
	if len(f.catchingUp) > 0 {
		f.status.CopyPosition = f.position
	}
	f.status.HeldBytes = heldBytes
	f.status.Error = ""
	f.status.Lag = 0
	if !f.oldest.IsZero() {
		f.status.Lag = max(0, time.Since(f.oldest))
	}
	f.status.CurrentAt = time.Now().Add(-f.status.Lag)
}

func (f *follower) endCommit() {
	if f.open != nil {
		f.open.end()
		f.open = nil
	}
}
