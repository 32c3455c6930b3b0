package postgres

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// begin plans BEGIN and START TRANSACTION. Earlier statements of the implicit transaction become part of the block.
func (s *session) begin(st syntax.Statement) (job, error) {
	tag := "BEGIN"
	if st.Is(0, "start") {
		tag = "START TRANSACTION"
	}
	modes, err := parseModes(tag, afterNoise(st))
	return command(tag, func() error {
		if s.tx.status != idle {
			s.warn(activeTransaction, "there is already a transaction in progress")
		}
		s.tx.begin()
		return s.changeModes(modes, "", true)
	}), err
}

// afterNoise returns the tokens after a statement's first keyword and an optional WORK or TRANSACTION.
func afterNoise(st syntax.Statement) syntax.Statement {
	if st.Is(1, "work") || st.Is(1, "transaction") {
		return st.From(2)
	}
	return st.From(1)
}

// mode is a value of one of the characteristics.
type mode struct{ name, value string }

var transactionModes = map[string]mode{
	"isolation level serializable":     {"transaction_isolation", "serializable"},
	"isolation level repeatable read":  {"transaction_isolation", "repeatable read"},
	"isolation level read committed":   {"transaction_isolation", "read committed"},
	"isolation level read uncommitted": {"transaction_isolation", "read uncommitted"},
	"read only":                        {"transaction_read_only", "on"},
	"read write":                       {"transaction_read_only", "off"},
	"deferrable":                       {"transaction_deferrable", "on"},
	"not deferrable":                   {"transaction_deferrable", "off"},
}

// parseModes parses a list of transaction modes, in which commas are optional.
func parseModes(command string, list syntax.Statement) (parsed []mode, err error) {
	for len(list.Tokens) > 0 {
		before := len(parsed)
		for words, m := range transactionModes {
			if words := strings.Fields(words); list.Is(0, words...) {
				parsed = append(parsed, m)
				list = list.From(len(words))
			}
		}
		if len(parsed) == before {
			return nil, unexpected(command, list)
		}
		if list.IsSymbol(0, ",") {
			list = list.From(1)
		}
	}
	return parsed, nil
}

// setModes plans SET TRANSACTION and, with the prefix default_, SET SESSION CHARACTERISTICS.
func (s *session) setModes(list syntax.Statement, prefix string, local bool) (job, error) {
	modes, err := parseModes("SET TRANSACTION", list)
	return command("SET", func() error {
		if local {
			s.warnOutside("SET TRANSACTION")
		}
		return s.changeModes(modes, prefix, local)
	}), err
}

func (s *session) changeModes(modes []mode, prefix string, local bool) error {
	for _, m := range modes {
		if err := s.changeSetting(prefix+m.name, m.value, local); err != nil {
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
func (s *session) end(tag string, st syntax.Statement) (job, error) {
	rest := afterNoise(st)
	chain := len(rest.Tokens) == 2 && rest.Is(0, "and", "chain")
	switch {
	case tag == "ROLLBACK" && rest.Is(0, "to"):
		j, err := savepointCommand(tag, rest.From(1), s.rollbackTo)
		j.always = true
		return j, err
	case len(rest.Tokens) > 0 && !chain && (len(rest.Tokens) != 3 || !rest.Is(0, "and", "no", "chain")):
		return job{}, unexpected(tag, rest)
	}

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
	}}, nil
}

// savepointCommand plans a command whose remaining tokens are [SAVEPOINT] name.
func savepointCommand(tag string, rest syntax.Statement, do func(ctx context.Context, name string) error) (job, error) {
	if len(rest.Tokens) > 1 && rest.Is(0, "savepoint") {
		rest = rest.From(1)
	}
	if len(rest.Tokens) != 1 || rest.Tokens[0].Name() == "" {
		return job{}, errorf(syntaxError, "%s needs the name of a savepoint", tag)
	}
	return job{
		outside: true,
		do:      func(ctx context.Context) (string, error) { return tag, do(ctx, rest.Tokens[0].Name()) },
	}, nil
}
