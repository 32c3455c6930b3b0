// Package dropbox is the writable directory of a mount. A file that a program
// writes to .ingest/TABLE/ is loaded into that table, once and in one commit.
//
//	.ingest/orders/may.csv             being written, waiting, or rejected
//	.ingest/orders/may.csv.done        the receipt of a loaded file
//	.ingest/orders/may.csv.rejected    the reasons why it was not loaded
//
// The files are kept in the spool, a local directory that outlives the mount.
// The name of a file is the idempotency key of its load, so every attempt can
// be repeated. docs/guides/drop-box.md has the rules for users.
//
// The drop box depends on FLUSH requests. No file of the same mount may answer
// one with ENOSYS, because the kernel then sends none for any file.
//
// # Invariants
//
//   - A file is durably marked as incomplete before it changes, and as complete only after its writers have closed it
//     and it was synced, or when the user retries it. Only complete files are loaded.
//   - The first attempt is recorded in the spool before any row is sent. The file can then be neither renamed nor
//     written until it has a receipt.
//   - A bad row rejects the whole file.
//   - Box.mu guards all folders, files and handles. It is not held during a request to the cluster.
//
// # Files to read first
//
//   - file.go has the states of a file, and spool.go their form on disk.
//   - handle.go decides when a file is complete.
//   - loader.go and load.go load it.
//
// See docs/internals/files.md for the design.
package dropbox
