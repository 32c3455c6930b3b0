package sql

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// explain parses EXPLAIN [ANALYZE] [(option, …)] query. Statements that write are refused, so that EXPLAIN never
// changes rows.
func (p *parser) explain(source wire.Statement) (*Statement, error) {
	prefix, err := p.input.Explain()
	if err != nil {
		return nil, fault.Errorf(fault.Unsupported, "%w", err).WithHint("EXPLAIN (ANALYZE, FORMAT json) SELECT …")
	}
	explained := p.input.From(prefix.End)
	if explained.IsWrite() || explained.StartsWith("set") || explained.StartsWith("reset") {
		return nil, unsupported("EXPLAIN of " + explained.Verb()).
			WithHint("explain a SELECT with the same FROM and WHERE; " +
				"tarn query --dry-run counts the rows that a statement would change")
	}

	p.pos = prefix.End
	s, err := p.statementOf(source)
	if err == nil {
		s.Explain = &prefix
	}
	return s, err
}
