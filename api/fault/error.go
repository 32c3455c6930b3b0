// Package fault defines Tarn's errors. An [Error] has a code for programs, a message for people,
// and a hint with the next command:
//
//	return fault.Errorf(fault.TableNotFound, "table %q does not exist", name).WithHint("tarn table list")
//
// On the command line this prints the message, then "try: tarn table list", and exits with status
// 4. Errors cross the network with all three parts. Codes are stable, because nodes and
// clients compare them; messages may change at any time.
//
// The package imports no other package of Tarn.
package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Code classifies an error. The Go client, Flight, the command line and the documentation use the same codes.
// It is an error only as a target of errors.Is:
//
//	errors.Is(err, fault.TableNotFound)
type Code string

// Error returns the code itself.
func (c Code) Error() string { return string(c) }

// Error codes. They are part of the wire format: they may be added, but never changed. A write that fails with any code
// except OutcomeUnknown has changed nothing, and never will.
const (
	InvalidArgument  Code = "INVALID_ARGUMENT" // a malformed request, filter or option
	Unsupported      Code = "UNSUPPORTED"      // a valid request that Tarn does not implement
	TableNotFound    Code = "TABLE_NOT_FOUND"
	TableExists      Code = "TABLE_EXISTS"
	ColumnNotFound   Code = "COLUMN_NOT_FOUND"
	ObjectNotFound   Code = "OBJECT_NOT_FOUND"
	SchemaMismatch   Code = "SCHEMA_MISMATCH"    // rows do not match the table's schema
	KeyExists        Code = "KEY_EXISTS"         // duplicate primary key or unique key
	NotNullViolation Code = "NOT_NULL_VIOLATION" // a null in a NOT NULL column
	CheckViolation   Code = "CHECK_VIOLATION"    // a row violates a CHECK constraint
	BadInput         Code = "BAD_INPUT"          // a file or a row that cannot be read
	VersionNotFound  Code = "VERSION_NOT_FOUND"  // the version never existed or has expired
	ShardNotFound    Code = "SHARD_NOT_FOUND"    // between nodes: the shard file is not on the disk
	Conflict         Code = "CONFLICT"           // a concurrent change committed first
	Held             Code = "HELD"               // the rows are under a legal hold
	ReadOnly         Code = "READ_ONLY"          // the cluster is a second site, so no retry can commit
	LimitExceeded    Code = "LIMIT_EXCEEDED"     // memory or size limit; the message names the option
	QuotaExceeded    Code = "QUOTA_EXCEEDED"     // the change would exceed a quota of a schema
	DiskFull         Code = "DISK_FULL"
	Corrupt          Code = "CORRUPT"           // checksum mismatch or invalid structure on disk
	Unavailable      Code = "UNAVAILABLE"       // the node cannot be reached or is stopping; try again
	Unauthenticated  Code = "UNAUTHENTICATED"   // the caller has no valid certificate or token
	PermissionDenied Code = "PERMISSION_DENIED" // the caller's role does not allow this
	Archived         Code = "ARCHIVED"          // rows are in vaults, and have to be restored first
	// the write may have taken effect, or still may; check before repeating it
	OutcomeUnknown   Code = "OUTCOME_UNKNOWN"
	Canceled         Code = "CANCELED"
	DeadlineExceeded Code = "DEADLINE_EXCEEDED"
	Internal         Code = "INTERNAL" // a bug in Tarn
)

// kinds maps each error code to a gRPC status code and a process exit status, and records whether it is retryable.
var kinds = map[Code]struct {
	grpc  codes.Code
	exit  int
	retry bool
}{
	InvalidArgument:  {codes.InvalidArgument, 2, false},
	Unsupported:      {codes.Unimplemented, 3, false},
	TableNotFound:    {codes.NotFound, 4, false},
	TableExists:      {codes.AlreadyExists, 5, false},
	ColumnNotFound:   {codes.NotFound, 4, false},
	ObjectNotFound:   {codes.NotFound, 4, false},
	SchemaMismatch:   {codes.FailedPrecondition, 6, false},
	KeyExists:        {codes.AlreadyExists, 6, false},
	NotNullViolation: {codes.FailedPrecondition, 6, false},
	CheckViolation:   {codes.FailedPrecondition, 6, false},
	BadInput:         {codes.InvalidArgument, 7, false},
	VersionNotFound:  {codes.NotFound, 4, false},
	ShardNotFound:    {codes.NotFound, 4, false},
	Conflict:         {codes.Aborted, 8, true},
	Held:             {codes.FailedPrecondition, 16, false},
	ReadOnly:         {codes.FailedPrecondition, 19, false},
	LimitExceeded:    {codes.ResourceExhausted, 9, false},
	QuotaExceeded:    {codes.ResourceExhausted, 20, false},
	DiskFull:         {codes.ResourceExhausted, 10, false},
	Corrupt:          {codes.DataLoss, 11, false},
	Unavailable:      {codes.Unavailable, 12, true},
	Unauthenticated:  {codes.Unauthenticated, 13, false},
	PermissionDenied: {codes.PermissionDenied, 15, false},
	Archived:         {codes.FailedPrecondition, 17, false},
	OutcomeUnknown:   {codes.Unknown, 18, false},
	Canceled:         {codes.Canceled, 130, false},
	DeadlineExceeded: {codes.DeadlineExceeded, 14, true},
	Internal:         {codes.Internal, 1, false},
}

// Error is an error with a code. Message says what failed, on which object and why. Hint is the
// next command or step, or empty. An Error is immutable.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	State   State  `json:"sqlstate,omitempty"` // "": Code says it all

	// Constraint is the name of the violated constraint, or "".
	Constraint string `json:"constraint,omitzero"`

	cause    error
	format   string // of Errorf, for Redact
	redacted string // see WithRedacted
}

