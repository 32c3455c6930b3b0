package s3

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"pgregory.net/rapid"
)

var then = time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC)

// keys is a bucket whose objects have ten digits, and give them in pieces of three. Reading "lost" fails at its fourth
// byte.
type keys []string

func (k keys) List(_ context.Context, p *Page) error {
	for _, key := range k {
		dir, _, inDir := strings.Cut(key, "/")
		if (!inDir || p.Enter(dir+"/")) && p.Offer(key) {
			p.Objects = append(p.Objects, Info{Key: key})
		}
	}
	return nil
}

func (keys) IsUpload(string) bool { return false }

func (k keys) Open(_ context.Context, key string) (Object, error) {
	if !slices.Contains(k, key) {
		return Object{}, fault.Errorf(fault.TableNotFound, "no table")
	}
	return Object{
		Info: Info{Size: 10, ETag: "e", Modified: then},
		BytesAt: func(_ context.Context, off int64, most int) ([]byte, error) {
			if key == "lost" && off >= 3 {
				return nil, fault.Errorf(fault.Unavailable, "no node")
			}
			return []byte("0123456789")[off:][:min(most, 3)], nil
		},
	}, nil
}

// serveFiles serves a request with a temporary key, for which only the bucket of files exists.
func serveFiles(w http.ResponseWriter, r *http.Request, b Bucket) error {
	q, err := Parse(w, r, "")
	if err != nil {
		return err
	}
	return q.Serve(Backend{Files: b, User: wire.User{Table: "1"}})
}

func serve(b Bucket, method, target string, headers ...string) (*httptest.ResponseRecorder, error) {
	r := httptest.NewRequest(method, target, nil)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	err := serveFiles(w, r, b)
	if _, broken := errors.AsType[*Broken](err); err != nil && !broken {
		WriteError(w, r, err)
	}
	return w, err
}

func TestRequests(t *testing.T) {
	const before, same = "Thu, 23 May 2013 00:00:00 GMT", "Fri, 24 May 2013 00:00:00 GMT"
	for _, c := range []struct {
		request string
		headers []string
		status  int
		body    string // all of it; of an error or a document, a part
	}{
		{"GET /lake/a", nil, 200, "0123456789"},
		{"HEAD /lake/a", nil, 200, ""},
		{"GET /lake/a", []string{"Range: bytes=2-6"}, 206, "23456"},
		{"GET /lake/a", []string{"Range: bytes=7-"}, 206, "789"},
		{"GET /lake/a", []string{"Range: bytes=-2"}, 206, "89"},
		{"GET /lake/a", []string{"Range: bytes=-20"}, 206, "0123456789"},
		{"GET /lake/a", []string{"Range: bytes=8-99999999999999999999"}, 206, "89"},
		{"GET /lake/a", []string{"Range: bytes=10-"}, 416, "<Code>InvalidRange<"},
		{"GET /lake/a", []string{"Range: bytes=-0"}, 416, "<Code>InvalidRange<"},
		{"GET /lake/a", []string{"Range: bytes=5-2"}, 200, "0123456789"},
		{"GET /lake/a", []string{"Range: bytes=1-2,4-5"}, 200, "0123456789"},
		{"GET /lake/a", []string{"Range: bytes=1-2", `If-Range: "old"`}, 200, "0123456789"},
		{"GET /lake/a", []string{`If-Match: "x", "e-1"`, "If-Unmodified-Since: " + before}, 200, "0123456789"},
		{"GET /lake/a", []string{`If-Match: "x"`}, 412, "<Code>PreconditionFailed<"},
		{"GET /lake/a", []string{"If-Unmodified-Since: " + before}, 412, "<Code>PreconditionFailed<"},
		{"GET /lake/a", []string{"If-None-Match: e-1"}, 304, ""},
		{"GET /lake/a", []string{"If-Modified-Since: " + same}, 304, ""},
		{"GET /lake/a", []string{"If-Modified-Since: " + before}, 200, "0123456789"},
		{"GET /lake/lost", []string{"Range: bytes=4-"}, 503, "<Code>ServiceUnavailable<"},
		{"GET /lake/b", nil, 404, "<Code>NoSuchKey<"},
		{"GET /pond/a", nil, 403, "<Code>AccessDenied<"},
		{"GET /", nil, 200, "<Name>lake<"},
		{"GET /lake?location", nil, 200, ">tarn<"},
		{"GET /lake?max-keys=-1", nil, 400, "<Code>InvalidArgument<"},
		{"GET /lake?list-type=2&continuation-token=!", nil, 400, "<Code>InvalidArgument<"},
		{"PUT /lake/a", nil, 403, "PutObject is denied"},
		{"PUT /lake/a", []string{"X-Amz-Copy-Source: b"}, 403, "CopyObject is denied"},
		{"DELETE /lake/a", nil, 403, "DeleteObject is denied"},
		{"POST /lake/a?uploads", nil, 403, "CreateMultipartUpload is denied"},
		{"GET /lake/a?acl", nil, 200, "<Permission>FULL_CONTROL<"},
		{"GET /lake/b?acl", nil, 404, "<Code>NoSuchKey<"},
		{"PUT /pond?policy", nil, 501, "support PutBucketPolicy;"},
		{"GET /lake?policy", nil, 404, "<Code>NoSuchBucketPolicy<"},
		{"GET /lake?lifecycle&withUpdatedAt=true", nil, 404, "<Code>NoSuchLifecycleConfiguration<"},
		{"GET /lake?list-type=2&metadata=true", nil, 200, "<Key>a<"},
		{"GET /lake/a?v=3;4&prefix=b", nil, 200, "0123456789"},
		{"POST /pond", nil, 412, "multipart/form-data"},
		{"PUT /pond/a?versionId=1", nil, 501, "the parameter versionId in PutObject"},
		{"DELETE /pond/a?partNumber=1", nil, 501, "the parameter partNumber in DeleteObject"},
		{"DELETE /pond/a?acl", nil, 501, "support DeleteObjectAcl"},
		{"DELETE /pond?cors&website", nil, 501, "the parameter website in DeleteBucketCors"},
		{"GET /lake/a?x-id=GetObject", nil, 200, "0123456789"},
		{
			"GET /lake/a", []string{"X-Amz-Server-Side-Encryption-Customer-Key: k"}, 501,
			"header x-amz-server-side-encryption-customer-key in GetObject",
		},
		{"GET /lake/a?x-amz-future=1", nil, 501, "header x-amz-future in GetObject"},
		{"GET /lake/a", []string{"X-Amz-Expected-Bucket-Owner: 1234"}, 403, "<Code>AccessDenied<"},
		{
			"GET /lake/a", []string{"X-Amz-Checksum-Crc32: AAAAAA==", "X-Amz-Sdk-Checksum-Algorithm: CRC32"}, 200,
			"0123456789",
		},
		{"GET /lake/a", []string{"X-Amz-Checksum-Crc32: AAAAAQ=="}, 400, "<Code>BadDigest<"},
		{"GET /lake/%ff", nil, 400, "<Code>InvalidURI<"},
		{"GET /lake?prefix=%ff", nil, 400, "<Code>InvalidURI<"},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		w, _ := serve(keys{"a", "lost"}, method, target, c.headers...)
		got := w.Body.String()
		if w.Code != c.status ||
			(got != c.body && !(strings.HasPrefix(got, "<?xml") && strings.Contains(got, c.body))) {
			t.Errorf("%s %q: %d %s; want %d %s", c.request, c.headers, w.Code, got, c.status, c.body)
		}
	}

	if _, err := serve(keys{"lost"}, "GET", "/lake/lost"); !errors.As(err, new(*Broken)) {
		t.Errorf("an error within the body: %v", err)
	}
}

