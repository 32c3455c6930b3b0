package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
)

// isExplained reports whether an error already has a code and a hint.
func isExplained(err error) bool {
	var known *fault.Error
	return errors.As(err, &known) || errors.Is(err, fs.ErrExist)
}

// errorKind is the meaning of a failed request, for vaults and remotes alike.
type errorKind int

const (
	kindRejected    errorKind = iota // a retry would fail in the same way
	kindTemporary                    // a retry may succeed
	kindCredentials                  // the key is unknown, revoked or expired
	kindRefused                      // the key lacks a permission, or the object is locked
	kindRegion                       // the bucket is in another region
	kindArchived                     // the object must be thawed first
	kindClock
	kindFull
	kindNoBucket
	kindNoUpload
	kindNoObject
)

// kindsOfCodes takes precedence over the status, because the status of an error can even be 200.
var kindsOfCodes = map[string]errorKind{
	"InternalError":      kindTemporary,
	"ServiceUnavailable": kindTemporary,
	"SlowDown":           kindTemporary,
	"RequestTimeout":     kindTemporary,

	// A rate limit, such as that of KMS. The status is 400.
	"Throttling":           kindTemporary,
	"ThrottlingException":  kindTemporary,
	"RequestLimitExceeded": kindTemporary,
	"RequestThrottled":     kindTemporary,

	// The body was corrupted in transit.
	"IncompleteBody":            kindTemporary,
	"BadDigest":                 kindTemporary,
	"XAmzContentSHA256Mismatch": kindTemporary,

	// The request lost a race. versitygw returns the last code if a DELETE has just removed the key's directory.
	"OperationAborted":          kindTemporary,
	codeConditionConflict:       kindTemporary,
	"ExistingObjectIsDirectory": kindTemporary,

	"InvalidAccessKeyId":    kindCredentials,
	"SignatureDoesNotMatch": kindCredentials,
	"ExpiredToken":          kindCredentials,
	"InvalidToken":          kindCredentials,
	"TokenRefreshRequired":  kindCredentials,

	"AccessDenied":         kindRefused,
	"InvalidObjectState":   kindArchived,
	"RequestTimeTooSkewed": kindClock,
	"NoSuchBucket":         kindNoBucket,
	"NoSuchUpload":         kindNoUpload,
}

const codeConditionConflict = "ConditionalRequestConflict"

// isBareNotFound reports whether err is a 404 with neither S3's error document nor a request id. Proxies such as
// Traefik answer so while their server is down, and minio-go makes up the code NoSuchKey or NoSuchBucket.
func isBareNotFound(err error) bool {
	r, _ := errors.AsType[minio.ErrorResponse](err)
	return r.StatusCode == http.StatusNotFound && r.XMLName.Local == "" && r.RequestID == ""
}

func kindOf(err error) errorKind {
	if isBareNotFound(err) {
		return kindTemporary
	}
	response, isResponse := errors.AsType[minio.ErrorResponse](err)
	if kind, isKnown := kindsOfCodes[response.Code]; isKnown {
		return kind
	}
	if isResponse && response.StatusCode != 0 {
		return kindOfStatus(response)
	}

	var certificate *tls.CertificateVerificationError
	var authority x509.UnknownAuthorityError
	isUntrusted := errors.As(err, &certificate) || errors.As(err, &authority)
	switch {
	case errors.Is(err, errNoCredentials):
		return kindCredentials
	case isExplained(err) || isUntrusted || errors.Is(err, http.ErrSchemeMismatch):
		return kindRejected
	}
	return kindTemporary
}

// kindOfStatus classifies an unknown code, or the response to HEAD, which has none.
func kindOfStatus(r minio.ErrorResponse) errorKind {
	isRedirect := r.StatusCode == http.StatusMovedPermanently || r.StatusCode == http.StatusTemporaryRedirect
	isMissigned := r.Code == minio.AuthorizationHeaderMalformed || r.Code == minio.InvalidRegion
	switch status := r.StatusCode; {
	case r.Region != "" && (isRedirect || isMissigned):
		return kindRegion
	case status == http.StatusInsufficientStorage, strings.HasSuffix(r.Code, "QuotaExceeded"):
		return kindFull
	case status == http.StatusNotFound:
		return kindNoObject
	case status == http.StatusForbidden:
		return kindRefused
	case status == http.StatusNotImplemented:
		return kindRejected
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status >= 500:
		return kindTemporary
	}
	return kindRejected
}

// explain converts a server error to an error with a code and a hint. Server messages contain no secrets.
func (s *Store) explain(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if cause := context.Cause(s.ctx); cause != nil {
		return cause
	}
	if isExplained(err) {
		return err
	}
	url := s.objectURL(name)
	kind := kindOf(err)
	if kind == kindArchived {
		return fault.Errorf(fault.Archived, "%s is in an archive storage class, such as Glacier", url).
			WithHint("aws s3api restore-object --bucket %s --key %s --restore-request Days=7",
				s.bucket, fault.ShellWord(s.key(name)))
	}
	if isBareNotFound(err) {
		return fault.Errorf(fault.Unavailable, "%s %s: %s answers 404, but not as an S3 server", op, url, s.server()).
			WithHint("check the endpoint, and that the server behind its proxy is running")
	}
	if s.isRemote() {
		return s.explainRemote(op, name, err)
	}

	response, _ := errors.AsType[minio.ErrorResponse](err)
	switch kind {
	case kindNoBucket:
		return fault.Errorf(fault.InvalidArgument, "there is no bucket %s at %s", s.bucket, s.server()).
			WithHint("create the bucket, or correct its name")
	case kindNoUpload:
		return fault.Errorf(fault.Conflict, "another process has removed the upload of %s", url).
			WithHint("run the command again")
	case kindNoObject:
		return &fs.PathError{Op: op, Path: url, Err: fs.ErrNotExist}
	case kindClock:
		return fault.Errorf(fault.Unavailable, "%s rejects requests, because the clock of this machine is wrong",
			s.server()).
			WithHint("timedatectl")
	case kindRegion:
		return fault.Errorf(fault.InvalidArgument, "bucket %s is in region %s", s.bucket, response.Region).
			WithHint("%s", s.address(response.Region))
	case kindFull:
		return fault.Errorf(fault.DiskFull, "%s %s: %s is full: %w", op, url, s.server(), err).
			WithHint("tarn backup prune VAULT --keep 30d")
	case kindCredentials:
		return fault.Errorf(fault.PermissionDenied, "%s %s: the credentials for %s are invalid or expired: %w",
			op, url, s.server(), err).
			WithHint(environment)
	case kindRefused:
		return fault.Errorf(fault.PermissionDenied, "%s %s: %s denies access: %w", op, url, s.server(), err).
			WithHint("%s, and check the bucket policy", environment)
	}
	if kind == kindRejected && response.Code != "" {
		return fault.Errorf(fault.Unavailable, "%s %s: %s rejects the request with %s: %w",
			op, url, s.server(), response.Code, err).
			WithHint("check the settings of the bucket, and the vault's address")
	}
	return fault.Errorf(fault.Unavailable, "%s %s: %s: %w", op, url, s.server(), err).
		WithHint("check that this machine reaches the server, then try again")
}

// address returns the address of the vault with another region.
func (at bucketAddress) address(region string) string {
	text := "s3://" + at.bucket + "/" + at.folder + "?"
	if at.endpoint != awsEndpoint {
		text += "endpoint=" + at.server() + "&"
	}
	return text + "region=" + region
}