// Errorf returns an error with a code. Like fmt.Errorf, it wraps an argument of %w. Very long string arguments are
// truncated.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, clipArguments(args)...)
	e := &Error{Code: code, Message: err.Error(), cause: errors.Unwrap(err), format: format}
	if wrapped, ok := errors.AsType[*Error](err); ok {
		e.State = wrapped.State
		e.Constraint = wrapped.Constraint
	}
	return e
}

// ResultLost returns the error for a write that was committed, but whose result cannot be delivered because of err. Its
// code is OutcomeUnknown, because any other code would invite a retry.
func ResultLost(err error) *Error {
	e := FromError(err)
	if e.Code == OutcomeUnknown {
		return e
	}
	return Errorf(OutcomeUnknown, "the write was committed, but its result was lost: %s", e.Message).
		WithHint("do not run it again")
}

// WithHint returns a copy of e with a hint, usually the next command to try.
func (e *Error) WithHint(format string, args ...any) *Error {
	c := *e
	c.Hint = fmt.Sprintf(format, clipArguments(args)...)
	return &c
}

// WithConstraint returns a copy of e that names a violated constraint.
func (e *Error) WithConstraint(name string) *Error {
	c := *e
	c.Constraint = name
	return &c
}

// Error returns the message and, on a second line, the hint.
func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + "\n  try: " + e.Hint
}

// Unwrap returns the wrapped error, or nil.
func (e *Error) Unwrap() error { return e.cause }

// Is makes errors.Is find the code. It also finds context.Canceled, context.DeadlineExceeded and fs.ErrPermission in
// errors with the matching code, including errors received from a node.
func (e *Error) Is(target error) bool {
	switch target {
	case context.Canceled:
		return e.Code == Canceled
	case context.DeadlineExceeded:
		return e.Code == DeadlineExceeded
	case fs.ErrPermission:
		return e.Code == PermissionDenied
	}
	return target == e.Code
}

// WithOneCode returns a copy of e in which errors.Is finds no other code. An unknown outcome, for example, must not
// pass for the Unavailable that has caused it, because that invites a retry. Causes without a code stay.
func (e *Error) WithOneCode() *Error {
	c := *e
	for {
		inner, ok := errors.AsType[*Error](c.cause)
		if !ok {
			return &c
		}
		c.cause = inner.cause
	}
}

// Retryable reports whether the same call may succeed later.
func (e *Error) Retryable() bool { return kinds[e.Code].retry }

// ExitCode returns the exit status of a command that failed with err, or 0 for nil.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	return kinds[FromError(err).Code].exit
}

// FromError converts any error to an *Error. It unwraps an *Error or decodes a gRPC status if it can. Otherwise the
// code is Canceled or DeadlineExceeded for a context error, DiskFull or Unavailable if disk space or file descriptors
// are exhausted, or Internal.
func FromError(err error) *Error {
	var e *Error
	found := errors.As(err, &e)
	if !found || e.Code == Internal {
		if lacking := ofMachine(err); lacking != nil {
			return lacking
		}
	}
	if found {
		return e
	}
	if s, ok := status.FromError(err); ok {
		return fromStatus(s)
	}
	if s := status.FromContextError(err); s.Code() != codes.Unknown {
		return &Error{Code: codeOf(s.Code()), Message: err.Error(), cause: err}
	}
	return &Error{Code: Internal, Message: err.Error(), cause: err}
}

// ofMachine maps the operating system's "disk full" and "too many open files" errors to DiskFull and Unavailable. It
// returns nil for other errors.
func ofMachine(err error) *Error {
	switch {
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return &Error{Code: DiskFull, Message: err.Error(), cause: err}
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE):
		return &Error{
			Code:    Unavailable,
			Message: err.Error(),
			Hint:    "retry later, or raise the open file limit of the process: ulimit -n",
			cause:   err,
		}
	}
	return nil
}

// IsCode reports whether err has the given error code. It is false for nil.
func IsCode(err error, code Code) bool { return err != nil && FromError(err).Code == code }

// GRPCStatus returns e as a gRPC status. Its message ends with a marker and the JSON of e, so that other clients still
// show readable text. Long texts are truncated, because clients reject long headers.
func (e *Error) GRPCStatus() *status.Status {
	sent := &Error{
		Code:       e.Code,
		Message:    clip(e.Message, maxSentMessage),
		Hint:       clip(e.Hint, maxSentHint),
		State:      e.State,
		Constraint: e.Constraint,
	}
	b, _ := json.Marshal(sent) // only strings: cannot fail
	return status.New(kinds[e.Code].grpc, sent.Error()+marker+string(b))
}

const marker = "\n  tarn-error: "

func fromStatus(s *status.Status) *Error {
	text, tail, ok := strings.Cut(s.Message(), marker)
	e := &Error{}
	if ok && json.Unmarshal([]byte(tail), e) == nil && kinds[e.Code].grpc != 0 {
		return e
	}
	return &Error{Code: codeOf(s.Code()), Message: text, cause: s.Err()}
}

func codeOf(c codes.Code) Code {
	switch c {
	case codes.InvalidArgument:
		return InvalidArgument
	case codes.Unimplemented:
		return Unsupported
	case codes.ResourceExhausted:
		return LimitExceeded
	case codes.Unavailable:
		return Unavailable
	case codes.Canceled:
		return Canceled
	case codes.DeadlineExceeded:
		return DeadlineExceeded
	case codes.Unauthenticated:
		return Unauthenticated
	case codes.PermissionDenied:
		return PermissionDenied
	case codes.DataLoss:
		return Corrupt
	}

	return Internal
}
