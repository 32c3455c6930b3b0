// Package sequences is the part of the catalog with the generators of integers, and their arithmetic. Package namespace
// has their names, and package catalog makes them follow their tables. See docs/internals/catalog.md#sequences.
//
// A change of a [Store] returns a new one. The methods that change a [Sequence] are for the copy from [Store.With].
//
// # Invariants
//
//   - A stored sequence passes [Sequence.Check], so its counter is within its limits.
//   - A counter that moves backwards leaves a [Sequence.Peak], because old table versions have the values up to it.
//   - Taking any number of values takes constant time, and never overflows.
package sequences
