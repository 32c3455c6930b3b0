package sql

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parseKill parses KILL QUERY 'id'. The id may be a parameter.
func parseKill(source wire.Statement) (*Statement, error) {
	s := syntax.First(source.SQL)
	if len(s.Tokens) == 3 && s.Tokens[1].Is("query") {
		switch id := s.Tokens[2]; {
		case id.Kind == syntax.Text:
			return &Statement{Source: source, Verb: "KILL", Kill: &wire.KillQuery{ID: id.Value()}}, nil
		case id.Index() == 1 && len(source.Parameters) == 1 && source.Parameters[0].DataType().ID() != arrow.LIST:
			return &Statement{
				Source: source,
				Verb:   "KILL",
				Kill:   &wire.KillQuery{ID: source.Parameters[0].ValueStr(0)},
			}, nil
		}
	}
	return nil, fault.Errorf(fault.InvalidArgument, "expected KILL QUERY 'id'").
		WithHint("SELECT id, query FROM system.queries")
}
