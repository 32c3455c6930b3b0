package load

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/tuning"
)

const loadTries = 6

// firstRetryDelay doubles with each try.
var firstRetryDelay = 250 * time.Millisecond

func init() { tuning.InTests(&firstRetryDelay, 25*time.Millisecond) }

// loadWithRetries loads one file. It retries after transient failures, but only if nothing was committed or an
// idempotency key prevents duplicates.
func (l *Loader) loadWithRetries(ctx context.Context, f *inputFile) error {
	backoff := retry.Policy{Delay: firstRetryDelay, MaxDelay: time.Minute}
	unknown := false
	for tries := 1; ; tries++ {
		err := l.loadEvolving(ctx, f)
		if err == nil {
			return nil
		}
		unknown = unknown || fault.IsCode(err, fault.OutcomeUnknown)
		if tries == loadTries || !l.repeatable(f.path, err) {
			return stillUnknown(err, unknown)
		}
		l.notice("%s: %v; retrying", f.path, fault.FromError(err).Message)
		if retry.Sleep(ctx, backoff.Backoff(tries)) != nil {
			return stillUnknown(err, unknown)
		}
	}
}

// stillUnknown returns the last attempt's error, as fault.OutcomeUnknown if an earlier attempt may have committed.
func stillUnknown(err error, unknown bool) error {
	if !unknown || fault.IsCode(err, fault.OutcomeUnknown) {
		return err
	}
	e := fault.FromError(err)
	return fault.Errorf(fault.OutcomeUnknown, "%s; the outcome of an earlier attempt is unknown", e.Message).
		WithHint("%s", e.Hint)
}

// repeatable reports whether a file's load can safely be retried after err.
func (l *Loader) repeatable(path string, err error) bool {
	if readOnce(path) || l.opts.MaxRejects > 0 { // a pipe, or rows that are in the reject file already
		return false
	}
	if fault.IsCode(err, fault.OutcomeUnknown) {
		return l.opts.Key != ""
	}
	readsRows := l.opts.Mode == wire.ModeUpsert || l.opts.OnChange == OnChangeReplace // to keep or to delete them
	return fault.IsCode(err, fault.Unavailable) || (readsRows && fault.IsCode(err, fault.Conflict))
}
