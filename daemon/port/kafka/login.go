package kafka

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// login is the state of a connection's SASL exchange. The reading goroutine sees a change after the response was
// written.
type login struct {
	hasMechanism bool
	token        string
	failure      error // closes the connection after the response
}

const (
	mechanism = "PLAIN" // RFC 4616
	portName  = "Kafka"
)

// isAnonymous reports whether the connection must still log in.
func (c *conn) isAnonymous() bool { return c.Guard != nil && c.login.token == "" }

// authenticate returns the context for a request, with the user's current roles.
func (c *conn) authenticate(ctx context.Context) (context.Context, error) {
	if c.Guard == nil {
		return auth.AsLocalClient(ctx), nil
	}
	if c.isAnonymous() {
		return ctx, nil
	}
	return c.Guard.WithToken(ctx, portName, c.socket, c.login.token)
}

func (r *call) saslHandshake(req *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	res := &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{mechanism}}
	switch {
	case req.Mechanism != mechanism:
		res.ErrorCode = code.UnsupportedSASLMechanism
	case req.Version == 0: // it continues without framing; librdkafka only checks that the version is listed
		res.ErrorCode = code.UnsupportedVersion
	case r.login.hasMechanism:
		res.ErrorCode = code.IllegalSASLState
	default:
		r.login.hasMechanism = true
	}
	return res, nil
}

// saslAuthenticate takes the password as an access token, and ignores the user name. A node without logins accepts any
// password.
func (r *call) saslAuthenticate(req *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	if r.Guard == nil {
		return &kmsg.SASLAuthenticateResponse{}, nil
	}
	fields := strings.Split(string(req.SASLAuthBytes), "\x00")
	err := errors.New("expected one message of the mechanism PLAIN, after the handshake")
	if r.login.hasMechanism && r.isAnonymous() && len(fields) == 3 {
		_, err = r.Guard.WithToken(r.ctx, portName, r.socket, fields[2])
	}
	if fault.IsCode(err, fault.Unavailable) || fault.IsCode(err, fault.LimitExceeded) {
		// clients give up after a failed login
		return nil, err
	}
	if err != nil {
		r.login.failure = err
		return &kmsg.SASLAuthenticateResponse{
			ErrorCode:    code.SASLAuthenticationFailed,
			ErrorMessage: messageOf(err),
		}, nil
	}
	r.login.token = fields[2]
	return &kmsg.SASLAuthenticateResponse{}, r.socket.SetDeadline(time.Time{})
}
