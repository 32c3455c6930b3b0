// Package registry serves the schema registry with Confluent's REST API, and gives its schemas to the decoders of
// topics. The state is in package subjects. See docs/guides/schema-registry.md.
//
// The design is described in docs/internals/streams.md#the-schema-registry.
//
// # Invariants
//
//   - Schemas are parsed and checked here, never in a catalog command, whose result must be the same in every build.
//   - A registration names the revision that it has checked, and is tried again after a concurrent change.
//   - Schema ids are inside the records, so they are never reused, and decoders also find soft-deleted schemas.
//
// # Files to read first
//
//   - server.go and rights.go: the routes, and the privileges that they need.
//   - register.go: registration and compatibility.
//   - registry.go: the lookups of decoders.
package registry
