package s3

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	timeLayout = "20060102T150405Z"
	emptyHash  = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" // SHA-256 of no bytes

	maxSkew     = 15 * time.Minute
	maxLifetime = 7 * 24 * time.Hour // of a presigned URL
)

// Signature is an AWS Signature Version 4, from the header Authorization or from a presigned URL.
type Signature struct {
	KeyID, SessionToken   string
	Date, Region, Service string // the scope of the signing key

	time, headers, payload, value string
}

// ParseSignature parses the signature of a request and checks its time against now. Errors are *Error.
func ParseSignature(r *http.Request, now time.Time) (*Signature, error) {
	scheme, fields, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	query := r.URL.Query()
	switch {
	case scheme == algorithm:
		return parseHeader(r, fields, now)
	case scheme == "" && query.Get("X-Amz-Algorithm") == algorithm:
		return parsePresigned(r, now)
	case scheme != "" || query.Has("AWSAccessKeyId") || query.Has("X-Amz-Algorithm"):
		return nil, Errorf(InvalidRequest, "The authorization mechanism you have provided is not supported. Please use %s. Some clients do so with the region %q.", algorithm, Region)
	}
	return nil, Errorf(AccessDenied, `the request is not signed; "tarn token key" prints a key`)
}

func parseHeader(r *http.Request, text string, now time.Time) (*Signature, error) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[name] = value
	}
	s := &Signature{
		SessionToken: r.Header.Get("X-Amz-Security-Token"), time: r.Header.Get("X-Amz-Date"), headers: fields["SignedHeaders"],
		payload: cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), emptyHash), value: fields["Signature"],
	}
	if date, err := http.ParseTime(r.Header.Get("Date")); s.time == "" && err == nil {
		s.time = date.UTC().Format(timeLayout)
	}

	signed, err := s.complete(fields["Credential"], MalformedAuthorization)
	if err == nil && now.Sub(signed).Abs() > maxSkew {
		err = Errorf(RequestTimeTooSkewed, "the request was signed at %s, but the server time is %s", s.time, now.UTC().Format(timeLayout))
	}
	return s, err
}

func parsePresigned(r *http.Request, now time.Time) (*Signature, error) {
	query := r.URL.Query()
	s := &Signature{
		SessionToken: query.Get("X-Amz-Security-Token"), time: query.Get("X-Amz-Date"), headers: query.Get("X-Amz-SignedHeaders"),
		payload: cmp.Or(query.Get("X-Amz-Content-Sha256"), "UNSIGNED-PAYLOAD"), value: query.Get("X-Amz-Signature"),
	}
	signed, err := s.complete(query.Get("X-Amz-Credential"), MalformedPresignedURL)
	if err != nil {
		return nil, err
	}

	seconds, err := strconv.ParseUint(query.Get("X-Amz-Expires"), 10, 32)
	lifetime := time.Duration(seconds) * time.Second
	switch {
	case err != nil || lifetime > maxLifetime:
		return nil, Errorf(MalformedPresignedURL, "X-Amz-Expires must be at most %.0f seconds", maxLifetime.Seconds())
	case signed.After(now.Add(maxSkew)):
		return nil, Errorf(AccessDenied, "Request is not valid yet")
	case now.After(signed.Add(lifetime)):
		return nil, Errorf(AccessDenied, "Request has expired")
	}
	return s, nil
}

// complete parses a signature's credential (key id and scope), validates the signature's fields, and returns the signing time.
func (s *Signature) complete(credential string, malformed Code) (time.Time, error) {
	const longest = 256
	signed, err := time.Parse(timeLayout, s.time)
	fields := strings.Split(credential, "/")
	headers := strings.Split(strings.ToLower(s.headers), ";")
	switch {
	case len(fields) != 5 || fields[4] != "aws4_request" || len(credential) > longest || len(s.SessionToken) > longest:
		return signed, Errorf(malformed, "the credential must have the form KEY/DATE/REGION/SERVICE/aws4_request, with a Tarn access key")
	case err != nil || fields[1] != signed.Format("20060102"):
		return signed, Errorf(malformed, "X-Amz-Date is malformed or does not match the date of the credential")
	case !slices.Contains(headers, "host"):
		return signed, Errorf(malformed, "the Host header is not signed")
	case len(slices.Compact(slices.Sorted(slices.Values(headers)))) < len(headers): // each would be copied
		return signed, Errorf(malformed, "a header is signed twice")
	}
	s.KeyID = fields[0]
	s.Date = fields[1]
	s.Region = fields[2]
	s.Service = fields[3]
	return signed, nil
}

// Verify fails with SignatureDoesNotMatch unless the request was signed with the given signing key. It does not check the body,
// because no operation reads it.
func (s *Signature) Verify(r *http.Request, key []byte) error {
	given, _ := hex.DecodeString(s.value) // a partly decoded value matches nothing
	rest := s.canonicalRest(r)

	// Clients sign the canonical path or the raw path. For services other than S3, they encode the raw path twice.
	sent, _, _ := strings.Cut(r.RequestURI, "?")
	for _, path := range []string{escape(r.URL.Path, "/"), sent, escape(sent, "/")} {
		request := sha256.Sum256([]byte(r.Method + "\n" + path + "\n" + rest))
		h := hmac.New(sha256.New, key)
		fmt.Fprintf(h, "%s\n%s\n%s/%s/%s/aws4_request\n%x", algorithm, s.time, s.Date, s.Region, s.Service, request)
		if len(key) > 0 && hmac.Equal(h.Sum(nil), given) {
			return nil
		}
	}
	return Errorf(SignatureDoesNotMatch, "the signature does not match the request: check the secret of key %s, and that no proxy changes the Host header", s.KeyID)
}

// canonicalRest returns the Signature Version 4 canonical request, without the method and path.
func (s *Signature) canonicalRest(r *http.Request) string {
	var pairs [][]string
	for name, values := range r.URL.Query() {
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

	lines := []string{strings.Join(query, "&")}
	for name := range strings.SplitSeq(s.headers, ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+strings.Join(strings.Fields(value), " "))
	}
	return strings.Join(append(lines, "", s.headers, s.payload), "\n")
}

// escape writes all bytes as %XX, except the unreserved ones of RFC 3986 and those in keep.
func escape(s, keep string) string {
	const digits = "0123456789ABCDEF"
	out := make([]byte, 0, len(s))
	for _, c := range []byte(s) {
		if 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || strings.IndexByte("-_.~", c) >= 0 || strings.IndexByte(keep, c) >= 0 {
			out = append(out, c)
		} else {
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(out)
}
