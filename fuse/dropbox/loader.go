package dropbox

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/retry"
)

// The wait after a failed attempt doubles from firstWait to lastWait.
const (
	firstWait = 250 * time.Millisecond
	lastWait  = 30 * time.Second
)

// work takes files from the queue until the box is closed.
func (b *Box) work(ctx context.Context) {
	for f := b.next(); f != nil; f = b.next() {
		l := &load{box: b, file: f}
		if err := l.finish(ctx); err != nil && ctx.Err() == nil {
			b.retryLater(f, err)
			retry.Sleep(ctx, firstWait) // limits the requests to a cluster that is down
		}
	}
}

// next waits for a file, which then belongs to the caller. It returns nil after Close.
func (b *Box) next() *file {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.queue.Len() == 0 && !b.closed {
		b.ready.Wait()
	}
	if b.closed {
		return nil
	}

	f := b.queue.Front().Value.(*file)
	f.unschedule()
	f.loading = true
	b.stats.Loading++
	return f
}

// endLoad ends the ownership of a loader. The caller holds the mutex.
func (f *file) endLoad() {
	f.loading = false
	f.folder.box.stats.Loading--
}

func (b *Box) retryLater(f *file, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.noteError("the load failed and will be retried", f, err)
	f.endLoad()
	f.schedule(min(firstWait<<min(f.failures, 10), lastWait))
	f.failures++
}

// finish loads or rejects the file, and publishes its receipt. After an error
// the file has to be tried again.
func (l *load) finish(ctx context.Context) error {
	result, err := l.run(ctx)
	if fault.IsCode(err, fault.SchemaMismatch) || fault.IsCode(err, fault.KeyExists) {
		// The table may have changed meanwhile, also by a late commit of an earlier attempt.
		result, err = l.run(ctx)
	}

	switch {
	case err == nil:
		return l.publish(doneSuffix, l.doneText(result), l.markDone)
	case isPermanent(err) && ctx.Err() == nil:
		return l.publish(rejectedSuffix, l.rejectedText(err), func() error { return l.markRejected(err) })
	}
	return err
}

// permanent lists the errors that a retry would get again. All others are retried, including credential errors, which the next
// mount may fix.
var permanent = []fault.Code{
	fault.InvalidArgument, fault.Unsupported, fault.TableNotFound, fault.ColumnNotFound, fault.SchemaMismatch,
	fault.KeyExists, fault.BadInput, fault.Held, fault.LimitExceeded,
}

func isPermanent(err error) bool {
	var local *fs.PathError // of the spool, such as too many open files
	if errors.As(err, &local) || errors.Is(err, client.ErrUnknownOutcome) {
		return false
	}
	return slices.Contains(permanent, fault.FromError(err).Code)
}

// publish writes a receipt and runs mark, atomically as seen through the mount. After a crash in between, the next attempt has
// the same result.
func (l *load) publish(suffix, text string, mark func() error) error {
	f := l.file
	staged, err := l.box.spool.stage([]byte(text))
	if err != nil {
		return err
	}

	l.box.mu.Lock()
	defer l.box.mu.Unlock()
	f.folder.removeReceipts(f.name)
	if err := os.Rename(staged, f.path()+suffix); err != nil {
		return errors.Join(err, os.Remove(staged))
	}
	if err := mark(); err != nil {
		return err
	}

	if err := removeIfExists(f.folder.attemptPath(f.name)); err != nil {
		l.box.noteError("the spool cannot be cleaned", f, err) // the next start tries again
	}
	f.first = nil
	f.failures = 0
	f.endLoad()
	return nil
}

func (l *load) markDone() error {
	if err := os.Remove(l.file.path()); err != nil {
		return err
	}
	l.file.forget()
	l.box.stats.Done++
	return nil
}

func (l *load) markRejected(why error) error {
	err := errors.Join(os.Chmod(l.file.path(), fs.FileMode(rejected)), syncPath(l.file.path()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	l.file.mark = rejected
	l.box.stats.Rejected++
	l.box.noteError("rejected", l.file, why)
	return nil
}
