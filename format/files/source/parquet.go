package source

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source/thrift"
	"github.com/tarnlake/tarn/internal/schema"
)

// parquetReader reads one row group after the other. It has only one page of each column and one batch of
// rows in memory.
type parquetReader struct {
	at          io.ReaderAt
	file        *file.Reader
	columns     []*pqarrow.ColumnReader // nil for the columns in flat
	openColumn  func(i int) (*pqarrow.ColumnReader, error)
	flat        []*flatColumn    // the flat reader of each column; nil if its ColumnReader reads it
	flatTypes   []arrow.DataType // the type of each column that is or was in flat
	corrections []typeCorrection // the correction of each column
	wanted      []int            // the columns that are not skipped
	schema      *arrow.Schema    // the wanted columns, with their corrected types
	groups      []int            // the row groups that are not skipped
	total       int64            // their rows
	conform     *batchConformer
	done        int64 // rows handed out
	checked     int   // groups whose checksums are verified
	ahead       int64 // rows in them
	batch       int64
	mem         *wire.Budget
}

// maxParquetRows is the largest number of rows in a batch. Batches of large rows have fewer, according to the
// sizes in the footer.
const maxParquetRows = 8192

// isParquetCutOff reports whether a file lacks Parquet's trailer: the footer length, and PAR1 or PARE (encrypted).
func isParquetCutOff(at io.ReaderAt, size int64) bool {
	var magic [3]byte
	_, err := at.ReadAt(magic[:], max(size-4, 0))
	return size < 12 || (err == nil && string(magic[:]) != "PAR")
}

// footerBytes returns the length of the footer, or 0 after an error, which recurs.
func footerBytes(at io.ReaderAt, size int64) int {
	var length [4]byte
	_, _ = at.ReadAt(length[:], size-8)
	return int(binary.LittleEndian.Uint32(length[:]))
}

func (s *Source) startParquet(opts Options) error {
	at, size, err := s.in.randomAccess()
	if err != nil {
		return err
	}
	if isParquetCutOff(at, size) {
		return cutOffError("Parquet")
	}
	if limit := opts.Memory.limit(math.MaxInt, perHeaderByte); footerBytes(at, size) > limit {
		return errExceeds("the Parquet footer", limit)
	}
	at, err = thrift.WithKnownTypes(at, size)
	if err != nil {
		return err
	}

	budget := opts.Memory.budget()
	props := parquet.NewReaderProperties(budget)
	props.BufferedStreamEnabled = true
	props.MaxUncompressedPageSize = int64(opts.Memory.limit(int(props.MaxUncompressedPageSize), 1))
	pf, err := file.NewParquetReader(io.NewSectionReader(at, 0, size), file.WithReadProps(props))
	if err != nil {
		return err
	}
	r := &parquetReader{at: at, file: pf, batch: min(parquetBatch(pf), int64(opts.BatchRows)), mem: budget}
	s.rows = r
	if err := ignorePageIndex(pf); err != nil {
		return err
	}
	if err := touchChunks(pf, size); err != nil {
		return err
	}

	r.wanted, err = s.nameByIDs(pf, opts)
	if err != nil {
		return err
	}
	r.corrections, err = correctTypes(pf, opts.Memory)
	if err != nil {
		return err
	}

	fr, err := pqarrow.NewFileReader(pf, pqarrow.ArrowReadProperties{BatchSize: r.batch}, budget)
	if err != nil {
		return s.badParquetColumn(pf, err)
	}
	fileSchema, err := fr.Schema()
	if err != nil {
		return err
	}
	s.chooseUnits(fr, r.corrections, r.batch, opts)
	correctNested(fileSchema, r.corrections)
	wanted := project(correctedSchema(fileSchema, r.corrections), r.wanted)
	r.conform, err = s.conformTo(wanted, opts)
	if err != nil {
		return err
	}
	r.conform.mem = budget
	if opts.Unneeded != nil {
		r.skipUnneeded(opts.Unneeded)
	}

	r.groups = upTo(pf.NumRowGroups())
	fileSchema, err = r.openColumns(s.ctx, fr)
	if err != nil {
		return err
	}
	r.schema = project(correctedSchema(fileSchema, r.corrections), r.wanted)

	if said := pf.NumRows(); said < 0 || (said > 0 && r.countRows() == 0) { // some writers store 0 for files with rows
		return fmt.Errorf("the footer says %d rows; the row groups have %d", said, r.countRows())
	}
	if opts.Filter != nil {
		r.pruneGroups(opts.Filter)
		if _, err := r.openColumns(s.ctx, fr); err != nil { // again, for the remaining groups
			return err
		}
	}
	if opts.Unneeded != nil && hasNarrowRows(r.schema) {
		r.batch = int64(opts.BatchRows)
	}
	r.total = r.countRows()
	return nil
}

