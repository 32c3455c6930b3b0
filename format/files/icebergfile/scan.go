package icebergfile

import (
	"context"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// snapshotScan reads one snapshot. It keeps all deletes in memory.
type snapshotScan struct {
	Reader
	columns       Columns
	data, deletes []wire.IcebergFile
	partitions    map[string]Columns // columns, with the values of each partition as defaults
	positions     Positions
	equality      map[string][]*equalityDeletes // maps a partition to its deletes; "" has the global deletes
}

// equalityDeletes has the deleted values of some columns, each with the highest sequence number of its delete files.
type equalityDeletes struct {
	ids       string
	positions []int // the positions of the columns in the table's schema
	sequences map[schema.RowHash]int64
}

// Table reads the manifests and delete files of a table's current snapshot, and returns its rows with the current
// schema.
func (r Reader) Table(ctx context.Context, m Metadata) (*source.Table, error) {
	if err := m.normalize(); err != nil {
		return nil, err
	}
	table, err := m.definition()
	if err != nil {
		return nil, err
	}
	s := &snapshotScan{Reader: r, partitions: map[string]Columns{}, equality: map[string][]*equalityDeletes{}}
	s.columns, err = m.columns()
	if err != nil {
		return nil, err
	}
	s.mapping, err = m.nameMapping()
	if err != nil {
		return nil, err
	}

	manifests, err := s.manifests(m)
	if err != nil {
		return nil, err
	}
	for _, manifest := range manifests {
		if err := s.addManifest(m, manifest); err != nil {
			return nil, err
		}
	}
	table.Scan = s.rows
	return table, s.readDeletes(ctx)
}

// manifests returns the manifests of the current snapshot.
func (s *snapshotScan) manifests(m Metadata) (all []Manifest, _ error) {
	if m.Current == nil || *m.Current == -1 {
		return nil, nil
	}
	i := slices.IndexFunc(m.Snapshots, func(s snapshotEntry) bool { return s.ID == *m.Current })
	if i < 0 {
		return nil, fault.Errorf(fault.BadInput, "the table metadata lacks its current snapshot %d", *m.Current)
	}
	current := m.Snapshots[i]
	switch {
	case current.KeyID != "":
		return nil, fault.Errorf(fault.Unsupported, "the Iceberg table is encrypted").WithHint(copyHint)
	case current.List != "":
		return Decode(s.readFile, current.List, ReadList)
	case current.Manifests == nil || len(m.Specs) > 1: // only a list has the spec of each manifest
		return nil, fault.Errorf(fault.Unsupported, "snapshot %d has no manifest list", current.ID).WithHint(copyHint)
	}

	for _, url := range current.Manifests {
		file, err := s.readFile(url)
		if err != nil {
			return nil, err
		}
		all = append(all, Manifest{URL: url, Bytes: int64(len(file)), spec: int64(m.DefaultSpec)})
	}
	return all, nil
}

func (s *snapshotScan) addManifest(table Metadata, m Manifest) error {
	spec, err := table.spec(int(m.spec))
	if err != nil {
		return err
	}
	file, err := s.readFile(m.URL)
	if err != nil {
		return err
	}
	err = eachLiveFile(file, m, func(f wire.IcebergFile, values []any) error { return s.addFile(f, spec, values) })
	if err != nil {
		return fault.Errorf(fault.BadInput, "%s: the file is damaged: %w", m.URL, err)
	}
	return nil
}

// Decode reads and decodes a manifest or manifest list. Decoding errors are fault.BadInput with the URL.
func Decode[T any](read func(url string) ([]byte, error), url string, decode func([]byte) ([]T, error)) ([]T, error) {
	file, err := read(url)
	if err != nil {
		return nil, err
	}
	all, err := decode(file)
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%s: the file is damaged: %w", url, err)
	}
	return all, nil
}

func (s *snapshotScan) readFile(url string) ([]byte, error) {
	file, err := s.Open(url)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.NewSectionReader(file, 0, file.Size()))
}

