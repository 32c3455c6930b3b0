package auth

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// Refusals logs rejected connections and calls. The rate is limited, so that an attack cannot fill the disk: after
// refusalBurst lines there is one line per second, with the number of omitted lines. It is safe for concurrent use.
type Refusals struct {
	log *slog.Logger
	now func() time.Time

	mu      sync.Mutex
	spent   int       // log lines used in the current burst
	since   time.Time // when spent last changed
	leftOut int
	total   uint64
}

const (
	refusalBurst = 10
	refusalEvery = time.Second
)

// NewRefusals returns a rate-limited logger for rejected connections and calls.
func NewRefusals(log *slog.Logger, now func() time.Time) *Refusals {
	return &Refusals{log: log, now: now}
}

// Total returns the number of rejected connections and calls, logged or not.
func (r *Refusals) Total() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.total
}

// Note logs a rejected connection or call: the operation, the remote address, the reason, and the caller if it is
// known.
func (r *Refusals) Note(what, from string, err error, who string) {
	leftOut, ok := r.take()
	if !ok {
		return
	}
	args := []any{"what", credential.Clip(what), "from", from, "reason", reason(err)}
	if who != "" {
		args = append(args, "who", credential.Clip(who))
	}
	if leftOut > 0 {
		args = append(args, "left_out", leftOut)
	}
	r.log.Warn("refused", args...)
}

// reason returns an error's message without its hint, which is meant for the rejected caller and not for the log.
func reason(err error) string {
	var e *fault.Error
	if errors.As(err, &e) {
		return e.Message
	}
	return err.Error()
}

// take counts a rejected connection or call. It reports whether the rate limit allows a log line, and how many lines
// were omitted before.
func (r *Refusals) take() (leftOut int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.total++
	now := r.now()
	if regained := int(now.Sub(r.since) / refusalEvery); regained > 0 || now.Before(r.since) {
		r.spent = max(0, r.spent-max(regained, 0))
		r.since = now
	}
	if r.spent >= refusalBurst {
		r.leftOut++
		return 0, false
	}

	r.spent++
	leftOut = r.leftOut
	r.leftOut = 0
	return leftOut, true
}