func (r *parquetReader) countRows() (rows int64) {
	for _, g := range r.groups {
		rows += r.file.MetaData().RowGroup(g).NumRows()
	}
	return rows
}

// openColumns gives each column a flatColumn, or else a reader of arrow-go. It returns the types that they read.
func (r *parquetReader) openColumns(ctx context.Context, fr *pqarrow.FileReader) (*arrow.Schema, error) {
	leaves := map[int]bool{}
	for leaf := range r.file.MetaData().Schema.NumColumns() {
		leaves[leaf] = true
	}
	groups := slices.Clone(r.groups)
	r.openColumn = func(i int) (*pqarrow.ColumnReader, error) { return fr.GetFieldReader(ctx, i, leaves, groups) }

	fields := r.openFlat(fr.Manifest)
	r.columns = make([]*pqarrow.ColumnReader, len(fields))
	for i := range fields {
		if r.flat[i] != nil {
			continue
		}
		column, err := r.openColumn(i)
		if err != nil {
			return nil, err
		}
		r.columns[i] = column
		fields[i] = *column.Field()
	}
	return arrow.NewSchema(fields, nil), nil
}

// isWanted reports whether a leaf belongs to a wanted column.
func (r *parquetReader) isWanted(leaf int) bool {
	all := r.file.MetaData().Schema
	_, found := slices.BinarySearch(r.wanted, all.Root().FieldIndexByField(all.ColumnRoot(leaf)))
	return found
}

