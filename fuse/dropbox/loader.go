package dropbox

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/retry"
)

// The backoff after a failed load attempt doubles from firstWait to lastWait.
const (
	firstWait = 250 * time.Millisecond
	lastWait  = 30 * time.Second
)

// runLoader loads queued files into their tables until the drop box is closed.
func (b *Box) runLoader(ctx context.Context) {
	for f := b.next(); f != nil; f = b.next() {
		j := &loadJob{box: b, file: f}
		if err := j.finish(ctx); err != nil && ctx.Err() == nil {
			b.retryLater(f, err)
			retry.Sleep(ctx, firstWait) // limits the requests to a cluster that is down
		}
	}
}

// next waits for a queued file, marks it as loading, and returns it. It returns nil after Close.
func (b *Box) next() *spooledFile {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.queue.Len() == 0 && !b.closed {
		b.ready.Wait()
	}
	if b.closed {
		return nil
	}

	f := b.queue.Front().Value.(*spooledFile)
	f.unschedule()
	f.loading = true
	b.stats.Loading++
	return f
}

// endLoad marks the file as no longer loading. The caller holds the mutex.
func (f *spooledFile) endLoad() {
	f.loading = false
	f.folder.box.stats.Loading--
}

func (b *Box) retryLater(f *spooledFile, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.noteError("the load failed and will be retried", f, err)
	f.endLoad()
	f.schedule(min(firstWait<<min(f.failures, 10), lastWait))
	f.failures++
}

// finish loads or rejects a spooled file, and writes its receipt (NAME.done or NAME.rejected). An error means that the
// load must be retried.
func (j *loadJob) finish(ctx context.Context) error {
	result, err := j.run(ctx)
	if err != nil && slices.Contains(mismatches, fault.FromError(err).Code) {
		// The table may have changed meanwhile, also by a late commit of an earlier attempt.
		result, err = j.run(ctx)
	}

	switch {
	case err == nil:
		return j.publish(doneSuffix, j.doneText(result), j.markDone)
	case isPermanent(err) && ctx.Err() == nil:
		return j.publish(rejectedSuffix, j.rejectedText(err), func() error { return j.markRejected(err) })
	}
	return err
}

// mismatches lists the error codes of rows that do not fit the table.
var mismatches = []fault.Code{fault.SchemaMismatch, fault.KeyExists, fault.NotNullViolation, fault.CheckViolation}

// permanent lists the error codes for which a file is rejected. Loads that fail otherwise are retried, even after a
// failed authentication, which the next mount may fix.
var permanent = append([]fault.Code{
	fault.InvalidArgument, fault.Unsupported, fault.TableNotFound, fault.ColumnNotFound, fault.BadInput, fault.Held,
	fault.LimitExceeded, fault.PermissionDenied,
}, mismatches...)

func isPermanent(err error) bool {
	var local *fs.PathError // an error of the spool, such as too many open files
	if errors.As(err, &local) {
		return false
	}
	return slices.Contains(permanent, fault.FromError(err).Code)
}

// publish writes a file's load receipt and calls mark to update the file's state, atomically as seen through the mount.
// After a crash in between, the next load attempt has the same result.
func (j *loadJob) publish(suffix, text string, mark func() error) error {
	f := j.file
	staged, err := j.box.spool.stage([]byte(text))
	if err != nil {
		return err
	}

	j.box.mu.Lock()
	defer j.box.mu.Unlock()
	f.folder.removeReceipts(f.name)
	if err := os.Rename(staged, f.path()+suffix); err != nil {
		return errors.Join(err, os.Remove(staged))
	}
	if err := mark(); err != nil {
		return err
	}

	if err := removeIfExists(f.folder.attemptPath(f.name)); err != nil {
		j.box.noteError("the spool cannot be cleaned", f, err) // the next start tries again
	}
	f.first = nil
	f.failures = 0
	f.endLoad()
	return nil
}

func (j *loadJob) markDone() error {
	if err := os.Remove(j.file.path()); err != nil {
		return err
	}
	j.file.forget()
	j.box.stats.Done++
	return nil
}

func (j *loadJob) markRejected(why error) error {
	err := errors.Join(os.Chmod(j.file.path(), fs.FileMode(rejected)), syncPath(j.file.path()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	j.file.mark = rejected
	j.box.stats.Rejected++
	j.box.noteError("rejected", j.file, why)
	return nil
}
