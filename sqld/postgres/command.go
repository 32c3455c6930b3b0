package postgres

import (
	"context"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/catalog"
)

const show = "SHOW"

// plan classifies a statement and decides where it runs.
func (s *session) plan(st syntax.Statement) (job, error) {
	switch word := st.Word(0); word {
	case "BEGIN", "START":
		return command("BEGIN", func() error { return s.begin(st.AccessMode()) }), nil
	case "COMMIT", "END":
		return s.end(false), nil
	case "ROLLBACK", "ABORT":
		if st.Word(1) == "TO" || st.Word(2) == "TO" {
			return s.rollbackTo(st), nil
		}
		return s.end(true), nil
	case "SAVEPOINT", "RELEASE":
		return s.savepoint(st), nil
	case "SET", "RESET":
		return s.set(st)
	case "SHOW":
		if name := shownSetting(st); s.settings.known(name) {
			return s.show(name), nil
		}
	case "DISCARD":
		return s.discard(st), nil
	case "DEALLOCATE":
		return s.deallocate(st), nil
	case "UNLISTEN", "ANALYZE", "VACUUM": // statistics are always up to date, and nodes merge by themselves
		return command(word, func() error { return nil }), nil
	case "COMMENT", "GRANT", "REVOKE", "LOCK":
		return job{}, errorf(featureNotSupported, "%s is not supported", word)
	case "DECLARE":
		return s.declare(st)
	case "FETCH", "MOVE":
		return s.fetch(st)
	case "CLOSE":
		return s.closeCursor(st)
	case "COPY":
		return s.planCopy(st)
	case "CREATE":
		if created, ok := createdTemporary(st); ok {
			return s.createTemporary(created)
		}
		return s.change(st), nil
	case "INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "ALTER", "DROP":
		return s.change(st), nil
	case "WITH":
		if st.IsWrite() {
			return s.change(st), nil
		}
	}
	return s.planQuery(st), nil
}

// command returns the plan for a session-local statement without result rows, such as SET. tag is its command tag.
func command(tag string, do func() error) job {
	return job{outside: true, do: func(context.Context) (string, error) { return tag, do() }}
}

// planQuery routes a query to a node, or to the local catalog emulation if it reads system catalogs.
func (s *session) planQuery(st syntax.Statement) job {
	if catalog.Knows(st) {
		return s.planLocal(st)
	}

	text := catalog.ForNode(st, s.settings.database).String()
	return job{
		verb:   "SELECT",
		schema: func(ctx context.Context) (*arrow.Schema, error) { return s.node.Schema(ctx, wire.Statement{SQL: text}) },
		open:   func(ctx context.Context) (source, error) { return queryNode(ctx, s.node, text) },
	}
}

func (s *session) catalog() *catalog.Catalog {
	return catalog.New(s.server.catalogDB(), s.node, catalog.Session{User: s.settings.user, Database: s.settings.database, Settings: s.shown()})
}

// end plans COMMIT, or ROLLBACK if undo is set.
func (s *session) end(undo bool) job {
	return job{always: true, do: func(ctx context.Context) (string, error) {
		tag := "COMMIT"
		if undo || s.tx.status == failed {
			tag = "ROLLBACK"
		}
		s.closePortals(false) // their rows are those of the transaction
		return tag, s.tx.end(ctx, tag == "ROLLBACK")
	}}
}

// rollbackTo plans ROLLBACK TO [SAVEPOINT] name.
func (s *session) rollbackTo(st syntax.Statement) job {
	name := st.Tokens[len(st.Tokens)-1].Name()
	return job{always: true, do: func(ctx context.Context) (string, error) { return "ROLLBACK", s.tx.resume(ctx, name) }}
}

// savepoint plans SAVEPOINT name and RELEASE [SAVEPOINT] name.
func (s *session) savepoint(st syntax.Statement) job {
	name := st.Tokens[len(st.Tokens)-1].Name()
	return job{outside: true, do: func(ctx context.Context) (string, error) {
		if st.Word(0) == "RELEASE" {
			return "RELEASE", s.tx.release(ctx, name)
		}
		return "SAVEPOINT", s.tx.save(ctx, s.node, name)
	}}
}

// deallocate removes one prepared statement, or all.
func (s *session) deallocate(st syntax.Statement) job {
	return command("DEALLOCATE", func() error {
		last := st.Tokens[len(st.Tokens)-1]
		if last.Is("all") {
			s.forgetAll()
			return nil
		}
		if _, err := s.prepared(last.Name()); err != nil {
			return err
		}
		s.forget(last.Name())
		return nil
	})
}

func (s *session) forgetAll() {
	for name := range s.statements {
		s.forget(name)
	}
}

// discard plans DISCARD ALL, which resets the session, and DISCARD TEMP, which drops its temporary tables. Other forms are
// no-ops.
func (s *session) discard(st syntax.Statement) job {
	return command(strings.TrimSpace("DISCARD "+st.Word(1)), func() error {
		if word := st.Word(1); word == "ALL" || word == "TEMP" || word == "TEMPORARY" {
			s.dropTemporary()
		}
		if st.Word(1) == "ALL" {
			s.forgetAll()
			s.closePortals(true)
			s.settings.reset()
		}
		return nil
	})
}

// change plans a write statement, which a node runs. Its result is the affected row count, or the RETURNING rows.
func (s *session) change(st syntax.Statement) job {
	text := catalog.ForNode(st, s.settings.database).String()
	if syntax.First(text).ReturnsRows() {
		return s.changeReturning(text)
	}
	return job{changes: changed(st), do: func(ctx context.Context) (string, error) {
		result, err := s.node.SQL(ctx, text)
		if err != nil {
			return "", err
		}

		count := "0"
		for rows, err := range result.Batches() {
			if err != nil {
				return "", err
			}
			if rows.NumRows() == 1 && rows.NumCols() == 1 {
				count = strings.Clone(rows.Column(0).ValueStr(0))
			}
		}
		return changeTag(st, count), nil
	}}
}

// changeReturning plans a write statement with a RETURNING clause.
func (s *session) changeReturning(text string) job {
	verb := syntax.First(text).Verb()
	if verb == "INSERT" {
		verb = "INSERT 0"
	}
	return job{
		verb:    verb,
		writes:  true,
		changes: syntax.First(text).Verb(),
		schema:  func(ctx context.Context) (*arrow.Schema, error) { return s.node.Schema(ctx, wire.Statement{SQL: text}) },
		open:    func(ctx context.Context) (source, error) { return queryNode(ctx, s.node, text) },
	}
}

// changeTag returns the command tag of a statement, such as INSERT 0 5 or CREATE TABLE.
func changeTag(st syntax.Statement, count string) string {
	switch word := changed(st); word {
	case "INSERT":
		return "INSERT 0 " + count
	case "UPDATE", "DELETE", "MERGE":
		return word + " " + count
	default:
		return word
	}
}

// changed returns the command name of a statement, such as DELETE or CREATE TABLE.
func changed(st syntax.Statement) string {
	switch word := st.Verb(); word {
	case "INSERT", "UPDATE", "DELETE", "MERGE":
		return word
	case "TRUNCATE":
		return "TRUNCATE TABLE"
	default:
		kind := 1
		if st.Is(1, "or", "replace") {
			kind = 3
		}
		return strings.TrimSpace(word + " " + st.Word(kind))
	}
}
