package s3

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/transport"
)

// Region is the region that Tarn reports. Signatures may use any region.
const Region = "tarn"

// account is the owner of all buckets and objects, because rights are grants.
const account = "tarn"

// Backend is what an authenticated request may use.
type Backend struct {
	Lake      *rpc.Client // may call for User
	Files     Bucket      // as User sees them
	User      wire.User
	Signature *Signature // verified; nil for a public read, or if the cluster has no tokens

	Endpoint string // URL of the gateway
	Now      time.Time
}

// Request is an S3 request with a supported operation.
type Request struct {
	Backend

	w           http.ResponseWriter
	http        *http.Request
	header      http.Header // with the x-amz- parameters of a presigned URL; or the fields of form
	query       url.Values
	bucket, key string
	isVirtual   bool  // the host name has the bucket
	form        *form // only of PostObject
	op          *operation
	ctx         context.Context // for calls of Lake
}

// RequestIDHeader has the id of a request in its response. WriteError repeats it in the body.
const RequestIDHeader = "X-Amz-Request-Id"

// Parse selects the operation of a request. hostBucket is the bucket that its host name addresses, or "". It needs no
// authentication. Of a body, it reads only the fields of a form.
func Parse(w http.ResponseWriter, r *http.Request, hostBucket string) (*Request, error) {
	query, err := parseQuery(r.URL.RawQuery)
	if err != nil || !utf8.ValidString(r.URL.Path) || !areText(query) {
		return nil, errInvalidURI.hint("keys and parameters must be UTF-8, with reserved characters escaped")
	}

	q := &Request{w: w, http: r, header: r.Header, query: query, isVirtual: hostBucket != ""}
	q.bucket, q.key = bucketAndKey(r, hostBucket)
	q.hoistHeaders()
	q.op, err = q.route()
	if err != nil {
		return nil, err
	}
	if err := checkPayload(r.Header.Get(payloadHeader)); err != nil {
		return nil, err
	}
	if q.op.name == "PostObject" {
		q.form, err = readForm(w, r)
	}
	return q, err
}

// parseQuery is url.ParseQuery, except that a semicolon is an ordinary character, as in S3.
func parseQuery(text string) (url.Values, error) {
	return url.ParseQuery(strings.ReplaceAll(text, ";", "%3B"))
}

func bucketAndKey(r *http.Request, hostBucket string) (bucket, key string) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	if hostBucket != "" {
		return hostBucket, path
	}
	bucket, key, _ = strings.Cut(path, "/")
	return bucket, key
}

// location returns the URL of the request's object, in the style of the request.
func (q *Request) location() string {
	if q.isVirtual {
		scheme, _, _ := strings.Cut(q.Endpoint, ":")
		return scheme + "://" + q.http.Host + "/" + escape(q.key, "/")
	}
	return q.Endpoint + "/" + q.bucket + "/" + escape(q.key, "/")
}

func areText(values map[string][]string) bool {
	for name, list := range values {
		if !utf8.ValidString(name) || !utf8.ValidString(strings.Join(list, "")) {
			return false
		}
	}
	return true
}

// CopySource returns the source of a copy, from a header or a presigned link, or "".
func (q *Request) CopySource() string { return q.header.Get("X-Amz-Copy-Source") }

// Operation returns the name of the request's operation, such as PutObject.
func (q *Request) Operation() string { return q.op.name }

// Serve answers the request. Pass a returned error to WriteError, unless it is a *Broken, which means that the response
// has already begun. Only a GET or HEAD may be served again after an error.
func (q *Request) Serve(b Backend) error {
	q.Backend = b
	q.ctx = rpc.For(q.http.Context(), b.User)
	err := q.admit()
	if err != nil {
		return err
	}

	err = q.op.serve(q)
	if err == nil || q.bucket == naming.TablesBucket {
		return err
	}
	if q.User.ID == transport.Anonymous {
		return forAnonymous(err)
	}
	if e, is := errors.AsType[*Error](err); is && e.isAboutArguments() && q.key != "" {
		// as in S3, a missing bucket takes precedence
		if _, missing := q.describeBucket(); fault.IsCode(missing, fault.TableNotFound) {
			err = missing
		}
	}
	return inBucket(q.bucket, err)
}

// IsPublicRead reports whether the request has no credentials, and may be served if its key is public.
func (q *Request) IsPublicRead() bool {
	isRead := q.op.name == "GetObject" || q.op.name == "HeadObject"
	isSigned := q.http.Header.Get("Authorization") != "" || q.query.Has("X-Amz-Algorithm") || q.query.Has(keyIDV2)
	return isRead && !isSigned && q.bucket != naming.TablesBucket && !q.query.Has("versionId")
}

