package postgres

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// plan classifies a statement and decides where it runs.
func (s *session) plan(st syntax.Statement, parameters wire.Parameters) (job, error) {
	c, err := syntax.ParseCommand(st)
	if err != nil {
		return job{}, err
	}

	switch c := c.(type) {
	case *syntax.TransactionCommand:
		return s.controlTransaction(c), nil
	case *syntax.SetCommand:
		return s.set(c)
	case *syntax.SetTransactionCommand:
		return s.setModes(c), nil
	case *syntax.ResetCommand:
		return s.reset(c.Name), nil
	case *syntax.ShowCommand:
		if c.Name == "all" || s.settings.known(c.Name) {
			return s.show(c.Name), nil
		}
	case *syntax.DiscardCommand:
		return s.discard(c), nil
	case *syntax.PrepareCommand:
		return s.prepareCommand(c)
	case *syntax.ExecuteCommand:
		return s.executeCommand(c)
	case *syntax.DeallocateCommand:
		return s.deallocate(c), nil
	case *syntax.NoOpCommand:
		return command(c.Tag, func() error { return nil }), nil
	case *syntax.TablesCommand:
		return s.checkTables(c), nil
	case *syntax.DeclareCommand:
		return s.declare(c, parameters), nil
	case *syntax.FetchCommand:
		return s.fetch(c), nil
	case *syntax.CloseCommand:
		return s.closeCursor(c), nil
	case *syntax.CopyCommand:
		return s.planCopy(c, parameters)
	}

	if st.SetsConstraints() && s.checkWrite("") != nil { // the transaction has no changes to check
		return command(st.CommandName(), func() error { return nil }), nil
	}

	j, err := s.planForwarded(st, parameters)
	if err != nil {
		return job{}, err
	}
	return s.withJSONB(j, func() (parsedStatement, error) { return s.parseAndResolve(st) }), nil
}

// planForwarded plans a statement that a node runs.
func (s *session) planForwarded(st syntax.Statement, parameters wire.Parameters) (job, error) {
	create, err := st.SelectInto()
	if err != nil {
		return job{}, errorf(syntaxError, "%v", err)
	}
	if create != nil {
		st = statementOf(create)
	}

	verb := st.Verb()
	if hint, refused := unsupportedCommands[verb]; refused {
		return job{}, errorf(featureNotSupported, "%s is not supported", verb).WithHint("%s", hint)
	}
	if verb == "COPY" && !naming.IsURL(st.CopiedFile()) {
		return job{}, errorf(featureNotSupported, "COPY supports only STDIN, STDOUT and s3:// URLs").
			WithHint(`\copy in psql reads and writes files; or load them with "tarn ingest"`)
	}
	if key := s.planKey(st, parameters); key != "" {
		return s.planOnce(key, st, parameters)
	}

	tree, err := dialect.Parse(st)
	if err != nil {
		return job{}, err
	}
	parsed := parsedStatement{st, tree}
	if sql.PlainValues(tree) != nil {
		return s.planInsert(parsed, parameters), nil
	}

	err = s.resolveRelations(tree)
	switch {
	case err != nil:
		return job{}, err
	case verb == "COPY":
		return s.planChange(parsed, parameters), nil
	case rewrite.Is[*syntax.Opaque](parsed.tree) && startsWithCreateTemp(st): // the node would object to TEMP
		_, err := st.ParseAs(syntax.PostgreSQL)
		return job{}, errorf(syntaxError, "%v", err)
	case s.createsTemporary(parsed.tree):
		return s.createTemporary(parsed, parameters)
	}
	return s.planStatement(parsed, parameters), nil
}

// unsupportedCommands maps PostgreSQL's commands that Tarn lacks to hints.
var unsupportedCommands = map[string]string{
	"CLUSTER":    "sort_by orders the rows of a table",
	"REINDEX":    "nodes maintain indexes automatically",
	"LISTEN":     "",
	"NOTIFY":     "",
	"DO":         "there is no procedural language; send the statements of the block themselves",
	"CHECKPOINT": "",
}

// command returns the plan for a session-local statement without result rows, such as SET. tag is its command tag.
func command(tag string, do func() error) job {
	return job{outside: true, do: func(context.Context) (string, error) { return tag, do() }}
}

// checkTables plans ANALYZE, VACUUM and LOCK, which only check that the tables and columns exist. The nodes keep
// statistics and free space by themselves. pg_dump locks tables to keep them from being dropped, and the transaction's
// snapshot does that.
func (s *session) checkTables(c *syntax.TablesCommand) job {
	return job{do: func(ctx context.Context) (string, error) {
		for _, t := range c.Tables {
			query := selectFrom(t.Table, t.Columns)
			if err := s.resolve(query); err != nil {
				return "", err
			}
			if _, err := s.planQuery(parsedStatement{tree: query}, nil).schema(ctx); err != nil {
				return "", err
			}
		}
		return c.Tag, nil
	}}
}

// selectFrom returns a query for some columns of a table, or for all if there are none.
func selectFrom(table *syntax.TableRef, columns []syntax.Ident) *syntax.Query {
	source := &syntax.TableRef{Role: syntax.Source, Path: slices.Clone(table.Path), IsString: table.IsString}
	source.AsOf = table.AsOf
	source.Reader = table.Reader
	body := syntax.SelectAll(source)
	if len(columns) > 0 {
		body.Items = nil
	}
	for _, column := range columns {
		body.Items = append(body.Items, syntax.NewItem(&syntax.ColumnRef{Path: syntax.Path{column}}, ""))
	}
	return syntax.NewQuery(body)
}

// deallocate plans DEALLOCATE.
func (s *session) deallocate(c *syntax.DeallocateCommand) job {
	if c.All {
		return command("DEALLOCATE ALL", func() error { s.forgetAll(); return nil })
	}
	return command("DEALLOCATE", func() error {
		_, err := s.prepared(c.Name)
		s.forget(c.Name)
		return err
	})
}

func (s *session) forgetAll() {
	for name := range s.statements {
		s.forget(name)
	}
}

// discard plans DISCARD.
func (s *session) discard(c *syntax.DiscardCommand) job {
	if c.Sequences {
		return command("DISCARD SEQUENCES", func() error { s.taken = transport.TakenValues{}; return nil })
	}
	if !c.All {
		return job{outside: true, do: func(ctx context.Context) (string, error) {
			s.tx.written = s.tx.written || s.hasTemporary // even a read-only transaction may do it
			ctx, err := s.within(ctx)
			if err != nil {
				return "", err
			}
			return "DISCARD TEMP", s.discardTemporary(ctx)
		}}
	}
	return job{outside: true, do: func(ctx context.Context) (string, error) { return "DISCARD ALL", s.discardAll(ctx) }}
}

func (s *session) discardAll(ctx context.Context) error {
	if s.tx.status != idle || s.tx.hasQueried {
		return errorf(activeTransaction, "DISCARD ALL cannot run inside a transaction block").WithHint("COMMIT")
	}
	s.forgetAll()
	s.taken = transport.TakenValues{}
	s.closePortals(allPortals)
	s.settings.resetAll()
	s.restart()
	return s.discardTemporary(ctx)
}
