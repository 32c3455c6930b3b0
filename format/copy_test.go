package format

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
)

// TestCopy: a copy is what a Writer would have written with the new Info, with indexes and several blocks. A flipped
// bit is an error.
func TestCopy(t *testing.T) {
	s := allTypes(t)
	opts := Options{Lookup: []int32{s.Fields[4].ID}, Text: []int32{s.Fields[12].ID}}
	batch := batchOf(s, 5, BlockRows+1000, true)
	file, _ := write(t, s, opts, batch)

	old := testInfo
	defer func() { testInfo = old }()
	testInfo = Info{
		Segment:    "another segment",
		Table:      "7",
		Properties: map[string]string{"a longer property": "than before"},
	}
	want, sum := write(t, s, opts, batch)
	var got bytes.Buffer
	copied, err := Copy(t.Context(), &got, open(t, file), testInfo)
	if err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the copy has %d bytes, %v; want the %d bytes of a Writer", got.Len(), err, len(want))
	}
	if !reflect.DeepEqual(copied, sum) {
		t.Errorf("got %+v; want %+v", copied, sum)
	}

	for _, at := range []int{headSize + 100, len(file) / 2} {
		bad := bytes.Clone(file)
		bad[at] ^= 4
		if _, err := Copy(t.Context(), &got, open(t, bad), testInfo); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with a flipped bit at %d: %v", at, err)
		}
	}
}

// TestCopyUnknownSection: a section of a newer build is copied, too.
func TestCopyUnknownSection(t *testing.T) {
	var got bytes.Buffer
	if _, err := Copy(t.Context(), &got, open(t, withSection(t, 0)), testInfo); err != nil {
		t.Fatal(err)
	}
	if _, err := readAll(got.Bytes()); err != nil || !bytes.Contains(got.Bytes(), []byte("from the future")) {
		t.Errorf("the copy has lost the section, or %v", err)
	}
}
