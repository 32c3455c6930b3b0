// Package collections has copy-on-write collections. A change creates a new collection that shares memory with the
// original, so readers need no lock. Only one goroutine at a time may change collections with a common history.
//
// [Map] and [Window] are aliases of unnamed interfaces, because Go compiles all methods of a named generic type again
// in each package that can reach the type, even through unexported fields (docs/internals/build.md).
package collections

// Cloner is a collection with copy-on-write clones.
type Cloner interface {
	// Clone returns a copy of the same type, in constant time. The result is untyped because an alias cannot refer to
	// itself, so call Edit instead.
	Clone() any
}

// Edit replaces *c with a copy-on-write clone and returns it. The clone may be changed until readers can see it.
func Edit[C Cloner](c *C) C {
	*c = (*c).Clone().(C)
	return *c
}
