package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
)

func init() { register(&CommandPart{}) }

// A command above MaxCommandBytes, such as a load into thousands of partitions, goes through the log in parts, so
// that other commits pass between them:
//
//	entry 17   part of x        {"kind":"commit_segments", …
//	entry 18   part of x        …
//	entry 19   last part of x   … }    now the command is applied

// CommandPart is one chunk of a command that is too large for a single Raft log entry.
type CommandPart struct {
	Of    string `json:"of"` // id of the whole command, unique forever
	Bytes []byte `json:"bytes"`
	Last  bool   `json:"last,omitempty"`

	// IsPacked is set in the last part if the whole command has the encoding of Command.pack.
	IsPacked bool `json:"is_packed,omitzero"`
}

func (c *CommandPart) kind() changeKind {
	if c.IsPacked {
		return changeKind{"command_part", container | onFollower}
	}
	if len(c.Bytes) == 0 { // it only spills, or discards the other parts
		return changeKind{"command_part", routine | onFollower}
	}
	return changeKind{"command_part", onFollower}
}

func (*CommandPart) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *CommandPart) apply(s *State) (Result, error) {
	all := collections.Edit(&s.parts)
	p, known := all.Get(c.Of)
	if !known {
		p.since = s.time
	}
	p.bytes = append(slices.Clip(p.bytes), c.Bytes)
	if !c.Last {
		all.Set(c.Of, p)
		return Result{}, nil
	}

	// From here on an error goes into the result, so that the parts are dropped even if the command is rejected.
	all.Delete(c.Of)
	whole, err := c.decodeWhole(slices.Concat(p.bytes...))
	if err != nil {
		return Result{Err: ErrPartsLost}, nil
	}
	next, r := s.execute(whole)
	*s = *next
	return r, nil
}

// ErrPartsLost rejects a last part whose command does not decode, because earlier parts were dropped or have expired.
var ErrPartsLost = fault.Errorf(fault.Conflict, "the parts of a large command have expired or are invalid").
	WithHint("try again")

func (c *CommandPart) decodeWhole(b []byte) (Command, error) {
	if c.IsPacked {
		return unpackCommand(b)
	}
	return decodeCommand(b, maxWholeBytes)
}

const (
	partBytes     = 4 << 20
	maxWholeBytes = 256 << 20
	keepParts     = time.Hour // then the proposer is assumed to have crashed
)

// Parts splits a command that is too large for one Raft log entry into chunks (CommandPart). Propose them in order,
// each after the previous result. The last result is the result of c.
func (c Command) Parts(of string, p protocols.Protocol) (all []Command, err error) {
	var whole []byte
	isPacked := p >= 2
	if isPacked {
		whole, err = c.pack()
	} else {
		whole, err = c.encode(maxWholeBytes)
	}
	if err != nil {
		return nil, err
	}

	var part *CommandPart
	for b := range slices.Chunk(whole, partBytes) {
		part = &CommandPart{Of: of, Bytes: b}
		all = append(all, Command{Change: part})
	}
	part.Last = true
	part.IsPacked = isPacked
	return all, nil
}

// partialCommand has the chunks applied so far of a command that is too large for one Raft log entry.
type partialCommand struct {
	since time.Time
	bytes [][]byte
}

// forgetParts drops the chunks of large commands that have been incomplete for an hour (keepParts), because their
// proposer has crashed.
func (s *State) forgetParts() {
	for _, id := range s.parts.Keys() {
		if p, _ := s.parts.Get(id); s.time.Sub(p.since) > keepParts {
			collections.Edit(&s.parts).Delete(id)
		}
	}
}

// dropParts drops the chunks of all incomplete commands, whose last parts are then rejected.
func (s *State) dropParts() { s.parts = collections.NewMap[string, partialCommand]() }
