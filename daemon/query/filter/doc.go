// Package filter evaluates WHERE for one block at a time, and keeps the rows that pass in a [Selection]. For
//
//	WHERE day > DATE '2025-01-01' AND country LIKE 'D%' AND price * qty > 100
//
// the first two conditions have one column each. They are tried on the stored column first (stored.go): a range by
// kernels on packed numbers, and LIKE once for each value of the dictionary. The third one is evaluated by its
// eval.Node, for the rows that are left. The caller reads the columns.
//
// # Invariants
//
//   - Only conditions that cannot fail are reordered. The others see the rows that all earlier ones have left.
//   - A selection only shrinks, and its rows keep their order.
//   - Masks and the arena are reused for the next block, so no result may point into them.
package filter
