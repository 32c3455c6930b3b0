package registry

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/tarnlake/tarn/api/fault"
)

// Confluent's error codes. Their first three digits are the HTTP status.
const (
	subjectNotFound       = 40401
	versionNotFound       = 40402
	schemaNotFound        = 40403
	subjectSoftDeleted    = 40404
	subjectNotSoftDeleted = 40405
	versionSoftDeleted    = 40406
	versionNotSoftDeleted = 40407
	noCompatibility       = 40408
	noMode                = 40409
	incompatible          = 409
	invalidSchema         = 42201
	invalidVersion        = 42202
	invalidCompatibility  = 42203
	invalidMode           = 42204
	notPermitted          = 42205
	referenceExists       = 42206
	invalidSubject        = 42208
	schemaTooLarge        = 42209
	storeError            = 50001
	forbidden             = 40301
)

// apiError is the body of an error response.
type apiError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func errorf(code int, format string, args ...any) error {
	return apiError{code, fmt.Sprintf(format, args...)}
}

func (e apiError) Error() string { return e.Message }

func (e apiError) status() int {
	if e.Code > 999 {
		return e.Code / 100
	}
	return e.Code
}

var faultCodes = map[fault.Code]int{
	fault.Unauthenticated:  http.StatusUnauthorized,
	fault.PermissionDenied: forbidden,
	fault.Unavailable:      http.StatusServiceUnavailable,
	fault.Conflict:         notPermitted,
	fault.ReadOnly:         notPermitted,
	fault.LimitExceeded:    notPermitted,
	fault.InvalidArgument:  notPermitted,
	fault.TableExists:      forbidden,
}

func apiErrorOf(err error) apiError {
	if e, ok := errors.AsType[apiError](err); ok {
		return e
	}
	f := fault.FromError(err)
	e := apiError{storeError, f.Message}
	if code, ok := faultCodes[f.Code]; ok {
		e.Code = code
	}
	if f.Hint != "" {
		e.Message += "; " + f.Hint
	}
	return e
}
