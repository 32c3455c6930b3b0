package bucket

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

const patience = time.Minute // time limit for a server that keeps failing

var backoff = retry.Policy{Delay: 100 * time.Millisecond, MaxDelay: 5 * time.Second, Jitter: true}

// storeClock holds the time functions and timeouts, so that tests can replace them.
type storeClock struct {
	now     func() time.Time
	sleep   func(context.Context, time.Duration) error
	silence time.Duration // idle timeout of a connection
}

var wallClock = storeClock{now: time.Now, sleep: retry.Sleep, silence: 30 * time.Second}

// retryState is the backoff state for retrying one S3 request.
type retryState struct {
	storeClock
	limit    time.Duration // maximum time without progress
	since    time.Time     // time of the last progress
	failures int
}

func (c storeClock) newRetryState(limit time.Duration) *retryState {
	return &retryState{storeClock: c, limit: limit, since: c.now()}
}

// progress resets the backoff and the retry deadline, because the last attempt transferred some data.
func (r *retryState) progress() {
	r.since = r.now()
	r.failures = 0
}

// wait sleeps until the next attempt and returns nil, or returns err if there will be no retry.
func (r *retryState) wait(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if kindOf(err) != kindTemporary {
		return withoutURL(err)
	}
	if waited := r.now().Sub(r.since); waited >= r.limit {
		return fmt.Errorf("still failing after %v: %w", waited.Round(time.Second), withoutURL(err))
	}
	r.failures++
	return r.sleep(ctx, backoff.Backoff(r.failures))
}

// withoutURL strips the request's method and URL from an error, for readability.
func withoutURL(err error) error {
	var request *url.Error
	if errors.As(err, &request) {
		return request.Err
	}
	return err
}

// randomPause returns a jitter of up to one second, so that competing processes do not collide again.
func randomPause() time.Duration { return rand.N(time.Second) }

// retry calls try until it succeeds, fails permanently, or has failed for the duration limit.
func (s *Store) retry(limit time.Duration, try func() error) error {
	return s.retryIn(s.ctx, limit, try)
}

func (s *Store) retryIn(ctx context.Context, limit time.Duration, try func() error) error {
	r := s.clock.newRetryState(limit)
	for {
		err := try()
		if err == nil {
			return nil
		}
		if err := r.wait(ctx, err); err != nil {
			return err
		}
	}
}

// idleTimeoutConn is a connection with an idle timeout. A request may take any time while bytes are transferred.
type idleTimeoutConn struct {
	net.Conn
	silence time.Duration
}

func (c storeClock) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: c.silence}
	connected, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &idleTimeoutConn{connected, c.silence}, nil
}

// Read implements net.Conn. Progress of a write also extends the deadline of a pending read.
func (c *idleTimeoutConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *idleTimeoutConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
