// Package tablerules validates and normalizes the parts of a table's definition: columns, options, partition and sort
// keys, constraints and storage policies. It also decides whether a stored condition follows a column's new type.
// It has no state: each function depends only on its arguments.
//
// # Invariants
//
//   - A function that resolves returns names as the schema spells them, so stored definitions compare exactly.
//   - Results are stored, and Apply depends on them. So a change of a result needs a new protocol.
//   - The slices of options are shared between states, so a function returns new ones.
package tablerules
