// Package mysql is the cdc.Source for MySQL 8.0 and later. It reads the binary log as a replica does, and creates
// nothing in the source. Positions are sets of GTIDs. Cells are MySQL's text in UTF-8 and UTC; binary values are
// hexadecimal.
//
// The design is described in docs/internals/streams.md#replication.
//
// # Invariants
//
//   - A position does not depend on the server, so a replica with the same transactions can take the source's place.
//   - A snapshot lies between two known positions. Only tables without a key need an exact one, so only their writers
//     are blocked for a moment.
//   - The source purges its log by age, whatever was confirmed. Missing transactions are an error.
//
// # Files to read first
//
//   - mysql.go: the source, and the classification of its errors.
//   - snapshot.go: the initial copy.
//   - stream.go and log.go: the events of the binary log, and their conversion to cdc events.
package mysql
