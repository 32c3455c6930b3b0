package repair

import (
	"fmt"
	"testing"
)

// TestReplacedFiles: of the files whose rows are in newer segments, the oldest leave the trash until
// the others take no more than the limit.
func TestReplacedFiles(t *testing.T) {
	var r replacedFiles
	for i := range 5 {
		r.add("d", trashedFile{fmt.Sprint("file", i), uint64(i / 2), 4096})
	}
	r.add("other", trashedFile{"x", 1, 1 << 40})
	if got := fmt.Sprint(r.excess("d", 5*4096, 2)); got != "map[]" {
		t.Errorf("within the limit: %s; want none", got)
	}
	if got := fmt.Sprint(r.excess("other", 0, 0)); got != "map[]" {
		t.Errorf("of files that the previous checkpoint needs: %s; want none", got)
	}
	got := fmt.Sprint(r.excess("d", 2*4096, 2))
	want := "map[0:[file0 file1] 1:[file2]]"
	if got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	got = fmt.Sprint(r.excess("d", 0, 2))
	want = "map[1:[file3] 2:[file4]]"
	if got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	if got := fmt.Sprint(r.excess("d", 0, 2)); got != "map[]" {
		t.Errorf("from an empty list: %s; want none", got)
	}
}
