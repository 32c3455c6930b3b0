package iceberg

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// The gap snapshot stands for all states of a table that are not listed. A scan of it must fail, but maintenance jobs
// read the manifests of every snapshot. So its manifests exist, and its files do not. It has a delete file, so that no
// engine counts its rows from the manifests, and neither partitions nor bounds, so that no filter skips it.

// gapSpecID is the id of the gap's partition spec in a partitioned table.
const gapSpecID = 1_000_000

var gapEntry = wire.Entry{Added: 1, Since: 1, Rows: 2, Deleted: 1}

// gapFiles has the names of the gap's files by Kind. Engines show them in their errors.
var gapFiles = []string{
	"data/part-00000000-00000000-0-this-state-of-the-table-is-not-retained.parquet",
	"data/deletes-00000000-00000000-0-this-state-of-the-table-is-not-retained.parquet",
}

// gapSchema returns the schema of the gap's files.
func (t *Table) gapSchema() *Schema {
	s := *t.schemas[0]
	if len(s.spec.fields) > 0 {
		s.spec = &partitionSpec{id: gapSpecID}
	}
	return &s
}

// withGapSpec adds the gap's spec to those of the table.
func (t *Table) withGapSpec(specs []icebergfile.Spec) []icebergfile.Spec {
	if s := t.gapSchema(); s.spec.id == gapSpecID {
		return append(specs, icebergfile.Spec{ID: gapSpecID, Fields: s.specFields()})
	}
	return specs
}

// gapManifest returns the manifest of the gap's data file or of its position deletes.
func (t *Table) gapManifest(kind Kind) Manifest {
	s := t.gapSchema()
	f := File{Kind: min(kind, PositionDeletes), Entry: gapEntry, Schema: s}
	g := group{kind: f.Kind, format: s.Format, schema: s.ID, status: added, list: List{kind: gapList}}
	return Manifest{g.with(f), []File{f}}
}

// IsGap reports whether the manifest's one file does not exist. Its Details are GapDetails.
func (m ManifestRef) IsGap() bool { return m.list.kind == gapList }

// GapDetails returns the details for a manifest of the gap. Engines would skip an empty file.
func GapDetails() []Details { return []Details{{Size: 1 << 10}} }
