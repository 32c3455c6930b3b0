package deletion

import (
	"bytes"
	"context"
	"maps"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/test/kit"
)

func TestNewerFile(t *testing.T) {
	var file bytes.Buffer
	info := format.Info{Properties: map[string]string{Property: "2"}}
	kit.Must(kit.Must(format.NewWriter(&file, columns, info, format.Options{})).Close())
	r := kit.Must(format.Open(bytes.NewReader(file.Bytes()), int64(file.Len())))

	files := Files{Open: func(context.Context, *catalog.Segment) (*format.Reader, error) { return r, nil }}
	_, err := files.Rows(t.Context(), &catalog.Segment{ID: 1, Rows: 9, Deleted: &mvcc.Deleted{File: 2, Rows: 1}})
	if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "deletion file has format version 2") {
		t.Errorf("got %v; want the version", err)
	}
}

func TestFile(t *testing.T) {
	first, _ := index.NewRowNumbers(nil, roaring.BitmapOf(1, 5))
	second, _ := index.NewRowNumbers(nil, roaring.BitmapOf(7))
	var file bytes.Buffer
	if err := Write(&file, 100, 1, map[catalog.SegmentID]Delta{30: {Rows: second}, 10: {Rows: first}}); err != nil {
		t.Fatal(err)
	}
	r, err := format.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	counts, is, err := Count(t.Context(), r)
	if !is || !maps.Equal(counts, map[catalog.SegmentID]Total{10: {Rows: 2}, 30: {Rows: 1}}) {
		t.Errorf("counts: %v, %v, %v", counts, is, err)
	}

	files := Files{Open: func(context.Context, *catalog.Segment) (*format.Reader, error) { return r, nil }}
	for name, c := range map[string]struct {
		id            catalog.SegmentID
		rows, deleted int64
		want          index.RowNumbers // nil: corrupt
	}{
		"first": {10, 9, 2, first}, "last": {30, 9, 1, second},
		"not in the file": {20, 9, 1, nil}, "wrong count": {10, 9, 3, nil}, "row out of range": {30, 7, 1, nil},
	} {
		got, err := files.Rows(t.Context(), &catalog.Segment{
			ID:      c.id,
			Rows:    c.rows,
			Deleted: &mvcc.Deleted{File: 100, Rows: c.deleted},
		})
		if !bytes.Equal(got, c.want) || fault.IsCode(err, fault.Corrupt) != (c.want == nil) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}
