package replica

import (
	"context"
	"errors"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// openExisting is open for the commands that need a replication.
func (r *Replication) openExisting(ctx context.Context) (*session, error) {
	s, err := r.open(ctx, func(st *state) bool { return st.status.IsOnce })
	if err != nil {
		return nil, err
	}
	identity, err := s.source.Identity(ctx)
	switch {
	case err != nil:
	case !s.exists():
		err = fault.Errorf(fault.InvalidArgument, "schema %q has no replication", s.schema).WithHint("tarn sync status")
	case s.status.Identity != identity:
		err = fault.Errorf(fault.InvalidArgument,
			"schema %q is a replica of %s, but the URL points to a different database", s.schema, s.status.Source).
			WithHint("check the URL; if that database is gone: tarn sync detach TABLE…, and tarn table drop %s",
				fault.ShellWord(s.name()))
	}
	if err != nil {
		s.source.Close()
	}
	return s, err
}

// Drop ends a running replication, removes its objects from the source, and makes its tables ordinary tables. It can be
// repeated after a failure.
func (r *Replication) Drop(ctx context.Context) error {
	return retries.Do(ctx, func() (bool, error) {
		err := r.drop(ctx)
		return errors.Is(err, errReplan), err
	})
}

func (r *Replication) drop(ctx context.Context) error {
	s, err := r.openExisting(ctx)
	if err != nil {
		return err
	}
	defer s.source.Close()
	err = s.update(ctx, func(c *commit) error {
		c.status.Owner = ""
		c.status.Error = "the replication is being dropped; try: tarn sync drop"
		return nil
	})
	if err == nil && !s.status.IsOnce {
		_, err = s.source.Reset(ctx, false)
	}
	if err == nil {
		err = s.dropState(ctx)
	}
	if err == nil {
		r.printf("dropped the replication into %s; its tables are now writable", s.schema)
	}
	return err
}

func (s *session) dropState(ctx context.Context) error {
	c, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer c.end()
	ids, err := s.replicaIDs(c.ctx, s.tables)
	if err != nil {
		return err
	}
	for _, t := range s.tables {
		if ids[t] != "" && t.IsPublished {
			err = s.Lake.MovePosition(c.ctx, wire.MovePosition{Table: t.Name, Name: naming.SyncLock, From: s.schema})
		}
		if err == nil {
			err = c.dropCopy(t)
		}
		if err != nil {
			return err
		}
	}
	if err := s.Lake.DropTable(c.ctx, s.name()); err != nil {
		return err
	}
	return c.tx.Commit(c.ctx)
}
