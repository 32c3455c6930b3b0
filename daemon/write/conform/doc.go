// Package conform fits a client's batches to a table: it validates their buffers, converts their columns, fills in
// defaults, and verifies constraints. Group commits and loads both use it, so no protocol can bypass these rules.
//
// # Invariants
//
//   - A batch from a client passes [Validate] before any other function reads its values.
//   - The size of a batch in the table is computed, and reserved in a [Memory], before the batch is converted.
//   - No function changes its batch.
package conform
