package catalog

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/index"
)

func TestPackedCommandsAreEqual(t *testing.T) {
	for _, cmd := range storyCommands() {
		for _, cmd := range []Command{cmd, {Change: &Transaction{Changes: []Command{cmd, cmd}}}} {
			want, err := cmd.Encode()
			if err != nil {
				t.Fatal(err)
			}
			packed, err := cmd.pack()
			if err != nil {
				t.Fatal(err)
			}
			unpacked, err := unpackCommand(packed)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range []Command{cmd, unpacked} {
				if got, _ := c.Encode(); !bytes.Equal(got, want) {
					t.Errorf("got  %s\nwant %s", got, want)
				}
			}
		}
	}
}

// wideCommit returns a commit with three parts.
func wideCommit(w *world) Command {
	w.must(openEpoch("n"))
	cmd := commitOf(w.s.Epochs.Last(), w.must(createTable("t")).Table, 1, 2, 3, 4, 5, 6, 7, 8)
	bound := bytes.Repeat([]byte("x"), index.MaxBoundBytes)
	for i := range cmd.commits()[0].Segments {
		seg := &cmd.commits()[0].Segments[i]
		for field := range int32(9000) {
			zone := index.Zone{Rows: seg.Rows, Min: bound, Max: bound}
			seg.Zones = append(seg.Zones, index.FieldZone{Field: field + 1, Zone: zone})
		}
	}
	return cmd
}

func TestPartsOfCommitAreAllOrNothing(t *testing.T) {
	w := newWorld(t)
	cmd := wideCommit(w)
	partsOf := func(id string) []Command {
		parts, err := cmd.Parts(id, 2)
		if err != nil || len(parts) != 3 {
			t.Fatalf("%d parts, %v", len(parts), err)
		}
		return parts
	}

	crashed := partsOf("crashed")
	w.must(crashed[0])
	w.must(crashed[1])
	w.s = reencoded(t, w.s)
	late := openEpoch("other")
	late.Time = w.s.time.Add(2 * keepParts)
	w.must(late)
	if w.s.parts.Len() > 0 {
		t.Error("the parts of a crashed writer stay")
	}
	w.refuse(crashed[2], fault.Conflict)

	var r Result
	for _, part := range partsOf("retry") {
		if table, _ := w.s.Table("t"); table.SegmentCount() > 0 {
			t.Error("a commit has an effect before its last part")
		}
		r = w.must(part)
	}
	want := cmd.commits()[0].Segments
	if got := r.Table.Segments(); len(got) != len(want) || !reflect.DeepEqual(got[7].Zones, want[7].Zones) {
		t.Errorf("%d segments, or other zone maps; want %d", len(got), len(want))
	}
}

func FuzzUnpackCommand(f *testing.F) {
	for _, cmd := range storyCommands() {
		if packed, err := cmd.pack(); err == nil && cmd.EntryBytes() > 0 {
			f.Add(packed[commandHeadSize:])
		}
	}
	s := story(f)
	f.Fuzz(func(_ *testing.T, body []byte) {
		part := &CommandPart{Of: "x", Bytes: SealCommand(body), Last: true, IsPacked: true}
		s.Apply(Command{Change: part}.ByNode(), s.Index()+1) // must not panic
	})
}
