package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// Code is an S3 error code with its HTTP status.
type Code struct {
	Name   string
	Status int
}

// The S3 error codes that have several messages.
var (
	AccessDenied           = Code{"AccessDenied", http.StatusForbidden}
	BadDigest              = Code{"BadDigest", http.StatusBadRequest}
	ExpiredToken           = Code{"ExpiredToken", http.StatusBadRequest}
	IncompleteBody         = Code{"IncompleteBody", http.StatusBadRequest}
	InternalError          = Code{"InternalError", http.StatusInternalServerError}
	InvalidArgument        = Code{"InvalidArgument", http.StatusBadRequest}
	InvalidBucketState     = Code{"InvalidBucketState", http.StatusConflict}
	InvalidObjectState     = Code{"InvalidObjectState", http.StatusForbidden}
	InvalidRequest         = Code{"InvalidRequest", http.StatusBadRequest}
	InvalidTag             = Code{"InvalidTag", http.StatusBadRequest}
	MalformedAuthorization = Code{"AuthorizationHeaderMalformed", http.StatusBadRequest}
	MalformedPresignedURL  = Code{"AuthorizationQueryParametersError", http.StatusBadRequest}
	NoSuchKey              = Code{"NoSuchKey", http.StatusNotFound}
	NotImplemented         = Code{"NotImplemented", http.StatusNotImplemented}
	ServiceUnavailable     = Code{"ServiceUnavailable", http.StatusServiceUnavailable}
)

// The errors with S3's own message, which some clients compare.
var (
	errAccessDenied = newError("AccessDenied", 403, "Access Denied.")
	errLocked       = newError("AccessDenied", 403, "Access Denied because object protected by object lock.")
	errUnknownKey   = newError("InvalidAccessKeyId", 403,
		"The AWS Access Key Id you provided does not exist in our records.")
	errSignature = newError("SignatureDoesNotMatch", 403,
		"The request signature we calculated does not match the signature you provided. "+
			"Check your key and signing method.")
	errSkewed = newError("RequestTimeTooSkewed", 403,
		"The difference between the request time and the current time is too large.")
	errOldSignature = newError("InvalidRequest", 400,
		"The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.").
		hint("Signature Version 2 works only in presigned links and forms; " +
			`set signature_version="s3v4" in boto3, signature_v2 = False in s3cmd, or --api S3v4 in mc`)
	errUnsigned = newError("AccessDenied", 403, `the request is not signed; "tarn token key" prints a key`).
			hint(`the request is not signed, so it can only read current objects, after "tarn bucket publish"`)

	errInvalidURI       = newError("InvalidURI", 400, "The specified URI couldn't be parsed.")
	errKeyTooLong       = newError("KeyTooLongError", 400, "Your key is too long.")
	errMethodNotAllowed = newError("MethodNotAllowed", 405,
		"The specified method is not allowed against this resource.")
	errHeaderValue = newError("NotImplemented", 501,
		"A header you provided implies functionality that is not implemented.")
	errMalformedXML = newError("MalformedXML", 400,
		"The XML you provided was not well-formed or did not validate against our published schema.")
	errXMLTooLong = newError("MaxMessageLengthExceeded", 400, "Your request was too big.")
	errEmptyBody  = newError("MissingRequestBodyError", 400, "Request Body is empty")

	errNoSuchBucket = newError("NoSuchBucket", 404, "The specified bucket does not exist.")
	errBucketName   = newError("InvalidBucketName", 400, "The specified bucket is not valid.")
	errBucketExists = newError("BucketAlreadyExists", 409,
		"The requested bucket name is not available. Please select a different name and try again.")
	errBucketIsYours = newError("BucketAlreadyOwnedByYou", 409,
		"Your previous request to create the named bucket succeeded and you already own it.")
	errBucketNotEmpty = newError("BucketNotEmpty", 409, "The bucket you tried to delete is not empty.")
	errLocation       = newError("InvalidLocationConstraint", 400, "The specified location-constraint is not valid")
	errNoTags         = newError("NoSuchTagSet", 404, "The TagSet does not exist.")
	errNoLifecycle    = newError("NoSuchLifecycleConfiguration", 404, "The lifecycle configuration does not exist.")
	errNoBucketLock   = newError("ObjectLockConfigurationNotFoundError", 404,
		"Object Lock configuration does not exist for this bucket.")
	errNeedsLock = newError("InvalidRequest", 400, "Bucket is missing Object Lock Configuration")

	errNoSuchKey     = newError("NoSuchKey", 404, "The specified key does not exist.")
	errNoSuchVersion = newError("NoSuchVersion", 404, "The specified version does not exist.")
	errNoObjectLock  = newError("NoSuchObjectLockConfiguration", 400,
		"The specified object does not have a ObjectLock configuration.")
	errPrecondition = newError("PreconditionFailed", 412,
		"At least one of the pre-conditions you specified did not hold.")
	errRange            = newError("InvalidRange", 416, "The requested range is not satisfiable")
	errPartNumber       = newError("InvalidPartNumber", 416, "The requested partnumber is not satisfiable.")
	errMetadataTooLarge = newError("MetadataTooLarge", 400,
		"Your metadata headers exceed the maximum allowed metadata size")
	errRedirect = newError("InvalidRedirectLocation", 400,
		"The website redirect location must have a prefix of 'http://' or 'https://' or '/'.")
	errRestoring = newError("RestoreAlreadyInProgress", 409, "Object restore is already in progress.")

	errTooLarge = newError("EntityTooLarge", 400, "Your proposed upload exceeds the maximum allowed object size.")
	errNoLength = newError("MissingContentLength", 411, "You must provide the Content-Length HTTP header.")
	errCutOff   = newError("IncompleteBody", 400, "The request body terminated unexpectedly")
	errLength   = newError("IncompleteBody", 400,
		"You did not provide the number of bytes specified by the Content-Length HTTP header")
	errTimeout = newError("RequestTimeout", 400,
		"Your socket connection to the server was not read from or written to within the timeout period.")
	errChunkSize = newError("InvalidChunkSizeError", 400,
		"Only the last chunk is allowed to have a size less than 8192 bytes")
	errTrailer = newError("MalformedTrailerError", 400,
		"The request contained trailing data that was not well-formed or did not conform to our published schema.")
	errInvalidDigest = newError("InvalidDigest", 400, "The Content-Md5 you specified is not valid.")
	errMD5           = newError("BadDigest", 400, "The Content-MD5 you specified did not match what we received.")
	errSHA256        = newError("XAmzContentSHA256Mismatch", 400,
		"The provided 'x-amz-content-sha256' header does not match what was computed.")

	errNoSuchUpload = newError("NoSuchUpload", 404, "The specified multipart upload does not exist. "+
		"The upload ID may be invalid, or the upload may have been aborted or completed.")
	errPartOrder = newError("InvalidPartOrder", 400,
		"The list of parts was not in ascending order. Parts must be ordered by part number.")
	errPartTooSmall = newError("EntityTooSmall", 400, "Your proposed upload is smaller than the minimum allowed size")
	errInvalidPart  = newError("InvalidPart", 400,
		"One or more of the specified parts could not be found. "+
			" The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.")
)

