package audit

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/auditchain"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func appendBy(name string, at time.Time) Entry {
	return Entry{Time: at, Times: 1, User: name, Change: "table append", Object: "orders", Added: 10}
}

func TestAppendsWithinAnHourAreOneEntry(t *testing.T) {
	l := NewLog()
	for _, minute := range []int{0, 10, 59, 60, 61} {
		l = l.With(appendBy("etl", noon.Add(time.Duration(minute)*time.Minute)))
	}
	l = l.With(appendBy("ana", noon.Add(2*time.Hour))).Seal(noon.Add(time.Hour))
	all := l.All()
	if len(all) != 3 || all[0].Times != 3 || all[0].Added != 30 || all[1].Times != 2 || all[1].Number != 2 ||
		all[2].User != "ana" || all[2].Number != 0 {
		t.Errorf("got %+v; want 3 appends, 2 appends, and an open entry of ana", all)
	}
	if want := noon.Add(59 * time.Minute); !all[0].Last.Equal(want) {
		t.Errorf("the last append of the first hour: got %v; want %v", all[0].Last, want)
	}
}

// TestFloodLosesNoEntryOfAnother floods a log that is never stored with each class of events.
func TestFloodLosesNoEntryOfAnother(t *testing.T) {
	const events = 5000
	for action, limit := range map[string]int{
		Refusal:      maxRefusalBytes,
		Read:         maxReadBytes,
		"table drop": maxChangeBytes,
	} {
		l := NewLog().With(Entry{Time: noon, User: "ana", Change: "token create"})
		before := l
		later := noon.Add(stalledAfter)
		for n := range events {
			l = l.With(Entry{
				Time:   later,
				Times:  1,
				User:   "eve",
				Change: action,
				Object: fmt.Sprint(n),
				Query:  strings.Repeat("x", maxText),
			})
		}
		l = l.With(Entry{Time: later, Times: 1, User: "ana", Change: action, Object: "kept"})

		var counted int64
		var others []string
		for _, e := range l.All() {
			if e.User == "eve" {
				counted += e.Times
			} else {
				others = append(others, e.Change+" "+e.Object)
			}
		}
		if counted != events || len(l.All()) > limit/maxText ||
			!slices.Equal(others, []string{"token create ", action + " kept"}) {
			t.Errorf("%s: %d events in %d entries, and %q", action, counted, len(l.All()), others)
		}
		if len(before.All()) != 1 {
			t.Errorf("an older log has %d entries; want 1", len(before.All()))
		}

		l = l.Seal(later)
		if _, ok := l.Store(l.Head.Hash, 1); ok {
			t.Error("the newest entry was stored first")
		}
		l, _ = l.Store(l.Sealed()[0].Hash, l.Head.Number)
		if l.bytes.Len() > 0 || l.Stored() != l.Head.Number {
			t.Errorf("%s: after storing, %d accounts are left", action, l.bytes.Len())
		}
	}
}

