package postgres

import (
	"slices"
	"strings"
)

// A transaction is read-only after BEGIN READ ONLY or SET TRANSACTION READ ONLY, or if default_transaction_read_only is
// on, which also counts for statements without a transaction. The access modes are those of syntax.Statement.AccessMode.

const (
	onlyReads  = "READ ONLY"
	alsoWrites = "READ WRITE"
)

// accessMode converts a read-only setting's value to READ ONLY or READ WRITE, or to "" if it is neither on nor off.
func accessMode(value string) string {
	value = strings.ToLower(value)
	switch {
	case slices.Contains([]string{"on", "true", "t", "yes", "y", "1"}, value):
		return onlyReads
	case slices.Contains([]string{"off", "false", "f", "no", "n", "0"}, value):
		return alsoWrites
	}
	return ""
}

// begin starts a transaction. An empty mode selects the session's default access mode.
func (s *session) begin(mode string) error {
	if s.tx.status == idle {
		readOnly := s.readOnly()
		s.tx.begin()
		s.tx.readOnly = readOnly
	}
	return s.setAccess(mode)
}

// setAccess sets the current transaction, if any, to READ ONLY or READ WRITE. "" changes nothing.
func (s *session) setAccess(mode string) error {
	if s.tx.status == idle || mode == "" {
		return nil
	}
	if mode == alsoWrites && s.tx.readOnly && s.tx.node != nil {
		return errorf(activeTransaction, "transaction read-write mode must be set before any query").WithHint("COMMIT, and BEGIN READ WRITE")
	}
	s.tx.readOnly = mode == onlyReads
	return nil
}

// setDefaultAccess sets the session's later transactions to READ ONLY or READ WRITE. "" changes nothing.
func (s *session) setDefaultAccess(mode string) error {
	if mode == "" {
		return nil
	}
	return s.settings.change("default_transaction_read_only", onOrOff(mode == onlyReads))
}

// readOnly reports whether statements may not change tables now.
func (s *session) readOnly() bool {
	if s.tx.status == idle {
		return accessMode(s.settings.get("default_transaction_read_only")) == onlyReads
	}
	return s.tx.readOnly
}

func onOrOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// shown returns the settings as SHOW displays them.
func (s *session) shown() map[string]string {
	all := s.settings.all()
	all["transaction_read_only"] = onOrOff(s.readOnly())
	return all
}
