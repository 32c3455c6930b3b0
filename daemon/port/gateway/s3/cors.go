package s3

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Limits of a CORS configuration, as in S3.
const (
	maxCORSRules  = 100
	maxCORSRuleID = 255 // characters
)

var (
	corsMethods = []string{"GET", "HEAD", "PUT", "POST", "DELETE"}
	headerName  = regexp.MustCompile("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$") // a token of RFC 9110

	errNoCORS  = newError("NoSuchCORSConfiguration", 404, "The CORS configuration does not exist")
	errCORSOff = newError("AccessForbidden", 403, "CORSResponse: CORS is not enabled for this bucket.").
			hint("the bucket does not exist, or has no CORS rules; aws s3api put-bucket-cors adds them")
	errCORSDenied = newError("AccessForbidden", 403, "CORSResponse: This CORS request is not allowed.")
)

type corsConfiguration struct {
	strict
	Rules repeated[corsRule] `xml:"CORSRule"`
}

type corsRule struct {
	strict
	ID            string           `xml:",omitempty"`
	Origins       repeated[string] `xml:"AllowedOrigin"`
	Methods       repeated[string] `xml:"AllowedMethod"`
	Headers       repeated[string] `xml:"AllowedHeader"`
	ExposeHeaders repeated[string] `xml:"ExposeHeader"`
	MaxAgeSeconds *int
}

func (r corsRule) check() error {
	switch {
	case len(r.Origins) == 0 || len(r.Methods) == 0:
		return errMalformedXML.hint("a CORS rule needs an AllowedOrigin and an AllowedMethod")
	case utf8.RuneCountInString(r.ID) > maxCORSRuleID:
		return invalidArgument("ID", shorten(r.ID), "ID length should not exceed allowed limit of 255")
	}
	for _, method := range r.Methods {
		if !slices.Contains(corsMethods, method) {
			return Errorf(InvalidRequest,
				"Found unsupported HTTP method in CORS config. Unsupported method is %s", shorten(method))
		}
	}
	for _, origin := range r.Origins {
		if strings.Count(origin, "*") > 1 {
			return Errorf(InvalidRequest, "AllowedOrigin %.80q can not have more than one wildcard.", origin)
		}
	}
	for _, name := range r.Headers {
		if !headerName.MatchString(name) || strings.Count(name, "*") > 1 {
			return Errorf(InvalidRequest, "AllowedHeader %.80q must be a header name with at most one wildcard.", name)
		}
	}
	for _, name := range r.ExposeHeaders {
		if !headerName.MatchString(name) || strings.Contains(name, "*") {
			return Errorf(InvalidRequest, "ExposeHeader %.80q must be a header name without a wildcard.", name)
		}
	}
	return nil
}

// putCORS answers PutBucketCors.
func (q *Request) putCORS() error {
	var req corsConfiguration
	if err := q.readRequiredXML(&req); err != nil {
		return err
	}
	if len(req.Rules) == 0 || len(req.Rules) > maxCORSRules {
		return errMalformedXML.hint("a configuration has 1 to %d rules; DeleteBucketCors removes all", maxCORSRules)
	}

	var rules []wire.CORSRule
	for _, r := range req.Rules {
		if err := r.check(); err != nil {
			return err
		}
		rules = append(rules, wire.CORSRule{
			ID:            r.ID,
			Origins:       r.Origins,
			Methods:       r.Methods,
			Headers:       r.Headers,
			ExposeHeaders: r.ExposeHeaders,
			MaxAgeSeconds: r.MaxAgeSeconds,
		})
	}
	return q.alterBucket(wire.BucketOptions{CORS: rules})
}

// getCORS answers GetBucketCors.
func (q *Request) getCORS() error {
	b, err := q.describeBucket()
	if err != nil {
		return err
	}
	if len(b.Options.CORS) == 0 {
		return errNoCORS.with("BucketName", q.bucket)
	}

	var c corsConfiguration
	for _, r := range b.Options.CORS {
		c.Rules = append(c.Rules, corsRule{
			ID:            r.ID,
			Origins:       r.Origins,
			Methods:       r.Methods,
			Headers:       r.Headers,
			ExposeHeaders: r.ExposeHeaders,
			MaxAgeSeconds: r.MaxAgeSeconds,
		})
	}
	return q.sendXML("CORSConfiguration", c)
}

