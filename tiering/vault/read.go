package vault

import (
	"errors"
	"io"
	"io/fs"

	"github.com/tarnlake/tarn/api/fault"
)

// A read has three outcomes:
//
//	intact
//	damaged            the bytes are wrong, or the object is missing; it is marked, and copied again
//	not readable now   any other error of the Store, such as a refusal or an I/O error; nothing is marked or copied

// ErrWrongKey means that the header of an encrypted object does not match the vault's key.
var ErrWrongKey = errors.New("the key is wrong")

// IsDamaged reports whether a read has failed because of the stored bytes.
func IsDamaged(err error) bool {
	return errors.Is(err, ErrWrongBytes) || fault.IsCode(err, fault.Corrupt)
}

// IsUnreadable reports whether a read has failed for a reason that says nothing about the stored bytes. The error has
// the code fault.Archived if the object must be thawed first.
func IsUnreadable(err error) bool {
	_, is := errors.AsType[unreadableError](err)
	return is
}

type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

// classify tags the result of a read from a Store for IsUnreadable.
func classify(err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	isMissing := errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errOffline)
	if isMissing || IsDamaged(err) || errors.Is(err, ErrWrongKey) {
		return err
	}
	return unreadableError{err}
}

// open opens an object whose errors are classified. All reads of a Vault use it.
func (v *Vault) open(name string) (Source, error) {
	src, err := v.store.Open(name)
	if err != nil {
		return nil, classify(err)
	}
	return classifiedSource{src}, nil
}

type classifiedSource struct{ Source }

// ReadAt implements Source.
func (s classifiedSource) ReadAt(p []byte, offset int64) (int, error) {
	n, err := s.Source.ReadAt(p, offset)
	return n, classify(err)
}

// unreadVolumes collects the volumes that cannot be read now.
type unreadVolumes struct {
	count int
	cause error // an archive storage class only if there is no other cause, because some callers ignore that
}

func (u *unreadVolumes) add(cause error) {
	u.count++
	if u.cause == nil || fault.IsCode(u.cause, fault.Archived) {
		u.cause = cause
	}
}

func (u *unreadVolumes) err() error {
	if u.count == 0 {
		return nil
	}
	cause := fault.FromError(u.cause)
	if cause.Code == fault.Internal { // an error of the file system
		cause = fault.Errorf(fault.Unavailable, "%s", cause.Message).
			WithHint("check the vault's device and permissions, then try again")
	}
	return unreadableError{
		fault.Errorf(cause.Code, "%s cannot be read now: %s", fault.Count(u.count, "volume"), cause.Message).
			WithHint("%s", cause.Hint),
	}
}
