package index

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
)

// TestZonesJSON: the JSON is that of a map, so that nodes of different builds agree, and gives the same zone maps
// again.
func TestZonesJSON(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	bound := func() []byte {
		b := make([]byte, rng.IntN(12))
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		if len(b) == 0 {
			return nil
		}
		return b
	}
	for range 2000 {
		of := map[int32]Zone{}
		for range rng.IntN(12) {
			of[rng.Int32N(30)-3] = Zone{
				Rows:     rng.Int64N(5) * rng.Int64(),
				Nulls:    rng.Int64N(2),
				Min:      bound(),
				Max:      bound(),
				MinExact: rng.IntN(2) == 0,
				MaxExact: rng.IntN(2) == 0,
			}
		}
		zones := ZonesOf(of)
		for field, z := range of {
			if got, ok := zones.Of(field); !ok || !reflect.DeepEqual(got, z) {
				t.Fatalf("field %d: got %v; want %v", field, got, z)
			}
		}
		want, err := json.Marshal(of)
		if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(zones)
		if err != nil || !bytes.Equal(text, want) {
			t.Fatalf("got %s, %v; want %s", text, err, want)
		}
		parsed, ok := parseZones(text)
		if !ok || len(parsed) != len(zones) || (len(zones) > 0 && !reflect.DeepEqual(parsed, zones)) {
			t.Fatalf("%s: got %v, %v; want %v", text, parsed, ok, zones)
		}
	}
	if _, ok := (Zones)(nil).Of(math.MaxInt32); ok {
		t.Error("a column that has no zone map")
	}
}

// FuzzZones: the parser accepts nothing that encoding/json reads in another way.
func FuzzZones(f *testing.F) {
	for _, text := range []string{
		`{}`, `{"1":{"rows":5,"min":"AAE=","max_exact":true}}`, `{"10":{"rows":1},"2":{"rows":2,"nulls":1}}`,
		`{"1":{"rows":01}}`, `{"1":{"rows":1},"1":{"rows":2}}`, `{"1":{"rows":1,"x":2}}`, ` { "1" : {"rows": 1}}`,
		`null`, `{"99999999999":{"rows":1}}`, `{"1":{"rows":1,"min":"A"}}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got, ok := parseZones(text)
		if !ok {
			return
		}
		var of map[int32]Zone
		if err := json.Unmarshal(text, &of); err != nil {
			t.Fatalf("%s: parsed, but it is no JSON: %v", text, err)
		}
		want := ZonesOf(of)
		if len(got) != len(want) {
			t.Fatalf("%s: got %v; want %v", text, got, want)
		}
		a, _ := json.Marshal(got)
		b, _ := json.Marshal(want)
		if !bytes.Equal(a, b) {
			t.Fatalf("%s: got %s; want %s", text, a, b)
		}
	})
}
