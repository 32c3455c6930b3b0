package s3

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	timeLayout = "20060102T150405Z"
	dayLayout  = "20060102"
	emptyHash  = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" // SHA-256 of no bytes

	maxSkew     = 15 * time.Minute
	maxLifetime = 7 * 24 * time.Hour // of a presigned URL
)

// Signature is an AWS Signature Version 4, from the header Authorization, a presigned URL or a form. The last two may
// also have version 2.
type Signature struct {
	KeyID, SessionToken   string
	Date, Region, Service string // the scope of the signing key

	time, payload, value string
	headers              []string // the signed ones
	query                url.Values
	key                  []byte // set by Verify

	policy  string   // of a form with version 4, which signs nothing else
	textsV2 []string // the strings to sign of version 2; nil: version 4
}

// ParseSignature parses the request's signature, in any form that S3 operations accept.
func (q *Request) ParseSignature(now time.Time) (*Signature, error) {
	switch {
	case q.form != nil:
		return q.form.signature()
	case q.query.Has(keyIDV2):
		return q.parsePresignedV2(now)
	}
	return ParseSignature(q.http, "s3", now)
}

// Claim returns what a node needs to derive the signing key for Verify, or to verify version 2 itself.
func (s *Signature) Claim() wire.Claim {
	c := wire.Claim{KeyID: s.KeyID, Session: s.SessionToken}
	if s.textsV2 == nil {
		c.Scope = wire.Scope{Date: s.Date, Region: s.Region, Service: s.Service}
		return c
	}
	c.SignatureV2 = s.value
	c.SignedTexts = s.textsV2
	return c
}

// ParseSignature parses the Signature Version 4 of a request and checks its time against now. An empty service allows
// any. Errors are *Error.
func ParseSignature(r *http.Request, service string, now time.Time) (*Signature, error) {
	header := r.Header.Get("Authorization")
	scheme, fields, hasFields := strings.Cut(header, " ")
	s := &Signature{Service: service}
	s.query, _ = parseQuery(r.URL.RawQuery) // handlers do not get malformed parameters either
	switch {
	case scheme == algorithm:
		return s, s.parseHeader(r, fields, now)
	case scheme == "AWS" || s.query.Has(keyIDV2):
		return nil, errOldSignature
	case hasFields:
		return nil, invalidArgument("Authorization", shorten(scheme), "Unsupported Authorization Type")
	case header != "":
		return nil, invalidArgument("Authorization", shorten(header),
			"Authorization header is invalid -- one and only one ' ' (space) required.")
	case s.query.Has("X-Amz-Algorithm"):
		return s, s.parsePresigned(now)
	}
	return nil, errUnsigned
}

func malformedHeader(problem string) error {
	return Errorf(MalformedAuthorization, "The authorization header is malformed; %s", problem)
}

// components returns the values of Credential, SignedHeaders and Signature in the header Authorization.
func components(text string) (values [3]string, _ error) {
	names := []string{"Credential", "SignedHeaders", "Signature"}
	if strings.Count(text, ",") != len(names)-1 {
		return values, malformedHeader(
			"the authorization header requires three components: Credential, SignedHeaders, and Signature.",
		)
	}
	for field := range strings.SplitSeq(text, ",") {
		name, value, hasValue := strings.Cut(strings.TrimSpace(field), "=")
		if !hasValue {
			return values, malformedHeader(fmt.Sprintf("the authorization component %.80q is malformed.", name))
		}
		if i := slices.Index(names, name); i >= 0 {
			values[i] = value
		}
	}
	if i := slices.Index(values[:], ""); i >= 0 {
		return values, malformedHeader("missing " + names[i] + ".")
	}
	return values, nil
}

func (s *Signature) parseHeader(r *http.Request, text string, now time.Time) error {
	values, err := components(text)
	if err != nil {
		return err
	}
	s.SessionToken = r.Header.Get("X-Amz-Security-Token")
	s.payload = cmp.Or(r.Header.Get(payloadHeader), emptyHash)
	s.value = values[2]
	s.time = r.Header.Get("X-Amz-Date")
	if s.time == "" {
		if date, err := http.ParseTime(r.Header.Get("Date")); err == nil {
			s.time = date.UTC().Format(timeLayout)
		}
	}
	if problem := cmp.Or(s.parseCredential(values[0]), s.parseHeaderNames(values[1])); problem != "" {
		return malformedHeader(problem)
	}

	switch signed, err := time.Parse(timeLayout, s.time); {
	case err != nil:
		return Errorf(AccessDenied, "AWS authentication requires a valid Date or x-amz-date header.")
	case !strings.HasPrefix(s.time, s.Date):
		return malformedHeader("Invalid credential date. Date is not the same as X-Amz-Date.")
	case now.Sub(signed).Abs() > maxSkew:
		return errSkewed.with("RequestTime", s.time, "ServerTime", now.UTC().Format(time.RFC3339),
			"MaxAllowedSkewMilliseconds", fmt.Sprint(maxSkew.Milliseconds())).
			hint("the request was signed at %s, but the server time is %s", s.time, now.UTC().Format(timeLayout))
	}
	return nil
}

