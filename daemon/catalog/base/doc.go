// Package base has the identifiers and the small helpers that all parts of the catalog share. It has no state, and
// imports no other package of the catalog.
//
// # Invariants
//
//   - A [TableID], a [SegmentID] and an [Epoch] are never used twice.
//   - The helpers for slices never change their arguments, because states share them.
//   - Apply uses the checks of texts and names, so a change of their results needs a new protocol.
package base
