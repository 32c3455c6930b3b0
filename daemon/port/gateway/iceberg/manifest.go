package iceberg

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// boundedColumns is the number of columns for which manifests have counts and bounds. Iceberg's own default is 100.
const boundedColumns = 256

// Details holds a file's size and column statistics, which its manifest entry needs.
type Details struct {
	Segment wire.Stored // with the schema of the file
	Size    int64       // of the file
	Vector  int64       // size of the deletion vector in it
}

// Summary holds a manifest's size and partition bounds, which its manifest list entry needs.
type Summary struct {
	length     int
	partitions []valueRange // of each partition field
}

// valueRange holds a partition field's bounds as zone map keys, which are nil if all values are null.
type valueRange struct {
	null      bool
	low, high []byte
}

func (r *valueRange) add(key []byte) {
	if key == nil {
		r.null = true
		return
	}
	if r.low == nil || bytes.Compare(key, r.low) < 0 {
		r.low = key
	}
	if r.high == nil || bytes.Compare(key, r.high) > 0 {
		r.high = key
	}
}

// Manifest encodes a manifest, given the details of each of its files. It fails with fault.Unsupported if Iceberg's
// type cannot represent a partition value.
func (t *Table) Manifest(m Manifest, details []Details) ([]byte, Summary, error) {
	s := m.Files[0].Schema
	sum := Summary{partitions: make([]valueRange, len(s.spec.fields))}
	entries := items{n: int64(len(m.Files))}
	for i, f := range m.Files {
		var partition avro
		for j, p := range s.spec.fields {
			key, err := p.key(s, details[i].Segment.Partition[p.position])
			if err != nil {
				return nil, sum, fault.Errorf(fault.Unsupported, "table %q: %w", t.Name, err)
			}
			sum.partitions[j].add(key)
			if partition.present(key != nil) {
				partition.value(p.resultType(s), key)
			}
		}
		t.writeEntry(&entries.avro, m.group, f, details[i], partition)
	}

	file := container(t.entrySchema(s, m.format), map[string]string{
		"schema":            jsonText(s.json()),
		"schema-id":         fmt.Sprint(icebergID(s.ID)),
		"partition-spec":    jsonText(s.specFields()),
		"partition-spec-id": fmt.Sprint(s.spec.id),
		"format-version":    fmt.Sprint(m.format),
		"content":           []string{"data", "deletes"}[m.kind.content()],
	}, entries)
	sum.length = len(file)
	return file, sum, nil
}

// content returns Iceberg's content type code: 0 for data, 1 for position deletes.
func (k Kind) content() int64 { return int64(min(k, 1)) }

func (f File) records() int64 {
	if f.OmitsDeleted {
		return f.Entry.Rows - f.Entry.Deleted
	}
	if f.Kind == Data {
		return f.Entry.Rows
	}
	return f.Entry.Deleted
}

// entrySnapshot returns the id for a file's manifest entry: the snapshot that added or deleted the file. A data file
// rendered with a newer schema than its segment's gets the nonexistent id 0, so that ClickHouse takes the schema from
// the manifest instead of the snapshot.
//
// An older file has the version number even if an engine has given that version another id, or the version is inside a
// transaction. Both facts expire, and must not change the manifest.
func (t *Table) entrySnapshot(g group, f File) int64 {
	switch {
	case g.status != existing:
		return t.idOf(g.list)
	case int64(f.Schema.ID) != f.Entry.Schema:
		return 0
	}
	return f.sequence()
}

func (t *Table) entrySchema(s *Schema, format int) object {
	var partition []object
	var names []string
	for i, name := range s.partitionNames() {
		name = avroName(name)
		for slices.Contains(names, name) {
			name += "_"
		}
		names = append(names, name)
		p := s.spec.fields[i]
		partition = append(partition, optional(p.id, name, avroType(p.resultType(s), p.id)))
	}

	file := []object{
		required(134, "content", "int"), required(100, "file_path", "string"), required(101, "file_format", "string"),
		required(102, "partition", record("r102", partition...)), required(103, "record_count", "long"),
		required(104, "file_size_in_bytes", "long"),
		optional(108, "column_sizes", byField(117, "long")), optional(109, "value_counts", byField(119, "long")),
		optional(110, "null_value_counts", byField(121, "long")),
		optional(137, "nan_value_counts", byField(138, "long")),
		optional(125, "lower_bounds", byField(126, "bytes")), optional(128, "upper_bounds", byField(129, "bytes")),
		optional(131, "key_metadata", "bytes"), optional(132, "split_offsets", arrayOf(133, "long")),
		optional(135, "equality_ids", arrayOf(136, "int")), optional(140, "sort_order_id", "int"),
		optional(143, "referenced_data_file", "string"),
	}
	if format == 3 {
		file = append(
			file,
			optional(142, "first_row_id", "long"),
			optional(144, "content_offset", "long"),
			optional(145, "content_size_in_bytes", "long"),
		)
	}
	return record("manifest_entry", required(0, "status", "int"), optional(1, "snapshot_id", "long"),
		optional(3, "sequence_number", "long"),
		optional(4, "file_sequence_number", "long"), required(2, "data_file", record("r2", file...)))
}

