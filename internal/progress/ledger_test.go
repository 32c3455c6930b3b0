package progress

import (
	"reflect"
	"testing"
	"time"
)

// TestLedger runs scripts with two accounts. run advances the clock and the CPU time. All times are in milliseconds.
func TestLedger(t *testing.T) {
	type script func(run func(wall, cpu int), a, b *Account)
	for name, c := range map[string]struct {
		script script
		want   [2]int64
	}{
		"by busy time": {func(run func(int, int), a, b *Account) {
			a.Add(1, 0)
			b.Add(2, 0)
			run(100, 90)
		}, [2]int64{30, 60}},
		"a waiting account pays nothing": {func(run func(int, int), a, _ *Account) {
			a.Add(1, 0)
			run(1000, 1000)
		}, [2]int64{1000, 0}},
		"earlier work is not charged": {func(run func(int, int), a, _ *Account) {
			run(60_000, 5000)
			a.Add(1, 0)
			run(10, 10)
		}, [2]int64{10, 0}},
		"later work is not charged": {func(run func(int, int), a, _ *Account) {
			a.Add(1, 0)
			run(100, 100)
			a.Add(-1, 0)
			run(60_000, 5000)
		}, [2]int64{100, 0}},
		"work without an account is limited": {func(run func(int, int), a, _ *Account) {
			a.Add(1, 0)
			run(1, 16)
		}, [2]int64{2, 0}},
		"each interval has its own rate": {func(run func(int, int), a, b *Account) {
			a.Add(1, 0)
			run(100, 100)
			b.Add(1, 0)
			run(100, 20)
		}, [2]int64{110, 10}},
		"estimated busy time": {func(run func(int, int), a, b *Account) {
			a.Add(0, 30*time.Millisecond)
			b.Add(1, 0)
			run(10, 20)
		}, [2]int64{15, 5}},
		"a closed account pays nothing": {func(run func(int, int), a, b *Account) {
			a.Close()
			a.Add(1, 0)
			b.Add(1, 0)
			run(100, 100)
		}, [2]int64{0, 100}},
		"the process has exited": {func(run func(int, int), a, b *Account) {
			a.Add(1, 0)
			run(100, 100)
			b.Add(1, 0)
			run(100, -100)
		}, [2]int64{100, 0}},
	} {
		var now, used time.Duration
		l := &Ledger{
			Now:     func() time.Duration { return now },
			Used:    func() time.Duration { return used },
			MaxRate: 2,
		}
		a, b := l.Open(), l.Open()
		c.script(func(wall, cpu int) {
			now += time.Duration(wall) * time.Millisecond
			used += time.Duration(cpu) * time.Millisecond
		}, a, b)
		if got := [2]int64{a.Close().Milliseconds(), b.Close().Milliseconds()}; got != c.want {
			t.Errorf("%s: got %d; want %d", name, got, c.want)
		}
	}
}

func TestHiddenRowsAreNoProgress(t *testing.T) {
	var m Meter
	m.Expect(2)
	m.AddTable("t")
	hidden := m.Hidden()
	hidden.Add(Usage{Rows: 5, Expected: 7, Tables: []string{"secret"}})

	want := Usage{Expected: 2, HiddenRows: 5, HiddenExpected: 7, IsRestricted: true, Tables: []string{"t"}}
	if got := m.Usage(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
	}
	if done, expected := hidden.Rows(); done != 0 || expected != 0 {
		t.Errorf("the hidden meter shows %d of %d rows", done, expected)
	}
}
