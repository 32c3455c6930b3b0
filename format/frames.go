package format

import (
	"bytes"
	"context"
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// A framed page stores vectors or large binary values so that one value can be read without its neighbours. The
// concatenated values are cut into frames, each with its own compression and checksum:
//
//	frames | for each frame: stored size u32, xxh3 | xxh3 | for each row: length u32 | xxh3
//
// The row count gives the size of the last table, and the sum of the lengths gives the number of frames.
const (
	frameBytes = 32 << 10
	frameEntry = 12
	nullLength = math.MaxUint32

	framedSet = codec.Set(1 << codec.Framed)
)

func (p pageEntry) isFramed() bool { return p.encodings == framedSet }

// frameIndex has the parsed tables of a framed page. It is immutable.
type frameIndex struct {
	offsets []int32    // start of each row in the concatenated values, then their total size
	valid   []byte     // validity bitmap
	frames  []fileSpan // position of each frame in the file

	frameSize int // plain bytes of each frame but the last
}

func (x *frameIndex) size() int { return 4*len(x.offsets) + len(x.valid) + 24*len(x.frames) }

func (x *frameIndex) total() int { return int(x.offsets[len(x.offsets)-1]) }

// pageBytes returns n bytes that end at an offset in a page, without their trailing checksum, which it verifies.
type pageBytes func(end, n int) ([]byte, error)

func hasOwnChecksum(b []byte) bool { return xxh3.Hash(b[:len(b)-8]) == le.Uint64(b[len(b)-8:]) }

func parseFrameIndex(p pageEntry, t arrow.DataType, read pageBytes) (*frameIndex, error) {
	rows := int(p.zone.Rows)
	lengths, err := read(int(p.len), 4*rows+8)
	if err != nil {
		return nil, err
	}

	x := &frameIndex{offsets: make([]int32, rows+1), valid: make([]byte, (rows+7)/8), frameSize: frameSizeOf(t)}
	vectorSize := uint32(4 * schema.Dimensions(t))
	total := int64(0)
	for row := range rows {
		if n := le.Uint32(lengths[4*row:]); n != nullLength {
			if vectorSize > 0 && n != vectorSize {
				return nil, fmt.Errorf("the vector in row %d has %d bytes, expected %d", row, n, vectorSize)
			}
			bitutil.SetBit(x.valid, row)
			total += int64(n)
		}
		x.offsets[row+1] = int32(total)
	}

	nulls := rows - codec.CountOnes(x.valid, rows)
	if total > MaxBlockBytes || int64(nulls) != p.zone.Nulls {
		return nil, fmt.Errorf("the page has %d bytes of values and %d nulls, but the column meta records %d nulls",
			total, nulls, p.zone.Nulls)
	}
	return x, x.parseFrames(p, int(p.len)-len(lengths)-8, read)
}

// parseFrames reads the table of frames, which ends at offset end of the page.
func (x *frameIndex) parseFrames(p pageEntry, end int, read pageBytes) error {
	count := (x.total() + x.frameSize - 1) / x.frameSize
	table, err := read(end, frameEntry*count+8)
	if err != nil {
		return err
	}

	at := p.off
	x.frames = make([]fileSpan, count)
	for i := range x.frames {
		entry := table[frameEntry*i:]
		x.frames[i] = fileSpan{off: at, len: uint64(le.Uint32(entry)), sum: le.Uint64(entry[4:])}
		if n := x.frames[i].len; n == 0 || n > uint64(x.plainSize(i)) {
			return fmt.Errorf("frame %d has the invalid size %d", i, n)
		}
		at = x.frames[i].end()
	}
	if stored := end - len(table) - 8; at-p.off != uint64(stored) {
		return fmt.Errorf("the frames have %d bytes, expected %d", at-p.off, stored)
	}
	return nil
}

func (x *frameIndex) plainSize(frame int) int { return min(x.frameSize, x.total()-frame*x.frameSize) }

// expand returns the values in the frames from first to end-1. stored has these frames, and is the result if none is
// compressed.
func (x *frameIndex) expand(stored []byte, first, end int) ([]byte, error) {
	size := min(end*x.frameSize, x.total()) - first*x.frameSize
	if len(stored) == size {
		return stored, nil
	}

	plain := Unzeroed.Allocate(size)
	for i := first; i < end; i++ {
		frame := stored[x.frames[i].off-x.frames[first].off:][:x.frames[i].len]
		to := plain[(i-first)*x.frameSize:][:x.plainSize(i)]
		if len(frame) == len(to) {
			copy(to, frame)
		} else if err := codec.Decompress(to, frame); err != nil {
			return nil, fmt.Errorf("frame %d: %w", i, err)
		}
	}
	return plain, nil
}

// framedArray returns values of a framed page as a binary or vector array.
func framedArray(t arrow.DataType, valid []byte, offsets []int32, values []byte) arrow.Array {
	rows := len(offsets) - 1
	nulls := rows - codec.CountOnes(valid, rows)
	buffers := []*memory.Buffer{nil, memory.NewBufferBytes(arrow.GetBytes(offsets)), memory.NewBufferBytes(values)}
	if nulls > 0 {
		buffers[0] = memory.NewBufferBytes(valid)
	}
	if t.ID() == arrow.LIST {
		return vectorData(t, buffers[0], nulls, offsets, values)
	}
	return array.NewBinaryData(array.NewData(arrow.BinaryTypes.Binary, rows, buffers, nil, nulls, 0))
}

func errShortPage(n int) error { return fmt.Errorf("the page is too short for a table of %d bytes", n) }

// framedType returns the type of a framed page's column.
func (r *Reader) framedType(p pageRef) (arrow.DataType, error) {
	typ, nullable := r.typeOf(p.place)
	canBeFramed := typ.ID() == arrow.BINARY || schema.Dimensions(typ) != 0
	hasForbiddenNulls := p.zone.Nulls > 0 && !nullable
	if !canBeFramed || hasForbiddenNulls {
		return nil, r.corruptPage(p, "a framed page with %d nulls does not fit its column of type %s",
			p.zone.Nulls, typ)
	}
	return typ, nil
}

// decodeFramed decodes a whole page, whose checksum was verified. The array is in garbage-collected memory, and may
// share b.
func (r *Reader) decodeFramed(p pageRef, b []byte) (arrow.Array, error) {
	typ, err := r.framedType(p)
	if err != nil {
		return nil, err
	}

	x, err := parseFrameIndex(p.pageEntry, typ, func(end, n int) ([]byte, error) {
		if n > end || !hasOwnChecksum(b[end-n:end]) {
			return nil, errShortPage(n)
		}
		return b[end-n : end-8], nil
	})
	if err != nil {
		return nil, r.corruptPage(p, "%w", err)
	}
	if int64(x.total()) > r.budget {
		return nil, r.corruptPage(p, "%w", ErrTooLarge)
	}
	if len(x.frames) == 0 {
		return framedArray(typ, x.valid, x.offsets, nil), nil
	}

	last := x.frames[len(x.frames)-1]
	values, err := x.expand(b[:last.end()-p.off], 0, len(x.frames))
	if err != nil {
		return nil, r.corruptPage(p, "%w", err)
	}
	return framedArray(typ, x.valid, x.offsets, values), nil
}

// frameIndex reads the tables of a framed page, unless they are cached.
func (r *Reader) frameIndex(p pageRef) (*frameIndex, error) {
	key := p.off + 1 // no part of a file has an odd offset
	if known, ok := r.cache.get(key).(*frameIndex); ok {
		return known, nil
	}
	typ, err := r.framedType(p)
	if err != nil {
		return nil, err
	}

	// An error from reading a table is returned as it is, because an I/O error does not mean that the page is damaged.
	var readErr error
	x, err := parseFrameIndex(p.pageEntry, typ, func(end, n int) ([]byte, error) {
		if n > end {
			return nil, errShortPage(n)
		}
		b := make([]byte, n)
		readErr = r.readFrameTable(p, b, int64(p.off)+int64(end-n))
		return b[:n-8], readErr
	})
	if readErr != nil {
		return nil, readErr
	}
	if err != nil {
		return nil, r.corruptPage(p, "%w", err)
	}

	r.cache.put(key, x, x.size())
	return x, nil
}

// readFrameTable fills b with the table at a file offset, and verifies the checksum at its end.
func (r *Reader) readFrameTable(p pageRef, b []byte, at int64) error {
	if err := readFull(r.index, b, at); err != nil {
		return err
	}
	if hasOwnChecksum(b) {
		return nil
	}
	err := r.corruptPage(p, "checksum does not match")
	if reread(r.file, b, at, err, hasOwnChecksum) {
		return nil
	}
	return err
}

// readFrames returns the range [from, to) of a page's concatenated values. It reads into buffer, if that is large
// enough.
func (c *Column) readFrames(buffer []byte, x *frameIndex, from, to int) ([]byte, error) {
	if from == to {
		return nil, nil
	}

	first := from / x.frameSize
	end := (to + x.frameSize - 1) / x.frameSize
	start := x.frames[first].off
	stored := Unzeroed.Reallocate(int(x.frames[end-1].end()-start), buffer[:0])
	defer c.waiter.before(c.r, fileSpan{off: start, len: uint64(len(stored))})()
	if err := readFull(c.r.file, stored, int64(start)); err != nil {
		return nil, err
	}

	for _, frame := range x.frames[first:end] {
		if err := frame.check(c.r.file, "frame", stored[frame.off-start:][:frame.len]); err != nil {
			return nil, err
		}
	}

	plain, err := x.expand(stored, first, end)
	if err != nil {
		return nil, c.r.corruptPage(c.at, "%w", err)
	}
	return plain[from-first*x.frameSize : to-first*x.frameSize], nil
}

// IsFramed reports whether the page has large values, which Take and ReadValue read individually. Such a column needs
// no Open.
func (c *Column) IsFramed() bool { return c.at.isFramed() }

// ValueSlack is how many bytes ReadValue may read besides those that it returns.
const ValueSlack = 2 * frameBytes

// ReadValue returns up to n bytes from an offset in a value of a framed page. It reads only the frames that it needs.
// The result may lie in buffer, which is nil or should have n+ValueSlack bytes.
func (c *Column) ReadValue(buffer []byte, row, offset, n int) ([]byte, error) {
	x, err := c.r.frameIndex(c.at)
	if err != nil {
		return nil, err
	}
	end := int(x.offsets[row+1])
	from := min(int(x.offsets[row])+offset, end)
	return c.readFrames(buffer, x, from, min(from+n, end))
}

// Take returns some rows of a framed page, in the given order, in garbage-collected memory. It reads only the frames
// that it needs.
func (c *Column) Take(ctx context.Context, rows []int32) (arrow.Array, error) {
	x, err := c.r.frameIndex(c.at)
	if err != nil {
		return nil, err
	}

	offsets := make([]int32, len(rows)+1)
	valid := make([]byte, (len(rows)+7)/8)
	total := 0
	for i, row := range rows {
		bitutil.SetBitTo(valid, i, bitutil.BitIsSet(x.valid, int(row)))
		total += int(x.offsets[row+1] - x.offsets[row])
		offsets[i+1] = int32(total)
	}
	if total > MaxBlockBytes {
		return nil, ErrTooLarge
	}

	values := bytes.NewBuffer(Unzeroed.Allocate(total)[:0])
	buffer := Recycled.Allocate(min(total, copyBytes) + 2*x.frameSize)
	defer Recycled.Free(buffer)
	for len(rows) > 0 {
		n := x.rowsInOneRead(rows)
		from := x.offsets[rows[0]]
		to := x.offsets[rows[n-1]+1]
		for at := from; at < to; at += copyBytes { // only a single value takes several reads
			end := min(at+copyBytes, to)
			read, err := c.readFrames(buffer, x, int(at), int(end))
			if err != nil {
				return nil, err
			}
			for _, row := range rows[:n] {
				values.Write(read[max(x.offsets[row], at)-at : min(x.offsets[row+1], end)-at])
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		rows = rows[n:]
	}
	return framedArray(c.typ, valid, offsets, values.Bytes()), nil
}

// rowsInOneRead returns how many leading rows are read together: they ascend, and no whole frame lies between them.
func (x *frameIndex) rowsInOneRead(rows []int32) (n int) {
	for n = 1; n < len(rows); n++ {
		previous, row := rows[n-1], rows[n]
		if row < previous {
			break
		}
		gap := x.offsets[row] - x.offsets[previous+1]
		readSize := x.offsets[row+1] - x.offsets[rows[0]]
		if gap >= int32(x.frameSize) || readSize > copyBytes {
			break
		}
	}
	return n
}

// allValues returns all rows of a framed page.
func (c *Column) allValues() (arrow.Array, error) {
	x, err := c.r.frameIndex(c.at)
	if err != nil {
		return nil, err
	}
	values, err := c.readFrames(nil, x, 0, x.total())
	if err != nil {
		return nil, err
	}
	return framedArray(c.typ, x.valid, x.offsets, values), nil
}
