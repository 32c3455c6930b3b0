package format

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A page of a binary column is framed if its values have at least these sizes, in bytes.
const (
	minFramedValue = 512 // minimum average size of a value
	minFramedPage  = 256 << 10
)

// skippedFrames is how many frames are stored without an attempt to compress them, after an incompressible frame.
const skippedFrames = 15

// hasLargeValues reports whether the pending rows of column i become a framed page. A lookup key is searched in its
// encoded form instead.
func (w *Writer) hasLargeValues(i int) bool {
	f := w.schema.Fields[i]
	if f.Type.ID() != arrow.BINARY || slices.Contains(w.opts.Lookup, f.ID) {
		return false
	}
	var values, size int
	for _, part := range w.pending[i] {
		values += part.Len() - part.NullN()
		size += textBytes(part, nil)
	}
	return size >= max(minFramedPage, values*minFramedValue)
}

// putFramed writes the pending rows of column i as a framed page.
func (w *Writer) putFramed(i int) error {
	f := newFrameWriter(&w.out, w.opts.Profile, frameBytes)
	for _, part := range w.pending[i] {
		f.add(part.(*array.Binary))
	}
	release(w.pending[i])
	w.pending[i] = w.pending[i][:0]
	return w.endFramed(i, f)
}

// endFramed ends a framed page of column i. The column loses its value directory, which would lack these rows.
func (w *Writer) endFramed(i int, f *frameWriter) error {
	if f.leaf.Bytes > MaxBlockBytes {
		return fmt.Errorf("column %q: a block of %d rows has %d bytes; the limit is %d",
			w.schema.Fields[i].Name, f.leaf.Entries, f.leaf.Bytes, MaxBlockBytes)
	}

	w.metas[i].pages = append(w.metas[i].pages, f.finish())
	w.sizes[i] = append(w.sizes[i], Sizes{Text: f.text, Leaves: []LeafSize{f.leaf}})
	w.used |= framedSet
	if w.indexes[i] == nil {
		w.indexes[i] = &columnIndexes{}
	}
	w.indexes[i].values = nil
	w.limitValuesMemory(w.indexes[i])
	return w.out.err
}

// frameWriter writes a framed page as its values arrive. Nothing else may be written to its output before finish.
type frameWriter struct {
	out     *segmentOutput
	profile Profile
	size    int          // uncompressed bytes in a full frame
	start   int64        // file offset of the page
	sum     *xxh3.Hasher // checksum of the page so far

	partial         []byte // the start of the next frame
	frames, lengths []byte // the two tables that end the page
	skip            int    // frames left to store without trying compression; see skippedFrames

	least, greatest []byte // prefixes that are long enough for a zone map
	leaf            LeafSize
	text            schema.TextSize
}

func newFrameWriter(out *segmentOutput, p Profile, frameSize int) *frameWriter {
	out.align(pageAlign)
	return &frameWriter{out: out, profile: p, size: frameSize, start: out.at, sum: xxh3.New()}
}

func (f *frameWriter) write(b []byte) {
	if len(b) > 0 {
		f.sum.Write(b)
		f.out.write(b)
	}
}

// add appends values. It does not retain them.
func (f *frameWriter) add(a *array.Binary) {
	f.text = f.text.Plus(schema.TextSizeOf(a))
	f.leaf.Entries += a.Len()
	for i := range a.Len() {
		if a.IsNull(i) {
			f.lengths = le.AppendUint32(f.lengths, nullLength)
			continue
		}
		value := a.Value(i)
		f.lengths = le.AppendUint32(f.lengths, uint32(len(value)))
		f.updateBounds(value[:min(len(value), index.MaxBoundBytes+1)])
		f.leaf.Values++
		f.leaf.Bytes += len(value)
		if a.NullN() > 0 {
			f.addBytes(value)
		}
	}
	if a.NullN() == 0 && a.Len() > 0 {
		f.addBytes(a.ValueBytes())
	}
}

func (f *frameWriter) updateBounds(prefix []byte) {
	if f.leaf.Values == 0 || bytes.Compare(prefix, f.least) < 0 {
		f.least = append(f.least[:0], prefix...)
	}
	if f.leaf.Values == 0 || bytes.Compare(prefix, f.greatest) > 0 {
		f.greatest = append(f.greatest[:0], prefix...)
	}
}

func (f *frameWriter) addBytes(b []byte) {
	if len(f.partial) > 0 {
		n := min(len(b), f.size-len(f.partial))
		f.partial = append(f.partial, b[:n]...)
		b = b[n:]
		if len(f.partial) < f.size {
			return
		}
		f.putFrames(f.partial)
	}

	whole := len(b) / f.size * f.size
	f.putFrames(b[:whole])
	f.partial = append(f.partial[:0], b[whole:]...)
}

// putFrames writes b as frames. Adjacent uncompressed frames are one write.
func (f *frameWriter) putFrames(b []byte) {
	written := 0
	for at := 0; at < len(b); at += f.size {
		plain := b[at:min(at+f.size, len(b))]
		stored := f.compress(plain)
		f.frames = le.AppendUint32(f.frames, uint32(len(stored)))
		f.frames = le.AppendUint64(f.frames, xxh3.Hash(stored))
		if len(stored) < len(plain) {
			f.write(b[written:at])
			f.write(stored)
			written = at + len(plain)
		}
	}
	f.write(b[written:])
}

// compress returns a compressed frame, or plain itself. Images and archives are incompressible, so a failure skips the
// next frames.
func (f *frameWriter) compress(plain []byte) []byte {
	if f.profile == ProfileFast || f.skip > 0 {
		f.skip--
		return plain
	}
	if frame := codec.Compress(plain, f.profile); frame != nil {
		return frame
	}
	f.skip = skippedFrames
	return plain
}

// finish writes the last frame and the tables, and returns the page's entry for the column meta.
func (f *frameWriter) finish() pageEntry {
	f.putFrames(f.partial)
	tables := le.AppendUint64(f.frames, xxh3.Hash(f.frames))
	tables = append(tables, f.lengths...)
	tables = le.AppendUint64(tables, xxh3.Hash(f.lengths))
	f.write(tables)

	var zone index.Zone
	if f.leaf.Values > 0 {
		b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		b.AppendValues([][]byte{f.least, f.greatest}, nil)
		zone = index.ZoneOf(b.NewArray())
	}
	zone.Rows = int64(f.leaf.Entries)
	zone.Nulls = int64(f.leaf.Entries - f.leaf.Values)

	return pageEntry{
		fileSpan:  fileSpan{off: uint64(f.start), len: uint64(f.out.at - f.start), sum: f.sum.Sum64()},
		zone:      zone,
		encodings: framedSet,
	}
}