// forAnonymous replaces the error about privileges, which a public reader does not have.
func forAnonymous(err error) error {
	if err == refusals[wire.AccessDenied] {
		return errUnsigned
	}
	return err
}

// admit runs the checks that are common to all operations.
func (q *Request) admit() error {
	if err := q.Signature.checkHeaders(q.http.Header); err != nil {
		return err
	}

	if q.form != nil {
		if err := q.admitForm(); err != nil {
			return err
		}
	}

	switch {
	case q.User.ID == transport.Anonymous && slices.ContainsFunc(responseOverrides, q.query.Has):
		return Errorf(InvalidRequest, "Request specific response headers cannot be used for anonymous GET requests.")
	case q.bucket == naming.TablesBucket && !q.op.isForFiles &&
		!(q.op.isForUploads && (q.key == "" || q.isUpload(q.key))):
		return q.errReadOnly()
	case q.User.Table != "" && q.bucket != naming.TablesBucket && q.bucket != "":
		return Errorf(AccessDenied, "this temporary key may use only the files of one table, in the bucket %q",
			naming.TablesBucket)
	}
	if err := cmp.Or(q.checkHeaders(), checkKey(q.key)); err != nil || q.op.readsBody() {
		return err
	}
	return q.verifyNoBody()
}

// hoistHeaders treats the x-amz- parameters and object attributes of a URL as headers, because SDKs move headers there
// when they presign a request.
func (q *Request) hoistHeaders() {
	if !hasAmzParameter(q.query) && !q.query.Has(keyIDV2) {
		return
	}
	q.header = q.header.Clone()
	for name, values := range q.query {
		name = http.CanonicalHeaderKey(name)
		// The SDK for JavaScript presigns with the checksum of an empty body, whatever is uploaded later.
		isPlaceholder := name == sdkAlgorithmHeader || (name == "X-Amz-Checksum-Crc32" && values[0] == "AAAAAA==")
		isAttribute := slices.Contains(hoistedAttributes, name) && q.header.Get(name) == ""
		if isAttribute || (strings.HasPrefix(name, amzPrefix) && !isPlaceholder) {
			q.header[name] = values
		}
	}
}

// hoistedAttributes omits Expires, which is the lifetime of a link with Signature Version 2.
var hoistedAttributes = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type",
}

func hasAmzParameter(query url.Values) bool {
	for name := range query {
		if strings.HasPrefix(strings.ToLower(name), "x-amz-") {
			return true
		}
	}
	return false
}

func checkKey(key string) error {
	if len(key) > wire.MaxKeyBytes {
		return errKeyTooLong.with("Size", strconv.Itoa(len(key)), "MaxSizeAllowed", strconv.Itoa(wire.MaxKeyBytes))
	}
	return nil
}

// Patience is how long a request retries an unavailable cluster, for example during a leader election.
const Patience = 20 * time.Second

// Patiently repeats a read while the cluster is unavailable, because most engines abort the whole query after a few
// errors.
func Patiently[T any](ctx context.Context, read func() (T, error)) (result T, err error) {
	err = retry.Policy{Timeout: Patience, Delay: Patience / 100}.Do(ctx, func() (bool, error) {
		result, err = read()
		return fault.IsCode(err, fault.Unavailable), err
	})
	return result, err
}

// ask calls an action that may be repeated.
func ask[Req, Res any](q *Request, action wire.Action[Req, Res], req Req) (Res, error) {
	return Patiently(q.ctx, func() (Res, error) { return rpc.Call(q.ctx, q.Lake, action, req) })
}

// noContent completes a request without a response body, unless it has failed.
func (q *Request) noContent(err error) error {
	if err == nil {
		q.w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// flag returns a boolean header.
func (q *Request) flag(name string) (bool, error) {
	text := q.header.Get(name)
	isSet := strings.EqualFold(text, "true")
	if text != "" && !isSet && !strings.EqualFold(text, "false") {
		return false, invalidArgument(name, text, "The value must be true or false.")
	}
	return isSet, nil
}

// count parses a non-negative parameter or header. The result is at most limit, which is also the default.
func count(name, text string, limit int) (int, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case text == "":
		return limit, nil
	case err != nil:
		return 0, invalidArgument(name, text, "Provided "+name+" not an integer or within integer range")
	case n < 0:
		return 0, invalidArgument(name, text, "Argument "+name+" must be an integer between 0 and 2147483647")
	}
	return min(int(n), limit), nil
}
