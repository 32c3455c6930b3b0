package syntax

import (
	"errors"
	"fmt"
)

// Control is a transaction control statement.
type Control struct {
	Action    Action
	Savepoint string // for Savepoint, RollbackTo and Release
	ReadOnly  bool   // for Begin
}

// Action is the kind of a transaction control statement.
type Action uint8

// The kinds of transaction control statements.
const (
	Begin Action = iota + 1
	Commit
	Rollback
	Savepoint
	RollbackTo
	Release
)

var actions = map[string]Action{
	"BEGIN":     Begin,
	"START":     Begin,
	"COMMIT":    Commit,
	"END":       Commit,
	"ROLLBACK":  Rollback,
	"ABORT":     Rollback,
	"SAVEPOINT": Savepoint,
	"RELEASE":   Release,
}

// ParseControl parses a transaction control statement. It returns nil for all other statements, and an error for a
// clause that Tarn does not support.
func ParseControl(s Statement) (*Control, error) {
	verb := s.Word(0)
	c := &Control{Action: actions[verb]}
	if c.Action == 0 {
		return nil, nil
	}

	s = s.From(1)
	_ = c.Action < Savepoint && (s.accept("work") || s.accept("transaction"))
	if c.Action == Rollback && s.accept("to") {
		c.Action = RollbackTo
	}

	switch c.Action {
	case Begin:
		if err := c.modes(&s); err != nil {
			return nil, err
		}
	case Commit, Rollback:
		s.accept("and", "no", "chain")
	default:
		_ = len(s.Tokens) > 1 && s.accept("savepoint")
		if len(s.Tokens) == 0 || s.Tokens[0].Name() == "" {
			return nil, fmt.Errorf("%s needs a savepoint name", verb)
		}
		c.Savepoint = s.Tokens[0].Name()
		s = s.From(1)
	}

	if len(s.Tokens) > 0 {
		return nil, fmt.Errorf("%s does not support %q", verb, s.String())
	}
	return c, nil
}

// modes consumes the transaction modes of BEGIN. Snapshot isolation satisfies every level, unless a SERIALIZABLE
// transaction writes.
func (c *Control) modes(s *Statement) error {
	for serializable := false; ; {
		switch {
		case s.accept("read", "only"):
			c.ReadOnly = true
		case s.accept("read", "write"):
			c.ReadOnly = false
		case s.accept("isolation", "level", "serializable"):
			serializable = true
		case s.IsSymbol(0, ","):
			*s = s.From(1)
		case s.accept("isolation", "level", "repeatable", "read"), s.accept("isolation", "level", "read", "committed"),
			s.accept("isolation", "level", "read", "uncommitted"):
		case serializable && !c.ReadOnly:
			return errors.New("isolation level SERIALIZABLE needs READ ONLY; " +
				"other transactions have snapshot isolation, which is REPEATABLE READ")
		default:
			return nil
		}
	}
}

// accept removes the given keywords from the start of the statement, and reports whether they were there.
func (s *Statement) accept(words ...string) bool {
	if !s.Is(0, words...) {
		return false
	}
	*s = s.From(len(words))
	return true
}
