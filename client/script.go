package client

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	sqlsession "github.com/tarnlake/tarn/internal/client/session"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ExecScript runs statements that are separated by semicolons, such as a migration, and discards their results. It
// stops at the first error, which names the statement's line.
//
// Each statement commits by itself, so those before an error stay in effect. To commit all or none, put BEGIN and
// COMMIT around them. SET applies until the end of the script.
func (c *Client) ExecScript(ctx context.Context, script string) error {
	s := sqlsession.New(c.rpc)
	s.SetTimeZone(c.zoneName)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
		defer cancel()
		_ = s.Close(ctx) // otherwise the transaction times out
	}()

	script = strings.TrimPrefix(script, "\ufeff")
	for _, statement := range syntax.Split(script) {
		if err := execInScript(ctx, s, statement); err != nil {
			e := fault.FromError(err)
			line := 1 + strings.Count(script[:statement.Start()], "\n")
			return public(fault.Errorf(e.Code, "the statement in line %d: %w", line, e.WithHint("")).
				WithHint("%s", e.Hint))
		}
	}
	if s.Open() {
		return fault.Errorf(fault.InvalidArgument, "the script ends within a transaction, which was rolled back").
			WithHint("end it with COMMIT")
	}
	return nil
}

func execInScript(ctx context.Context, s *sqlsession.Session, statement syntax.Statement) error {
	result, err := s.Execute(ctx, statement.String())
	if result == nil {
		return err
	}
	for _, err := range result.Batches() {
		if err != nil {
			return err
		}
	}
	return nil
}
