package s3

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"

	"github.com/tarnlake/tarn/fault"
)

// Code is an S3 error code with its HTTP status.
type Code struct {
	Name   string
	Status int
}

// The S3 error codes that Tarn returns.
var (
	AccessDenied           = Code{"AccessDenied", http.StatusForbidden}
	ExpiredToken           = Code{"ExpiredToken", http.StatusBadRequest}
	InternalError          = Code{"InternalError", http.StatusInternalServerError}
	InvalidAccessKeyID     = Code{"InvalidAccessKeyId", http.StatusForbidden}
	InvalidArgument        = Code{"InvalidArgument", http.StatusBadRequest}
	InvalidObjectState     = Code{"InvalidObjectState", http.StatusForbidden}
	InvalidRange           = Code{"InvalidRange", http.StatusRequestedRangeNotSatisfiable}
	InvalidRequest         = Code{"InvalidRequest", http.StatusBadRequest}
	MalformedAuthorization = Code{"AuthorizationHeaderMalformed", http.StatusBadRequest}
	MalformedPresignedURL  = Code{"AuthorizationQueryParametersError", http.StatusBadRequest}
	NoSuchBucket           = Code{"NoSuchBucket", http.StatusNotFound}
	NoSuchKey              = Code{"NoSuchKey", http.StatusNotFound}
	NotImplemented         = Code{"NotImplemented", http.StatusNotImplemented}
	PreconditionFailed     = Code{"PreconditionFailed", http.StatusPreconditionFailed}
	RequestTimeTooSkewed   = Code{"RequestTimeTooSkewed", http.StatusForbidden}
	ServiceUnavailable     = Code{"ServiceUnavailable", http.StatusServiceUnavailable}
	SignatureDoesNotMatch  = Code{"SignatureDoesNotMatch", http.StatusForbidden}
	SlowDown               = Code{"SlowDown", http.StatusServiceUnavailable}
)

// Error is an S3 error response.
type Error struct {
	Code    Code
	Message string
}

// Errorf returns an S3 error with the given code and a formatted message.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Error implements error.
func (e *Error) Error() string { return e.Code.Name + ": " + e.Message }

// Broken is an error that occurred after the response began. The connection must be closed, so that the client notices.
type Broken struct{ Cause error }

// Error implements error. The cause is not wrapped, because it is too late to handle it.
func (b *Broken) Error() string { return b.Cause.Error() }

// codes maps cluster errors to S3 codes. Unauthenticated concerns the gateway's own token, not the client's.
var codes = map[fault.Code]Code{
	fault.TableNotFound: NoSuchKey, fault.VersionNotFound: NoSuchKey, fault.PermissionDenied: AccessDenied, fault.Archived: InvalidObjectState,
	fault.Unsupported: NotImplemented, fault.LimitExceeded: SlowDown, fault.Unavailable: ServiceUnavailable, fault.Unauthenticated: ServiceUnavailable,
	fault.DeadlineExceeded: ServiceUnavailable, fault.Canceled: ServiceUnavailable,
}

// ErrorOf converts any error to an S3 error.
func ErrorOf(err error) *Error {
	if e, is := errors.AsType[*Error](err); is {
		return e
	}
	cause := fault.FromError(err)
	e := &Error{InternalError, cause.Message}
	if code, known := codes[cause.Code]; known {
		e.Code = code
	}
	if cause.Hint != "" {
		e.Message += " (" + cause.Hint + ")"
	}
	return e
}

// WriteError writes an S3 error response.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	e := ErrorOf(err)
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(e.Code.Status)
	_ = encode(w, struct { // it has only text
		XMLName                 xml.Name `xml:"Error"`
		Code, Message, Resource string
	}{Code: e.Code.Name, Message: e.Message, Resource: r.URL.Path})
}