// deleteCORS answers DeleteBucketCors.
func (q *Request) deleteCORS() error {
	return q.noContent(q.alterBucket(wire.BucketOptions{CORS: []wire.CORSRule{}}))
}

// ServeCORS adds the headers of the first CORS rule that allows a request. Call it before Parse, so that a page can
// also read errors. A preflight needs no further answer.
func ServeCORS(
	w http.ResponseWriter, r *http.Request, hostBucket string, lake *rpc.Client,
) (isPreflight bool, _ error) {
	// also without an origin, or a browser would give the cached response of an <img> to a script, which then fails
	w.Header().Set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")

	isPreflight = r.Method == http.MethodOptions
	c := crossOriginOf(r)
	switch {
	case c.origin == "" && !isPreflight:
		return false, nil
	case c.origin == "":
		return true, Errorf(badRequest, "Insufficient information. Origin request header needed.")
	case isPreflight && !slices.Contains(corsMethods, c.method):
		return true, Errorf(badRequest, "Invalid Access-Control-Request-Method: %s", shorten(c.method))
	}

	bucket, _ := bucketAndKey(r, hostBucket)
	found, err := Patiently(r.Context(), func() (wire.CORSRules, error) {
		return rpc.Call(r.Context(), lake, wire.ActionCORS, wire.BucketName{Name: shorten(bucket)})
	})
	if err != nil {
		return isPreflight, err
	}

	switch i := slices.IndexFunc(found.Rules, c.isAllowedBy); {
	case i >= 0:
		c.allow(w.Header(), found.Rules[i])
	case isPreflight && len(found.Rules) == 0:
		return true, errCORSOff
	case isPreflight:
		return true, errCORSDenied.hint("no CORS rule of the bucket allows %s from %.80q with the headers %.200q",
			c.method, c.origin, strings.Join(c.headers, ", "))
	}
	return isPreflight, nil
}

// crossOrigin is the request that a page sends, or that its preflight announces.
type crossOrigin struct {
	origin, method string
	headers        []string // in lower case
}

func crossOriginOf(r *http.Request) crossOrigin {
	headers := strings.ToLower(strings.Join(r.Header["Access-Control-Request-Headers"], ","))
	return crossOrigin{
		origin:  r.Header.Get("Origin"),
		method:  cmp.Or(r.Header.Get("Access-Control-Request-Method"), r.Method),
		headers: strings.Fields(strings.ReplaceAll(headers, ",", " ")),
	}
}

func (c crossOrigin) isAllowedBy(rule wire.CORSRule) bool {
	isForbidden := func(header string) bool { return !matchesAny(rule.Headers, header) }
	return slices.Contains(rule.Methods, c.method) && matchesAny(rule.Origins, c.origin) &&
		!slices.ContainsFunc(c.headers, isForbidden)
}

// matchesAny reports whether a text in lower case matches one of some patterns, which may have one wildcard each.
func matchesAny(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, suffix, hasWildcard := strings.Cut(strings.ToLower(pattern), "*")
		if !hasWildcard {
			return text == prefix
		}
		rest, hasPrefix := strings.CutPrefix(text, prefix)
		return hasPrefix && strings.HasSuffix(rest, suffix)
	})
}

func (c crossOrigin) allow(h http.Header, rule wire.CORSRule) {
	if slices.Contains(rule.Origins, "*") {
		h.Set("Access-Control-Allow-Origin", "*")
	} else {
		h.Set("Access-Control-Allow-Origin", c.origin)
		h.Set("Access-Control-Allow-Credentials", "true")
	}
	h.Set("Access-Control-Allow-Methods", strings.Join(rule.Methods, ", "))
	if len(c.headers) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(c.headers, ", "))
	}
	if len(rule.ExposeHeaders) > 0 {
		h.Set("Access-Control-Expose-Headers", strings.Join(rule.ExposeHeaders, ", "))
	}
	if rule.MaxAgeSeconds != nil {
		h.Set("Access-Control-Max-Age", strconv.Itoa(*rule.MaxAgeSeconds))
	}
}
