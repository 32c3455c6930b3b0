package postgres

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// prepareCommand plans PREPARE name (type, …) AS query, with which pg_dump reads column privileges.
func (s *session) prepareCommand(st syntax.Statement) (job, error) {
	head, rest := cut(st, "as")
	if len(head.Tokens) < 2 || !skip(rest, 1).IsQuery() {
		return job{}, errorf(featureNotSupported, "PREPARE supports only queries").
			WithHint("use the driver's prepared statements")
	}
	types, err := arguments(head)
	if err != nil {
		return job{}, err
	}
	query, err := substitute(rest.From(1), types, func(parameter, to string) string {
		return "CAST(" + parameter + " AS " + to + ")"
	})
	name := head.Tokens[1].Name()
	return command("PREPARE", func() error {
		if s.statements[name] != nil {
			return errorf(duplicateStatement, "prepared statement %q already exists", name).
				WithHint("DEALLOCATE %s", name)
		}
		p := &prepared{statement: query, parameters: make([]value.Parameter, len(types))}
		err := s.hold(&p.size, overhead+len(name)+len(query.Source())+tokenBytes*len(query.Tokens)+24*len(types))
		if err == nil {
			s.statements[name] = p
		}
		return err
	}), err
}

// executeCommand plans EXECUTE name (literal, …).
func (s *session) executeCommand(st syntax.Statement) (job, error) {
	values, err := arguments(st)
	if err != nil {
		return job{}, err
	}
	p, err := s.prepared(st.Tokens[1].Name())
	if err != nil {
		return job{}, err
	}
	if !p.statement.IsQuery() || len(values) != len(p.parameters) ||
		slices.ContainsFunc(values, func(v syntax.Statement) bool { return len(v.Tokens) != 1 }) {
		return job{}, errorf(featureNotSupported,
			"EXECUTE needs a prepared query, and a literal for each of its parameters").
			WithHint("use the driver's prepared statements")
	}
	query, err := substitute(p.statement, values, func(_, literal string) string { return literal })
	if err != nil {
		return job{}, err
	}
	return s.plan(query, nil)
}

// arguments returns the list in COMMAND name [(argument, …)].
func arguments(st syntax.Statement) ([]syntax.Statement, error) {
	switch {
	case len(st.Tokens) < 2 || st.Tokens[1].Name() == "":
		return nil, unexpected(st.Word(0), st.From(1))
	case len(st.Tokens) == 2:
		return nil, nil
	case !st.IsSymbol(2, "(") || st.Closing(2) != len(st.Tokens)-1:
		return nil, unexpected(st.Word(0), st.From(2))
	}
	return items(inside(st, 2)), nil
}

// substitute replaces each parameter of a query by a text that depends on its argument.
func substitute(
	query syntax.Statement, args []syntax.Statement, text func(parameter, argument string) string,
) (syntax.Statement, error) {
	if query.Parameters() > len(args) {
		return query, errorf(featureNotSupported, "the query has %s, and PREPARE needs the type of each",
			fault.Count(query.Parameters(), "parameter"))
	}
	query.Tokens = slices.Clone(query.Tokens)
	added := 0
	for i, t := range query.Tokens {
		if t.Index() == 0 {
			continue
		}
		query.Tokens[i].Text = " " + text(t.Text, args[t.Index()-1].String()) + " "
		added += len(query.Tokens[i].Text)
		if added > maxSubstituted {
			return query, errorf(limitExceeded, "the arguments are longer than %d bytes", maxSubstituted).
				WithHint("use the driver's prepared statements")
		}
	}
	return syntax.First(query.String()), nil
}

const maxSubstituted = 64 << 10 // bytes
