package fault

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"
)

// An error of the machine is no error in Tarn, whoever wrapped it.
func TestErrorsOfTheMachine(t *testing.T) {
	for errno, want := range map[syscall.Errno]Code{
		syscall.ENOSPC: DiskFull,
		syscall.EDQUOT: DiskFull,
		syscall.EMFILE: Unavailable,
		syscall.ENFILE: Unavailable,
		syscall.EIO:    Internal,
	} {
		err := error(&os.PathError{Op: "open", Path: "x", Err: errno})
		for _, err := range []error{err, fmt.Errorf("segment 7: %w", err), Errorf(Internal, "segment 7: %w", err)} {
			if got := FromError(err).Code; got != want {
				t.Errorf("%v: %s; want %s", err, got, want)
			}
		}
		if err := Errorf(Corrupt, "segment 7: %w", err); FromError(err).Code != Corrupt {
			t.Errorf("%v lost its code", err)
		}
	}
}

func TestIsFindsOneCode(t *testing.T) {
	cause := Errorf(Unavailable, "connection lost: %w", io.EOF)
	err := Errorf(OutcomeUnknown, "the outcome is unknown: %w", cause).WithOneCode()
	if !errors.Is(err, OutcomeUnknown) || !errors.Is(err, io.EOF) || errors.Is(err, Unavailable) {
		t.Errorf("%v: want only its own code, and the cause without a code", err)
	}
}
