// Package iceberg presents a Tarn table as an Apache Iceberg table. It is a pure function from a ledger (the table's
// retained versions and their segments) to metadata files, which are identical on every node.
//
//	t, err := iceberg.New(bucket, ledger)
//	_, text, err := t.Metadata(version, false)     // names a manifest list for each version
//	l, err := t.ListAt(version)
//	manifests, err := t.Manifests(l)               // the entries of that list
//	body, summary, err := t.Manifest(m, files)     // one of them, after t.Expand
//	list, err := t.ManifestList(l, manifests, summaries)
//
// A transaction is a snapshot, a segment is a data file, and its deleted rows are a delete file. Nothing is stored:
// each file can be regenerated from its name (see name.go).
//
// In the other direction, Table.Change translates the commit of an engine into a change of the Tarn table (see
// commit.go).
//
// Source: the Iceberg Table Spec, versions 1 to 3.
//
// The design is described in docs/internals/gateway.md#iceberg-metadata.
//
// # Invariants
//
//   - The output depends on no clock, random marker or map order.
//   - Deleting rows or altering the table does not rename a data file, so engines can cache it.
//   - A manifest whose files have partly expired is an error, never a manifest with fewer rows.
//
// # Files to read first
//
//   - table.go and name.go: a table, and the names of its files.
//   - metadata.go, divide.go and manifest.go: the metadata file, and the manifests of a version.
//   - history.go: the snapshots, their parents, and what stands for the versions that are gone.
//   - commit.go: the translation of an engine's commit.
package iceberg