func (s *Signature) parsePresigned(now time.Time) error {
	get := s.query.Get
	s.SessionToken = get("X-Amz-Security-Token")
	s.payload = cmp.Or(get(payloadHeader), unsignedPayload)
	s.value = get("X-Amz-Signature")
	s.time = get("X-Amz-Date")
	credential := get("X-Amz-Credential")
	headers := get("X-Amz-SignedHeaders")
	expires := get("X-Amz-Expires")
	if get("X-Amz-Algorithm") != algorithm {
		return Errorf(MalformedPresignedURL, "X-Amz-Algorithm only supports %q", algorithm)
	}
	if slices.Contains([]string{s.value, s.time, credential, headers, expires}, "") {
		return Errorf(MalformedPresignedURL, "Query-string authentication version 4 requires the X-Amz-Algorithm, "+
			"X-Amz-Credential, X-Amz-Signature, "+
			"X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.")
	}
	if problem := s.parseCredential(credential); problem != "" {
		return Errorf(MalformedPresignedURL, "Error parsing the X-Amz-Credential parameter; %s", problem)
	}
	if problem := s.parseHeaderNames(headers); problem != "" {
		return Errorf(MalformedPresignedURL, "Error parsing the X-Amz-SignedHeaders parameter; %s", problem)
	}
	return s.checkLifetime(expires, now)
}

// checkLifetime checks the times of a presigned URL.
func (s *Signature) checkLifetime(expires string, now time.Time) error {
	signed, timeErr := time.Parse(timeLayout, s.time)
	seconds, err := strconv.ParseInt(expires, 10, 32)
	lifetime := time.Duration(seconds) * time.Second
	switch {
	case timeErr != nil:
		return Errorf(MalformedPresignedURL, `X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`)
	case !strings.HasPrefix(s.time, s.Date):
		return Errorf(MalformedPresignedURL, "Invalid credential date %q. This date is not the same as X-Amz-Date: %q.",
			s.Date, signed.Format(dayLayout))
	case err != nil:
		return Errorf(MalformedPresignedURL, "X-Amz-Expires should be a number")
	case lifetime < 0:
		return Errorf(MalformedPresignedURL, "X-Amz-Expires must be non-negative")
	case lifetime > maxLifetime:
		return Errorf(MalformedPresignedURL, "X-Amz-Expires must be less than a week (in seconds); "+
			"that is, the given X-Amz-Expires must be less than 604800 seconds")
	case signed.After(now.Add(maxSkew)):
		return Errorf(AccessDenied, "Request is not valid yet.")
	case now.After(signed.Add(lifetime)):
		return expired(signed.Add(lifetime), now).with("X-Amz-Expires", expires)
	}
	return nil
}

func expired(end, now time.Time) *Error {
	details := []string{"Expires", end.UTC().Format(time.RFC3339), "ServerTime", now.UTC().Format(time.RFC3339)}
	return &Error{Code: AccessDenied, Message: "Request has expired.", details: details}
}

// parseCredential sets the key id and the scope. It returns what is wrong with them, or "".
func (s *Signature) parseCredential(credential string) (problem string) {
	const longest = 256
	fields := strings.SplitN(credential, "/", 6)
	switch {
	case len(fields) != 5 || len(credential) > longest || len(s.SessionToken) > longest:
		return `the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".`
	case fields[4] != "aws4_request":
		return fmt.Sprintf(`incorrect terminal %q. This endpoint uses "aws4_request".`, fields[4])
	case s.Service != "" && fields[3] != s.Service:
		return fmt.Sprintf("incorrect service %q. This endpoint belongs to %q.", fields[3], s.Service)
	}
	if _, err := time.Parse(dayLayout, fields[1]); err != nil {
		return fmt.Sprintf(`incorrect date format %q. This date in the credential must be in the format "yyyyMMdd".`,
			fields[1])
	}
	s.KeyID = fields[0]
	s.Date = fields[1]
	s.Region = fields[2]
	s.Service = fields[3]
	return ""
}

// parseHeaderNames sets the signed headers. It returns what is wrong with them, or "".
func (s *Signature) parseHeaderNames(list string) (problem string) {
	s.headers = strings.Split(list, ";")
	sorted := strings.Split(strings.ToLower(list), ";")
	slices.Sort(sorted)
	switch {
	case !slices.Contains(s.headers, "host"):
		return "the Host header is not signed."
	case len(slices.Compact(sorted)) < len(s.headers): // each would be copied
		return "a header is signed twice."
	}
	return ""
}

