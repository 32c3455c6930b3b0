package catalog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// MaxCommandBytes is the limit for an encoded command. A Raft entry is copied and synced as a
// whole, and delays all other commits meanwhile.
const MaxCommandBytes = 8 << 20

// An encoded command is a byte with the format version, the xxh3-64 of the rest (little-endian), and the
// JSON of the command.
const commandHeadSize = 9

// Encode returns the command's Raft log entry. If it is too large, the error is fault.LimitExceeded; then split it with
// Command.Parts.
func (c Command) Encode() ([]byte, error) { return c.encode(MaxCommandBytes) }

func (c Command) encode(limit int) ([]byte, error) {
	if err := c.checkTypes(); err != nil {
		return nil, err
	}
	body, err := c.MarshalJSON()
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the command cannot be encoded: %w", err)
	}
	if len(body)+commandHeadSize > limit {
		return nil, fault.Errorf(fault.LimitExceeded, "the catalog command has %d bytes; the limit is %d",
			len(body), limit).
			WithHint("commit fewer segments or columns at a time")
	}
	return SealCommand(body), nil
}

// SealCommand adds the version byte and the checksum to the JSON of a command. Tests use it to
// build entries that Encode would reject.
func SealCommand(body []byte) []byte {
	head := binary.LittleEndian.AppendUint64([]byte{byte(compat.CatalogCommand.Version)}, xxh3.Hash(body))
	return append(head, body...)
}

// checkTypes rejects column types without a text form, which JSON cannot carry.
func (c Command) checkTypes() error {
	if ddl, ok := c.Change.(interface{ newFields() []schema.Field }); ok {
		for _, f := range ddl.newFields() {
			if err := tablerules.CheckType(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// storedCommand is the JSON form of a command: {"kind":"drop_table","time":…,"change":{"name":"t"}}. The kind comes
// first, so that a large change is decoded in one pass.
type storedCommand struct {
	Kind string `json:"kind"`
	commandFields
}

type commandFields Command // without the JSON methods

// MarshalJSON implements json.Marshaler.
func (c Command) MarshalJSON() ([]byte, error) {
	if c.Change == nil || changeTypes[c.Change.kind().name] == nil {
		return nil, fmt.Errorf("%T is not a registered change", c.Change)
	}
	return json.Marshal(storedCommand{c.Change.kind().name, commandFields(c)})
}

// UnmarshalJSON implements json.Unmarshaler. An unknown kind or field is an error.
func (c *Command) UnmarshalJSON(b []byte) error {
	rest, ok := bytes.CutPrefix(b, []byte(`{"kind":"`))
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	typ := changeTypes[string(name)]
	if !ok || typ == nil {
		return fmt.Errorf("unknown kind of command: %.40q", b)
	}

	var stored storedCommand
	stored.Change = reflect.New(typ).Interface().(Change)
	if err := strictJSON(b, &stored); err != nil {
		return err
	}
	if stored.Change == nil || stored.Kind != string(name) {
		return fmt.Errorf("command %s has no change or a second kind", name)
	}
	*c = Command(stored.commandFields)
	return nil
}

// DecodeCommand decodes a catalog command from a Raft log entry. A field that this build does not know is an error,
// because ignoring it would make the states of the nodes differ.
func DecodeCommand(b []byte) (Command, error) { return decodeCommand(b, MaxCommandBytes) }

func decodeCommand(b []byte, limit int) (c Command, _ error) {
	body, err := unsealCommand(b, limit)
	if err != nil {
		return c, err
	}
	if err := c.UnmarshalJSON(body); err != nil {
		return c, fmt.Errorf("catalog command: %w", err)
	}
	return c, nil
}

// unsealCommand verifies a result of SealCommand, and returns its body.
func unsealCommand(b []byte, limit int) ([]byte, error) {
	if len(b) < commandHeadSize || len(b) > limit {
		return nil, fmt.Errorf("catalog command: %d bytes; want %d to %d", len(b), commandHeadSize, limit)
	}
	if v := int(b[0]); v != compat.CatalogCommand.Version {
		return nil, cmp.Or(compat.CatalogCommand.Check(v), fmt.Errorf("catalog command: invalid version %d", v))
	}
	body := b[commandHeadSize:]
	if binary.LittleEndian.Uint64(b[1:]) != xxh3.Hash(body) {
		return nil, fmt.Errorf("catalog command: the checksum does not match")
	}
	return body, nil
}

// strictJSON decodes exactly one JSON value without unknown fields.
func strictJSON(b []byte, v any) error { return manifest.StrictJSON(b, v) }
