package s3

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// boto3 and s3cmd presign with Signature Version 2 by default. It is the HMAC-SHA1 of a text such as:
//
//	PUT
//	                                  Content-MD5
//	image/png                         Content-Type
//	1798761600                        Expires
//	x-amz-meta-owner:ana              each x-amz- header or parameter
//	/photos/cat.png?versionId=7       the resource
//
// Its values are not escaped, so a request is refused if its text could also be that of another request.

const keyIDV2 = "AWSAccessKeyId"

// MismatchV2 returns the error for a Signature Version 2 that a node has rejected.
func MismatchV2(c wire.Claim) error {
	return errSignature.with(keyIDV2, c.KeyID, "StringToSign", c.SignedTexts[0]).
		hint("the signature does not match the request: check the secret of key %s. "+
			"Signature Version 2 also covers Content-Type, so presign with the type that is sent, "+
			`or with version 4 (boto3: signature_version="s3v4"), which the operations of object lock need`, c.KeyID)
}

func (q *Request) parsePresignedV2(now time.Time) (*Signature, error) {
	s := &Signature{
		KeyID:        q.query.Get(keyIDV2),
		SessionToken: q.header.Get("X-Amz-Security-Token"),
		payload:      unsignedPayload,
		value:        q.query.Get("Signature"),
	}
	expires := q.query.Get("Expires")
	seconds, err := strconv.ParseInt(expires, 10, 64)
	switch {
	case q.header.Get("Authorization") != "" || q.query.Has("X-Amz-Algorithm"):
		return nil, invalidArgument(keyIDV2, shorten(s.KeyID), "Only one auth mechanism allowed")
	case s.KeyID == "" || s.value == "" || expires == "":
		return nil, Errorf(AccessDenied,
			"Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
	case err != nil:
		return nil, Errorf(AccessDenied, "Invalid date (should be seconds since epoch): %s", shorten(expires))
	case now.Unix() > seconds:
		return nil, expired(time.Unix(seconds, 0), now)
	}

	headers, err := q.headersV2()
	if err != nil {
		return nil, err
	}
	parameters, err := q.parametersV2()
	if err != nil {
		return nil, err
	}
	lines := []string{q.http.Method, q.header.Get("Content-Md5"), q.header.Get("Content-Type"), expires, headers}
	for _, path := range q.pathsV2() {
		s.textsV2 = append(s.textsV2, strings.Join(lines, "\n")+path+parameters)
	}
	return s, nil
}

func ambiguousV2(name string) error {
	return Errorf(InvalidRequest,
		"%.80q is repeated or contains a separator, so it needs Signature Version 4", name)
}

func (q *Request) headersV2() (string, error) {
	signed := map[string]string{}
	for name, values := range q.header {
		if !strings.HasPrefix(name, amzPrefix) {
			continue
		}
		if len(values) != 1 || !headerName.MatchString(name) || strings.Contains(values[0], "\n") {
			return "", ambiguousV2(name)
		}
		signed[strings.ToLower(name)] = values[0]
	}

	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(signed)) {
		text.WriteString(name + ":" + signed[name] + "\n")
	}
	return text.String(), nil
}

// isSignedV2 includes the subresources that are newer than version 2, although clients do not sign them. Otherwise a
// link for an upload could also set a legal hold. list-type only selects the format of a listing.
func isSignedV2(name string) bool {
	return (selectsResource(name) && name != "list-type") || slices.Contains(responseOverrides, name)
}

func (q *Request) parametersV2() (string, error) {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(q.query)) {
		switch value := q.query.Get(name); {
		case !isSignedV2(name):
		case len(q.query[name]) != 1 || hidesParameter(value):
			return "", ambiguousV2(name)
		case value == "":
			pairs = append(pairs, name)
		default:
			pairs = append(pairs, name+"="+value)
		}
	}
	if pairs == nil {
		return "", nil
	}
	return "?" + strings.Join(pairs, "&"), nil
}

// hidesParameter reports whether a value contains a signed parameter, as "inline&versionId=7" does.
func hidesParameter(value string) bool {
	return slices.ContainsFunc(strings.Split(value, "&")[1:], func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return isSignedV2(name)
	})
}

// pathsV2 returns the ways in which clients write the request's bucket and key.
func (q *Request) pathsV2() []string {
	bucket := "/" + escape(q.bucket, "")
	if q.key == "" {
		return []string{bucket + "/", bucket}
	}
	sent := q.http.URL.EscapedPath()
	if q.isVirtual {
		sent = bucket + sent
	}
	return slices.Compact([]string{sent, bucket + "/" + escape(q.key, "/")})
}
