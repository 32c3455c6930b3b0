package audit

import (
	"fmt"
	"reflect"
	"testing"
	"time"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func appendBy(name string, at time.Time) Entry {
	return Entry{Time: at, Times: 1, By: Caller{Name: name}, Change: "table append", Object: "orders"}
}

func TestAppendsWithinAnHourAreOneEntry(t *testing.T) {
	l := NewLog()
	for _, minute := range []int{0, 10, 59, 60, 61} {
		l = l.With(appendBy("etl", noon.Add(time.Duration(minute)*time.Minute)))
	}
	l = l.With(appendBy("ana", noon.Add(2*time.Hour)))
	all := l.All()
	if len(all) != 3 || all[0].Times != 3 || all[1].Times != 2 || all[2].By.Name != "ana" {
		t.Errorf("got %+v; want 3 appends, 2 appends, and one of ana", all)
	}
	if want := noon.Add(59 * time.Minute); !all[0].Last.Equal(want) {
		t.Errorf("the last append of the first hour: got %v; want %v", all[0].Last, want)
	}
}

// TestWritersCannotPushOutAdmins fills the log with the changes that writers can make.
func TestWritersCannotPushOutAdmins(t *testing.T) {
	l := NewLog().With(Entry{Time: noon, Change: "token create", Object: "x"})
	before := l
	changes := []string{"table create", "schema create", "schema drop", "view create", "view alter", "view drop"}
	for n := range maxEntries + 5 {
		l = l.With(Entry{Time: noon, Change: changes[n%len(changes)], Object: fmt.Sprint(n)})
	}
	all := l.All()
	if len(all) != maxEntries+1 || all[0].Change != "token create" || all[1].Object != "5" {
		t.Errorf("got %d entries, the first %+v, then %+v", len(all), all[0], all[1])
	}
	if got := before.All(); len(got) != 1 {
		t.Errorf("an older log has %d entries; want the one that it had", len(got))
	}
}

// TestRestoredLogGoesOnTheSame: a node that starts from a snapshot stays equal to the others.
func TestRestoredLogGoesOnTheSame(t *testing.T) {
	l := NewLog().With(appendBy("etl", noon)).With(Entry{Time: noon, Change: "token create"})
	back := NewLog()
	for _, e := range l.All() {
		if err := back.Restore(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := back.Restore(l.All()[0]); err == nil {
		t.Error("an entry was restored twice")
	}
	next := appendBy("etl", noon.Add(time.Minute))
	got := back.With(next).All()
	want := l.With(next).All()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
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
