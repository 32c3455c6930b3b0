// Package icebergfile reads the files that Iceberg engines write. The gateway reads the manifests of a commit with it,
// the node the data and delete files, and tarn ingest whole tables:
//
//	manifests, err := icebergfile.ReadList(list)
//	files, err := icebergfile.ReadManifest(body, manifests[0])
//	err = reader.ReadPositions(ctx, deletes, positions)
//	for batch, err := range reader.Rows(ctx, data, columns, positions.ByFile[data.URL]) {
//
// All input is untrusted. Source: the Iceberg Table Spec, versions 1 to 3, and the Puffin Spec.
//
// # Invariants
//
//   - Columns are matched by field id. Only a table's name mapping gives ids to a file without them.
//   - A file must have the size and the row count that its manifest states.
//   - The memory for decoding a manifest and for deleted positions is limited.
//
// # Files to read first
//
//   - manifest.go decodes manifest lists and manifests.
//   - rows.go reads data files, and positions.go their deleted rows.
//   - scan.go combines them to read a whole table, whose definition is in metadata.go.
//
// See docs/internals/gateway.md for the design.
package icebergfile
