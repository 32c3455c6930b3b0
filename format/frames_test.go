package format

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

var blobSchema = &schema.Schema{ID: 1, Fields: []schema.Field{
	{ID: 1, Name: "a", Type: arrow.BinaryTypes.Binary, Nullable: true},
	{ID: 2, Name: "b", Type: arrow.BinaryTypes.Binary, Nullable: true},
}}

// randomBlobs returns nulls, and empty, random and compressible values of up to most bytes.
func randomBlobs(seed byte, rows, most int) [][]byte {
	source := rand.NewChaCha8([32]byte{seed})
	rng := rand.New(source)
	values := make([][]byte, rows)
	for i := range values {
		switch kind := rng.IntN(8); kind {
		case 0:
		case 1:
			values[i] = []byte{}
		case 2, 3, 4:
			values[i] = bytes.Repeat([]byte{byte(i)}, rng.IntN(most))
		default:
			values[i] = make([]byte, rng.IntN(most))
			_, _ = source.Read(values[i])
		}
	}
	return values
}

// blobBatch returns rows of blobSchema with the same values in both columns.
func blobBatch(values [][]byte) arrow.RecordBatch {
	b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	for _, v := range values {
		b.AppendValues([][]byte{v}, []bool{v != nil})
	}
	a := b.NewArray()
	return array.NewRecordBatch(blobSchema.Arrow(), []arrow.Array{a, a}, int64(len(values)))
}

func TestFramedPages(t *testing.T) {
	values := randomBlobs(1, 60, 5*frameBytes)
	whole := blobBatch(values)
	for _, opts := range []Options{{}, {Streamed: 2}, {Streamed: 1, Profile: ProfileFast}} {
		file := checkRoundTrip(t, blobSchema, opts, whole)
		split, _ := write(t, blobSchema, opts, whole.NewSlice(0, 1), whole.NewSlice(1, 31), whole.NewSlice(31, 60))
		if !bytes.Equal(split, file) {
			t.Errorf("%+v: the batch borders change the file", opts)
		}
		if _, err := Copy(t.Context(), new(bytes.Buffer), open(t, file), testInfo); err != nil {
			t.Error(err)
		}

		columns, err := open(t, file).ReadColumns(t.Context(), 0, []int32{1, 2})
		if err != nil {
			t.Fatal(err)
		}
		rows := []int32{0, 1, 2, 9, 40, 39, 39, 59}
		want := blobBatch([][]byte{
			values[0], values[1], values[2], values[9], values[40], values[39], values[39], values[59],
		}).Column(0)
		for _, c := range columns {
			if got, err := c.Take(t.Context(), rows); err != nil || !array.Equal(got, want) {
				t.Errorf("%+v: rows %v differ: %v", opts, rows, err)
			}
			for row, v := range values {
				from := len(v) / 3
				got, err := c.ReadValue(make([]byte, frameBytes+ValueSlack), row, from, frameBytes)
				if err != nil || !bytes.Equal(got, v[from:min(len(v), from+frameBytes)]) {
					t.Errorf("%+v: a range of row %d differs: %v", opts, row, err)
				}
			}
		}
	}
}

// TestFramedAndPlainBlocks has a block of tiny values, which a dictionary and an index would cover, before a block of
// large values.
func TestFramedAndPlainBlocks(t *testing.T) {
	tiny := blobBatch(slices.Repeat([][]byte{{1}, {2}}, BlockRows/2))
	for _, opts := range []Options{{}, {Streamed: 1}} {
		checkRoundTrip(t, blobSchema, opts, tiny, blobBatch(randomBlobs(2, 20, 3*frameBytes)))
	}
}

func TestValueIsReadWithoutItsNeighbours(t *testing.T) {
	values := randomBlobs(3, kit.Size(100, 2000), 8<<10)
	middle := int32(len(values) / 2)
	values[middle] = []byte("the wanted value")
	file, _ := write(t, blobSchema, Options{}, blobBatch(values))
	counter := &counting{ReaderAt: bytes.NewReader(file)}
	r, err := Open(counter, int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	counter.bytes = 0
	columns, err := r.ReadColumns(t.Context(), 0, []int32{1})
	if err != nil {
		t.Fatal(err)
	}
	got, err := columns[0].Take(t.Context(), []int32{middle})
	if err != nil || string(got.(*array.Binary).Value(0)) != "the wanted value" || counter.bytes > 3*frameBytes {
		t.Errorf("got %v, %v after reading %d of %d bytes", got, err, counter.bytes, len(file))
	}
}

// readFramed reads all values of a streamed first column, one at a time.
func readFramed(t *testing.T, file []byte) (all []byte, _ error) {
	r, err := Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	columns, err := r.ReadColumns(t.Context(), 0, []int32{1})
	for row := 0; err == nil && row < columns[0].Rows(); row++ {
		var value []byte
		value, err = columns[0].ReadValue(nil, row, 0, MaxBlockBytes)
		all = append(all, value...)
	}
	return all, err
}

func smallFramedFile(t testing.TB) (file []byte, at pageEntry) {
	file, _ = write(
		t, blobSchema, Options{Streamed: 1}, blobBatch([][]byte{make([]byte, frameBytes+9), nil, []byte("abc")}),
	)
	metas, err := open(t, file).loadMetas(t.Context(), []int{0})
	if err != nil {
		t.Fatal(err)
	}
	return file, metas[0].pages[0]
}

func TestEveryFlippedByteOfFrames(t *testing.T) {
	file, p := smallFramedFile(t)
	for at := p.off; at < p.end(); at++ {
		bad := bytes.Clone(file)
		bad[at] ^= 1
		if _, err := readFramed(t, bad); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with a flipped bit at %d: %v", at, err)
		}
	}
}

// FuzzFramedPage parses pages without verifying the checksums of their tables.
func FuzzFramedPage(f *testing.F) {
	file, p := smallFramedFile(f)
	f.Add(file[p.off:p.end()])
	f.Fuzz(func(_ *testing.T, b []byte) {
		p := pageEntry{fileSpan: fileSpan{len: uint64(len(b))}, zone: p.zone}
		x, err := parseFrameIndex(p, arrow.BinaryTypes.Binary, func(end, n int) ([]byte, error) {
			if n > end {
				return nil, errShortPage(n)
			}
			return b[end-n : end-8], nil
		})
		if err == nil && len(x.frames) > 0 {
			_, _ = x.expand(b[:x.frames[len(x.frames)-1].end()], 0, len(x.frames))
		}
	})
}