func (s *snapshotScan) addFile(f wire.IcebergFile, spec Spec, values []any) (err error) {
	isPartitioned := slices.ContainsFunc(spec.Fields, func(p SpecField) bool { return p.Transform != "void" })
	if !isPartitioned {
		f.Partition = ""
	}
	if f.Content != wire.IcebergData {
		s.deletes = append(s.deletes, f)
		return nil
	}
	s.data = append(s.data, f)
	if _, known := s.partitions[f.Partition]; !known {
		s.partitions[f.Partition], err = s.columns.inPartition(spec, values)
	}
	return err
}

func (s *snapshotScan) readDeletes(ctx context.Context) (err error) {
	sequences := map[string]int64{}
	for _, f := range s.data {
		sequences[f.URL] = f.Sequence
	}
	for _, f := range s.deletes {
		if f.Content == wire.IcebergEqualityDeletes {
			err = s.addEqualityDeletes(ctx, f)
		} else {
			err = s.addPositionDeletes(ctx, f, sequences)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addPositionDeletes skips the data files with a higher sequence number, because add_files can add a file again.
func (s *snapshotScan) addPositionDeletes(ctx context.Context, f wire.IcebergFile, sequences map[string]int64) error {
	var found Positions
	if err := s.ReadPositions(ctx, f, &found); err != nil {
		return err
	}
	for url, rows := range found.ByFile {
		if sequences[url] > f.Sequence {
			continue
		}
		if err := s.add(&s.positions, url, rows); err != nil {
			return err
		}
	}
	return nil
}

func (s *snapshotScan) addEqualityDeletes(ctx context.Context, f wire.IcebergFile) error {
	keys, ok := s.columns.Only(f.EqualityIDs)
	isNested := func(id int32) bool { return s.columns.Want.ByID(id) < 0 } // it may have the name of a column
	if !ok || slices.ContainsFunc(f.EqualityIDs, isNested) {
		return fault.Errorf(fault.Unsupported, "%s: equality deletes compare a nested or dropped column", f.URL).
			WithHint("compact the source table first")
	}
	d := s.deletesFor(f, keys)
	for batch, err := range s.Rows(ctx, f, keys, nil) {
		if err != nil {
			return err
		}
		for _, key := range schema.HashRows(batch.Columns()) {
			d.sequences[key] = max(d.sequences[key], f.Sequence)
		}
	}
	return nil
}

func (s *snapshotScan) deletesFor(f wire.IcebergFile, keys Columns) *equalityDeletes {
	ids := fmt.Sprint(f.EqualityIDs)
	for _, d := range s.equality[f.Partition] {
		if d.ids == ids {
			return d
		}
	}
	d := &equalityDeletes{ids: ids, sequences: map[schema.RowHash]int64{}}
	for _, column := range keys.Want.Fields {
		d.positions = append(d.positions, s.columns.Want.ByID(column.ID))
	}
	s.equality[f.Partition] = append(s.equality[f.Partition], d)
	return d
}

func (s *snapshotScan) rows(ctx context.Context) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, f := range s.data {
			for batch, err := range s.Rows(ctx, f, s.partitions[f.Partition], s.positions.ByFile[f.URL]) {
				if err != nil {
					yield(nil, err)
					return
				}
				batch, err = s.withoutEqual(batch, f)
				if !yield(batch, err) || err != nil {
					return
				}
			}
		}
	}
}

// withoutEqual applies the equality deletes that are newer than a data file.
func (s *snapshotScan) withoutEqual(batch arrow.RecordBatch, f wire.IcebergFile) (_ arrow.RecordBatch, err error) {
	all := s.equality[""]
	if f.Partition != "" {
		all = slices.Concat(all, s.equality[f.Partition])
	}
	for _, d := range all {
		columns := make([]arrow.Array, len(d.positions))
		for i, position := range d.positions {
			columns[i] = batch.Column(position)
		}
		keys := schema.HashRows(columns)
		batch, err = schema.Filter(batch, func(row int) bool { return d.sequences[keys[row]] <= f.Sequence })
		if err != nil {
			return nil, err
		}
	}
	return batch, nil
}
