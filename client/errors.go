package client

import (
	"database/sql"
	"regexp"

	"github.com/tarnlake/tarn/api/fault"
)

// ErrNoRows is the error of SelectOne for a result without rows. It is that of database/sql.
var ErrNoRows = sql.ErrNoRows

// Error is the type of all errors of this package, except ErrNoRows and those of the caller's own readers and
// iterators. Its fields are Code, which is one of the constants below, Message, and Hint, which says what to try next.
type Error = fault.Error

// The codes of errors, for errors.Is. An error has exactly one.
const (
	ErrInvalidArgument  = fault.InvalidArgument // a malformed statement or argument
	ErrUnsupported      = fault.Unsupported
	ErrTableNotFound    = fault.TableNotFound // also for a view or a bucket
	ErrTableExists      = fault.TableExists
	ErrColumnNotFound   = fault.ColumnNotFound
	ErrObjectNotFound   = fault.ObjectNotFound  // errors.Is also finds fs.ErrNotExist
	ErrVersionNotFound  = fault.VersionNotFound // it has expired, or rows were purged from it
	ErrSchemaMismatch   = fault.SchemaMismatch  // a value does not fit its column or its Go type
	ErrBadInput         = fault.BadInput
	ErrKeyExists        = fault.KeyExists // a primary or unique key, or the key of an object
	ErrNotNullViolation = fault.NotNullViolation
	ErrCheckViolation   = fault.CheckViolation
	ErrConflict         = fault.Conflict // a concurrent change has committed first; try again
	ErrHeld             = fault.Held     // a legal hold or an object lock protects the data
	ErrArchived         = fault.Archived // the rows must be restored first
	ErrReadOnly         = fault.ReadOnly // the cluster is a second site
	ErrLimitExceeded    = fault.LimitExceeded
	ErrQuotaExceeded    = fault.QuotaExceeded
	ErrDiskFull         = fault.DiskFull
	ErrCorrupt          = fault.Corrupt
	ErrUnavailable      = fault.Unavailable // no node can serve the call now; try again
	ErrUnauthenticated  = fault.Unauthenticated
	ErrPermissionDenied = fault.PermissionDenied
	ErrOutcomeUnknown   = fault.OutcomeUnknown // a write may have taken effect; check before you repeat it
	ErrCanceled         = fault.Canceled
	ErrDeadlineExceeded = fault.DeadlineExceeded
	ErrInternal         = fault.Internal // a bug in Tarn
)

// public returns an error, which may be nil, as an *Error with one code.
func public(err error) error {
	if err == nil {
		return nil
	}
	e := fault.FromError(err).WithOneCode()
	for _, h := range libraryHints {
		e.Hint = h.command.ReplaceAllString(e.Hint, h.call)
	}
	return e
}

// libraryHints translate the commands in a node's hints to what a program can do. The tasks of an operator stay
// commands.
var libraryHints = []struct {
	command *regexp.Regexp
	call    string
}{
	{regexp.MustCompile(`tarn table list$`), `query system.tables`},
	{regexp.MustCompile(`tarn table show ([\w.]+)`), `DESCRIBE $1`},
	{regexp.MustCompile(`tarn table create \S+`), `CREATE TABLE`},
	{regexp.MustCompile(`tarn table alter ([\w.]+) add '([^']+)'`), `ALTER TABLE $1 ADD $2`},
	{regexp.MustCompile(`tarn table alter ([\w.]+) widen (\w+) "([^"]+)"`), `ALTER TABLE $1 ALTER $2 TYPE $3`},
	{regexp.MustCompile(`tarn table alter ([\w.]+) set primary-key=\S+`), `ALTER TABLE $1 ADD PRIMARY KEY (…)`},
	{regexp.MustCompile(`tarn position list ([\w.]+)`), `Positions(ctx, "$1")`},
	{regexp.MustCompile(`tarn bucket create ([\w.-]+)`), `admin.New(c).CreateBucket(ctx, "$1")`},
	{regexp.MustCompile(`tarn status`), `admin.New(c).Status(ctx)`},
	{
		regexp.MustCompile(`(^|: )make sql`),
		`${1}build it with "make sql" in a clone of github.com/tarnlake/tarn, or install ` +
			`Tarn's package; tarntest finds it in PATH or TARN_SQLD_BIN, and any other node beside tarn`,
	},
}
