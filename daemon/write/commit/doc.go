// Package commit makes durable files visible, the second step of every write.
//
// The design is described in docs/internals/writes.md.
package commit
