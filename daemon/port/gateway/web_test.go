package gateway

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"maps"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// webRequest returns a request such as "GET /photos/a", with headers such as "Host: localhost".
func webRequest(g *Gateway, request, body string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(request, " ")
	r := kit.Must(http.NewRequest(method, g.URL()+target, strings.NewReader(body)))
	for _, header := range headers {
		if name, value, _ := strings.Cut(header, ": "); name == "Host" {
			r.Host = value
		} else {
			r.Header.Add(name, value)
		}
	}
	return r
}

func (u testUser) sign(r *http.Request) *http.Request {
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	return signer.SignV4(*r, u.key.ID, u.key.Secret, "", "tarn")
}

func (u testUser) signatureV2(text string) string {
	h := hmac.New(sha1.New, []byte(u.key.Secret))
	h.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// wantResponse checks that the whole response contains each text, or lacks it if the text begins with "!".
func wantResponse(t *testing.T, r *http.Request, texts ...string) {
	t.Helper()
	response := kit.Must(http.DefaultTransport.RoundTrip(r))
	defer response.Body.Close()
	got := string(kit.Must(httputil.DumpResponse(response, true)))
	for _, want := range texts {
		if text, isAbsent := strings.CutPrefix(want, "!"); strings.Contains(got, text) == isAbsent {
			t.Errorf("%s %s: want %q in\n%s", r.Method, r.URL, want, got)
		}
	}
}

const corsRules = `<CORSConfiguration>
	<CORSRule>
		<AllowedOrigin>https://*.example.com</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>
		<AllowedHeader>X-Amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>0</MaxAgeSeconds>
	</CORSRule>
	<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>
</CORSConfiguration>`

func TestCORS(t *testing.T) {
	l, olga := newBucketLake(t)
	const app = "https://app.example.com"
	preflight := func(origin, method, headers string) *http.Request {
		return webRequest(l.Gateway, "OPTIONS /photos/a?uploadId=1", "", "Origin: "+origin,
			"Access-Control-Request-Method: "+method, "Access-Control-Request-Headers: "+headers)
	}
	configure := func(method, rules string) *http.Request {
		return olga.sign(webRequest(l.Gateway, method+" /photos?cors", rules))
	}

	wantResponse(t, preflight(app, "PUT", ""), "403 Forbidden", "not enabled", "!Allow-Origin")
	wantResponse(t, configure("PUT", strings.Replace(corsRules, "PUT", "PATCH", 1)), "Unsupported method is PATCH")
	wantResponse(t, configure("PUT", strings.Replace(corsRules, "https", "*", 1)), "more than one wildcard")
	wantResponse(t, configure("PUT", corsRules), "200 OK")
	wantResponse(t, configure("GET", ""), "<AllowedHeader>X-Amz-*<", "<MaxAgeSeconds>0<")

	wantResponse(t, preflight(app, "PUT", "x-amz-date,X-Amz-Acl"),
		"200 OK", "Allow-Origin: "+app, "Allow-Headers: x-amz-date, x-amz-acl", "Max-Age: 0")
	wantResponse(t, preflight("https://other.org", "GET", ""), "Allow-Origin: *", "!Allow-Credentials")
	wantResponse(t, preflight(app+".evil.org", "PUT", ""), "403 Forbidden", "!Allow-Origin")
	wantResponse(t, preflight(app, "DELETE", ""), "403 Forbidden")
	wantResponse(t, preflight(app, "PUT", "x-amz-date, range"), "403 Forbidden")
	wantResponse(t, preflight(app, "", ""), "400 Bad Request")
	wantResponse(t, webRequest(l.Gateway, "PUT /photos/a", "", "Origin: "+app),
		"AccessDenied", "Allow-Origin: "+app, "Expose-Headers: ETag", "Vary: Origin")

	wantResponse(t, configure("DELETE", ""), "204 No Content")
	wantResponse(t, configure("GET", ""), "NoSuchCORSConfiguration")
	wantResponse(t, preflight(app, "PUT", ""), "not enabled")
}

func TestOpenGatewayRefusesPagesDespiteCORS(t *testing.T) {
	g, _ := openGateway(t, Config{Domains: "s3.test"})
	wantResponse(t, webRequest(g, "PUT /photos?cors", corsRules), "200 OK")
	for _, request := range []string{"GET /photos", "OPTIONS /photos", "POST /photos"} {
		r := webRequest(g, request, "", "Origin: https://app.example.com", "Access-Control-Request-Method: GET")
		wantResponse(t, r, "refuses requests from web pages", "!Allow-Origin")
	}
	for _, host := range []string{"photos.evil.org", "photos.localhost.evil.org", "photos.evils3.test"} {
		wantResponse(t, webRequest(g, "GET /", "", "Host: "+host), "has no authentication")
	}
}

func TestVirtualHosts(t *testing.T) {
	g, _ := openGateway(t, Config{Domains: "test, S3.test", URL: "http://lake.example:9000"})
	wantResponse(t, webRequest(g, "PUT /", "", "Host: my.files.s3.test"), "Location: /my.files")
	for _, domain := range []string{"s3.test", "S3.Test.:9000", "localhost", "lake.example"} {
		for _, key := range []string{"photos/x", "plain", "v1/config"} {
			wantResponse(t, webRequest(g, "PUT /"+key, "via "+domain, "Host: my.files."+domain), "200 OK")
			wantResponse(t, webRequest(g, "GET /my.files/"+key, "", "Host: "+domain), "via "+domain)
		}
	}
	wantResponse(t, webRequest(g, "GET /photos/x", ""), "NoSuchKey")
}

func TestSignatureVersion2(t *testing.T) {
	l, olga := newBucketLake(t)
	kit.Must(0, olga.put("a", "meow"))
	expires := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	link := func(method, signed string) string {
		signature := olga.signatureV2(method + "\n\n\n" + expires + "\n" + signed)
		return "?AWSAccessKeyId=" + olga.key.ID + "&Expires=" + expires + "&Signature=" + url.QueryEscape(signature)
	}
	get := link("GET", "/photos/a")
	put := "PUT /photos/b" + link("PUT", "/photos/b")
	ofVersion := "GET /photos/a" + link("GET", "/photos/a?response-content-disposition=a;b&versionId=null")
	tagged := "PUT /photos/b" + link("PUT", "x-amz-meta-a:1\nx-amz-tagging:k=v\n/photos/b")

	const mismatch, ambiguous = "SignatureDoesNotMatch", "needs Signature Version 4"
	for _, c := range []struct{ request, want string }{
		{"GET /photos/a" + get, "meow"},
		{"GET /photos/a" + get + "&response-content-security-policy=", "Content-Security-Policy: sandbox"},
		{"GET /photos/b" + get, mismatch},
		{"DELETE /photos/a" + get, mismatch},
		{"GET /photos/a" + strings.Replace(get, "Expires=", "Expires=1", 1), mismatch},
		{"GET /photos/a" + get + "&versionId=null", mismatch},
		{"GET /photos/a" + get + "&response-content-type=text/html", mismatch},
		{"GET /v1/namespaces" + link("GET", "/v1/namespaces"), "401 Unauthorized"},
		{put, "200 OK"},
		{put + "&Cache-Control=no-store", "200 OK"},
		{"GET /photos/b" + link("GET", "/photos/b"), "Cache-Control: no-store"},
		{put + "&Content-Type=text/html", mismatch},
		{put + "&legal-hold", mismatch},
		{put + "&retention", mismatch},
		{put + "&x-amz-copy-source=photos/a", mismatch},
		{ofVersion + "&response-content-disposition=a;b&versionId=null", "Content-Disposition: a;b"},
		{ofVersion + "&response-content-disposition=a;b%26versionId=null", ambiguous},
		{tagged + "&x-amz-meta-a=1&x-amz-tagging=k%3Dv", "200 OK"},
		{tagged + "&x-amz-meta-a=1&x-amz-meta-a=2&x-amz-tagging=k%3Dv", ambiguous},
		{tagged + "&x-amz-meta-a=1%0Ax-amz-tagging:k%3Dv", ambiguous},
	} {
		wantResponse(t, webRequest(l.Gateway, c.request, ""), c.want)
	}
	wantResponse(t, webRequest(l.Gateway, put, "", "X-Amz-Copy-Source: photos/a"), mismatch)
	wantResponse(t, webRequest(l.Gateway, "GET /a"+get, "", "Host: photos.localhost"), "200 OK")
	wantResponse(t, webRequest(l.Gateway, "GET /photos/a"+get, "", "Host: other.localhost"), mismatch)
	inHeader := signer.SignV2(*webRequest(l.Gateway, "GET /photos/a", ""), olga.key.ID, olga.key.Secret, false)
	wantResponse(t, inHeader, "400 Bad Request", "signature_version=")

	l.ahead.Add(int64(2 * time.Hour))
	wantResponse(t, webRequest(l.Gateway, "GET /photos/a"+get, ""), "Request has expired")
}

type formFields = map[string]string

// formRequest returns a PostObject whose body lacks its last cutBytes.
func formRequest(g *Gateway, bucket string, fields formFields, file string, cutBytes int) *http.Request {
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for name, value := range fields {
		kit.Must(0, w.WriteField(name, value))
	}
	fmt.Fprint(kit.Must(w.CreateFormFile("file", `C:\cat.png`)), file)
	kit.Must(0, w.Close())
	body.Truncate(body.Len() - cutBytes)
	return webRequest(g, "POST /"+bucket, body.String(), "Content-Type: "+w.FormDataContentType())
}

func TestFormsObeyTheirPolicy(t *testing.T) {
	l, olga := newBucketLake(t)
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration": %q, "conditions": [
		{"bucket": "photos"}, ["starts-with", "$key", "in/"], ["starts-with", "$Content-Type", "image/"],
		["starts-with", "$success_action_status", ""], ["starts-with", "$success_action_redirect", ""],
		["content-length-range", 2, %d]]}`, time.Now().Add(time.Hour).Format(time.RFC3339), wire.ChunkBytes+1))
	valid := formFields{
		"AWSAccessKeyId": olga.key.ID, "policy": policy, "signature": olga.signatureV2(policy),
		"key": "in/${filename}", "Content-Type": "image/png",
	}
	with := func(name, value string) *http.Request {
		fields := maps.Clone(valid)
		fields[name] = value
		return formRequest(l.Gateway, photos, fields, "meow", 0)
	}
	largest := strings.Repeat("x", wire.ChunkBytes+1)

	wantResponse(t, with("key", "out/a"), "Condition failed")
	wantResponse(t, with("KEY", "out/a"), "must not be repeated")
	wantResponse(t, with("Content-Type", "image/png, text/html"), "Condition failed")
	wantResponse(t, with("x-amz-meta-a", "1"), "Extra input fields: x-amz-meta-a")
	wantResponse(t, with("policy", "e30="), "SignatureDoesNotMatch")
	wantResponse(t, with("policy", ""), "must contain a field named 'policy'")
	wantResponse(t, with("x-ignore-a", largest[:40<<10]), "MaxPostPreDataLengthExceeded")
	wantResponse(t, formRequest(l.Gateway, photos, formFields{"key": "in/a"}, "meow", 0), "not signed")
	wantResponse(t, formRequest(l.Gateway, "other", valid, "meow", 0), "Condition failed")
	wantResponse(t, formRequest(l.Gateway, photos, valid, "x", 0), "EntityTooSmall")
	wantResponse(t, formRequest(l.Gateway, photos, valid, largest+"x", 0), "EntityTooLarge")
	wantResponse(t, formRequest(l.Gateway, photos, valid, largest, 100), "MalformedPOSTRequest")
	wantResponse(t, olga.sign(webRequest(l.Gateway, "GET /photos?list-type=2", "")), "<KeyCount>0<")

	wantResponse(t, with("success_action_status", "201"), "201 Created", "<Key>in/cat.png<")
	wantResponse(t, with("success_action_redirect", "https://app/?a=1"),
		"303 See Other", "Location: https://app/?a=1&bucket=photos&key=in%2Fcat.png&etag=%22")
	smuggling := formRequest(l.Gateway, photos+"?x-amz-meta-a=smuggled", valid, largest, 0)
	smuggling.Header.Set("Cache-Control", "smuggled")
	wantResponse(t, smuggling, "204 No Content")
	wantResponse(t, olga.sign(webRequest(l.Gateway, "HEAD /photos/in/cat.png", "")),
		fmt.Sprint("Content-Length: ", len(largest)), "Content-Type: image/png", "!smuggled")

	l.ahead.Add(int64(2 * time.Hour))
	wantResponse(t, with("key", "in/late"), "Policy expired")
}

func TestFormsHaveTheRightsOfTheirSigner(t *testing.T) {
	l, olga := newBucketLake(t)
	presign := func(c s3Client) formFields {
		policy := minio.NewPostPolicy()
		kit.Must(0, policy.SetBucket(photos))
		kit.Must(0, policy.SetKey("a"))
		kit.Must(0, policy.SetExpires(time.Now().UTC().Add(time.Hour)))
		_, fields, err := c.PresignedPostPolicy(t.Context(), policy)
		return kit.Must(fields, err)
	}
	ofReader := presign(l.ana())
	ofOwner := presign(olga.s3Client)
	wantResponse(t, formRequest(l.Gateway, photos, ofReader, "meow", 0), "needs the role writer")
	wantResponse(t, formRequest(l.Gateway, photos, ofOwner, "meow", 0), "204 No Content")
	ofOwner["x-amz-signature"] = ofReader["x-amz-signature"]
	wantResponse(t, formRequest(l.Gateway, photos, ofOwner, "meow", 0), "SignatureDoesNotMatch")
}

func TestConstantAnswers(t *testing.T) {
	g, _ := openGateway(t, Config{})
	const payer = "<RequestPaymentConfiguration> <Payer>%s</Payer> </RequestPaymentConfiguration>"
	const acl = "<AccessControlPolicy><Owner><ID>tarn</ID></Owner><AccessControlList><Grant><Grantee><ID>%s</ID>" +
		"</Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>"
	for _, c := range []struct{ request, body, want string }{
		{"GET /photos?policy", "", "NoSuchBucketPolicy"},
		{"GET /photos?encryption", "", "ServerSideEncryptionConfigurationNotFoundError"},
		{"GET /photos?replication", "", "ReplicationConfigurationNotFoundError"},
		{"GET /photos?acl", "", "FULL_CONTROL"},
		{"GET /photos?policyStatus", "", "<IsPublic>false<"},
		{"GET /photos?requestPayment", "", "<Payer>BucketOwner<"},
		{"GET /photos?metrics", "", "<IsTruncated>false<"},
		{"GET /photos?metrics&id=1", "", "NoSuchConfiguration"},
		{"DELETE /photos?policy", "", "204 No Content"},
		{"PUT /photos?requestPayment", fmt.Sprintf(payer, "BucketOwner"), "200 OK"},
		{"PUT /photos?requestPayment", fmt.Sprintf(payer, "Requester"), "NotImplemented"},
		{"PUT /photos?acl", fmt.Sprintf(acl, "tarn"), "200 OK"},
		{"PUT /photos?acl", fmt.Sprintf(acl, "eve"), "NotImplemented"},
	} {
		wantResponse(t, webRequest(g, c.request, c.body), c.want, "X-Amz-Request-Id: ")
		wantResponse(t, webRequest(g, strings.Replace(c.request, photos, "missing", 1), c.body), "<Code>NoSuchBucket<")
	}
}

func TestRequestIDIsInErrorAndLog(t *testing.T) {
	var log strings.Builder
	w := httptest.NewRecorder()
	g := newGateway(nil, wire.Hello{}, Config{AccessLog: &log, Logger: quiet})
	g.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	id := w.Header().Get("X-Amz-Request-Id")
	if !strings.Contains(w.Body.String(), "<RequestId>"+id+"<") || !strings.Contains(log.String(), id) {
		t.Errorf("want the id %q in %s and in %s", id, w.Body, &log)
	}
}
