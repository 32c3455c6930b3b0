package postgres

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// plan classifies a statement and decides where it runs.
func (s *session) plan(st syntax.Statement, parameters wire.Parameters) (job, error) {
	switch word := st.Word(0); word {
	case "BEGIN", "START":
		return s.begin(st)
	case "COMMIT", "END":
		return s.end("COMMIT", st)
	case "ROLLBACK", "ABORT":
		return s.end("ROLLBACK", st)
	case "SAVEPOINT":
		return savepointCommand(word, st.From(1), s.save)
	case "RELEASE":
		return savepointCommand(word, st.From(1), s.release)
	case "SET":
		return s.set(st)
	case "RESET":
		return s.reset(st)
	case "SHOW":
		if j, ok := s.show(st); ok {
			return j, nil
		}
	case "DISCARD":
		return s.discard(st)
	case "PREPARE":
		return s.prepareCommand(st)
	case "EXECUTE":
		if !st.ExecutesTask() {
			return s.executeCommand(st)
		}
	case "CREATE":
		if st.TaskBody() > 0 {
			return s.planChange(st, parameters), nil
		}
	case "DEALLOCATE":
		return s.deallocate(st)
	case "UNLISTEN": // no session listens
		return command(word, func() error { return nil }), nil
	case "ANALYZE", "ANALYSE":
		return s.analyze(st)
	case "LOCK":
		return s.lock(st)
	case "DECLARE":
		return s.declare(st, parameters)
	case "FETCH", "MOVE":
		return s.fetch(st)
	case "CLOSE":
		return s.closeCursor(st)
	}
	if hint, refused := unsupportedCommands[st.Word(0)]; refused {
		return job{}, errorf(featureNotSupported, "%s is not supported", st.Word(0)).WithHint("%s", hint)
	}

	if key := s.planKey(st, parameters); key != "" {
		return s.planOnce(key, st, parameters)
	}
	st, err := s.resolve(st)
	if err != nil {
		return job{}, err
	}
	if st.Is(0, "copy") {
		return s.planCopy(st, parameters)
	}
	if created, ok := s.createdTemporary(st); ok {
		return s.createTemporary(created, parameters)
	}
	return s.planStatement(st, parameters), nil
}

// unsupportedCommands maps PostgreSQL's commands that Tarn lacks to hints.
var unsupportedCommands = map[string]string{
	"VACUUM":     "nodes merge segments and free space automatically",
	"CLUSTER":    "sort_by orders the rows of a table",
	"REINDEX":    "nodes maintain indexes automatically",
	"LISTEN":     "",
	"NOTIFY":     "",
	"DO":         "",
	"CHECKPOINT": "",
}

// command returns the plan for a session-local statement without result rows, such as SET. tag is its command tag.
func command(tag string, do func() error) job {
	return job{outside: true, do: func(context.Context) (string, error) { return tag, do() }}
}

// analyze plans ANALYZE [table [(columns)], …]. Statistics are always up to date, so it only checks the names.
func (s *session) analyze(st syntax.Statement) (job, error) {
	if st.Is(1, "verbose") || st.IsSymbol(1, "(") {
		return job{}, unexpected("ANALYZE", st.From(1))
	}
	return s.checkTables("ANALYZE", st.From(1)), nil
}

// lock plans LOCK [TABLE] tables IN ACCESS SHARE MODE [NOWAIT], with which pg_dump keeps tables from being dropped. The
// transaction's snapshot does that. Stronger locks do not exist.
func (s *session) lock(st syntax.Statement) (job, error) {
	tables, mode := cut(st.From(1), "in")
	if tables.Is(0, "table") {
		tables = tables.From(1)
	}
	if !mode.Is(0, "in", "access", "share", "mode") {
		return job{}, errorf(featureNotSupported, "LOCK supports only ACCESS SHARE MODE").
			WithHint("concurrent changes of a row fail with SQLSTATE 40001; retry them")
	}
	return s.checkTables("LOCK TABLE", tables), nil
}

// checkTables plans a command that succeeds if the listed tables and columns exist.
func (s *session) checkTables(tag string, list syntax.Statement) job {
	return job{do: func(ctx context.Context) (string, error) {
		for _, table := range items(list) {
			query, err := s.resolve(selectFrom(table))
			if err == nil {
				_, err = s.planQuery(query, nil).schema(ctx)
			}
			if err != nil {
				return "", err
			}
		}
		return tag, nil
	}}
}

// selectFrom returns the query for a table with an optional column list: orders (id, total).
func selectFrom(target syntax.Statement) syntax.Statement {
	table, columns := cut(target, "(")
	if len(columns.Tokens) == 0 {
		return syntax.First("SELECT * FROM " + table.String())
	}
	return syntax.First("SELECT " + inside(columns, 0).String() + " FROM " + table.String())
}

// deallocate plans DEALLOCATE [PREPARE] name | ALL.
func (s *session) deallocate(st syntax.Statement) (job, error) {
	last := st.Tokens[len(st.Tokens)-1]
	switch {
	case len(st.Tokens) != 2 && (len(st.Tokens) != 3 || !st.Is(1, "prepare")):
		return job{}, unexpected("DEALLOCATE", st.From(1))
	case last.Is("all"):
		return command("DEALLOCATE ALL", func() error { s.forgetAll(); return nil }), nil
	}
	return command("DEALLOCATE", func() error {
		_, err := s.prepared(last.Name())
		s.forget(last.Name())
		return err
	}), nil
}

func (s *session) forgetAll() {
	for name := range s.statements {
		s.forget(name)
	}
}

// discard plans DISCARD.
func (s *session) discard(st syntax.Statement) (job, error) {
	tag := "DISCARD " + strings.TrimSuffix(st.Word(1), "ORARY")
	switch {
	case len(st.Tokens) != 2:
	case tag == "DISCARD PLANS" || tag == "DISCARD SEQUENCES":
		// cached plans are never stale, and there are no sequences
		return command(tag, func() error { return nil }), nil
	case tag == "DISCARD TEMP":
		return job{do: func(ctx context.Context) (string, error) { return tag, s.discardTemporary(ctx) }}, nil
	case tag == "DISCARD ALL":
		return job{outside: true, do: func(ctx context.Context) (string, error) { return tag, s.discardAll(ctx) }}, nil
	}
	return job{}, unexpected("DISCARD", st.From(1))
}

func (s *session) discardAll(ctx context.Context) error {
	if s.tx.status != idle || s.tx.node != nil {
		return errorf(activeTransaction, "DISCARD ALL cannot run inside a transaction block").WithHint("COMMIT")
	}
	s.forgetAll()
	s.closePortals(allPortals)
	s.settings.resetAll()
	s.restart()
	return s.discardTemporary(ctx)
}