// Error is an S3 error response. It is immutable.
type Error struct {
	Code    Code
	Message string
	Hint    string   // Tarn's explanation, if Message is S3's
	details []string // names and texts of further elements
}

func newError(name string, status int, message string) *Error {
	return &Error{Code: Code{name, status}, Message: message}
}

// Errorf returns an S3 error with the given code and a formatted message.
func Errorf(code Code, format string, args ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// UnknownKey returns the error for an access key that the cluster has rejected.
func UnknownKey(id, reason string) error {
	return errUnknownKey.with("AWSAccessKeyId", id).hint("%s", reason)
}

func invalidArgument(name, value, message string) error {
	if strings.HasPrefix(name, amzPrefix) {
		name = strings.ToLower(name)
	}
	return &Error{
		Code:    InvalidArgument,
		Message: message,
		details: []string{"ArgumentName", name, "ArgumentValue", value},
	}
}

func invalidHeader(name string) error {
	return Errorf(InvalidRequest, "Value for %s header is invalid.", strings.ToLower(name))
}

func (e Error) with(details ...string) *Error {
	e.details = slices.Concat(e.details, details)
	return &e
}

func (e Error) hint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	return &e
}

// Error implements error.
func (e *Error) Error() string { return e.Code.Name + ": " + e.Reason() }

// Reason returns the most specific text of the error, for logs and for other protocols.
func (e *Error) Reason() string { return cmp.Or(e.Hint, e.Message) }

