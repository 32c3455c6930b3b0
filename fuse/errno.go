package fuse

import (
	"context"
	"errors"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
)

// errnos maps error codes to the errors of system calls. Other codes become
// EIO, and the log has the details. EAGAIN is never used, because programs
// would treat the file as non-blocking.
var errnos = map[fault.Code]syscall.Errno{
	fault.InvalidArgument:  syscall.EINVAL,
	fault.Unsupported:      syscall.EOPNOTSUPP,
	fault.TableNotFound:    syscall.ENOENT,
	fault.VersionNotFound:  syscall.ESTALE, // retention dropped the snapshot under an open directory
	fault.DiskFull:         syscall.ENOSPC,
	fault.QuotaExceeded:    syscall.EDQUOT,
	fault.Held:             syscall.EPERM,
	fault.ReadOnly:         syscall.EROFS,
	fault.Archived:         syscall.ENOMEDIUM,
	fault.Unauthenticated:  syscall.EACCES,
	fault.PermissionDenied: syscall.EACCES,
	fault.Canceled:         syscall.EINTR,
	fault.DeadlineExceeded: syscall.ETIMEDOUT,
}

// errnoOf returns the errno of an error; 0 for nil.
func errnoOf(err error) syscall.Errno {
	switch {
	case err == nil:
		return 0
	case err == syscall.ENOENT, err == syscall.EINTR: // set by this package
		return err.(syscall.Errno)
	case errors.Is(err, syscall.EFBIG):
		return syscall.EFBIG
	case errors.Is(err, context.DeadlineExceeded):
		return syscall.ETIMEDOUT
	}

	if no, ok := errnos[fault.FromError(err).Code]; ok {
		return no
	}

	return syscall.EIO
}
