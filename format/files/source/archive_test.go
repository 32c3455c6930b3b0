package source

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/ulikunitz/xz"
)

// zipOf makes an archive of names with the same text.
func zipOf(t *testing.T, text string, names ...string) string {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, name := range names {
		w, err := z.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "/") {
			w.Write([]byte(text))
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestZip(t *testing.T) {
	text := "a,b\n1,x\n2,y\n"
	_, batches, err := readText(t, "x.zip", zipOf(t, text, "data/", "data/x.csv", "__MACOSX/data/._x.csv"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "1|x", "2|y")
	_, batches, err = readText(t, "x.zip", zipOf(t, `{"a":1}`, "x.ndjson"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "1")
	checkCases(t, "x.zip", []loadCase{
		{text: zipOf(t, text, "data/"), want: "error: there is no file"},
		{text: zipOf(t, text, "xl/workbook.bin"), want: "error: is a binary Excel workbook"},
		{text: zipOf(t, zipOf(t, text, "a.csv"), "inner.zip"), want: "error: x.zip/inner.zip: is an archive within"},
	})
}

// tarOf makes an archive of pairs of a name and a text.
func tarOf(t *testing.T, pairs ...string) string {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for pair := range slices.Chunk(pairs, 2) {
		if err := w.WriteHeader(&tar.Header{Name: pair[0], Size: int64(len(pair[1]))}); err != nil {
			t.Fatal(err)
		}
		w.Write([]byte(pair[1]))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func xzOf(t *testing.T, text string) string {
	t.Helper()
	var out bytes.Buffer
	w, err := xz.NewWriter(&out)
	if err != nil {
		t.Fatal(err)
	}
	w.Write([]byte(text))
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestMembers(t *testing.T) {
	const columns = "a BIGINT|b VARCHAR / "
	archive := tarOf(t,
		"./README", "about", "./0.csv", "", "./d/1.csv", "a,b\n1,x\n", "./d/2.csv.gz", gzipped(t, "b;a\ny;2\n"),
		"./3.json", `{"a":3}`,
	)
	checkCases(t, "x.tgz", []loadCase{
		{text: gzipped(t, archive), want: columns + "1|x / 2|y / 3|∅"},
		{text: xzOf(t, archive), opts: into(t, "a INT", "b TEXT"), want: "1|x / 2|y / 3|∅"},
		{text: xzOf(t, archive), opts: Options{Memory: testReservation}, want: "error: does not read xz"},
		{text: archive, opts: Options{Member: "1.*"}, want: columns + "1|x"},
		{text: archive, opts: Options{Member: "e/*"}, want: "error: that matches e/*"},
		{text: archive[:len(archive)-1533], want: "error: tar stream is incomplete"},
		{text: tarOf(t, "1.csv", "a\n1\n", "2.csv", "a\n2\nx\n"), want: "error: x.tgz/2.csv: line 3"},
		{text: zipOf(t, "a,b\n1,x\n", "1.csv", "2.csv"), want: columns + "1|x / 1|x"},
	})
}

// TestExpansionLimit reads a small file whose skipped member is huge.
func TestExpansionLimit(t *testing.T) {
	const chunk = 1 << 20
	const chunks = 2 * freeExpandedBytes / chunk
	var header bytes.Buffer
	if err := tar.NewWriter(&header).WriteHeader(&tar.Header{Name: "README", Size: chunks * chunk}); err != nil {
		t.Fatal(err)
	}
	bomb := gzipped(t, gzipped(t, header.String())+strings.Repeat(gzipped(t, strings.Repeat("x", chunk)), chunks))
	loadCase{text: bomb, want: "error: expands to more than"}.check(t, "x.tar.gz")
}

func TestLines(t *testing.T) {
	const log = "2024-05-06 install \"a\n\n007\n"
	const want = `line VARCHAR / 2024-05-06 install "a / ∅ / 007`
	loadCase{text: gzipped(t, log), want: want}.check(t, "dpkg.log.gz")
	loadCase{text: "a,b\n1,2", opts: Options{Format: "lines"}, want: "line VARCHAR / a,b / 1,2"}.check(t, "x.csv")
}

func TestBzip2(t *testing.T) {
	packed, err := base64.StdEncoding.DecodeString(csvBzip2)
	if err != nil {
		t.Fatal(err)
	}
	_, batches, err := readText(t, "x.csv.bz2", string(packed), Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "1|x", "2|y")
	_, _, err = readText(t, "x.csv.bz2", string(packed[:len(packed)-8]), Options{})
	if !fault.IsCode(err, fault.BadInput) || !strings.Contains(err.Error(), "bzip2 stream is incomplete") {
		t.Errorf("cut off: got %v; want BAD_INPUT", err)
	}
}

// csvBzip2 is "a,b\n1,x\n2,y\n", packed.
const csvBzip2 = "QlpoOTFBWSZTWbzHKEUAAARZgAAQAAQwADAAAGAgADEMCCNBmo4EIheLuSKcKEheY5QigA=="

// TestIncompleteArchives cuts and changes archives where their libraries see no error.
func TestIncompleteArchives(t *testing.T) {
	archive := tarOf(t, "1.csv", "a\n1\n", "../2.csv", "a\n2\n")
	packed := []byte(gzipped(t, archive))
	packed[len(packed)-5] ^= 1 // in its checksum
	selected := into(t, "a INT")
	selected.Columns.Select = []string{"a"}
	checkCases(t, "x.tar", []loadCase{
		{text: archive, want: "a BIGINT / 1 / 2"},
		{text: archive[:1024], want: "error: damaged or incomplete"},
		{text: archive + archive, want: "error: more data after the end"},
		{text: string(packed), want: "error: checksum"},
		{text: tarOf(t, "1.csv", "a\n1\n", "2.csv", "b,c\nx,2\n"), opts: selected, want: "error: 2.csv"},
	})

	var blocks bytes.Buffer
	w, err := xz.WriterConfig{BlockSize: 8}.NewWriter(&blocks)
	if err != nil {
		t.Fatal(err)
	}
	w.Write([]byte("a\n1\n2\n3\n4\n5\n6\n7\n"))
	w.Close()
	for size := len("\xfd7zXZ\x00"); size < blocks.Len(); size++ {
		if _, _, err := readText(t, "x.csv.xz", blocks.String()[:size], into(t, "a INT")); err == nil {
			t.Errorf("%d of %d bytes of xz were read without an error", size, blocks.Len())
		}
	}
}
