package schema

import (
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// RegisterTypes registers UUID and JSON with the Arrow library, so that streams yield them instead of bytes and
// strings. Call it before reading a stream. It skips names that are already registered. It is not an init function,
// because arrow/extensions panics in its own init if a name is taken.
func RegisterTypes() { registerTypes() }

var registerTypes = sync.OnceFunc(func() {
	for _, t := range []arrow.ExtensionType{UUID, JSON} {
		_ = arrow.RegisterExtensionType(t) // fails only if already registered
	}
})

// StorageType returns the type that defines the memory layout of t: the storage type of an extension type, or else t.
func StorageType(t arrow.DataType) arrow.DataType {
	if e, ok := t.(arrow.ExtensionType); ok {
		return e.StorageType()
	}
	return t
}

// Storage returns a with its StorageType, without copying. The result is valid as long as a.
func Storage(a arrow.Array) arrow.Array {
	if e, ok := a.(array.ExtensionArray); ok {
		return e.Storage()
	}
	return a
}

// HoldsExtension reports whether t is UUID or JSON, or contains one of them.
func HoldsExtension(t arrow.DataType) bool {
	return holds(t, func(t arrow.DataType) bool { return t.ID() == arrow.EXTENSION })
}

// holds reports whether is returns true for t or for a type within it.
func holds(t arrow.DataType, is func(arrow.DataType) bool) bool {
	nested, ok := t.(arrow.NestedType)
	return is(t) || (ok && slices.ContainsFunc(nested.Fields(), func(f arrow.Field) bool { return holds(f.Type, is) }))
}
