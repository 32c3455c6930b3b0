package postgres

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"google.golang.org/grpc/metadata"
)

// A temporary table is a table of the cluster, in a schema that belongs to the session and ends with it:
//
//	CREATE TEMP TABLE lines AS SELECT …    creates temp_5a1f…_4d2e….lines
//	SELECT count(*) FROM lines             reads it
//
// So the nodes run all statements on it, and it may be as large as any table. They refuse access without the session's
// key.

// serverName returns a name that is stable across restarts, so that the server can clean up after a crash.
func serverName(l net.Listener) string {
	host, _ := os.Hostname() // "" is a name, too
	return fmt.Sprint(host, " ", l.Addr())
}

// newKey gives the session the key to its temporary tables, and sends it with all calls. token is the user's access
// token, if any.
func (s *session) newKey(token string) {
	s.key = wire.SessionKey(fmt.Sprintf("%x:%s", sha256.Sum256([]byte(s.server.name+" "+token)), rand.Text()))
	s.ctx = metadata.AppendToOutgoingContext(s.ctx, wire.SessionHeader, string(s.key))
}

// createdTemporary strips TEMP or TEMPORARY from a CREATE of a temporary table or view. A name in pg_temp needs no such
// keyword. It returns false for other statements.
func (s *session) createdTemporary(st syntax.Statement) (syntax.Statement, bool) {
	if !st.Is(0, "create") {
		return st, false
	}
	first := 1
	if st.Is(first, "or", "replace") {
		first += 2
	}
	i := first
	if st.Is(i, "local") || st.Is(i, "global") {
		i++
	}
	if (st.Is(i, "temp") || st.Is(i, "temporary")) && (st.Is(i+1, "table") || st.Is(i+1, "view")) {
		return syntax.First(st.Until(first).String() + " " + st.From(i+1).String()), true
	}

	st = syntax.First(st.String()) // resolve puts a schema into the token of its table
	name := catalog.NewName(st)
	return st, name > 0 && st.Tokens[name].Name() == s.key.Schema()
}

// createTemporary plans CREATE TEMP TABLE or VIEW, given the statement without the TEMP keyword.
func (s *session) createTemporary(st syntax.Statement, parameters wire.Parameters) (job, error) {
	name := catalog.NewName(st)
	schema := s.key.Schema()
	switch {
	case name == 0:
		return job{}, errorf(syntaxError, "the name of the temporary table is missing")
	case name+1 == len(st.Tokens) || !st.Tokens[name+1].IsSymbol("."):
		st.Tokens[name].Text = schema + "." + st.Tokens[name].Text
	case st.Tokens[name].Name() != schema: // it was pg_temp
		return job{}, errorf(invalidTable, "a temporary table cannot be in the schema %q", st.Tokens[name].Name()).
			WithHint("remove the schema")
	}
	if err := keepRows(st); err != nil {
		return job{}, err
	}

	work := s.planChange(st, parameters)
	create := work.do
	work.do = func(ctx context.Context) (string, error) {
		if err := s.openTemporary(ctx); err != nil {
			return "", err
		}
		return create(ctx)
	}
	return work, nil
}

// keepRows removes ON COMMIT PRESERVE ROWS, which is the only supported behavior.
func keepRows(st syntax.Statement) error {
	for i := range st.Tokens {
		switch {
		case st.Is(i, "on", "commit", "preserve", "rows"):
			st.Replace(i, 4, "")
		case st.Is(i, "on", "commit", "drop") || st.Is(i, "on", "commit", "delete"):
			return errorf(featureNotSupported, "ON COMMIT %s is not supported", st.Word(i+2)).
				WithHint("DROP TABLE removes the temporary table; so does the end of the session")
		}
	}
	return nil
}

// openTemporary creates the session's temporary schema, which a rollback may have removed, and drops the schemas of
// crashed sessions.
func (s *session) openTemporary(ctx context.Context) error {
	if s.hasTemporary {
		return s.createSchema(ctx)
	}
	list, err := s.node.List(ctx)
	if err != nil {
		return err
	}
	for _, schema := range list.Schemas {
		if s.key.Owns(schema) && !s.server.hasSession(schema) {
			if err := s.dropSchema(ctx, schema); err != nil {
				return err
			}
		}
	}
	err = s.createSchema(ctx)
	s.hasTemporary = err == nil || fault.IsCode(err, fault.OutcomeUnknown)
	return err
}

func (s *session) createSchema(ctx context.Context) error {
	_, err := s.node.SQL(ctx, "CREATE SCHEMA IF NOT EXISTS "+s.key.Schema())
	return err
}

// hasSession reports whether a temporary schema belongs to an open session.
func (s *Server) hasSession(schema string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.sessions {
		if n.key.Schema() == schema {
			return true
		}
	}
	return false
}

func (s *session) dropSchema(ctx context.Context, schema string) error {
	_, err := s.node.SQL(ctx, "DROP SCHEMA IF EXISTS "+schema+" CASCADE")
	return err
}

// discardTemporary drops the temporary tables.
func (s *session) discardTemporary(ctx context.Context) error {
	if !s.hasTemporary {
		return nil
	}
	err := s.dropSchema(ctx, s.key.Schema())
	s.hasTemporary = err != nil || s.tx.node != nil // a rollback brings them back
	return err
}

// dropTemporary drops the temporary tables when the session ends, also on server shutdown.
func (s *session) dropTemporary() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), dropTime)
	defer cancel()
	if err := s.discardTemporary(ctx); err != nil {
		s.server.cfg.Logger.Warn("cannot drop temporary tables", "schema", s.key.Schema(), "error", err)
	}
}

const dropTime = 10 * time.Second
