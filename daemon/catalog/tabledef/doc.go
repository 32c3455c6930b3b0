// Package tabledef has a table's definition and provenance as Raft snapshots and backups store them. Package tablerules
// has the rules for its parts.
//
// # Invariants
//
//   - The JSON of these types is part of the disk and vault formats.
//   - A decoded definition may be damaged or forged. Call [TableDefinition.Check] or [TableDefinition.CheckRestorable]
//     before you follow its ids.
package tabledef
