package replica

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
)

// resume checks that the source's log continues the lake's rows, and records the source's timeline before any position
// from it. The tables that stopForLostLog has stopped then follow again.
func (s *session) resume(ctx context.Context) error {
	from := cdc.Checkpoint{Timeline: s.status.Timeline, Position: s.status.Position}
	for _, t := range s.in(objdef.SyncCopying, objdef.SyncCatchingUp) {
		from.Snapshots = append(from.Snapshots, t.Copy.Last)
	}
	timeline, err := s.source.Resume(ctx, from)
	if err != nil {
		return err
	}

	waiting := slices.DeleteFunc(s.in(objdef.SyncStopped), func(t *table) bool { return !t.AwaitsLog })
	if timeline == s.status.Timeline && len(waiting) == 0 {
		return nil
	}
	return s.update(ctx, func(c *commit) error {
		c.status.Timeline = timeline
		for _, t := range waiting {
			t.State = objdef.SyncFollowing
			t.Error = ""
			t.StaleSince = time.Time{}
			t.Published = cdc.Table{}
			t.AwaitsLog = false
			c.save(t)
		}
		return nil
	})
}

// stopForLostLog stops all tables, so that readers do not take their rows for current. It keeps the position, because
// the URL may only have led to the wrong server.
func (c *commit) stopForLostLog(reason error) {
	c.status.setError(reason)
	for _, t := range c.tables {
		if !t.isActive() {
			continue
		}
		wasFollowing := t.State == objdef.SyncFollowing
		c.leave(t, objdef.SyncStopped, c.status.Error)
		t.AwaitsLog = wasFollowing
	}
}
