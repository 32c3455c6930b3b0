package dropbox

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// fileHandle is an open data file or load receipt in the drop box.
//
// The kernel sends FLUSH at each close(2), which waits for the answer, and RELEASE some time after the last one. So a
// file becomes durable and complete at the FLUSH that seems to be the last one, but is loaded only after RELEASE.
type fileHandle struct {
	box  *Box
	data *os.File
	file *spooledFile // nil: the handle only reads

	opener    uint32          // the process that opened the file
	processes map[uint32]bool // the opener, and those that have written
	thread    uint32          // the thread that wrote last
	closed    bool            // the opener has no descriptor left, and nobody has written since
}

var (
	_ fs.FileReader   = (*fileHandle)(nil)
	_ fs.FileWriter   = (*fileHandle)(nil)
	_ fs.FileFlusher  = (*fileHandle)(nil)
	_ fs.FileFsyncer  = (*fileHandle)(nil)
	_ fs.FileReleaser = (*fileHandle)(nil)
)

// Open flags for drop box files. They bypass the page cache, so that each write identifies its process, and none
// arrives after close.
const (
	writeFlags = fuse.FOPEN_DIRECT_IO
	readFlags  = fuse.FOPEN_DIRECT_IO | fuse.FOPEN_NOFLUSH
)

// addWriter returns a write handle for a spooled file, and postpones its load. data is the open local file. The caller
// holds the mutex.
func (f *spooledFile) addWriter(ctx context.Context, data *os.File) *fileHandle {
	h := &fileHandle{box: f.folder.box, data: data, file: f, thread: threadOf(ctx)}
	h.opener = inspectThread(h.thread).process
	h.processes = map[uint32]bool{h.opener: true}
	f.writers[h] = true
	f.unschedule()
	return h
}

func threadOf(ctx context.Context) uint32 {
	if caller, ok := fuse.FromContext(ctx); ok {
		return caller.Pid
	}
	return 0
}

// Read fills dest. It returns less only at the end of the file.
func (h *fileHandle) Read(_ context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	n, err := h.data.ReadAt(dest, off)
	if err != nil && err != io.EOF {
		return nil, errnoOf(err)
	}
	return fuse.ReadResultData(dest[:n]), 0
}

// Write writes to the file's local copy in the spool directory.
func (h *fileHandle) Write(ctx context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	err := h.change(ctx, func() error {
		_, err := h.data.WriteAt(data, off)
		return err
	})
	if err != nil {
		return 0, errnoOf(err)
	}
	return uint32(len(data)), 0
}

// truncate changes the size. Truncating to zero starts the file afresh.
func (h *fileHandle) truncate(ctx context.Context, size int64) error {
	err := h.change(ctx, func() error { return h.data.Truncate(size) })
	if err != nil {
		return err
	}
	if size > 0 {
		return nil
	}
	return h.box.locked(func() error {
		h.file.damage = ""
		return nil
	})
}

// change runs a write or truncation, after marking the file as incomplete.
func (h *fileHandle) change(ctx context.Context, operation func() error) error {
	err := h.box.locked(func() error {
		if id := threadOf(ctx); id != h.thread {
			h.thread = id
			h.processes[inspectThread(id).process] = true
		}
		h.closed = false
		return h.file.beginChange()
	})
	if err != nil {
		return h.markDamagedOnError(err)
	}
	return h.markDamagedOnError(operation())
}

// markDamagedOnError marks the file as damaged if err is not nil, so that it is not loaded. It returns err.
func (h *fileHandle) markDamagedOnError(err error) error {
	if err == nil {
		return nil
	}
	why := "it could not be stored: " + errnoOf(err).Error()
	return errors.Join(err, h.box.locked(func() error { return h.file.markDamaged(why) }))
}

// Fsync makes the file's contents durable. It does not mark the file as ready for loading; only close does.
func (h *fileHandle) Fsync(context.Context, uint32) syscall.Errno {
	if h.file == nil {
		return 0
	}
	return errnoOf(h.markDamagedOnError(h.data.Sync()))
}

// Flush handles close(2). It marks the file as damaged if its writer was killed or has failed, and otherwise, at the
// last close, as ready for loading.
func (h *fileHandle) Flush(ctx context.Context) syscall.Errno {
	if h.file == nil {
		return 0
	}

	sender := inspectThread(threadOf(ctx))
	failure := sender.failure()
	var suffix string
	err := h.box.locked(func() error {
		suffix = path.Join("/", h.file.folder.name, h.file.name)
		if failure != "" && h.file.changed && h.processes[sender.process] {
			return h.file.markDamaged(failure)
		}
		return nil
	})
	if err != nil || hasOpen(h.opener, suffix) {
		return errnoOf(err)
	}

	return errnoOf(h.seal())
}

// seal syncs a spooled file and marks it as ready for loading, if all its writers have closed it.
func (h *fileHandle) seal() error {
	f := h.file
	var changes int
	var sealable bool
	err := h.box.locked(func() error {
		h.closed = true
		changes = f.changes
		sealable = f.isSealable()
		return nil
	})
	if err != nil || !sealable {
		return err
	}
	if err := h.data.Sync(); err != nil {
		return h.markDamagedOnError(err)
	}

	err = h.box.locked(func() error {
		if f.changes != changes {
			return nil
		}
		return f.setMark(complete)
	})
	return h.markDamagedOnError(errors.Join(err, h.data.Sync(), syncPath(f.folder.path(""))))
}

func (f *spooledFile) isSealable() bool {
	for h := range f.writers {
		if !h.closed {
			return false
		}
	}
	return f.changed && f.mark == incomplete && f.damage == "" && !f.removed
}

// Release closes the handle. After the last writer, the file is scheduled for loading.
func (h *fileHandle) Release(context.Context) syscall.Errno {
	defer h.data.Close()
	f := h.file
	if f == nil {
		return 0
	}

	sealErr := h.seal()
	err := h.box.locked(func() error {
		delete(f.writers, h)
		f.changed = f.changed && len(f.writers) > 0
		f.schedule(h.box.opts.Delay)
		return nil
	})
	return errnoOf(errors.Join(sealErr, err))
}