// TestPages compares all pages of both kinds of listings with the definition.
func TestPages(t *testing.T) {
	text := func(least, most int) *rapid.Generator[string] {
		return rapid.StringOfN(rapid.RuneFrom([]rune("a/-+ %é")), least, most, -1)
	}
	rapid.Check(t, func(t *rapid.T) {
		all := slices.Compact(slices.Sorted(slices.Values(rapid.SliceOf(text(1, 5)).Draw(t, "keys"))))
		prefix := text(0, 2).Draw(t, "prefix")
		delimiter := rapid.SampledFrom([]string{"", "/", "/", "a", "/a"}).Draw(t, "delimiter")
		var want []string
		for _, key := range all {
			rest, has := strings.CutPrefix(key, prefix)
			if before, _, cut := strings.Cut(rest, delimiter); cut && delimiter != "" {
				key = prefix + before + delimiter
			}
			if has && !slices.Contains(want, key) {
				want = append(want, key)
			}
		}

		query := url.Values{"prefix": {prefix}, "delimiter": {delimiter}, "encoding-type": {"url"}}
		query.Set("max-keys", rapid.SampledFrom([]string{"1", "3", "1000"}).Draw(t, "max"))
		if rapid.Bool().Draw(t, "v2") {
			query.Set("list-type", "2")
		}
		if got := listAll(t, all, query); !slices.Equal(got, want) {
			t.Fatalf("listed %q; want %q", got, want)
		}
	})
}

func listAll(t *rapid.T, b keys, query url.Values) (names []string) {
	plain := func(text string) string {
		text, _ = url.QueryUnescape(text)
		return text
	}
	for {
		w, _ := serve(b, "GET", "/lake?"+query.Encode())
		var page struct {
			Contents                          []struct{ Key string }
			CommonPrefixes                    []struct{ Prefix string }
			IsTruncated                       bool
			NextMarker, NextContinuationToken string
		}
		if err := xml.Unmarshal(w.Body.Bytes(), &page); err != nil {
			t.Fatal(err, w.Body)
		}
		for _, o := range page.Contents {
			names = append(names, plain(o.Key))
		}
		for _, p := range page.CommonPrefixes {
			names = append(names, plain(p.Prefix))
		}
		if !page.IsTruncated {
			return slices.Sorted(slices.Values(names))
		}
		if query.Has("list-type") {
			query.Set("continuation-token", page.NextContinuationToken)
		} else {
			query.Set("marker", plain(page.NextMarker))
		}
	}
}

