// Package rights decides what a caller may do with a table, from roles, grants, row policies and masks:
//
//	who := state.Subject("ana-laptop", "ana")
//	a := state.Access(who, "shop.orders", table.Rules)
//	if a.Has(wire.Select) { query.Restriction = a.Restriction(table.Schema, now) }
//
// All functions are pure, and all values are immutable and safe for concurrent use. The semantics follow PostgreSQL 17,
// sections 5.8 and 5.9 of its manual. See docs/internals/security.md.
//
// # Invariants
//
//   - A published [State] or wire.Rules never changes. Changes are made on a copy, which is discarded after an error.
//   - Stored rules name columns by field id, so they follow a renamed column.
//   - Owners and administrators bypass row policies and masks. For others, row-level security without a permissive
//     policy hides all rows.
//   - The error for a table on which the caller has no privilege does not show whether the table exists.
//
// # Files to read first
//
//	rights.go  State, and Subject: a caller with its roles
//	access.go  Access: what a subject may do with one table
//	rules.go   Editor: changes grants, policies and tags
//	roles.go   creates, alters and drops roles
package rights
