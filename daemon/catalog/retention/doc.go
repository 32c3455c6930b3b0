// Package retention decides which old versions of a table stay, and which times they answer. It changes nothing:
// package catalog applies a [Selection].
//
// Retention keeps these old versions of a table, whatever space they take:
//
//   - the version before each of the last RetainVersions statements that removed or changed rows, for RetainFor;
//   - the table at each full hour, for RetainFor, and at each full minute, for 6 hours. These instants are the same in
//     all tables;
//   - versions that queries read, or may have begun to read;
//   - versions that a reader's position or a lease retains, and named versions;
//   - the snapshots of Iceberg engines, for RetainFor; see iceberg.go;
//   - the newest RetainVersions versions, if the option was set.
//
// Other recent versions stay as far as a space budget allows. They are expensive because they keep the inputs of
// merges: a row that is appended alone takes 4 KiB in its first segment, and after merges a few bytes. See
// docs/internals/catalog.md. Tombstones outlast their versions; see tombstones.go.
//
// # Invariants
//
//   - The newest version always stays.
//   - A version stays only with the rest of its transaction, and an undone version only with its rollback.
//   - A time is answered with exactly its rows, or not at all; see timeline.go.
package retention
