package dropbox

import (
	"container/list"
	"errors"
	"io/fs"
	"os"
	"time"
)

// spooledFile is a user's data file, spooled until it is loaded. The callers of its methods hold the box's mutex.
//
//	incomplete --close--> complete --load--> removed, with NAME.done
//	    |                    |
//	    +---> rejected <-----+               with NAME.rejected
//
// A write makes any file incomplete again.
type spooledFile struct {
	folder  *tableFolder
	id      uint64
	name    string
	mark    fileMark
	removed bool

	writers map[*fileHandle]bool // handles that are open for writing
	changed bool                 // the current writers have changed the file
	changes int                  // counts writes, to notice one during an fsync
	damage  string               // why the contents may be truncated; "": no known reason

	timer    *time.Timer   // runs during the delay
	queued   *list.Element // the file's element in the queue of the box
	loading  bool          // a loader owns the file; nothing else changes it
	failures int           // failed attempts in a row
	first    *loadAttempt  // nil: no rows were sent yet
}

func (f *spooledFile) path() string { return f.folder.path(f.name) }

// busy reports whether the file has been accepted for loading. Its name and contents must then stay fixed, because its
// rows may already be in the table, and the spool may hold their only copy while the cluster is down.
func (f *spooledFile) busy() bool {
	isWaiting := f.mark == complete && (f.queued != nil || f.failures > 0)
	return f.loading || f.first != nil || isWaiting
}

// setMark sets the file's state (incomplete, complete or rejected), which is durable after the next fsync.
func (f *spooledFile) setMark(m fileMark) error {
	if !f.removed {
		if err := os.Chmod(f.path(), fs.FileMode(m)); err != nil {
			return err
		}
	}
	f.mark = m
	return nil
}

// beginChange durably marks a spooled file as incomplete before a write, so that a half-written file is not loaded
// after a crash.
func (f *spooledFile) beginChange() error {
	f.changed = true
	f.changes++
	if f.mark == incomplete || f.removed {
		return nil
	}

	f.folder.removeReceipts(f.name)
	return errors.Join(f.setMark(incomplete), syncPath(f.path()))
}

// markDamaged marks the file as possibly truncated, and records the reason.
func (f *spooledFile) markDamaged(why string) error {
	err := f.beginChange()
	f.damage = why
	return err
}

// retry queues a rejected file for another load attempt, unchanged.
func (f *spooledFile) retry() error {
	f.damage = ""
	f.folder.removeReceipts(f.name)
	if err := errors.Join(f.setMark(complete), syncPath(f.path())); err != nil {
		return err
	}
	f.schedule(f.folder.box.opts.Delay)
	return nil
}

// forget drops a file's in-memory state after the file was deleted from the spool directory.
func (f *spooledFile) forget() {
	f.unschedule()
	f.removed = true
	f.folder.box.files--
	delete(f.folder.files, f.name)
}

// isDue reports whether a spooled file is ready for a load attempt: closed by all writers, not rejected, and without a
// temporary name.
func (f *spooledFile) isDue() bool {
	if f.removed || f.mark == rejected || len(f.writers) > 0 || isTemporary(f.name) {
		return false
	}

	// Some programs create a file, and open it again to write it.
	info, err := os.Stat(f.path())
	return err != nil || info.Size() > 0 || f.mark == incomplete
}

// schedule queues the file for loading after a delay, if it is ready.
func (f *spooledFile) schedule(delay time.Duration) {
	f.unschedule()
	b := f.folder.box
	if b.closed || !f.isDue() {
		return
	}

	b.stats.Waiting++
	var timer *time.Timer
	timer = time.AfterFunc(delay, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if f.timer == timer {
			f.queued = b.queue.PushBack(f)
			b.ready.Signal()
		}
	})
	f.timer = timer
}

func (f *spooledFile) unschedule() {
	if f.timer == nil {
		return
	}

	b := f.folder.box
	b.stats.Waiting--
	f.timer.Stop()
	f.timer = nil
	if f.queued != nil {
		b.queue.Remove(f.queued)
		f.queued = nil
	}
}