// TestRestoredLogGoesOnTheSame: a node that starts from a snapshot stays equal to the others.
func TestRestoredLogGoesOnTheSame(t *testing.T) {
	l := NewLog().With(appendBy("etl", noon)).With(Entry{Time: noon, Change: "token create"})
	back := NewLog()
	back.Ends = l.Ends
	for _, e := range l.All() {
		if err := back.Restore(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := back.Restore(l.All()[0]); err == nil {
		t.Error("an entry was restored twice")
	}
	next := appendBy("etl", noon.Add(time.Minute))
	got := back.With(next).Seal(noon)
	want := l.With(next).Seal(noon)
	if !reflect.DeepEqual(got.All(), want.All()) || !slices.Equal(got.bytes.Values(), want.bytes.Values()) {
		t.Errorf("got %+v; want %+v", got.All(), want.All())
	}
}

func chainOf(objects ...string) Log {
	l := NewLog()
	for _, object := range objects {
		l = l.With(Entry{Time: noon, Change: "table drop", Object: object})
	}
	return l
}

func verify(entries []Entry, ends Ends, anchor wire.AuditLink) error {
	_, err := auditchain.Verify(func(yield func(wire.AuditPage, error) bool) {
		yield(wire.AuditPage{Entries: entries, Expired: ends.Expired, Head: ends.Head}, nil)
	}, anchor)
	return err
}

func TestVerifyDetectsAnEditOfEachField(t *testing.T) {
	l := chainOf("a", "b", "c")
	for i := range reflect.TypeFor[Entry]().NumField() {
		entries := l.Sealed()
		switch field := reflect.ValueOf(&entries[1]).Elem().Field(i).Addr().Interface().(type) {
		case *string:
			*field += "x"
		case *int64:
			*field++
		case *time.Time:
			*field = field.Add(time.Microsecond)
		}
		err := verify(entries, l.Ends, wire.AuditLink{})
		if err == nil || !strings.Contains(err.Error(), "was edited") {
			t.Errorf("%s: %v", reflect.TypeFor[Entry]().Field(i).Name, err)
		}
	}
}

func TestVerify(t *testing.T) {
	l := chainOf("a", "b", "c", "d")
	e := l.Sealed()
	forged := chainOf("a", "x", "c", "d")
	expired := Ends{Expired: 2, Head: l.Head}
	var none wire.AuditLink
	for i, c := range []struct {
		err  error
		want string
	}{
		{verify(e, l.Ends, auditchain.Link(e[1])), "<nil>"},
		{verify(nil, Ends{}, none), "<nil>"},
		{verify(e[1:], expired, none), "<nil>"},
		{verify(e[2:], expired, auditchain.Link(e[1])), "<nil>"},
		{verify(e[2:], expired, auditchain.Link(e[0])), "entry 1 of the anchor has expired"},
		{verify(e[3:], expired, none), "entry 3 is missing"},
		{verify(e[1:], l.Ends, none), "entry 1 is missing"},
		{verify([]Entry{e[0], e[3]}, l.Ends, none), "entries 2 to 3 are missing"},
		{verify(e[:3], l.Ends, none), "entry 4 is missing"},
		{verify(nil, l.Ends, none), "entries 1 to 4 are missing"},
		{verify([]Entry{e[0], e[0], e[1], e[2], e[3]}, l.Ends, none), "entry 1 was inserted"},
		{verify([]Entry{e[0], forged.Sealed()[1], e[2], e[3]}, l.Ends, none), "entry 2 or entry 3 was replaced"},
		{verify(forged.Sealed(), l.Ends, none), "differs from the last entry 4 in the catalog"},
		{verify(forged.Sealed(), forged.Ends, auditchain.Link(e[2])), "no entry 3 with the hash of the anchor"},
	} {
		if !strings.Contains(fmt.Sprint(c.err), c.want) {
			t.Errorf("case %d: got %v; want %s", i, c.err, c.want)
		}
	}
}

// TestHashIsAsDocumented has the example of docs/reference/audit.md.
func TestHashIsAsDocumented(t *testing.T) {
	want := fmt.Sprintf("%x", sha256.Sum256([]byte(
		"1,1772366400000000,1772366400000000,1,0,0,0,0:,0:,0:,10:table drop,6:orders,0:,0:,0:,0:,",
	)))
	if got := chainOf("orders").Head.Hash; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestNames(t *testing.T) {
	for want, names := range map[string][]string{
		"":                   nil,
		"ana, etl":           {"etl", "ana", "etl"},
		"a, b, c, d, 2 more": {"f", "e", "d", "c", "b", "a"},
	} {
		var all []Caller
		for _, name := range names {
			all = append(all, Caller{Name: name})
		}
		if got := Names(all); got != want {
			t.Errorf("%v: got %q; want %q", names, got, want)
		}
	}
}
