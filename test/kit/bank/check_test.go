package bank

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// story builds a history in which each event takes a second, and collects its violations.
type story struct {
	*History
	err error
}

func (s *story) begin(amount int64) *Transfer {
	time.Sleep(time.Second)
	return s.add(&Transfer{Payer: 0, Payee: 1, Amount: amount})
}

func (s *story) end(t *Transfer, outcome Outcome) *Transfer {
	time.Sleep(time.Second)
	s.err = errors.Join(s.err, s.End(t, outcome))
	return t
}

func (s *story) run(outcome Outcome) *Transfer { return s.end(s.begin(7), outcome) }

func (s *story) now() time.Time {
	time.Sleep(time.Second)
	return time.Now()
}

func (s *story) readBetween(from, to time.Time, state State) {
	s.err = errors.Join(s.err, s.Check(Read{Source: "test", From: from, To: to, State: state}))
}

func (s *story) readAt(t time.Time, state State) { s.readBetween(t, t, state) }
func (s *story) read(state State)                { s.readAt(s.now(), state) }
func (s *story) readStale(state State)           { s.readBetween(time.Time{}, s.now(), state) }

// after returns the state of two accounts for each table after some transfers.
func after(transfers ...*Transfer) (state State) {
	for i := range state {
		state[i] = []Row{{0, Opening}, {1, Opening}}
	}
	for _, t := range transfers {
		state[Checking][t.Payer].Amount -= t.Amount
		state[Savings][t.Payee].Amount += t.Amount
		state[Journal] = append(state[Journal], Row{t.ID, t.Amount})
	}
	return state
}

// mixed takes each table from another state.
func mixed(checking, savings, journal State) State {
	return State{checking[Checking], savings[Savings], journal[Journal]}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name string
		want error
		tell func(s *story)
	}{
		{"committed, failed and unknown transfers", nil, func(s *story) {
			a := s.run(Committed)
			s.run(Failed)
			s.run(Unknown)
			s.read(after(a, s.run(Unknown)))
		}},
		{"a transfer appears long after its unknown outcome", nil, func(s *story) {
			a := s.run(Unknown)
			s.read(after())
			s.read(after(a))
		}},
		{"concurrent transfers commit against their call order", nil, func(s *story) {
			a := s.begin(1)
			b := s.begin(2)
			s.read(after(b))
			s.read(after(s.end(a, Committed), s.end(b, Committed)))
		}},
		{"past and stale states", nil, func(s *story) {
			a := s.run(Committed)
			between := s.now()
			s.read(after(a, s.run(Committed)))
			s.readAt(between, after(a))
			s.readStale(after())
		}},

		{"a failed transfer is read", ErrFalseFailure, func(s *story) { s.read(after(s.run(Failed))) }},
		{"a transfer is read, and fails later", ErrFalseFailure, func(s *story) {
			a := s.begin(1)
			s.read(after(a))
			s.end(a, Failed)
		}},
		{"a failed transfer is acknowledged", ErrFalseFailure, func(s *story) { s.end(s.run(Failed), Committed) }},
		{"an acknowledged transfer fails", ErrFalseFailure, func(s *story) { s.end(s.run(Committed), Failed) }},
		{"half a transfer", ErrTotal, func(s *story) {
			a := s.run(Unknown)
			s.read(mixed(after(a), after(), after(a)))
		}},
		{"a transfer without its journal entry", ErrRows, func(s *story) {
			a := s.run(Unknown)
			s.read(mixed(after(a), after(a), after()))
		}},
		{"a transfer is applied twice", ErrRows, func(s *story) {
			a := s.run(Committed)
			s.read(after(a, a))
		}},
		{"a journal entry is doubled", ErrRows, func(s *story) {
			a := s.end(s.begin(0), Committed)
			s.read(after(a, a))
		}},
		{"a lost update", ErrRows, func(s *story) {
			a := s.run(Committed)
			b := s.run(Committed)
			s.read(mixed(after(b), after(b), after(a, b)))
		}},
		{"a transfer that nobody called", ErrRows, func(s *story) { s.read(after(&Transfer{ID: 9, Amount: 1})) }},
		{"opening rows are lost", ErrRows, func(s *story) { s.read(mixed(after(), after(), State{})) }},
		{"an acknowledged transfer is lost", ErrMissing, func(s *story) {
			s.run(Committed)
			s.read(after())
		}},
		{"a transfer is read, and then lost", ErrMissing, func(s *story) {
			s.read(after(s.run(Unknown)))
			s.read(after())
		}},
		{"a past time gets an older state", ErrMissing, func(s *story) {
			s.run(Committed)
			at := s.now()
			s.run(Committed)
			s.readAt(at, after())
		}},
		{"a stale state skips a transfer", ErrMissing, func(s *story) {
			s.run(Committed)
			s.readStale(after(s.run(Committed)))
		}},
		{"a past time gets a newer state", ErrEarly, func(s *story) {
			at := s.now()
			s.readAt(at, after(s.run(Committed)))
		}},
		{"two commit orders", ErrFork, func(s *story) {
			a := s.begin(1)
			b := s.begin(2)
			s.readStale(after(a))
			s.readStale(after(b))
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &story{History: NewHistory(2)}
			c.tell(s)
			if !errors.Is(s.err, c.want) {
				t.Errorf("%s: got %v; want %v\n%v", c.name, s.err, c.want, s.History)
			}
		})
	}
}

func TestPromised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &story{History: NewHistory(2)}
		slow := s.begin(1)
		s.run(Committed)
		failed := s.run(Failed) // slow and last commit after its call
		s.end(slow, Committed)
		last := s.run(Committed)
		want := []time.Time{failed.Called, last.Called}
		if got := s.Promised(2); !slices.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
	})
}
