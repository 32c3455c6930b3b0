package progress

import (
	"strings"
	"testing"
)

func TestMeters(t *testing.T) {
	var m Meters
	want := func(id string, done, expected int64) {
		t.Helper()
		if d, e := m.Of(id).Rows(); d != done || e != expected {
			t.Errorf("%d of %d rows; want %d of %d", d, e, done, expected)
		}
	}

	m.Of("a").Expect(5) // of no call
	want("a", 0, 0)
	end := m.Begin("a")
	m.Of("a").Expect(100)
	m.Of("a").Done(30)
	want("a", 30, 100)

	endScan := m.Begin("a") // of tarn-sqld, for the same statement
	m.Of("a").Expect(50)
	endScan()
	want("a", 30, 150)
	end()
	want("a", 0, 0)

	var own Meter
	id, end := m.Add(&own)
	m.Of(id).Done(7)
	want(id, 7, 0)
	if done, _ := own.Rows(); done != 7 {
		t.Errorf("the caller's meter has %d rows; want 7", done)
	}
	end()

	m.Begin("")()
	long := strings.Repeat("x", maxID+1)
	end = m.Begin(long)
	if m.Of(long) != nil {
		t.Error("there is a meter for an id that is too long")
	}
	end()
	if len(m.byID) > 0 {
		t.Errorf("%d meters are left", len(m.byID))
	}
}
