package segment

import (
	"cmp"
	"io"
	"reflect"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

func TestOnlyTinySegmentsAreUncompressed(t *testing.T) {
	g := newWriter(t)
	for _, c := range []struct {
		profile     string
		rows, bytes int64
		want        format.Profile
	}{
		{"", tinyRows - 1, tinyBytes, format.ProfileFast},
		{"", tinyRows, tinyBytes, format.ProfileDefault},
		{"", 1, tinyBytes + 1, format.ProfileDefault},
		{"compact", 1, 1, format.ProfileCompact},
	} {
		table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
		table.Options.Profile = c.profile
		if got := g.Encoding(table, c.rows, c.bytes).Profile; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestChoicesServeSegmentsOfSimilarSize(t *testing.T) {
	g := newWriter(t)
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
	w, err := NewEncoder(io.Discard, table, mvcc.Origin{}, 1, g.Encoding(table, 1000, 8000))
	if err == nil {
		err = w.Write(testwrite.Numbers(table.Schema, 1000))
	}
	if err == nil {
		_, err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}

	g.KeepChoices(table, w)
	for rows, want := range map[int64]bool{100: false, 800: true, 10_000: false, format.BlockRows: false} {
		if got := hasChoices(g.Encoding(table, rows, 8*rows)); got != want {
			t.Errorf("a segment of %d rows reuses the choices: %v; want %v", rows, got, want)
		}
	}
}

// TestTinyPartitionGetsNoChoices: the profile fast cannot apply the symbol tables of a larger partition.
func TestTinyPartitionGetsNoChoices(t *testing.T) {
	table := &catalog.Snapshot{Schema: testwrite.Schema(t, "x int64 not null")}
	f := newPartitionWriter(t, 64<<20, table, func(*Durable) error { return nil })
	if err := cmp.Or(f.Add("large", nil, testwrite.Numbers(table.Schema, 10_000)), f.end("large")); err != nil {
		t.Fatal(err)
	}
	f.awaitOldest()
	for rows, want := range map[int]bool{tinyRows - 1: false, tinyRows: true} {
		if got := hasChoices(f.encodingOf(&openPartition{rows: rows}, true)); got != want {
			t.Errorf("a partition of %d rows reuses the choices: %v; want %v", rows, got, want)
		}
	}
}

func hasChoices(o format.Options) bool { return !reflect.ValueOf(o.Choices).IsZero() }
