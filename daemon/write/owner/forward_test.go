package owner

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
)

// newForwarder returns the forwarder of a node that owns nothing.
func newForwarder(t *testing.T, send Transport) *Forwarder {
	view := newTestLake(t, catalog.RegisterNode{Node: "owner"}).view
	return &Forwarder{
		Node:    "sender",
		View:    func() *catalog.State { return view },
		Send:    send,
		Reserve: func(context.Context, int64) (func(), error) { return func() {}, nil },
	}
}

// answering returns an owner that fails with a code, or else answers with the header and the body.
func answering(code fault.Code) Transport {
	return func(_ context.Context, _ string, message []byte) ([]byte, error) {
		return Receive(message, func(header *string, body []byte) (string, error) {
			if code != "" {
				return "", fault.Errorf(code, "failed")
			}
			return *header + string(body), nil
		})
	}
}

func replying(answer string, err error) Transport {
	return func(context.Context, string, []byte) ([]byte, error) { return []byte(answer), err }
}

func hanging(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// testChange has newlines in its header and its body, because one separates them.
func testChange() Change[string] {
	return Change[string]{
		Tag:        'X',
		Encode:     func() (any, []byte, error) { return "on\n", []byte("\nowner"), nil },
		CommitHere: func() (string, error) { return "here", nil },
	}
}

func outcomeOf(result string, err error) string {
	if err != nil {
		return string(fault.FromError(err).Code)
	}
	return result
}

func TestFallback(t *testing.T) {
	const remote, unknown = "on\n\nowner", string(fault.OutcomeUnknown)
	const exists, full = string(fault.KeyExists), string(fault.DiskFull)
	for name, c := range map[string]struct {
		send                      Transport
		plain, atomic, idempotent string // the last is also atomic
		isAvoided                 bool
	}{
		"commits":        {answering(""), remote, remote, remote, false},
		"rejects":        {answering(fault.KeyExists), exists, exists, exists, false},
		"is full":        {answering(fault.DiskFull), full, "here", "here", false},
		"is unavailable": {answering(fault.Unavailable), string(fault.Unavailable), "here", "here", false},
		"is in doubt":    {answering(fault.OutcomeUnknown), unknown, unknown, "here", false},
		"sends garbage":  {replying("{", nil), unknown, unknown, "here", false},
		"declines":       {replying("", nil), "here", "here", "here", true},
		"disconnects":    {replying("", io.EOF), unknown, unknown, "here", true},
		"hangs":          {hanging, unknown, unknown, "here", true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newForwarder(t, c.send)
				for i, want := range []string{c.plain, c.atomic, c.idempotent} {
					change := testChange()
					change.IsAtomic = i > 0
					change.IsIdempotent = i > 1
					kit.WantEqual(t, "outcome", outcomeOf(Commit(t.Context(), f, change)), want)
					kit.WantEqual(t, "the owner is avoided", f.RemoteOwner(0) == "", c.isAvoided)

					time.Sleep(avoidSilentOwner + time.Second)
					kit.WantEqual(t, "owner after a while", f.RemoteOwner(0), "owner")
				}
			})
		})
	}
}

func TestNoErrorIsDefiniteAfterALostAnswer(t *testing.T) {
	change := testChange()
	change.IsIdempotent = true
	change.CommitHere = func() (string, error) { return "", fault.Errorf(fault.KeyExists, "failed") }
	got := outcomeOf(Commit(t.Context(), newForwarder(t, replying("", io.EOF)), change))
	kit.WantEqual(t, "outcome", got, string(fault.OutcomeUnknown))
}

func TestChangesThatAreNotSent(t *testing.T) {
	for name, modify := range map[string]func(*Change[string]){
		"large rows": func(c *Change[string]) { c.Bytes = MaxForwardedBytes + 1 },
		"large message": func(c *Change[string]) {
			c.Encode = func() (any, []byte, error) { return "", make([]byte, maxMessageBytes), nil }
		},
		"not encodable": func(c *Change[string]) {
			c.Encode = func() (any, []byte, error) { return "", nil, io.EOF }
		},
	} {
		change := testChange()
		modify(&change)
		kit.WantEqual(t, name, outcomeOf(Commit(t.Context(), newForwarder(t, answering("")), change)), "here")
	}
}

// FuzzReceive expects an answer exactly if the message has reached the handler, because the sender of a message without
// an answer commits it by itself.
func FuzzReceive(f *testing.F) {
	for _, seed := range []string{"", "\n", "X\n", "X{\n", "X\"header\"", "X\"header\"\nbody"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		isHandled := false
		answer, err := Receive(message, func(*string, []byte) (string, error) {
			isHandled = true
			return "", nil
		})
		kit.NoError(t, err)
		kit.WantEqual(t, "there is an answer", len(answer) > 0, isHandled)
	})
}
