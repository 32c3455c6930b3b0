// Package scan answers a query over one snapshot of one table. New binds the query and prunes segments, Plan.Run reads
// the remaining segments block by block in parallel, and Plan.RunExchange does the same with several nodes. For
//
//	SELECT country, sum(qty) FROM t WHERE day > DATE '2025-01-01' GROUP BY country
//
// it skips the segments and blocks that end before that day, filters and groups each other block, and merges the
// groups.
//
// The package decides what to read, reads it, and passes each block to the steps of the query: packages filter,
// aggregate and sorting. Package exchange connects the nodes, and a new SQL function goes into package eval. It neither
// locates segments (see Opener) nor parses SQL.
//
// The design is described in docs/internals/scans.md.
//
// # Invariants
//
//   - Rows are in table order: by segment, then by row. ORDER BY keeps this order among equal keys.
//   - Groups have no order, and the last digits of float aggregates may vary. Such a result is never resumed.
//   - Pruning only saves work, and never changes a result.
//   - A distributed result is complete or an error. Failover neither repeats nor omits a row.
//   - Memory that outlives a block is reserved before it is allocated, and nothing in a block's result points into a
//     worker's pooled memory.
//
// # Files to read first
//
//	plan.go               New and Plan
//	compile.go            names and types; the columns that each step needs
//	prune_tree.go         prunes segments by partitions and zone maps in the catalog
//	blocks.go             prunes blocks by zone maps and indexes; reads columns
//	paths.go              reads fields, subscripts and JSON paths as columns
//	disks.go              opens segments and reads their pages ahead of the workers
//	filter.go             applyFilter keeps the rows of a block that pass
//	block_result.go       computes the output rows of a block; block_groups.go groups them
//	run.go                an execution: merges the block results in table order
//	topn.go               ORDER BY with a small LIMIT, which reads blocks twice
//	rank.go               scores of bm25, as computed columns of a top-N
//	nearest.go            approximate vector search, as a filter of a top-N
//	take.go               rows by number, for training readers
//	slices.go, quota      memory and time limits, per block and across queries
//	large_values.go       the memory of blocks with large strings, lists and BLOBs
//	distributed.go        the coordinator of a scan on several nodes; fragment.go has the share of each node
package scan