func (e *Error) isAboutArguments() bool {
	return e.Code == InvalidArgument || e.Code == InvalidRequest || e.Code == errMalformedXML.Code
}

// Broken is an error that occurred after the response began. The connection must be closed, so that the client notices.
type Broken struct{ Cause error }

// Error implements error. The cause is not wrapped, because it is too late to handle it.
func (b *Broken) Error() string { return b.Cause.Error() }

// codes maps cluster errors to S3 codes. Unauthenticated concerns the gateway's own token, not the client's. Other
// errors are an InternalError, which is also how S3 reports an unknown outcome: only a status below 500 says that a
// write had no effect.
var codes = map[fault.Code]Code{
	fault.TableNotFound:    NoSuchKey,
	fault.VersionNotFound:  NoSuchKey,
	fault.PermissionDenied: AccessDenied,
	fault.Held:             AccessDenied,
	fault.Archived:         InvalidObjectState,
	fault.InvalidArgument:  InvalidArgument,
	fault.Unsupported:      NotImplemented,
	fault.Unavailable:      ServiceUnavailable,
	fault.Unauthenticated:  ServiceUnavailable,
	fault.DeadlineExceeded: ServiceUnavailable,
	fault.Canceled:         ServiceUnavailable,
	fault.Conflict:         ServiceUnavailable,
	fault.ReadOnly:         AccessDenied,
	fault.LimitExceeded:    {"SlowDown", http.StatusServiceUnavailable},
	fault.QuotaExceeded:    {"QuotaExceeded", http.StatusForbidden},
	fault.DiskFull:         {"InsufficientStorage", http.StatusInsufficientStorage},
}

// ErrorOf converts any error to an S3 error.
func ErrorOf(err error) *Error {
	if e, is := errors.AsType[*Error](err); is {
		return e
	}
	cause := fault.FromError(err)
	e := &Error{Code: cmp.Or(codes[cause.Code], InternalError), Message: cause.Message}
	if cause.Hint != "" {
		e.Message += " (" + cause.Hint + ")"
	}
	return e
}

// inBucket converts the error for a missing bucket.
func inBucket(bucket string, err error) error {
	if fault.IsCode(err, fault.TableNotFound) && bucket == naming.TablesBucket { // nothing was ever uploaded
		return errNoSuchKey
	}
	if fault.IsCode(err, fault.TableNotFound) {
		return errNoSuchBucket.with("BucketName", bucket).hint(
			"bucket %.80q does not exist, or you have no privilege on it; "+
				"a virtual-hosted name must be BUCKET.DOMAIN, with the DOMAIN in the gateway's --domain",
			bucket)
	}
	return err
}

// refusals has the errors for a wire.Refusal.
var refusals = map[wire.Refusal]*Error{
	wire.NoSuchKey:          errNoSuchKey,
	wire.NoSuchVersion:      errNoSuchVersion,
	wire.IsDeleteMarker:     errMethodNotAllowed.hint("the version is a delete marker"),
	wire.NoSuchUpload:       errNoSuchUpload,
	wire.InvalidPart:        errInvalidPart,
	wire.PreconditionFailed: errPrecondition,
	wire.ObjectLocked:       errLocked,
	wire.NoObjectLock:       errNeedsLock,
	wire.AccessDenied:       errAccessDenied.hint("%s", wire.AccessDenied),
	wire.NotArchived: {
		Code:    InvalidObjectState,
		Message: "Restore is not allowed for the object's current storage class",
	},
}

// refused returns the error for a result with a refusal, or nil.
func refused(r wire.ObjectResult) error {
	if r.Refusal == "" {
		return nil
	}
	return cmp.Or(refusals[r.Refusal], &Error{Code: InternalError, Message: string(r.Refusal)})
}

// WriteError writes an S3 error response.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	e := ErrorOf(err)
	d := newPlainDocument("Error")
	d.text("Code", e.Code.Name)
	d.text("Message", e.Message)
	for pair := range slices.Chunk(e.details, 2) {
		d.optional(pair[0], pair[1])
	}
	d.optional("Hint", e.Hint)
	d.text("Resource", strings.Map(printable, r.URL.Path))
	d.optional("RequestId", w.Header().Get(RequestIDHeader))
	d.sendWith(w, e.Code.Status)
}

// printable drops the control characters, which XML 1.0 does not allow.
func printable(r rune) rune {
	if r < ' ' {
		return -1
	}
	return r
}
