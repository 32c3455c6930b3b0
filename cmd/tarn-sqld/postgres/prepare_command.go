package postgres

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// prepareCommand plans PREPARE name (type, …) AS query, with which pg_dump reads column privileges.
func (s *session) prepareCommand(c *syntax.PrepareCommand) (job, error) {
	var casts []syntax.Expr
	for i, t := range c.Types {
		casts = append(casts, syntax.NewCast(&syntax.Param{Index: i + 1}, t))
	}
	query, err := substitute(c.Query, casts)
	if err != nil {
		return job{}, err
	}

	name := c.Name
	return command("PREPARE", func() error {
		if s.statements[name] != nil {
			return errorf(duplicateStatement, "prepared statement %q already exists", name).
				WithHint("DEALLOCATE %s", name)
		}
		p := &prepared{statement: query, parameters: make([]value.Parameter, len(casts))}
		err := s.hold(&p.size, overhead+len(name)+len(query.Source())+tokenBytes*query.Len()+24*len(casts))
		if err == nil {
			s.statements[name] = p
		}
		return err
	}), nil
}

// executeCommand plans EXECUTE name (literal, …).
func (s *session) executeCommand(c *syntax.ExecuteCommand) (job, error) {
	p, err := s.prepared(c.Name)
	if err != nil {
		return job{}, err
	}
	if !p.statement.IsQuery() || len(c.Args) != len(p.parameters) || slices.ContainsFunc(c.Args, isComputed) {
		return job{}, errorf(featureNotSupported,
			"EXECUTE needs a prepared query, and a literal for each of its parameters").
			WithHint("use the driver's prepared statements")
	}
	query, err := substitute(p.statement, c.Args)
	if err != nil {
		return job{}, err
	}
	j, err := s.plan(query, nil)
	j.extraBytes = plannedBytes(query)
	return j, err
}

// isComputed reports whether an argument is more than a literal. Its copies could then have different values.
func isComputed(x syntax.Expr) bool {
	_, isLiteral := x.(*syntax.Literal)
	return !isLiteral
}

// substitute replaces each parameter of a query by its argument.
func substitute(query syntax.Statement, args []syntax.Expr) (syntax.Statement, error) {
	tree, err := dialect.Parse(query)
	if err != nil {
		return query, err
	}
	if count := dialect.CountParameters(tree); count > len(args) {
		return query, errorf(featureNotSupported, "the query has %s, and PREPARE needs the type of each",
			fault.Count(count, "parameter"))
	}

	added := 0
	tree = syntax.Rewrite(tree, func(n syntax.Node) syntax.Node {
		p, ok := n.(*syntax.Param)
		if !ok || p.Index < 1 || added > maxSubstituted {
			return n
		}
		added += len(syntax.Format(args[p.Index-1]))
		return syntax.Clone(args[p.Index-1])
	})
	if added > maxSubstituted {
		return query, errorf(limitExceeded, "the arguments are longer than %d bytes", maxSubstituted).
			WithHint("use the driver's prepared statements")
	}
	return statementOf(tree), nil
}

const maxSubstituted = 64 << 10 // bytes
