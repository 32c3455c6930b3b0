package catalog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"pgregory.net/rapid"
)

// proposed returns a command as an entry of a proposal.
func proposed(cmd Command, id string, after uint64) Command {
	cmd.Proposal = Proposal{id, after}
	return cmd
}

func TestAProposalCountsOnce(t *testing.T) {
	s := NewState()
	s, r := s.Apply(proposed(openEpoch("n"), "a", 0), 1)
	if r.Err != nil || r.Epoch != 1 {
		t.Fatalf("got %+v; want epoch 1", r)
	}
	for index := uint64(2); index < 5; index++ {
		s, r = s.Apply(proposed(openEpoch("n"), "a", 0), index)
		if r.Err != ErrAgain || s.Epochs.Last() != 1 {
			t.Errorf("at %d again: got %v, epoch %d; want %v", index, r.Err, s.Epochs.Last(), ErrAgain)
		}
	}
	_, r = s.Apply(proposed(openEpoch("n"), "b", 5), 5)
	if r.Err == nil || r.Err.Code != fault.InvalidArgument {
		t.Errorf("made after its own turn: got %v; want INVALID_ARGUMENT", r.Err)
	}
}

// TestARejectionCountsToo: what was rejected once is not taken later.
func TestARejectionCountsToo(t *testing.T) {
	s := NewState()
	drop := proposed(dropTable("t"), "a", 0)
	s, r := s.Apply(drop.ByNode(), 1)
	if r.Err == nil {
		t.Fatal("a table that is not there was dropped")
	}
	s, _ = s.Apply(createTable("t").ByNode(), 2)
	s, r = s.Apply(drop.ByNode(), 3)
	if r.Err != ErrAgain || len(s.Tables()) != 1 {
		t.Errorf("again: got %v and %d tables; want %v and 1", r.Err, len(s.Tables()), ErrAgain)
	}
}

// TestProposalsAgainstAModel applies entries of few proposals near and beyond
// the window: each counts at most once, and always if it is in time.
func TestProposalsAgainstAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := NewState()
		counted := map[string]bool{}
		index := uint64(rapid.IntRange(1, 3).Draw(t, "start"))
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			n := rapid.IntRange(0, 3).Draw(t, "proposal")
			id := fmt.Sprint("p", n)
			after := uint64(n) * ProposalWindow / 3
			late := after >= index || index > after+ProposalWindow
			before := s.Epochs.Last()
			decided := s.Decided(Proposal{id, after})
			s, _ = s.Apply(proposed(openEpoch("n"), id, after), index)
			took := s.Epochs.Last() == before+1
			if want := !late && !counted[id]; took != want {
				t.Fatalf("%s at %d: took effect %v; want %v", id, index, took, want)
			}
			if took && decided {
				t.Fatalf("%s at %d was decided before, and counts", id, index)
			}
			counted[id] = counted[id] || took
			if rapid.IntRange(0, 9).Draw(t, "restart") == 9 { // costs the most
				restored, err := DecodeState(bytes.NewReader(encoded(t, s)))
				if err != nil {
					t.Fatal(err)
				}
				s = restored
			}
			index += uint64(rapid.SampledFrom([]int{1, 1, 1, 2, ProposalWindow / 3, ProposalWindow - 1}).Draw(t, "gap"))
		}
		if n := s.Proposals.Len(); n > ProposalWindow {
			t.Fatalf("%d proposals are remembered; want at most %d", n, ProposalWindow)
		}
	})
}

func TestTheWindowIsBounded(t *testing.T) {
	s := NewState()
	for i := range uint64(ProposalWindow + 100) {
		s, _ = s.Apply(proposed(Command{Change: &ReadmitShards{}}, fmt.Sprint(i), i), i+1)
	}
	if n := s.Proposals.Len(); n != ProposalWindow {
		t.Errorf("%d proposals are remembered; want %d", n, ProposalWindow)
	}
}

// TestParts: the parts of a large command have its effect, also if the state is written and read between them, or if
// those of two commands alternate.
func TestParts(t *testing.T) {
	large := func(table string) Command {
		return Command{Change: &CreateSchema{Name: table}, Proposal: Proposal{ID: strings.Repeat("x", 3*partBytes)}}
	}
	if _, err := large("a").Encode(); !fault.IsCode(err, fault.LimitExceeded) {
		t.Fatalf("%v; want LIMIT_EXCEEDED, or this test is about nothing", err)
	}
	a, err := large("a").Parts("1", 1)
	if err != nil {
		t.Fatal(err)
	}
	b, err := large("b").Parts("2", 2)
	if err != nil || len(a) != len(b) || len(a) < 3 {
		t.Fatalf("%d and %d parts, %v", len(a), len(b), err)
	}

	s := NewState()
	index := uint64(0)
	apply := func(c Command) {
		t.Helper()
		entry, err := c.Encode()
		if err == nil {
			c, err = DecodeCommand(entry)
		}
		if err != nil {
			t.Fatal(err)
		}
		index++
		next, r := s.Apply(c.ByNode(), index)
		if r.Err != nil || r.Index != index {
			t.Fatalf("%+v", r)
		}
		s, err = DecodeState(bytes.NewReader(encoded(t, next)))
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range a {
		if s.Namespace.HasSchema("a") || s.Namespace.HasSchema("b") {
			t.Error("a command has its effect before its last part")
		}
		apply(a[i])
		apply(b[i])
	}
	if !s.Namespace.HasSchema("a") || !s.Namespace.HasSchema("b") || s.parts.Len() != 0 {
		t.Errorf("schemas %v, and %d commands without a last part; want a and b", s.Namespace.Schemas(), s.parts.Len())
	}

	index++
	if _, r := s.Apply(a[len(a)-1], index); r.Err == nil || r.Err.Code != fault.Conflict {
		t.Errorf("the last part alone: %v; want CONFLICT", r.Err)
	}
}
