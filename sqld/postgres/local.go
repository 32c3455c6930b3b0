package postgres

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planLocal plans a system catalog query, which runs in this process's DuckDB. DuckDB cannot always be interrupted, so a
// watchdog (Config.Watch) monitors each step.
func (s *session) planLocal(st syntax.Statement) job {
	local := s.catalog()
	watch := s.server.cfg.Watch
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			defer watch(ctx)()
			return local.Schema(ctx, st)
		},
		open: func(ctx context.Context) (source, error) {
			defer watch(ctx)()
			rows, err := local.Query(ctx, st)
			if err != nil {
				return nil, err
			}
			return &localRows{rows, ctx, watch}, nil
		},
	}
}

// localRows is the result of a statement run in this process's DuckDB.
type localRows struct {
	source
	ctx   context.Context
	watch func(context.Context) func()
}

// Next implements source.
func (r *localRows) Next() (arrow.RecordBatch, error) {
	defer r.watch(r.ctx)()
	return r.source.Next()
}

const crashShutdown = "57P02"

// Abort tells all clients why the process is about to exit. It waits only briefly for slow clients.
func (s *Server) Abort(reason string) {
	text, err := response(errorf(crashShutdown, "tarn-sqld is restarting: %s", reason).WithHint("reconnect"), "FATAL").Encode(nil)
	if err != nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	told := make(chan struct{}, len(s.sessions))
	for _, n := range s.sessions {
		go func() {
			_, _ = n.conn.Write(text) // cannot split a message, because each message is a single Write
			told <- struct{}{}
		}()
	}

	late := time.After(abortTime)
	for range s.sessions {
		select {
		case <-told:
		case <-late:
			return
		}
	}
}

const abortTime = 100 * time.Millisecond
