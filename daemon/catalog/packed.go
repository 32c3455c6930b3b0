package catalog

import (
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// MaxEntryBytes limits Command.EntryBytes. Every node applies a command in one step, and nothing else commits
// meanwhile.
const MaxEntryBytes = maxWholeBytes

// EntryBytes returns the memory of the segment entries that a command commits.
func (c Command) EntryBytes() (bytes int64) {
	for _, commit := range c.commits() {
		for i := range commit.Segments {
			bytes += commit.Segments[i].MemoryBytes()
		}
	}
	return bytes
}

// commits returns a command's change if it commits segments, or the changes of its transaction that do.
func (c Command) commits() (all []*CommitSegments) {
	switch change := c.Change.(type) {
	case *CommitSegments:
		return []*CommitSegments{change}
	case *Transaction:
		for _, nested := range change.Changes {
			all = append(all, nested.commits()...)
		}
	}
	return all
}

// pack encodes a command without its segment entries, and appends those in the encoding of manifests. That has a
// quarter of the size of their JSON, and spares every node the parsing while other commits wait.
func (c Command) pack() ([]byte, error) {
	rest, err := c.withoutSegments().encode(maxWholeBytes)
	if err != nil {
		return nil, err
	}
	return SealCommand(manifest.Encode(func(codec *manifest.Codec) {
		codec.Bytes(&rest)
		c.codeSegments(codec)
	})), nil
}

// unpackCommand decodes a result of Command.pack. The command shares memory with b.
func unpackCommand(b []byte) (c Command, _ error) {
	body, err := unsealCommand(b, 2*maxWholeBytes)
	if err != nil {
		return c, err
	}
	malformed := manifest.Decode(body, func(codec *manifest.Codec) {
		var rest []byte
		codec.Bytes(&rest)
		c, err = decodeCommand(rest, maxWholeBytes)
		c.codeSegments(codec)
	})
	return c, errors.Join(err, malformed)
}

func (c Command) codeSegments(codec *manifest.Codec) {
	for _, commit := range c.commits() {
		for i := range manifest.Slice(codec, &commit.Segments) {
			commit.Segments[i].Code(codec)
		}
	}
}

// withoutSegments returns a copy of a command whose commits have no segment entries.
func (c Command) withoutSegments() Command {
	switch change := c.Change.(type) {
	case *CommitSegments:
		rest := *change
		rest.Segments = nil
		c.Change = &rest
	case *Transaction:
		rest := *change
		rest.Changes = nil
		for _, nested := range change.Changes {
			rest.Changes = append(rest.Changes, nested.withoutSegments())
		}
		c.Change = &rest
	}
	return c
}
