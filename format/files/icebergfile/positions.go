package icebergfile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// The field ids of a position delete file.
const (
	PathField     = 2147483546
	PositionField = 2147483545
)

// PositionColumns is the schema of a position delete file: a data file's URL, and a row number in that file. Callers
// must not modify it.
var PositionColumns = &schema.Schema{Fields: []schema.Field{
	{ID: PathField, Name: "file_path", Type: arrow.BinaryTypes.String},
	{ID: PositionField, Name: "pos", Type: arrow.PrimitiveTypes.Int64},
}}

// VectorMagic precedes the bitmap of a deletion vector.
const VectorMagic = "\xd1\xd3\x39\x64"

const maxPosition = math.MaxUint32

// Positions collects deleted rows. The zero value is empty.
type Positions struct {
	ByFile map[string]*roaring.Bitmap // maps the URL of a data file to its deleted rows
	bytes  int64
}

// CheckPositions rejects deleted rows, which may be nil, that a data file does not have.
func CheckPositions(f wire.IcebergFile, deleted *roaring.Bitmap) error {
	if deleted != nil && !deleted.IsEmpty() && int64(deleted.Maximum()) >= f.Rows {
		return damaged(f, "position %d is deleted, but the file has %d rows", deleted.Maximum(), f.Rows)
	}
	return nil
}

// limit returns the memory for all deleted positions, in bytes.
func (r Reader) limit() int64 { return cmp.Or(int64(r.Memory), math.MaxInt32) / 2 }

func (r Reader) add(p *Positions, url string, rows *roaring.Bitmap) error {
	const overhead = 200
	if p.ByFile == nil {
		p.ByFile = map[string]*roaring.Bitmap{}
	}
	all := p.ByFile[url]
	if all == nil {
		all = roaring.New()
		p.ByFile[strings.Clone(url)] = all
		p.bytes += int64(overhead + len(url))
	}

	p.bytes -= int64(all.GetSizeInBytes())
	all.Or(rows)
	p.bytes += int64(all.GetSizeInBytes())
	if p.bytes > r.limit() {
		return fault.Errorf(fault.LimitExceeded, "the deleted positions need more than %d MiB", r.limit()>>20).
			WithHint("change fewer rows at a time, or raise --memory-limit of the node")
	}
	return nil
}

// ReadPositions adds the rows of a position delete file or a deletion vector.
func (r Reader) ReadPositions(ctx context.Context, f wire.IcebergFile, to *Positions) error {
	if f.Format == "PUFFIN" {
		rows, err := r.readVector(f)
		if err != nil {
			return err
		}
		return r.add(to, f.DataFile, rows)
	}

	columns := Columns{PositionColumns, map[int32]string{PathField: "file_path", PositionField: "pos"}}
	for batch, err := range r.Rows(ctx, f, columns, nil) {
		if err != nil {
			return err
		}
		urls := batch.Column(0).(*array.String)
		positions := batch.Column(1).(*array.Int64).Int64Values()
		if err := r.addBatch(to, f, urls, positions); err != nil {
			return err
		}
	}
	return nil
}

func (r Reader) addBatch(to *Positions, f wire.IcebergFile, urls *array.String, positions []int64) error {
	run := roaring.New()
	for i, position := range positions {
		if position < 0 || position > maxPosition {
			return damaged(f, "position %d is out of range", position)
		}
		run.Add(uint32(position))
		if i+1 < len(positions) && urls.Value(i+1) == urls.Value(i) {
			continue
		}
		if err := r.add(to, urls.Value(i), run); err != nil {
			return err
		}
		run = roaring.New()
	}
	return nil
}

func (r Reader) readVector(f wire.IcebergFile) (*roaring.Bitmap, error) {
	if f.Offset < 0 || f.Length < 0 || f.Length > min(f.Bytes-f.Offset, r.limit()/4) {
		return nil, damaged(f, "the deletion vector of %d bytes at offset %d is outside the file, or too large",
			f.Length, f.Offset)
	}

	file, err := r.open(f)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	blob := make([]byte, f.Length)
	if _, err := io.ReadFull(io.NewSectionReader(file, f.Offset, f.Length), blob); err != nil {
		return nil, err
	}

	rows, err := decodeCountedVector(blob, f.Rows)
	if err != nil {
		return nil, damaged(f, "the deletion vector is damaged: %w", err)
	}
	return rows, nil
}

// decodeCountedVector is decodeVector for a vector whose cardinality the manifest states.
func decodeCountedVector(blob []byte, cardinality int64) (*roaring.Bitmap, error) {
	rows, err := decodeVector(blob)
	if err != nil {
		return nil, err
	}
	if int64(rows.GetCardinality()) != cardinality {
		return nil, errors.New("its cardinality differs from the manifest")
	}
	return rows, nil
}

// decodeVector decodes a blob of the type deletion-vector-v1: length, magic, a 64-bit roaring bitmap, and a checksum.
func decodeVector(blob []byte) (*roaring.Bitmap, error) {
	const minBytes = 4 + len(VectorMagic) + 8 + 4
	if len(blob) < minBytes || int(binary.BigEndian.Uint32(blob)) != len(blob)-8 {
		return nil, errors.New("invalid length")
	}
	vector := blob[4 : len(blob)-4]
	bitmaps, hasMagic := bytes.CutPrefix(vector, []byte(VectorMagic))
	if !hasMagic || crc32.ChecksumIEEE(vector) != binary.BigEndian.Uint32(blob[len(blob)-4:]) {
		return nil, errors.New("invalid magic number or checksum")
	}

	rows := roaring.New()
	count := binary.LittleEndian.Uint64(bitmaps)
	if count == 0 {
		return rows, nil
	}
	first, isLow := bytes.CutPrefix(bitmaps[8:], make([]byte, 4))
	if count > 1 || !isLow {
		return nil, errors.New("it has positions above 2^32")
	}
	if err := rows.UnmarshalBinary(first); err != nil {
		return nil, err
	}
	return rows, rows.Validate()
}
