package syntax

import (
	"cmp"
	"fmt"
)

// Control is a transaction control statement, for a client without settings. See TransactionCommand.
type Control struct {
	Action    Action
	Savepoint string // for Savepoint, RollbackTo and Release
	ReadOnly  bool   // for Begin
	Isolation string // for Begin, in lower case; "": the default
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
	if actions[s.word(0)] == 0 {
		return nil, nil
	}
	parsed, err := ParseCommand(s)
	if err != nil {
		return nil, err
	}
	c := parsed.(*TransactionCommand)
	if c.Chain {
		return nil, fmt.Errorf("%s does not support AND CHAIN", c.Tag)
	}

	modes := map[string]string{}
	for _, m := range c.Modes {
		modes[m.Setting] = m.Value
	}
	isReadOnly := modes["transaction_read_only"] == "on"
	level := modes["transaction_isolation"]
	return &Control{Action: c.Action, Savepoint: c.Savepoint, ReadOnly: isReadOnly, Isolation: level}, nil
}

// transactionTags has the command tags that differ from the first word.
var transactionTags = map[string]string{"START": "START TRANSACTION", "END": "COMMIT", "ABORT": "ROLLBACK"}

func (p *commandParser) transaction() Command {
	c := &TransactionCommand{Action: actions[p.name], Tag: cmp.Or(transactionTags[p.name], p.name)}
	p.name = c.Tag
	if c.Action != Savepoint && c.Action != Release {
		p.acceptAny("WORK", "TRANSACTION")
	}
	if c.Action == Rollback && p.accept("TO") {
		c.Action = RollbackTo
	}

	switch c.Action {
	case Begin:
		c.Modes = p.transactionModes("transaction_")
	case Commit, Rollback:
		c.Chain = !p.accept("AND", "NO", "CHAIN") && p.accept("AND", "CHAIN")
	default:
		c.Savepoint = p.savepointName()
	}
	return c
}

// savepointName parses [SAVEPOINT] name.
func (p *commandParser) savepointName() string {
	if p.left() > 1 {
		p.accept("SAVEPOINT")
	}
	if p.left() != 1 || !p.isLabel(0) {
		p.malformed(p.name+" needs the name of a savepoint", "")
	}
	return p.objectName()
}

// transactionModes parses a list of modes, in which commas are optional. prefix starts the names of their settings.
func (p *commandParser) transactionModes(prefix string) (modes []TransactionMode) {
	for !p.ended() {
		name, value := p.transactionMode()
		modes = append(modes, TransactionMode{Setting: prefix + name, Value: value})
		p.accept(",")
	}
	return modes
}

func (p *commandParser) transactionMode() (name, value string) {
	switch {
	case p.accept("ISOLATION", "LEVEL", "SERIALIZABLE"):
		return "isolation", "serializable"
	case p.accept("ISOLATION", "LEVEL", "REPEATABLE", "READ"):
		return "isolation", "repeatable read"
	case p.accept("ISOLATION", "LEVEL", "READ", "COMMITTED"):
		return "isolation", "read committed"
	case p.accept("ISOLATION", "LEVEL", "READ", "UNCOMMITTED"):
		return "isolation", "read uncommitted"
	case p.accept("READ", "ONLY"):
		return "read_only", "on"
	case p.accept("READ", "WRITE"):
		return "read_only", "off"
	case p.accept("DEFERRABLE"):
		return "deferrable", "on"
	case p.accept("NOT", "DEFERRABLE"):
		return "deferrable", "off"
	}
	p.unexpected()
	return "", ""
}
