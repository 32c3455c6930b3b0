package cli

import (
	"errors"
	"os"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
)

// TestRepeatable retries a file only if no row can be added twice.
func TestRepeatable(t *testing.T) {
	stops := fault.Errorf(fault.Unavailable, "the node is stopping")
	unknown := fault.Errorf(fault.Unavailable, "no receipt came: %w", client.ErrUnknownOutcome)
	stopped := fault.Errorf(fault.Canceled, "no receipt came: %w", client.ErrUnknownOutcome)
	for _, c := range []struct {
		what string
		in   ingest
		err  error
		want bool
	}{
		{"a node that stops", ingest{}, stops, true},
		{"a lost answer", ingest{}, unknown, false},
		{"a lost answer, with a key", ingest{flags: ingestFlags{key: "k"}}, unknown, true},
		{"a node that stopped in the commit", ingest{}, stopped, false},
		{"a node that stopped in the commit, with a key", ingest{flags: ingestFlags{key: "k"}}, stopped, true},
		{"bad rows were set aside, with a key", ingest{flags: ingestFlags{maxRejects: 1, key: "k"}}, unknown, false},
		{"bad rows were set aside", ingest{flags: ingestFlags{maxRejects: 1}}, stops, false},
		{"a bad file", ingest{}, fault.Errorf(fault.InvalidArgument, "bad"), false},
		{"another error", ingest{}, errors.New("bad"), false},
	} {
		if got := c.in.repeatable("x.csv", c.err); got != c.want {
			t.Errorf("%s: got %v; want %v", c.what, got, c.want)
		}
		for _, pipe := range []string{"-", os.DevNull} {
			if c.in.repeatable(pipe, c.err) {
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
	if !errors.Is(err, client.ErrUnknownOutcome) || !fault.IsCode(err, fault.Unavailable) || fault.FromError(err).Hint != "tarn status" {
		t.Errorf("got %v", err)
	}
}