// The examples are those of "Authenticating Requests" in the Amazon S3 API Reference.
const (
	exampleHost       = "http://examplebucket.s3.amazonaws.com"
	exampleCredential = "AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request"
	examplePresigned  = exampleHost + "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" +
		exampleCredential +
		"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host" +
		"&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
)

func exampleRequest() *http.Request {
	r := httptest.NewRequest("GET", exampleHost+"/test.txt", nil)
	r.Header.Set("Range", "bytes=0-9")
	r.Header.Set("X-Amz-Content-Sha256", emptyHash)
	r.Header.Set("X-Amz-Date", "20130524T000000Z")
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+exampleCredential+
		",SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"+
		"Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41")
	return r
}

func exampleKey() []byte {
	key := []byte("AWS4wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
	for _, step := range strings.Split(exampleCredential, "/")[1:] {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(step))
		key = h.Sum(nil)
	}
	return key
}

func verify(r *http.Request, now time.Time) error {
	s, err := ParseSignature(r, "s3", now)
	if err != nil {
		return err
	}
	return s.Verify(r, exampleKey())
}

func TestSignature(t *testing.T) {
	changed := func(change func(*http.Request)) *http.Request {
		r := exampleRequest()
		change(r)
		return r
	}
	presigned := func(old, by string) *http.Request {
		return httptest.NewRequest("GET", strings.Replace(examplePresigned, old, by, 1), nil)
	}
	for name, c := range map[string]struct {
		r     *http.Request
		later time.Duration
		want  Code
	}{
		"header":     {exampleRequest(), time.Minute, Code{}},
		"old header": {exampleRequest(), time.Hour, errSkewed.Code},
		"other range": {
			changed(func(r *http.Request) { r.Header.Set("Range", "bytes=0-99") }), 0, errSignature.Code,
		},
		"other method": {changed(func(r *http.Request) { r.Method = "HEAD" }), 0, errSignature.Code},
		"unsigned":     {changed(func(r *http.Request) { r.Header.Del("Authorization") }), 0, AccessDenied},
		"version 2": {
			changed(func(r *http.Request) { r.Header.Set("Authorization", "AWS a:b") }), 0, InvalidRequest,
		},
		"URL":             {presigned("", ""), 23 * time.Hour, Code{}},
		"expired URL":     {presigned("", ""), 25 * time.Hour, AccessDenied},
		"early URL":       {presigned("", ""), -time.Hour, AccessDenied},
		"longer URL":      {presigned("86400", "96400"), 25 * time.Hour, errSignature.Code},
		"URL for a month": {presigned("86400", "2592000"), 0, MalformedPresignedURL},
		"header twice":    {presigned("=host", "=host%3Ba%3BA"), 0, MalformedPresignedURL},
		"other key":       {presigned("test.txt", "best.txt"), 0, errSignature.Code},
		"escaped twice":   {presigned("test.txt", "test%252Etxt"), 0, errSignature.Code},
	} {
		var got Code
		if err := verify(c.r, then.Add(c.later)); err != nil {
			got = ErrorOf(err).Code
		}
		if got != c.want {
			t.Errorf("%s: %q; want %q", name, got.Name, c.want.Name)
		}
	}
}

func TestUnknownOutcomeIsNoRefusal(t *testing.T) {
	e := ErrorOf(fault.Errorf(fault.OutcomeUnknown, "may be committed"))
	if e.Code != InternalError || e.Message != "may be committed" {
		t.Errorf("got %v", e)
	}
}

func TestDocumentIsXML(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.StringOf(rapid.RuneFrom([]rune("a<>&\"' \r\n\té]"))).Draw(t, "text")
		w := httptest.NewRecorder()
		d := newDocument("Root")
		d.text("Key", want)
		_ = d.send(w)
		var got struct{ Key string }
		if err := xml.Unmarshal(w.Body.Bytes(), &got); err != nil || got.Key != want {
			t.Fatalf("%s: %q, %v", w.Body, got.Key, err)
		}
	})
}

func FuzzRequest(f *testing.F) {
	f.Add("/lake/a", "list-type=2&prefix=a&delimiter=/", "bytes=1-", exampleRequest().Header.Get("Authorization"))
	f.Add("/lake/a", "AWSAccessKeyId=a&Expires=2000000000&Signature=b&versionId=1&x-amz-te=c", "", "")
	f.Fuzz(func(t *testing.T, path, query, span, authorization string) {
		r := exampleRequest()
		r.URL = &url.URL{Path: path, RawQuery: query}
		r.Header.Set("Range", span)
		r.Header.Set("Authorization", authorization)
		if verify(r, then) == nil && path != "/test.txt" {
			t.Error("the signature is accepted")
		}
		if q, err := Parse(httptest.NewRecorder(), r, ""); err == nil {
			_, _ = q.ParseSignature(then)
		}
		_ = serveFiles(httptest.NewRecorder(), r, keys{"a", "a/b"})
	})
}
