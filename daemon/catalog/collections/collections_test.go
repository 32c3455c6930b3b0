package collections

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/statehash"
)

func TestMapAgainstABuiltinMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	m := NewMap[int, int]()
	want := map[int]int{}
	for step := range 5000 {
		Edit(&m)
		key := random.IntN(2000)
		wantOld, wantFound := want[key]
		var old int
		var found bool
		if random.IntN(3) == 0 {
			old, found = m.Delete(key)
			delete(want, key)
		} else {
			old, found = m.Set(key, step)
			want[key] = step
		}
		if old != wantOld || found != wantFound {
			t.Fatalf("key %d had %d, %t; want %d, %t", key, old, found, wantOld, wantFound)
		}
		m.StateHash()
	}

	keys := slices.Sorted(maps.Keys(want))
	if !slices.Equal(m.Keys(), keys) || m.Min() != keys[0] || m.Max() != keys[len(keys)-1] {
		t.Errorf("got the keys %v from %d to %d; want %v", m.Keys(), m.Min(), m.Max(), keys)
	}
	rebuilt := NewMap[int, int]()
	for key, value := range m.Reverse {
		if rebuilt.Len() > 0 && key >= rebuilt.Min() {
			t.Fatalf("Reverse yields %d after %d", key, rebuilt.Min())
		}
		rebuilt.Set(key, value)
	}
	if !maps.Equal(maps.Collect(rebuilt.From(0)), want) || rebuilt.StateHash() != m.StateHash() {
		t.Error("a map with another history has other entries, or another hash")
	}
}

// counted counts how often it is hashed.
type counted struct{ calls *int }

func (c counted) StateHash() statehash.Hash {
	*c.calls++
	return 1
}

func TestHashingFollowsTheChange(t *testing.T) {
	var calls int
	var list List[counted]
	window := NewWindow[counted]()
	for i := range 2000 {
		calls = 0
		list = list.Append(counted{&calls})
		Edit(&window)
		window.Put(fmt.Sprint(i), counted{&calls})
		window.Trim(1000, func(counted) bool { return false })
		statehash.Of(list)
		statehash.Of(window)
		if calls != 2 {
			t.Fatalf("%d values were hashed after change %d; want the 2 new ones", calls, i)
		}
	}
}

func TestListsWithOneArrayHaveTheirOwnHashes(t *testing.T) {
	base := List[int]{}.Append(1, 2)
	for _, l := range []List[int]{base.Append(3, 4), base, base.Append(5), base.Append(6, 7), {}} {
		if l.StateHash() != statehash.Of(l.View()) {
			t.Errorf("%v has another hash than its items", l.View())
		}
	}
}

func TestWindowHashHasTheOrderButNotTheAges(t *testing.T) {
	hashOf := func(keys ...string) statehash.Hash {
		w := NewWindow[int]()
		for _, key := range keys {
			w.Put(key, 1)
		}
		return statehash.Of(w)
	}
	if hashOf("a", "b", "a") != hashOf("b", "a") || hashOf("a", "b") == hashOf("b", "a") {
		t.Error("the hash must depend on the order of the entries, and only on that")
	}
}

func TestDiff(t *testing.T) {
	m := NewMap[int, int]()
	for step := range 500 {
		earlier := m
		Edit(&m)
		touched := map[int]bool{}
		for range rand.IntN(20) {
			key := rand.IntN(2000)
			touched[key] = true
			if step > 300 || rand.IntN(4) == 0 {
				m.Delete(key)
			} else {
				m.Set(key, key<<10|(step+1))
			}
		}

		got := maps.Collect(earlier.Scan)
		m.Diff(earlier, func(old, now int) {
			key := max(old, now) >> 10
			if !touched[key] || got[key] != old {
				t.Fatalf("step %d: key %d has changed from %d to %d", step, key, old, now)
			}
			got[key] = now
		})
		maps.DeleteFunc(got, func(_, value int) bool { return value == 0 })
		if !maps.Equal(got, maps.Collect(m.Scan)) {
			t.Fatalf("step %d: the difference is incomplete", step)
		}
	}
}
