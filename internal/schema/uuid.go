package schema

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// UUID is the type of UUIDs: 16 bytes that are written as text. It is Arrow's
// extension type arrow.uuid. The type of that name in the package
// arrow/extensions is equal to it, but would add 2.6 MB to every program that
// uses the client.
var UUID = &UUIDType{arrow.ExtensionBase{Storage: &arrow.FixedSizeBinaryType{ByteWidth: uuidBytes}}}

const (
	uuidName  = "arrow.uuid"
	uuidBytes = 16
)

// UUIDType is the Go type of UUID. Its methods implement arrow.ExtensionType
// and arrow.FixedWidthDataType.
type UUIDType struct{ arrow.ExtensionBase }

// ExtensionName returns the name of the type in Arrow files and streams.
func (*UUIDType) ExtensionName() string { return uuidName }

// ExtensionEquals reports whether other is also a UUID type.
func (*UUIDType) ExtensionEquals(other arrow.ExtensionType) bool { return IsUUID(other) }

// ArrayType returns the type of arrays of UUIDs.
func (*UUIDType) ArrayType() reflect.Type { return reflect.TypeFor[UUIDArray]() }

// Serialize returns an empty string, because the type has no parameters.
func (*UUIDType) Serialize() string { return "" }

// Deserialize returns the type if storage is 16 bytes.
func (*UUIDType) Deserialize(storage arrow.DataType, _ string) (arrow.ExtensionType, error) {
	if !arrow.TypeEqual(storage, UUID.Storage) {
		return nil, fmt.Errorf("a UUID must be stored as %d bytes, not as %s", uuidBytes, storage)
	}
	return UUID, nil
}

// String returns the name of the type.
func (*UUIDType) String() string { return "uuid" }

// BitWidth returns the size of a UUID in bits.
func (*UUIDType) BitWidth() int { return 8 * uuidBytes }

// Bytes returns the size of a UUID in bytes.
func (*UUIDType) Bytes() int { return uuidBytes }

// UUIDArray is an array of UUIDs.
type UUIDArray struct{ array.ExtensionArrayBase }

// Value returns the UUID of row i; undefined for a null.
func (a *UUIDArray) Value(i int) [16]byte {
	return [uuidBytes]byte(a.Storage().(*array.FixedSizeBinary).Value(i))
}

// ValueStr returns the text of row i.
func (a *UUIDArray) ValueStr(i int) string {
	if a.IsNull(i) {
		return array.NullValueStr
	}
	id := a.Value(i)
	return string(AppendUUID(nil, id[:]))
}

// String formats all rows.
func (a *UUIDArray) String() string {
	texts := make([]string, a.Len())
	for i := range texts {
		texts[i] = a.ValueStr(i)
		if a.IsValid(i) {
			texts[i] = strconv.Quote(texts[i])
		}
	}
	return "[" + strings.Join(texts, " ") + "]"
}

// GetOneForMarshal returns the JSON value of row i: its text, or nil.
func (a *UUIDArray) GetOneForMarshal(i int) any {
	if a.IsNull(i) {
		return nil
	}
	return a.ValueStr(i)
}

// IsUUID reports whether t is a UUID type, defined by this or another package.
func IsUUID(t arrow.DataType) bool {
	e, ok := t.(arrow.ExtensionType)
	return ok && e.ExtensionName() == uuidName
}

// AppendUUID appends the text of the UUID with those 16 bytes, such as
// a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11.
func AppendUUID(dst, id []byte) []byte {
	dst = hex.AppendEncode(dst, id[:4])
	for _, group := range [][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		dst = hex.AppendEncode(append(dst, '-'), group)
	}
	return dst
}
