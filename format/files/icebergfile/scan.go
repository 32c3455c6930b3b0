package icebergfile

import (
	"context"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
)

// Metadata is the part of a table's metadata that a scan of its current snapshot needs.
type Metadata struct {
	Schemas       []Schema `json:"schemas"`
	CurrentSchema int      `json:"current-schema-id"`
	Current       *int64   `json:"current-snapshot-id"`
	Snapshots     []struct {
		ID   int64  `json:"snapshot-id"`
		List string `json:"manifest-list"`
	} `json:"snapshots"`
}

// snapshotScan reads one snapshot. It keeps all deletes in memory.
type snapshotScan struct {
	Reader
	columns   Columns
	data      []wire.IcebergFile
	positions Positions
	equality  map[string][]*equalityDeletes // maps a partition to its deletes; "" has the global deletes
}

// equalityDeletes has the deleted values of some columns, each with the highest sequence number of its delete files.
type equalityDeletes struct {
	ids       string
	positions []int // the positions of the columns in the table's schema
	sequences map[schema.RowHash]int64
}

// Table reads the manifests and delete files of a table's current snapshot, and returns its rows with the current
// schema.
func (r Reader) Table(ctx context.Context, m Metadata) (_ *source.Table, err error) {
	s := &snapshotScan{Reader: r, equality: map[string][]*equalityDeletes{}}
	s.columns, err = m.columns()
	if err != nil {
		return nil, err
	}
	if m.Current != nil && *m.Current != -1 {
		err = s.plan(ctx, m)
	}
	return &source.Table{Schema: s.columns.Want.Arrow(), Scan: s.rows}, err
}

func (m Metadata) columns() (Columns, error) {
	c := Columns{&schema.Schema{}, map[int32]string{}}
	var current []Field
	for _, s := range m.Schemas {
		AddNames(c.Names, s.Fields...)
		if s.ID == m.CurrentSchema {
			current = s.Fields
		}
	}
	for id := range c.Names {
		c.Names[id] = ""
	}
	AddNames(c.Names, current...)

	for _, f := range current {
		column, err := f.Column()
		if err != nil {
			return c, err
		}
		column.Default, err = f.Default(f.InitialDefault) // for files without the column
		if err != nil {
			return c, err
		}
		column.ID = f.ID
		c.Want.Fields = append(c.Want.Fields, column)
	}
	return c, nil
}

func (s *snapshotScan) plan(ctx context.Context, m Metadata) error {
	for _, snapshot := range m.Snapshots {
		if snapshot.ID == *m.Current {
			return s.addList(ctx, snapshot.List)
		}
	}
	return fault.Errorf(fault.BadInput, "the table metadata lacks its current snapshot %d", *m.Current)
}

func (s *snapshotScan) addList(ctx context.Context, url string) error {
	manifests, err := Decode(s.readFile, url, ReadList)
	if err != nil {
		return err
	}

	for _, m := range manifests {
		files, err := Decode(s.readFile, m.URL, func(file []byte) ([]wire.IcebergFile, error) {
			return ReadManifest(file, m)
		})
		if err != nil {
			return err
		}
		for _, f := range files {
			if err := s.addFile(ctx, f); err != nil {
				return err
			}
		}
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

func (s *snapshotScan) addFile(ctx context.Context, f wire.IcebergFile) error {
	switch f.Content {
	case wire.IcebergPositionDeletes:
		return s.ReadPositions(ctx, f, &s.positions)
	case wire.IcebergEqualityDeletes:
		return s.addEqualityDeletes(ctx, f)
	}
	s.data = append(s.data, f)
	return nil
}

func (s *snapshotScan) addEqualityDeletes(ctx context.Context, f wire.IcebergFile) error {
	keys, ok := s.columns.Only(f.EqualityIDs)
	if !ok {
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
			for batch, err := range s.Rows(ctx, f, s.columns, s.positions.ByFile[f.URL]) {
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
