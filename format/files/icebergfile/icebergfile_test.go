package icebergfile

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
)

// vectorOf frames a 64-bit roaring bitmap as a deletion vector.
func vectorOf(bitmaps []byte) []byte {
	vector := append([]byte(VectorMagic), bitmaps...)
	return slices.Concat(
		binary.BigEndian.AppendUint32(nil, uint32(len(vector))),
		vector,
		binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(vector)),
	)
}

func bitmapsOf(high byte, rows ...uint32) []byte {
	return append([]byte{1, 0, 0, 0, 0, 0, 0, 0, high, 0, 0, 0}, kit.Must(roaring.BitmapOf(rows...).ToBytes())...)
}

func TestDeletionVectors(t *testing.T) {
	blob := vectorOf(bitmapsOf(0, 1, 70_000))
	if got := kit.Must(decodeVector(blob)).ToArray(); !slices.Equal(got, []uint32{1, 70_000}) {
		t.Errorf("got %v", got)
	}
	for i := range blob {
		flipped := slices.Clone(blob)
		flipped[i] ^= 1
		if _, err := decodeVector(flipped); err == nil {
			t.Errorf("a flipped bit in byte %d is accepted", i)
		}
	}
	if _, err := decodeVector(vectorOf(bitmapsOf(1, 5))); err == nil {
		t.Error("position 2^32+5 is accepted")
	}
}

func FuzzDeletionVector(f *testing.F) {
	f.Add(bitmapsOf(0, 1, 2, 3, 70_000))
	f.Fuzz(func(_ *testing.T, bitmaps []byte) {
		if rows, err := decodeVector(vectorOf(bitmaps)); err == nil {
			roaring.Or(rows, roaring.BitmapOf(2)).GetCardinality()
		}
	})
}

// manifestOf returns a manifest with an added, an existing and a deleted file.
func manifestOf() []byte {
	entry := kit.Must(avro.Parse(`{"type": "record", "name": "e", "fields": [
		{"name": "status", "type": "int"},
		{"name": "sequence_number", "type": ["null", "long"]},
		{"name": "data_file", "type": {"type": "record", "name": "f", "fields": [
			{"name": "file_path", "type": "string"}]}}]}`))
	var file bytes.Buffer
	w := kit.Must(ocf.NewWriter(&file, entry))
	for status, sequence := range []any{int64(3), nil, int64(2)} {
		kit.Must(0, w.Encode(map[string]any{
			"status":          int32(status),
			"sequence_number": sequence,
			"data_file":       map[string]any{"file_path": "abc"[status:]},
		}))
	}
	kit.Must(0, w.Close())
	return file.Bytes()
}

func TestManifestHasLiveFilesWithInheritedSequences(t *testing.T) {
	file := manifestOf()
	m := Manifest{Bytes: int64(len(file)), sequence: 7, entries: 3}
	live := kit.Must(ReadManifest(file, m))
	if len(live) != 2 || live[0].Sequence != 3 || live[1].Sequence != 7 || live[1].URL != "bc" {
		t.Errorf("got %+v", live)
	}
	for n := range file {
		if _, err := ReadManifest(file[:n], m); err == nil {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
	m.Bytes++
	if _, err := ReadManifest(file, m); err != nil {
		t.Errorf("with all entries and a stale length: %v", err)
	}
}

func TestSpellingsOfALocation(t *testing.T) {
	for a, b := range map[string]string{"./t/": "t", "file:/w/t": "file:///w/t", "s3a://b/t": "s3://b/t/"} {
		if pathOf(a) != pathOf(b) {
			t.Errorf("%s is %s, but %s is %s", a, pathOf(a), b, pathOf(b))
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(manifestOf())
	f.Fuzz(func(_ *testing.T, file []byte) {
		_, _ = ReadList(file)
		_, _ = ReadManifest(file, Manifest{Bytes: int64(len(file))})
	})
}

func FuzzType(f *testing.F) {
	f.Add(`{"type": "map", "key": "decimal(9, 2)", "value": {"type": "struct", "fields": [{"name": "a", "type": ` +
		`{"type": "list", "element": "fixed[3]"}}]}}`)
	f.Fuzz(func(_ *testing.T, text string) {
		var field Field
		if json.Unmarshal([]byte(text), &field.Type) == nil {
			_, _ = field.Column()
		}
	})
}

func TestSmallListsCannotExhaustMemory(t *testing.T) {
	for field, value := range map[string]any{
		`{"name": "x", "type": {"type": "array", "items": {"type": "array", "items": "null"}}}`: slices.Repeat(
			[]any{make([]any, 4000)}, 1000,
		),
		`{"name": "x", "type": "int"}`: int32(0),
	} {
		var file bytes.Buffer
		entry := kit.Must(avro.Parse(
			`{"type": "record", "name": "e", "fields": [{"name": "manifest_path", "type": "string"}, ` + field + `]}`,
		))
		w := kit.Must(ocf.NewWriter(&file, entry, ocf.WithCodec(ocf.DeflateCodec(1))))
		for range 23 {
			kit.Must(0, w.Encode(map[string]any{"manifest_path": strings.Repeat("a", 3<<20), "x": value}))
			if _, isArray := value.([]any); isArray {
				break
			}
		}
		kit.Must(0, w.Close())
		if _, err := ReadList(file.Bytes()); !errors.Is(err, errTooLarge) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestHeaderIsLimited(t *testing.T) {
	var file bytes.Buffer
	kit.Must(
		0,
		kit.Must(ocf.NewWriter(
			&file, kit.Must(avro.Parse(`{"type": "int", "note": "`+strings.Repeat("x", maxHeaderBytes)+`"}`)),
		)).Close(),
	)
	if _, err := ReadList(file.Bytes()); err == nil || !strings.Contains(err.Error(), "header has more than") {
		t.Errorf("got %v", err)
	}
}
