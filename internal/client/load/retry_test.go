package load

import (
	"errors"
	"os"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

// TestRepeatable retries a file only if no row can be added twice.
func TestRepeatable(t *testing.T) {
	stops := fault.Errorf(fault.Unavailable, "the node is stopping")
	unknown := fault.Errorf(fault.OutcomeUnknown, "no receipt came")
	stopped := fault.Errorf(fault.OutcomeUnknown, "no receipt came")
	for _, c := range []struct {
		what string
		l    *Loader
		err  error
		want bool
	}{
		{"a node that stops", &Loader{}, stops, true},
		{"a lost answer", &Loader{}, unknown, false},
		{"a lost answer, with a key", &Loader{opts: Options{Key: "k"}}, unknown, true},
		{"a node that stopped in the commit", &Loader{}, stopped, false},
		{"a node that stopped in the commit, with a key", &Loader{opts: Options{Key: "k"}}, stopped, true},
		{"bad rows were set aside, with a key", &Loader{opts: Options{MaxRejects: 1, Key: "k"}}, unknown, false},
		{"bad rows were set aside", &Loader{opts: Options{MaxRejects: 1}}, stops, false},
		{"a bad file", &Loader{}, fault.Errorf(fault.InvalidArgument, "bad"), false},
		{"another error", &Loader{}, errors.New("bad"), false},
	} {
		if got := c.l.repeatable("x.csv", c.err); got != c.want {
			t.Errorf("%s: got %v; want %v", c.what, got, c.want)
		}
		for _, pipe := range []string{"-", os.DevNull} {
			if c.l.repeatable(pipe, c.err) {
				t.Errorf("%s: what was read of %s is read again, which cannot be", c.what, pipe)
			}
		}
	}
}

// TestUnknownOutcome keeps the outcome unknown if a retry after a lost answer fails.
func TestUnknownOutcome(t *testing.T) {
	refused := fault.Errorf(fault.Unavailable, "connection refused").WithHint("tarn status")
	if err := stillUnknown(refused, false); err != error(refused) {
		t.Errorf("got %v", err)
	}
	err := stillUnknown(refused, true)
	if !fault.IsCode(err, fault.OutcomeUnknown) || fault.FromError(err).Hint != "tarn status" {
		t.Errorf("got %v", err)
	}
}
