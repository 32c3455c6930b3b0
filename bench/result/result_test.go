package result

import (
	"reflect"
	"testing"
)

func TestLinesToFile(t *testing.T) {
	r := &Result{Workload: "example"}
	r.RecordLines(`goos: linux
BenchmarkScan/two_nodes
BenchmarkScan/two_nodes-2   	 1	 900 ns/op	 8 peer:ms	 2 ms
BenchmarkRate/10 1 5 MB/s 10 peer:MB/s
BenchmarkRate/10 1 4 MB/s
PASS`)
	dir := t.TempDir()
	if err := r.Write(dir); err != nil {
		t.Fatal(err)
	}
	read, err := ReadAll(dir)
	if err != nil {
		t.Fatal(err)
	}

	want := []Case{
		{"Scan/two nodes", "ms", map[string][]float64{Tarn: {2}, "peer": {8}}},
		{"Rate/10", "MB/s", map[string][]float64{Tarn: {5, 4}, "peer": {10}}},
	}
	if got := read[0].Cases; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
	for i, cost := range []float64{0.25, 2} {
		if got := want[i].Cost("peer"); got != cost {
			t.Errorf("%s costs %v; want %v", want[i].Name, got, cost)
		}
	}
}
