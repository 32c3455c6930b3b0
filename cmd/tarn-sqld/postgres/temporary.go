package postgres

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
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
	s.key = transport.SessionKey(fmt.Sprintf("%x:%s", sha256.Sum256([]byte(s.server.name+" "+token)), rand.Text()))
	s.ctx = metadata.AppendToOutgoingContext(s.ctx, transport.SessionHeader, string(s.key))
}

// createsTemporary reports whether a statement creates a temporary table or view. A name in pg_temp needs no TEMP.
func (s *session) createsTemporary(st syntax.Stmt) bool {
	create, ok := st.(*syntax.Utility)
	if !ok || create.Verb != "CREATE" {
		return false
	}
	if slices.ContainsFunc(create.Parts, isClause(syntax.OpaqueTemporary)) {
		return create.Object == "TABLE" || create.Object == "VIEW" || create.Object == "SEQUENCE"
	}
	return create.Created() != nil && create.Created().Schema() == s.key.Schema()
}

// startsWithCreateTemp recognizes the creation of a temporary table or view in a statement that has no valid tree.
func startsWithCreateTemp(st syntax.Statement) bool {
	temp, hasTemp := st.FindKeyword("temp", "temporary")
	kind, _ := st.FindKeyword("table", "view")
	return st.Verb() == "CREATE" && hasTemp && temp < kind
}

// isClause returns a test for the clauses of some kinds.
func isClause(kinds ...syntax.OpaqueKind) func(syntax.Node) bool {
	return func(n syntax.Node) bool {
		clause, ok := n.(*syntax.Opaque)
		return ok && slices.Contains(kinds, clause.Kind)
	}
}

// createTemporary plans a statement for which createsTemporary is true.
func (s *session) createTemporary(st parsedStatement, parameters wire.Parameters) (job, error) {
	tree := st.tree.(*syntax.Utility)
	isDroppedOnCommit := slices.ContainsFunc(tree.Parts, isClause(syntax.OpaqueDropOnCommit))
	if err := placeInSchema(tree, s.key.Schema()); err != nil {
		return job{}, err
	}

	work := s.planChange(st, parameters)
	create := work.do
	work.do = func(ctx context.Context) (string, error) {
		if err := s.openTemporary(ctx); err != nil {
			return "", err
		}
		if isDroppedOnCommit {
			return s.createUntilCommit(ctx, naming.JoinName(s.key.Schema(), tree.Created().Name()), create)
		}
		return create(ctx)
	}
	return work, nil
}

// createUntilCommit creates a table with ON COMMIT DROP. It notes the table's id, because the name may belong to
// another table by the commit, or already does in CREATE TABLE IF NOT EXISTS.
func (s *session) createUntilCommit(
	ctx context.Context, name string, create func(context.Context) (string, error),
) (string, error) {
	before, err := s.node.Find(ctx, name)
	if err != nil {
		return "", err
	}
	tag, err := create(ctx)
	if err != nil {
		return "", err
	}
	after, err := s.node.Find(ctx, name)
	if err != nil {
		return "", err
	}

	for _, t := range after.Tables {
		if !slices.ContainsFunc(before.Tables, func(old wire.TableInfo) bool { return old.ID == t.ID }) {
			s.tx.droppedOnCommit = append(s.tx.droppedOnCommit, t.ID)
		}
	}
	return tag, nil
}

// dropOnCommit drops the tables with ON COMMIT DROP that still exist, as the last statements of the transaction.
func (s *session) dropOnCommit(ctx context.Context) error {
	if len(s.tx.droppedOnCommit) == 0 {
		return nil
	}
	if s.tx.node != nil {
		ctx = s.tx.node.In(ctx)
	}
	list, err := s.node.List(ctx)
	if err != nil {
		return err
	}

	for _, t := range list.Tables {
		if !naming.IsTemporary(t.Name) || !slices.Contains(s.tx.droppedOnCommit, t.ID) {
			continue
		}
		drop := syntax.NewUtility("DROP TABLE", syntax.NewTable(wire.SplitName(t.Name)), syntax.NewKeywords("CASCADE"))
		if _, err := s.node.SQL(ctx, syntax.Format(drop)); err != nil {
			return err
		}
	}
	return nil
}

// placeInSchema turns CREATE TEMP into a plain CREATE in the session's temporary schema.
func placeInSchema(create *syntax.Utility, schema string) error {
	switch table := create.Created(); {
	case table == nil:
		return errorf(syntaxError, "the name of the temporary table is missing")
	case table.Schema() == "":
		table.Path = slices.Insert(table.Path, 0, syntax.NewIdent(schema))
	case table.Schema() != schema: // resolve has replaced pg_temp
		return errorf(invalidTable, "a temporary table cannot be in the schema %q", table.Schema()).
			WithHint("remove the schema")
	}

	if slices.ContainsFunc(create.Parts, isClause(syntax.OpaqueDeleteRows)) {
		return errorf(featureNotSupported, "%s is not supported", syntax.OpaqueDeleteRows).
			WithHint("use ON COMMIT DROP, or TRUNCATE the table")
	}
	isForSession := isClause(syntax.OpaqueTemporary, syntax.OpaquePreserveRows, syntax.OpaqueDropOnCommit)
	create.Parts = slices.DeleteFunc(create.Parts, isForSession)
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
	create := syntax.NewUtility("CREATE SCHEMA IF NOT EXISTS", syntax.NewTable(s.key.Schema()))
	_, err := s.node.SQL(ctx, syntax.Format(create))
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
	name := syntax.NewColumn(schema)
	_, err := s.node.SQL(ctx, syntax.Format(syntax.NewStatement("DROP SCHEMA IF EXISTS $1 CASCADE", name)))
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