// writeEntry writes a file's manifest entry as an Avro record; see entrySchema.
func (t *Table) writeEntry(a *avro, g group, f File, d Details, partition avro) {
	a.long(int64(g.status))
	a.someLong(t.entrySnapshot(g, f))
	a.someLong(f.sequence())
	a.someLong(f.sequence())

	a.long(f.Kind.content())
	a.text(t.Location() + "/" + t.FileName(f))
	a.text([]string{"PARQUET", "PARQUET", "PUFFIN"}[f.Kind])
	*a = append(*a, partition...)
	a.long(f.records())
	a.long(d.Size)
	a.someArray(items{}) // column sizes; PyIceberg cannot inspect null
	m := t.metricsOf(f, d)
	for _, byField := range []items{m.values, m.nulls, m.nans, m.lower, m.upper} {
		a.someArray(byField)
	}
	a.nulls(4)
	if a.present(f.Kind != Data) {
		a.text(t.DataURL(f))
	}

	switch {
	case f.Kind == DeletionVector:
		a.nulls(1)
		a.someLong(vectorOffset)
		a.someLong(d.Vector)
	case g.format == 3:
		a.nulls(3)
	}
}

// metrics are a file's per-column counts and bounds.
type metrics struct{ values, nulls, nans, lower, upper items }

func (t *Table) metricsOf(f File, d Details) (m metrics) {
	if f.Kind == PositionDeletes { // older engines find the data file by these bounds
		m.lower.add(icebergfile.PathField).text(t.DataURL(f))
		m.upper.add(icebergfile.PathField).text(t.DataURL(f))
	}
	if f.Kind != Data || f.OmitsDeleted { // zone maps include deleted rows
		return m
	}

	for i, z := range d.Segment.Zones[:min(len(d.Segment.Zones), boundedColumns)] {
		c := f.Schema.columns[i]
		if !z.Known || isNested(c.typ) {
			continue
		}
		m.values.add(c.id).long(f.Entry.Rows)
		m.nulls.add(c.id).long(z.Nulls)
		lower, upper := bounds(f.Schema.Stored.Fields[i].Type, z)
		if lower == nil || upper == nil {
			continue
		}
		m.lower.add(c.id).text(string(lower))
		m.upper.add(c.id).text(string(upper))
		if arrow.IsFloating(c.typ.ID()) {
			m.nans.add(c.id).long(0)
		}
	}
	return m
}

// ManifestList encodes a manifest list, given its manifests and their summaries.
func (t *Table) ManifestList(l List, manifests []ManifestRef, summaries []Summary) ([]byte, error) {
	s, err := t.schemaOfList(l)
	if err != nil {
		return nil, err
	}
	list := items{n: int64(len(manifests))}
	rowID := int64(0)
	for i, m := range manifests {
		t.writeListed(&list.avro, s, m, summaries[i])
		if s.Format == 3 && list.present(m.kind == Data) { // without row ids, DuckDB's MERGE matches no row
			list.long(rowID)
			rowID += m.rows
		}
	}
	header := map[string]string{ // without the parent, which can change
		"snapshot-id":     fmt.Sprint(t.idOf(l)),
		"sequence-number": fmt.Sprint(l.Version),
		"format-version":  fmt.Sprint(s.Format),
	}
	return container(listSchema(s.Format), header, list), nil
}

func listSchema(format int) object {
	summary := record("r508", required(509, "contains_null", "boolean"), optional(518, "contains_nan", "boolean"),
		optional(510, "lower_bound", "bytes"), optional(511, "upper_bound", "bytes"))
	fields := []object{
		required(500, "manifest_path", "string"), required(501, "manifest_length", "long"),
		required(502, "partition_spec_id", "int"),
		required(517, "content", "int"), required(515, "sequence_number", "long"),
		required(516, "min_sequence_number", "long"),
		required(503, "added_snapshot_id", "long"),
		required(504, "added_files_count", "int"), required(505, "existing_files_count", "int"),
		required(506, "deleted_files_count", "int"),
		required(512, "added_rows_count", "long"), required(513, "existing_rows_count", "long"),
		required(514, "deleted_rows_count", "long"),
		optional(507, "partitions", arrayOf(508, summary)), optional(519, "key_metadata", "bytes"),
	}
	if format == 3 {
		fields = append(fields, optional(520, "first_row_id", "long"))
	}
	return record("manifest_file", fields...)
}

// writeListed writes a manifest's entry in the manifest list as an Avro record, without first_row_id; see listSchema.
func (t *Table) writeListed(a *avro, s *Schema, m ManifestRef, sum Summary) {
	if written := t.Schema(m.schema); written.spec != s.spec {
		s = written
	}
	if m.IsGap() {
		s = t.gapSchema()
	}
	made := cmp.Or(m.list.Version, m.newest+1) // the first version that may have the manifest

	// Spark's streams number all files in the manifests of a snapshot, and stop at the number of its added files.
	snapshot := missingSnapshot
	if m.status != existing {
		snapshot = t.idOf(m.list)
	}

	a.text(t.Location() + "/" + t.ManifestName(m))
	for _, n := range []int64{int64(sum.length), int64(s.spec.id), m.kind.content(), made, m.oldest, snapshot} {
		a.long(n)
	}
	for _, n := range []int64{m.files, m.rows} {
		counts := map[entryStatus]int64{m.status: n}
		a.long(counts[added])
		a.long(counts[existing])
		a.long(counts[deleted])
	}

	if slices.ContainsFunc(s.spec.fields, func(p partitionField) bool { return p.hasNoBounds(s) }) {
		a.nulls(2)
		return
	}
	ranges := items{n: int64(len(s.spec.fields))}
	for i, r := range sum.partitions {
		ranges.avro = append(ranges.avro, map[bool]byte{true: 1}[r.null])
		ranges.someLong(0) // no NaN
		for _, key := range [][]byte{r.low, r.high} {
			if ranges.present(key != nil) {
				ranges.text(string(single(s.spec.fields[i].resultType(s), key)))
			}
		}
	}
	a.someArray(ranges)
	a.nulls(1)
}