// Verify fails with SignatureDoesNotMatch unless the request was signed with the given signing key. The body is
// verified when it is read.
func (s *Signature) Verify(r *http.Request, key []byte) error {
	s.key = key
	if s.policy != "" {
		return s.verifyPolicy()
	}
	rest := s.canonicalRest(r)

	// Clients sign the canonical path or the raw path. For services other than S3, they encode the raw path twice.
	sent, _, _ := strings.Cut(r.RequestURI, "?")
	for _, path := range []string{escape(r.URL.Path, "/"), sent, escape(sent, "/")} {
		request := sha256.Sum256([]byte(r.Method + "\n" + path + "\n" + rest))
		if s.signs(s.value, algorithm, "", request[:]) {
			return nil
		}
	}
	return errSignature.with("AWSAccessKeyId", s.KeyID).
		hint("the signature does not match the request: check the secret of key %s, "+
			"and that no proxy changes the Host header", s.KeyID)
}

// signs reports whether value is the signature of a string to sign, which ends with some lines and a hash.
func (s *Signature) signs(value, kind, lines string, hash []byte) bool {
	text := kind + "\n" + s.time + "\n" + s.Date + "/" + s.Region + "/" + s.Service + "/aws4_request\n" + lines
	return s.signsText(value, hex.AppendEncode([]byte(text), hash))
}

func (s *Signature) signsText(value string, text []byte) bool {
	given, err := hex.DecodeString(value)
	h := hmac.New(sha256.New, s.key)
	h.Write(text)
	return err == nil && len(s.key) > 0 && hmac.Equal(h.Sum(nil), given)
}

// checkHeaders rejects x-amz- headers that are not signed, because with them the holder of a presigned URL could copy
// any object. s may be nil.
func (s *Signature) checkHeaders(h http.Header) error {
	if s == nil || s.headers == nil { // version 2 signs all of them, and a form uses none
		return nil
	}
	var unsigned []string
	for name := range h {
		// by the string to sign, or by the key
		isCovered := name == payloadHeader || name == "X-Amz-Date" || name == "X-Amz-Security-Token"
		if strings.HasPrefix(name, amzPrefix) && !isCovered &&
			!slices.ContainsFunc(s.headers, func(signed string) bool { return strings.EqualFold(signed, name) }) {
			unsigned = append(unsigned, strings.ToLower(name))
		}
	}
	if unsigned == nil {
		return nil
	}
	slices.Sort(unsigned)
	details := []string{"HeadersNotSigned", strings.Join(unsigned, ", ")}
	return &Error{
		Code:    AccessDenied,
		Message: "There were headers present in the request which were not signed",
		details: details,
	}
}

// canonicalRest returns the Signature Version 4 canonical request, without the method and path.
func (s *Signature) canonicalRest(r *http.Request) string {
	var pairs [][]string
	for name, values := range s.query {
		for _, v := range values {
			if name != "X-Amz-Signature" {
				pairs = append(pairs, []string{escape(name, ""), escape(v, "")})
			}
		}
	}
	slices.SortFunc(pairs, slices.Compare)
	query := make([]string, len(pairs))
	for i, pair := range pairs {
		query[i] = strings.Join(pair, "=")
	}

	lines := append(make([]string, 0, len(s.headers)+4), strings.Join(query, "&"))
	for _, name := range s.headers {
		lines = append(lines, name+":"+canonicalValue(r, name))
	}
	return strings.Join(append(lines, "", strings.Join(s.headers, ";"), s.payload), "\n")
}

func canonicalValue(r *http.Request, header string) string {
	switch header { // net/http removes these from the headers
	case "host":
		return r.Host
	case "transfer-encoding":
		return strings.Join(r.TransferEncoding, ",")
	}
	value := strings.Join(r.Header.Values(header), ",")
	if strings.ContainsAny(value, " \t") {
		return strings.Join(strings.Fields(value), " ")
	}
	return value
}

// escape writes all bytes as %XX, except the unreserved ones of RFC 3986 and those in keep.
func escape(s, keep string) string {
	const digits = "0123456789ABCDEF"
	out := make([]byte, 0, len(s))
	for _, c := range []byte(s) {
		if ('a' <= c|0x20 && c|0x20 <= 'z') || ('0' <= c && c <= '9') || strings.IndexByte("-_.~", c) >= 0 ||
			strings.IndexByte(keep, c) >= 0 {
			out = append(out, c)
		} else {
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(out)
}
