package postgres

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// planLocal has the DuckDB of this process answer a statement. DuckDB cannot always be interrupted, so Config.Watch knows
// when it works.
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

// localRows are rows of the DuckDB of this process.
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

// Abort tells the clients of all sessions why the process ends at once. It waits only a moment for slow ones.
func (s *Server) Abort(reason string) {
	text, err := response(errorf(crashShutdown, "tarn-sqld starts again: %s", reason).WithHint("connect again"), "FATAL").Encode(nil)
	if err != nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	told := make(chan struct{}, len(s.sessions))
	for _, n := range s.sessions {
		go func() {
			_, _ = n.conn.Write(text) // between two messages, because each of them is one call, too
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
