package postgres

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// An OID says neither how many dimensions an array has, nor whether a time has nanoseconds. The place in which a
// parameter is used does. Where a time is compared with microseconds, the statement gets a rounded copy:
//
//	UPDATE t SET ns = $1 WHERE us = $1     →     UPDATE t SET ns = $1 WHERE us = $2

// inferUses sets p.uses, whatever types the client has declared.
func (s *session) inferUses(ctx context.Context, p *prepared) error {
	tree, uses, err := parseUses(p.statement)
	if err != nil {
		return err
	}
	numbers := make([]int, len(uses))
	for i, use := range uses {
		numbers[i] = use.Index
		use.Index = i + 1
	}
	separate := &prepared{statement: statementOf(tree), parameters: make([]value.Parameter, len(uses))}
	if err := s.infer(ctx, separate); err != nil {
		return err
	}

	p.uses = separate.parameters
	for i, use := range p.uses {
		if use.IsFlat {
			p.parameters[numbers[i]-1].IsFlat = true
		}
	}
	return nil
}

// roundCompared returns the statement to run for some values, and its parameters.
func (s *session) roundCompared(p *prepared, values wire.Parameters) (syntax.Statement, wire.Parameters, error) {
	comparesTimes := slices.ContainsFunc(p.uses, func(use value.Parameter) bool { return use.Rounds })
	if !comparesTimes || !slices.ContainsFunc(values, value.MayHaveNanoseconds) {
		return p.statement, values, nil
	}
	tree, uses, err := parseUses(p.statement)
	if err != nil {
		return p.statement, nil, err
	}

	copies := map[[2]int]int{} // by number and OID, because GROUP BY needs equal expressions to stay equal
	for i, use := range uses {
		sent := values[use.Index-1]
		if !p.uses[i].Rounds || !value.MayHaveNanoseconds(sent) {
			continue
		}
		key := [2]int{use.Index, int(p.uses[i].OID)}
		if copies[key] == 0 {
			rounded, err := p.uses[i].Round(sent, s.settings.zone())
			if err != nil {
				return p.statement, nil, err
			}
			values = append(values, rounded)
			copies[key] = len(values)
		}
		use.Index = copies[key]
	}
	return statementOf(tree), values, nil
}

// parseUses returns the tree of a statement, and each occurrence of a valid parameter in it.
func parseUses(st syntax.Statement) (syntax.Stmt, []*syntax.Param, error) {
	tree, err := dialect.Parse(st)
	if err != nil {
		return nil, nil, err
	}
	uses := slices.Collect(syntax.All[*syntax.Param](tree))
	return tree, slices.DeleteFunc(uses, func(p *syntax.Param) bool { return p.Index < 1 }), nil
}
