package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// SQLSTATE codes for errors that no fault code describes precisely enough.
const (
	protocolViolation    = "08P01"
	featureNotSupported  = "0A000"
	invalidParameter     = "22023"
	badCopyFormat        = "22P04"
	noActiveTransaction  = "25P01"
	failedTransaction    = "25P02"
	activeTransaction    = "25001"
	warning              = "01000"
	readOnlyTransaction  = "25006"
	invalidStatementName = "26000"
	invalidAuthorization = "28000"
	invalidPassword      = "28P01"
	invalidSavepoint     = "3B001"
	invalidCursorName    = "34000"
	syntaxError          = "42601"
	duplicateColumn      = "42701"
	undefinedParameter   = "42P02"
	invalidTable         = "42P16"
	duplicateCursor      = "42P03"
	duplicateStatement   = "42P05"
	unknownSetting       = "42704"
	tooManyConnections   = "53300"
	limitExceeded        = "54000"
	tooComplex           = "54001"
	adminShutdown        = "57P01"
	readOnlySetting      = "55P02"
)

// codes maps fault codes to SQLSTATE codes.
var codes = map[fault.Code]string{
	fault.InvalidArgument:  invalidParameter,
	fault.Unsupported:      featureNotSupported,
	fault.TableNotFound:    "42P01",
	fault.TableExists:      "42P07",
	fault.ColumnNotFound:   "42703",
	fault.SchemaMismatch:   "42804",
	fault.KeyExists:        "23505",
	fault.NotNullViolation: "23502",
	fault.CheckViolation:   "23514",
	fault.BadInput:         "22P02",
	fault.VersionNotFound:  unknownSetting,
	fault.ShardNotFound:    "58P01",
	fault.Conflict:         "40001",
	fault.ReadOnly:         readOnlyTransaction,
	fault.Held:             "23001",
	fault.LimitExceeded:    "53200",
	fault.QuotaExceeded:    "53100",
	fault.DiskFull:         "53100",
	fault.Corrupt:          "XX001",
	fault.Unavailable:      "57P03",
	fault.Unauthenticated:  invalidAuthorization,
	fault.PermissionDenied: "42501",
	fault.Archived:         "55000",
	fault.OutcomeUnknown:   "08007", // not 40003, because frameworks retry all of class 40
	fault.Canceled:         "57014",
	fault.DeadlineExceeded: "57014",
	fault.Internal:         "XX000",
}

// codedError is an error with a SQLSTATE code.
type codedError struct {
	code       string
	message    string
	hint       string
	constraint string
}

func errorf(code, format string, args ...any) *codedError {
	return &codedError{code: code, message: fmt.Sprintf(format, args...)}
}

// Error implements error.
func (e *codedError) Error() string { return e.message }

// WithHint returns e with a hint.
func (e *codedError) WithHint(format string, args ...any) *codedError {
	e.hint = fmt.Sprintf(format, args...)
	return e
}

// response returns the ErrorResponse message for an error. severity is ERROR, or FATAL if the session ends.
func response(err error, severity string) *pgproto3.ErrorResponse {
	e := coded(err)
	return &pgproto3.ErrorResponse{
		Severity:            severity,
		SeverityUnlocalized: severity,
		Code:                e.code,
		Message:             e.message,
		Hint:                e.hint,
		ConstraintName:      e.constraint,
	}
}

func coded(err error) *codedError {
	var e *codedError
	if errors.As(err, &e) {
		return e
	}
	if refusal, ok := errors.AsType[*syntax.CommandError](err); ok {
		code := syntaxError
		if refusal.IsUnsupported {
			code = featureNotSupported
		}
		return &codedError{code: code, message: refusal.Message, hint: refusal.Hint}
	}
	f := fault.FromError(err)
	if f.State == wire.ImplicitRounding {
		return &codedError{code: featureNotSupported, message: f.Message, hint: f.Hint}
	}
	code := cmp.Or(string(f.State), codes[f.Code])
	return &codedError{code: code, message: f.Message, hint: f.Hint, constraint: f.Constraint}
}

// because returns the cancellation cause if ctx was canceled, and otherwise err. An unknown outcome is never replaced.
func because(ctx context.Context, err error) error {
	var e *codedError
	if err != nil && !fault.IsCode(err, fault.OutcomeUnknown) && errors.As(context.Cause(ctx), &e) {
		return e
	}
	return err
}

// inClientTerms removes the traces of a statement's translation from its error.
func inClientTerms(st syntax.Statement, err error) error {
	if err == nil {
		return nil
	}
	e := *coded(err)
	message, excerpt, _ := strings.Cut(e.message, "\nLINE ")
	_, excerpt, _ = strings.Cut(excerpt, ": ")
	excerpt, _, _ = strings.Cut(excerpt, "\n")
	if !strings.Contains(strings.ReplaceAll(st.String(), "\t", " "), strings.Trim(excerpt, ".")) {
		e.message = strings.TrimSpace(message)
	}
	if table, ok := strings.CutPrefix(e.hint, "tarn table show "); ok {
		e.hint = `\d ` + shellQuoted.ReplaceAllStringFunc(table, func(word string) string {
			return naming.SQLName(strings.Trim(word, "'"))
		})
	}
	if e.hint == "tarn table list" {
		e.hint = `\d lists the tables and views, and \dn the schemas`
	}
	return &e
}

// shellQuoted matches a name that a hint has quoted for a shell.
var shellQuoted = regexp.MustCompile(`^'[^']*'`)
