package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
)

// catalogError is an error response of the Iceberg REST catalog. After a write, only a 4xx status guarantees that
// nothing has changed.
type catalogError struct {
	Code    int    `json:"code"`
	Type    string `json:"type"`
	Message string `json:"message"`
}

// Error implements error.
func (e *catalogError) Error() string { return e.Type + ": " + e.Message }

// exceptions maps HTTP statuses to Iceberg exception types.
var exceptions = map[int]string{
	http.StatusBadRequest:          "BadRequestException",
	http.StatusForbidden:           "ForbiddenException",
	http.StatusNotFound:            "NoSuchTableException",
	http.StatusNotAcceptable:       "UnsupportedOperationException",
	http.StatusConflict:            "CommitFailedException",
	http.StatusInternalServerError: "ServiceFailureException",
	http.StatusServiceUnavailable:  "ServiceUnavailableException",
}

// statuses overrides the S3 mapping from error codes to HTTP statuses.
var statuses = map[fault.Code]int{
	fault.Unsupported:      http.StatusNotAcceptable,
	fault.Conflict:         http.StatusConflict,
	fault.TableExists:      http.StatusConflict,
	fault.ReadOnly:         http.StatusForbidden,
	fault.BadInput:         http.StatusBadRequest,
	fault.SchemaMismatch:   http.StatusBadRequest,
	fault.ColumnNotFound:   http.StatusBadRequest,
	fault.NotNullViolation: http.StatusBadRequest,
	fault.CheckViolation:   http.StatusBadRequest,
	fault.KeyExists:        http.StatusBadRequest,
}

func catalogErrorOf(err error) *catalogError {
	if e, is := errors.AsType[*catalogError](err); is {
		return e
	}
	e := s3.ErrorOf(err)
	status := cmp.Or(statuses[fault.FromError(err).Code], e.Code.Status)
	return &catalogError{status, cmp.Or(exceptions[status], "ServiceFailureException"), e.Reason()}
}

// writeError converts the error of a write, which may be nil.
func writeError(err error) error {
	if _, is := errors.AsType[*catalogError](err); err == nil || is {
		return err
	}
	e := catalogErrorOf(err)
	switch fault.FromError(err).Code {
	case fault.OutcomeUnknown:
		return unknownOutcome(err)
	case fault.TableExists:
		e.Type = "AlreadyExistsException"
	case fault.LimitExceeded, fault.QuotaExceeded, fault.DiskFull: // to engines, a 5xx status is an unknown outcome
		return &catalogError{http.StatusBadRequest, exceptions[http.StatusBadRequest], e.Message}
	}
	return e
}

func unknownOutcome(cause error) error {
	return &catalogError{http.StatusInternalServerError, "CommitStateUnknownException", catalogErrorOf(cause).Message}
}

func noSuchNamespace(name string) error {
	message := fmt.Sprintf("Namespace does not exist: %.300s", dotted(name))
	if name == "default" {
		message += "; tables without a schema are in " + wire.DefaultSchema
	}
	return &catalogError{http.StatusNotFound, "NoSuchNamespaceException", message}
}

func alreadyExists(what, name string) error {
	return &catalogError{
		http.StatusConflict, "AlreadyExistsException", fmt.Sprintf("%s already exists: %.600s", what, name),
	}
}

func writeCatalogError(w http.ResponseWriter, err error) {
	e := catalogErrorOf(err)
	writeJSON(w, e.Code, object{"error": e})
}
