//go:build unix

// Package flock takes advisory locks on files and directories, with flock(2).
//
//	lock, err := flock.Try(f, flock.Exclusive)
//	if errors.Is(err, flock.ErrHeld) { … }
//	defer lock.Close()
//
// Closing a file is not enough to release its lock. The lock belongs to the open file description, and a child process
// shares that from fork until exec. So if any goroutine starts a program at that moment, the next attempt finds the
// lock held. [Lock.Close] therefore unlocks first, which holds for all copies of the descriptor.
package flock

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Mode says which other locks a lock excludes.
type Mode int

// The modes of a lock.
const (
	Shared    Mode = unix.LOCK_SH // excludes exclusive locks
	Exclusive Mode = unix.LOCK_EX // excludes all locks
)

// ErrHeld means that another open file, of this process or another, has a conflicting lock.
var ErrHeld error = unix.EWOULDBLOCK

// Lock is an open file that holds a lock. The kernel releases the lock when the process ends, in whatever way.
type Lock struct{ *os.File }

// Try locks a file without waiting, and takes ownership of it: after an error it is closed. The error is [ErrHeld], or
// says why the file system cannot lock.
func Try(f *os.File, mode Mode) (Lock, error) { return take(f, int(mode)|unix.LOCK_NB) }

// Wait is like [Try], but waits while another open file has a conflicting lock.
func Wait(f *os.File, mode Mode) (Lock, error) { return take(f, int(mode)) }

func take(f *os.File, how int) (Lock, error) {
	if err := unix.Flock(int(f.Fd()), how); err != nil {
		f.Close()
		return Lock{}, err
	}
	return Lock{f}, nil
}

// Close releases the lock and closes the file.
func (l Lock) Close() error {
	err := unix.Flock(int(l.Fd()), unix.LOCK_UN)
	return errors.Join(err, l.File.Close())
}
