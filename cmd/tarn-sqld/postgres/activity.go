package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
)

const (
	// reportDelay is the time before a change of state is reported, so that short transactions cause few calls.
	reportDelay = 200 * time.Millisecond
	// awaitPause is the time before the next call, after a node has failed.
	awaitPause = time.Second
)

// announce lists the session in system.sessions and pg_stat_activity.
func (s *session) announce() {
	state := wire.SessionState{
		ID:       int64(s.id),
		Login:    s.settings.user,
		Database: s.settings.database,
		Client:   s.socket.RemoteAddr().String(),
		Started:  time.Now(),
	}
	s.state.Store(s.withChanges(state))
	s.stateChanged = make(chan struct{}, 1)

	ctx, cancel := context.WithTimeout(s.ctx, greetingTime)
	defer cancel()
	_ = rpc.Do(ctx, s.node, wire.ActionReportSession, *s.state.Load()) // awaitSignals registers the session too
}

// labeled returns the session's context, with application_name as the label of its statements.
func (s *session) labeled() context.Context {
	return rpc.Labeled(s.ctx, s.settings.get("application_name"))
}

// watchActivity runs the session's background calls. stop ends them, and waits for that.
func (s *session) watchActivity() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var calls sync.WaitGroup
	calls.Go(func() { contain.Loop(ctx, inSession, func() { s.awaitSignals(ctx) }) })
	calls.Go(func() { contain.Loop(ctx, inSession, func() { s.reportChanges(ctx) }) })
	return func() {
		cancel()
		calls.Wait()
	}
}

// withChanges returns a state with the current values of the fields that statements change.
func (s *session) withChanges(state wire.SessionState) *wire.SessionState {
	state.Application = s.settings.get("application_name")
	state.TransactionStarted = s.tx.started
	switch s.tx.status {
	case idle:
		state.Idle = "idle"
	case active:
		state.Idle = "idle in transaction"
	default:
		state.Idle = "idle in transaction (aborted)"
	}
	return &state
}

// noteState schedules a report if the last statements have changed the session's state.
func (s *session) noteState() {
	before := s.state.Load()
	if now := s.withChanges(*before); *now != *before {
		s.state.Store(now)
		s.scheduleReport()
	}
}

func (s *session) scheduleReport() {
	select {
	case s.stateChanged <- struct{}{}:
	default:
	}
}

func (s *session) reportChanges(ctx context.Context) {
	for {
		select {
		case <-s.stateChanged:
		case <-ctx.Done():
		}
		if !pause(ctx, reportDelay) {
			return
		}
		if rpc.Do(ctx, s.node, wire.ActionReportSession, *s.state.Load()) != nil && pause(ctx, awaitPause) {
			s.scheduleReport()
		}
	}
}

func (s *session) awaitSignals(ctx context.Context) {
	for {
		signal, err := rpc.Call(ctx, s.node, wire.ActionAwaitSignal, *s.state.Load())
		switch {
		case err != nil:
			s.scheduleReport() // which finds another node
			if !pause(ctx, awaitPause) {
				return
			}
		case signal.Terminate:
			s.socket.End(
				fault.Errorf(fault.Canceled, "pg_terminate_backend was called for it").WithHint("connect again"),
			)
			return
		case signal.Cancel:
			s.interrupt(errSignaled)
		}
	}
}

// pause waits for d, and reports whether ctx is still active.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
