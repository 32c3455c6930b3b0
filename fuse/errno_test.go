package fuse

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

func TestErrnoOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want syscall.Errno
	}{
		{nil, 0},
		{syscall.ENOENT, syscall.ENOENT},
		{syscall.EINTR, syscall.EINTR},
		{fault.Errorf(fault.InvalidArgument, ""), syscall.EINVAL},
		{fault.Errorf(fault.Unsupported, ""), syscall.EOPNOTSUPP},
		{fault.Errorf(fault.TableNotFound, ""), syscall.ENOENT},
		{fault.Errorf(fault.TableExists, ""), syscall.EIO},
		{fault.Errorf(fault.ColumnNotFound, ""), syscall.EIO},
		{fault.Errorf(fault.SchemaMismatch, ""), syscall.EIO},
		{fault.Errorf(fault.BadInput, ""), syscall.EIO},
		{fault.Errorf(fault.VersionNotFound, ""), syscall.ESTALE},
		{fault.Errorf(fault.Conflict, ""), syscall.EIO},
		{fault.Errorf(fault.LimitExceeded, ""), syscall.EIO},
		{fault.Errorf(fault.DiskFull, ""), syscall.ENOSPC},
		{fault.Errorf(fault.Corrupt, ""), syscall.EIO},
		{fault.Errorf(fault.Unavailable, ""), syscall.EIO},
		{fault.Errorf(fault.Unauthenticated, ""), syscall.EACCES},
		{fault.Errorf(fault.PermissionDenied, ""), syscall.EACCES},
		{fault.Errorf(fault.Canceled, ""), syscall.EINTR},
		{fault.Errorf(fault.DeadlineExceeded, ""), syscall.ETIMEDOUT},
		{fault.Errorf(fault.Internal, ""), syscall.EIO},
		{fmt.Errorf("around: %w", fault.Errorf(fault.TableNotFound, "")), syscall.ENOENT},
		{context.DeadlineExceeded, syscall.ETIMEDOUT},
		{errors.New("anything"), syscall.EIO},
		{&fs.PathError{Op: "open", Err: syscall.ENOENT}, syscall.EIO}, // of a local file, not of the mount
		{os.ErrNotExist, syscall.EIO},
		{&fs.PathError{Op: "read", Err: syscall.EAGAIN}, syscall.EIO},
	} {
		if got := errnoOf(c.err); got != c.want {
			t.Errorf("errno of %v = %v; want %v", c.err, got, c.want)
		}
	}
}

func TestPending(t *testing.T) {
	for _, c := range []struct {
		status string
		want   bool
	}{
		{
			"Name:\tx\nSigQ:\t0/1\nSigPnd:\t0000000000000000\nShdPnd:\t0000000000000000\nSigBlk:\tffffffffffffffff\n",
			false,
		},
		{"SigPnd:\t0000000000400000\nShdPnd:\t0000000000000000\n", false}, // SIGURG
		{"SigPnd:\t0000000000000100\nShdPnd:\t0000000000000000\n", true},  // SIGKILL
		{"SigPnd:\t0000000000000000\nShdPnd:\t0000000000000002\n", true},  // SIGINT
		{"SigPnd:\t0000000000000000\nShdPnd:\t0000000000004000\n", true},  // SIGTERM
		{"ShdPnd:\t0000000000004000\nSigBlk:\t0000000000004000\n", false},
		{"ShdPnd:\t4001\nSigCgt:\t4001\n", false}, // SIGTERM and SIGHUP with handlers
		{"ShdPnd:\t6000\nSigCgt:\t4000\n", true},  // SIGALRM after a handled SIGTERM
		{"ShdPnd:\t0002\nSigCgt:\t0002\n", true},  // SIGINT with a handler
		{"ShdPnd:\t0020\n", true},                 // SIGABRT
		{"SigPnd:\t?\n", true},
	} {
		if got := hasEndingSignal(c.status); got != c.want {
			t.Errorf("pending in %q = %t; want %t", c.status, got, c.want)
		}
	}
}
