package source

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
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
	for want, names := range map[string][]string{
		"has 2 files":                 {"a.csv", "b.csv"},
		"there is no file":            {"data/"},
		"x.zip: is an Excel workbook": {"[Content_Types].xml", "xl/workbook.xml"},
		"unzip -p x.zip 'a.csv' | t":  {"a.csv", "b.csv", "c.csv"},
	} {
		_, _, err := readText(t, "x.zip", zipOf(t, text, names...), Options{})
		if e := fault.FromError(err); err == nil || !strings.Contains(e.Message+e.Hint, want) {
			t.Errorf("%v: got %v; want %s", names, err, want)
		}
	}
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