func upTo(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// badParquetColumn returns an error that names the column that arrow-go cannot read.
func (s *Source) badParquetColumn(pf *file.Reader, err error) error {
	root := pf.MetaData().Schema.Root()
	for i := range root.NumFields() {
		field := root.Field(i)
		one, groupErr := pqschema.NewGroupNode("schema", parquet.Repetitions.Required, pqschema.FieldList{field}, -1)
		if groupErr != nil {
			continue
		}
		if _, err := pqarrow.FromParquet(pqschema.NewSchema(one), nil, nil); err != nil {
			return fault.Errorf(fault.Unsupported, "%s: column %q (%s): %w",
				s.name, field.Name(), parquetTypeText(field), err).
				WithHint("omit the column, or write it as another type")
		}
	}
	return err
}

// parquetTypeText returns the type of a column in the terms of Parquet.
func parquetTypeText(n pqschema.Node) string {
	if logical := n.LogicalType(); logical != nil && !logical.IsNone() {
		return logical.String()
	}
	if p, ok := n.(*pqschema.PrimitiveNode); ok {
		return p.PhysicalType().String()
	}
	return "group"
}

// parquetBatch returns the number of rows in a batch, according to the sizes in the footer.
func parquetBatch(pf *file.Reader) int64 {
	batch := int64(maxParquetRows)
	for i := range pf.NumRowGroups() {
		group := pf.MetaData().RowGroup(i)
		rows := group.NumRows()
		size := group.TotalByteSize()
		if rows > 0 && size/rows > 0 {
			batch = min(batch, batchBytes/(size/rows))
		}
	}
	return max(1, batch)
}

// ignorePageIndex declares that the page index is not needed. Otherwise the library looks for it in all column chunks
// of a row group, each time that it opens one of them.
func ignorePageIndex(pf *file.Reader) error {
	if pf.MetaData().Schema.NumColumns() == 0 {
		return nil
	}
	groups := make([]int32, pf.NumRowGroups())
	for g := range groups {
		groups[g] = int32(g)
	}
	anyColumn := []int32{0} // none means all
	return pf.GetPageIndexReader().WillNeed(groups, anyColumn, metadata.PageIndexSelection{})
}

// touchChunks reads the metadata of all column chunks. The library panics if it is damaged, and later reads
// it in goroutines in which the panic could not be recovered.
func touchChunks(pf *file.Reader, size int64) error {
	columns := pf.MetaData().Schema.NumColumns()
	isReadable := map[compress.Compression]bool{}
	for g := range pf.NumRowGroups() {
		group := pf.MetaData().RowGroup(g)
		if group.NumRows() < 0 {
			return fmt.Errorf("row group %d has %d rows", g, group.NumRows())
		}
		if group.NumColumns() != columns {
			return fmt.Errorf("row group %d has %d columns; the schema has %d", g, group.NumColumns(), columns)
		}
		for c := range columns {
			chunk, err := group.ColumnChunk(c)
			if err != nil {
				return fmt.Errorf("row group %d, column %q: %w", g, pf.MetaData().Schema.Column(c).Path(), err)
			}
			start, length := thrift.ChunkRange(chunk)
			end := start + length
			isValidRange := start >= 0 && length >= 0 && end >= start
			if !isValidRange || end > size {
				return fmt.Errorf("row group %d, column %q: bytes %d to %d are outside the file",
					g, chunk.PathInSchema(), start, end)
			}

			// A page reader allocates 16 KiB, and fails only for a codec or an encryption.
			if isReadable[chunk.Compression()] && chunk.CryptoMetadata() == nil {
				continue
			}
			if _, err := pf.RowGroup(g).GetColumnPageReader(c); err != nil {
				return fmt.Errorf("row group %d, column %q (%s): %w", g, chunk.PathInSchema(), chunk.Type(), err)
			}
			isReadable[chunk.Compression()] = true
		}
	}
	return nil
}

func (r *parquetReader) close() error {
	for _, c := range r.columns {
		if c != nil {
			c.Release()
		}
	}
	return r.file.Close()
}

func (r *parquetReader) next() (arrow.RecordBatch, error) {
	if r.done == r.total {
		return nil, io.EOF
	}
	if err := r.verifyAhead(); err != nil {
		return nil, err
	}

	r.mem.Renew()
	cols := make([]arrow.Array, len(r.wanted))
	for i, column := range r.wanted {
		var err error
		cols[i], err = r.correctedColumn(column)
		if err != nil {
			return nil, fmt.Errorf("column %q, from row %d: %w", r.schema.Field(i).Name, r.done+1, err)
		}
	}

	rows := min(r.batch, r.total-r.done)
	first := r.done + 1
	r.done += rows
	return r.conform.conform(array.NewRecordBatch(r.schema, cols, rows), first)
}

// correctedColumn reads a column's values for the next batch, and applies its typeCorrection.
func (r *parquetReader) correctedColumn(i int) (arrow.Array, error) {
	a, err := r.column(i)
	if err != nil {
		return nil, err
	}
	if cast := r.corrections[i].cast; cast != nil {
		return cast(a)
	}
	return a, nil
}

// column reads one Parquet column's values for the next batch, and validates them.
func (r *parquetReader) column(i int) (_ arrow.Array, err error) {
	defer recoverBadPage(&err)
	want := min(r.batch, r.total-r.done)
	if r.flat[i] != nil {
		a, err := r.flat[i].read(int(want))
		if !errors.Is(err, errEncoding) {
			return a, err
		}
		if err := r.leaveFlat(i); err != nil {
			return nil, err
		}
	}

	a, err := r.decode(i, want)
	if err != nil {
		return nil, err
	}
	if t := r.flatTypes[i]; t != nil && !arrow.TypeEqual(a.DataType(), t) {
		return castColumn(a, t)
	}
	return a, nil
}

// recoverBadPage turns a panic of arrow-go, whose decoders trust the lengths and codes in a page, into errBadPage. It
// must be deferred.
func recoverBadPage(err *error) {
	p := recover()
	cause, _ := p.(error)
	switch {
	case isBug(p):
		panic(p)
	case errors.Is(cause, wire.ErrBudget):
		*err = cause
	case p != nil:
		*err = errBadPage
	}
}

// leaveFlat hands a column over to arrow-go, which first skips the rows that were read already.
func (r *parquetReader) leaveFlat(i int) error {
	column, err := r.openColumn(i)
	if err != nil {
		return err
	}
	r.columns[i] = column
	r.flat[i] = nil
	for row := int64(0); row < r.done; row += r.batch {
		if _, err := r.decode(i, r.batch); err != nil {
			return err
		}
		r.mem.Renew()
	}
	return nil
}

// decode reads a column's next values with arrow-go.
func (r *parquetReader) decode(i int, want int64) (arrow.Array, error) {
	chunks, err := r.columns[i].NextBatch(want)
	if err != nil {
		return nil, err
	}
	if int64(chunks.Len()) != want {
		return nil, fmt.Errorf("read %d values; the Parquet footer predicts %d", chunks.Len(), want)
	}
	a := chunks.Chunk(0)
	if len(chunks.Chunks()) > 1 {
		a, err = array.Concatenate(chunks.Chunks(), r.mem)
		if err != nil {
			return nil, err
		}
	}
	return a, schema.Validate(a) // levels of a damaged file may make lists that point nowhere
}

// verifyAhead verifies the page checksums of each Parquet row group before its first row is read.
func (r *parquetReader) verifyAhead() error {
	for r.checked < len(r.groups) && r.ahead < r.done+r.batch {
		group := r.file.MetaData().RowGroup(r.groups[r.checked])
		for c := range group.NumColumns() {
			if !r.isWanted(c) {
				continue
			}
			chunk, err := group.ColumnChunk(c)
			if err != nil {
				return err
			}
			if err := thrift.VerifyPages(r.at, chunk); err != nil {
				return fmt.Errorf("row group %d, column %q: %w", r.groups[r.checked], chunk.PathInSchema(), err)
			}
		}
		r.checked++
		r.ahead += group.NumRows()
	}
	return nil
}
