package postgres

import (
	"context"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// controlTransaction plans a transaction control statement.
func (s *session) controlTransaction(c *syntax.TransactionCommand) job {
	switch c.Action {
	case syntax.Begin:
		return s.begin(c)
	case syntax.Savepoint:
		return savepointCommand(c, s.save)
	case syntax.Release:
		return savepointCommand(c, s.release)
	case syntax.RollbackTo:
		return savepointCommand(c, s.rollbackTo)
	}
	return s.end(c.Tag, c.Chain)
}

// begin plans BEGIN and START TRANSACTION. Earlier statements of the implicit transaction become part of the block.
func (s *session) begin(c *syntax.TransactionCommand) job {
	return command(c.Tag, func() error {
		if s.tx.status != idle {
			s.warn(activeTransaction, "there is already a transaction in progress")
		}
		s.tx.begin()
		return s.changeModes(c.Modes, true)
	})
}

// setModes plans SET TRANSACTION and SET SESSION CHARACTERISTICS.
func (s *session) setModes(c *syntax.SetTransactionCommand) job {
	return command("SET", func() error {
		if c.Local {
			s.warnOutside("SET TRANSACTION")
		}
		return s.changeModes(c.Modes, c.Local)
	})
}

func (s *session) changeModes(modes []syntax.TransactionMode, local bool) error {
	for _, m := range modes {
		if err := s.changeSetting(m.Setting, m.Value, local); err != nil {
			return err
		}
	}
	return nil
}

// warnOutside warns that a command has no lasting effect, because it is its transaction's only statement.
func (s *session) warnOutside(command string) {
	if s.tx.status == idle && !s.tx.continues {
		s.warn(noActiveTransaction, command+" can only be used in transaction blocks")
	}
}

// end plans COMMIT and ROLLBACK, which tag names.
func (s *session) end(tag string, chain bool) job {
	return job{always: true, do: func(ctx context.Context) (string, error) {
		switch {
		case s.tx.status == idle && chain:
			return "", errorf(noActiveTransaction, "%s AND CHAIN can only be used in transaction blocks", tag)
		case s.tx.status == idle:
			s.warn(noActiveTransaction, "there is no transaction in progress")
		}

		ended := s.settings
		tag := tag
		if tag == "ROLLBACK" || s.tx.status == failed {
			tag = "ROLLBACK"
			s.rollback()
		} else if err := s.commit(ctx); err != nil {
			return "", err
		}

		if chain {
			s.tx.begin()
			for _, name := range characteristics {
				s.settings.store(name, ended.get(name), true)
			}
		}
		return tag, nil
	}}
}

// savepointCommand plans SAVEPOINT, RELEASE or ROLLBACK TO.
func savepointCommand(c *syntax.TransactionCommand, do func(ctx context.Context, name string) error) job {
	return job{
		outside: true,
		always:  c.Action == syntax.RollbackTo,
		do:      func(ctx context.Context) (string, error) { return c.Tag, do(ctx, c.Savepoint) },
	}
}
