package matview

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/job"
)

// bindTimeout keeps one view, which may read remote files, from delaying the check of all others.
const bindTimeout = 30 * time.Second

// TypeCheckJob returns the job that stops the views and materialized views whose queries do not accept new column
// types. Such types come from CASCADE, from a replica, or from a swap by renames.
func (s *Service) TypeCheckJob() job.Job {
	c := &typeChecker{Service: s}
	return job.Job{
		Name:    "view-types",
		Owner:   job.Leader,
		Every:   time.Second,
		Run:     c.run,
		Release: func() { *c = typeChecker{Service: s} },
	}
}

type typeChecker struct {
	*Service
	checked  catalog.Definitions
	accepted map[string][]uint64 // catalog.RetypedView.Types, by view
}

func (c *typeChecker) run(ctx context.Context) error {
	state := c.Engine.Catalog.View()
	if state.Definitions() == c.checked {
		return nil
	}
	c.checked = state.Definitions()
	if state.Following() != nil {
		return nil
	}

	known := c.accepted
	c.accepted = map[string][]uint64{}
	for _, v := range catalog.RetypedViews(state) {
		if slices.Equal(known[v.Name], v.Types) {
			c.accepted[v.Name] = v.Types
		} else if err := c.check(ctx, session.Default(ctx), v); fault.IsCode(err, fault.Unavailable) {
			c.checked = catalog.Definitions{} // other errors wait for the next change; reads of the view report them
		}
	}
	return nil
}

func (c *typeChecker) check(ctx context.Context, sess session.Session, v catalog.RetypedView) error {
	ctx, cancel := context.WithTimeout(ctx, bindTimeout)
	defer cancel()
	err := c.CheckBinds(ctx, sess, v.Name)
	isRejected := c.isRejection(v.Name, err)
	if err != nil && !isRejected {
		return err
	}
	if isRejected != v.IsRejected {
		v.IsRejected = isRejected
		_, err := c.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.NoteViewTypes{RetypedView: v}})
		return err
	}
	if !isRejected {
		c.accepted[v.Name] = v.Types
	}
	return nil
}

// isRejection reports whether an error of CheckBinds lasts until the view or its sources change.
func (c *typeChecker) isRejection(name string, err error) bool {
	if _, isFull := errors.AsType[notIncremental](err); !isFull {
		return fault.IsCode(err, fault.InvalidArgument) || fault.IsCode(err, fault.ColumnNotFound)
	}
	view, err := c.Engine.Catalog.View().Table(name)
	return err == nil && view.Options.View != nil && !canChangeMode(view.Options.View)
}
