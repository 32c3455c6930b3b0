package exchange

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// testScan returns a scan of table 1 at version 7, without columns and without a producer.
func testScan(yield Yield, segments int) *Scan {
	s := &Scan{Request: Fragment{Table: 1, Yield: yield, Query: expr.Query{Table: "t", At: expr.At{Version: 7}}}}
	for i := range segments {
		s.Segments = append(s.Segments, &catalog.Segment{ID: base.NewSegmentID(1, uint32(i+1))})
	}
	return s
}

// TestFragmentErrors parses requests that no node of this version sends.
func TestFragmentErrors(t *testing.T) {
	good, err := testScan(YieldRows, 1).fragment(5).Bytes()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseFragment(good); err != nil {
		t.Fatalf("a share as it is: %v", err)
	}
	swap := func(from, to string) []byte {
		if !bytes.Contains(good, []byte(from)) {
			t.Fatalf("%s does not contain %s", good, from)
		}
		return bytes.Replace(good, []byte(from), []byte(to), 1)
	}
	for name, b := range map[string][]byte{
		"nothing":             nil,
		"no JSON":             []byte("{"),
		"no format":           swap(`"format":1`, `"format":0`),
		"an unknown field":    swap(`"format":1`, `"format":1,"sample":0.1`),
		"no version":          swap(`"version":7`, `"version":0`),
		"no segments":         swap(`"segments":["00000001-00000001"]`, `"segments":[]`),
		"a malformed query":   swap(`"table":"t"`, `"table":""`),
		"two shares":          slices.Concat(good, good),
		"beyond every bound":  append(slices.Clone(good), bytes.Repeat([]byte(" "), MaxFragment)...),
		"a table of no table": swap(`"table":1`, `"table":"1"`),
	} {
		if _, err := ParseFragment(b); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%s: got %v; want INVALID_ARGUMENT", name, err)
		}
	}
}
