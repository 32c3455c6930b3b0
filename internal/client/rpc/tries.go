package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
)

// errSilent is recorded for a connection that has not received any data yet.
var errSilent = errors.New("the server accepts connections, but does not answer")

// tries records the result of the last connection attempt for each node address, for error messages.
type tries struct {
	mu   sync.Mutex
	last map[string]error
}

func (t *tries) note(addr string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = map[string]error{}
	}
	t.last[addr] = err
}

func (t *tries) at(addr string) (err error, tried bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	err, tried = t.last[addr]
	return err, tried
}

// explain builds the connection error when no node address has answered. ended is the context's error, or nil if all
// addresses have failed before the deadline.
func (t *tries) explain(addrs []string, secure bool, ended error) error {
	var first *fault.Error
	var whys []string
	for _, addr := range addrs {
		e := t.why(addr, secure, ended)
		if first == nil || first.Code == fault.Unavailable {
			first = e
		}
		whys = append(whys, addr+": "+e.Message)
	}
	if len(addrs) == 1 {
		return fault.Errorf(first.Code, "no Tarn node answers at %s: %w", addrs[0], first.WithHint("")).
			WithHint("%s", first.Hint)
	}
	return fault.Errorf(first.Code, "none of %d nodes answers: %s", len(addrs), strings.Join(whys, "; ")).
		WithHint("%s", first.Hint)
}

// why returns the connection error for one address.
func (t *tries) why(addr string, secure bool, ended error) *fault.Error {
	err, tried := t.at(addr)
	var known *fault.Error
	var network *net.OpError
	var notTLS tls.RecordHeaderError
	switch {
	case errors.Is(ended, context.Canceled):
		return fault.Errorf(fault.Canceled, "%w", ended)
	case !tried || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled):
		return fault.Errorf(fault.Unavailable, "the server does not answer in time").
			WithHint("is the address right, and the machine up?")
	case errors.Is(err, errSilent):
		return fault.Errorf(fault.Unavailable, "%w", err).
			WithHint("is the node frozen or out of memory? check its process and its log, then restart it")
	case errors.As(err, &known):
		return known
	case errors.As(err, &notTLS) || (secure && errors.Is(err, io.EOF)):
		return fault.Errorf(fault.Unavailable, "the server does not speak TLS (%w)", err).
			WithHint("connect to a standalone node from its own machine, without --cert and --token")
	case errors.As(err, &network) && network.Op == "dial" && secure: // a node of a cluster
		return fault.Errorf(fault.Unavailable, "%w", err).
			WithHint("restart the cluster's nodes with their existing directories: " +
				"tarn server --dir DIR, or systemctl start tarn; do not initialize or delete anything")
	case errors.As(err, &network) && network.Op == "dial":
		return fault.Errorf(fault.Unavailable, "%w", err).
			WithHint("start a node with: tarn server --dir DIR --listen %s   (or name another with --addr; "+
				"a node of a cluster also needs --cert)", addr)
	case err != nil:
		return fault.Errorf(fault.Unavailable, "%w", err)
	case secure:
		return fault.Errorf(fault.Unavailable, "the server is not a Tarn node")
	}
	return fault.Errorf(fault.Unavailable, "the server is not a Tarn node, or it requires TLS").
		WithHint("connect to a cluster with --cert FILE, or with --token and --ca")
}
