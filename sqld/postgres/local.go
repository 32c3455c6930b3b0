package postgres

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
)

// planLocal plans a system catalog query, which runs in this process's DuckDB. DuckDB cannot always be interrupted, so a
// watchdog (Config.Watch) monitors each step.
func (s *session) planLocal(st syntax.Statement, parameters wire.Parameters) job {
	watch := s.server.cfg.Watch
	return job{
		verb: "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) {
			query, err := s.translate(ctx, st, parameters)
			if err != nil {
				return nil, err
			}

			defer watch(ctx)()
			return s.catalog(s.settings.current).Schema(ctx, query, parameters)
		},
		open: func(ctx context.Context) (source, error) {
			query, err := s.translate(ctx, st, parameters)
			if err != nil {
				return nil, err
			}
			query, seen, err := s.setConfig(query, parameters)
			if err != nil {
				return nil, err
			}

			defer watch(ctx)()
			rows, err := s.catalog(seen).Query(ctx, query, parameters)
			if err != nil {
				return nil, err
			}
			return &localRows{rows, ctx, watch}, nil
		},
	}
}

func (s *session) catalog(settings map[string]string) *catalog.Catalog {
	described := catalog.Session{User: s.settings.user, Database: s.settings.database, Settings: settings, TimeZone: s.settings.zone().String()}
	return catalog.New(s.server.catalogDB(), s.node, described)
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
