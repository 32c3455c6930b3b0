package gateway

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

const photos = "photos"

// newBucketLake returns a lake with a gateway that writes, and the owner of the bucket photos.
func newBucketLake(t *testing.T) (*testLake, testUser) {
	l := newTestLake(t)
	l.own = testnode.Dial(
		t,
		l.node.Addr(),
		rpc.WithToken(l.newToken("s3", "write-gateway"), kit.Must(l.admin.Authorities(t.Context()))),
	)
	l.Gateway = l.startGateway()
	l.sql("CREATE USER olga IN ROLE writer")
	olga := l.login("olga")
	kit.Must(0, olga.MakeBucket(t.Context(), photos, minio.MakeBucketOptions{}))
	return l, olga
}

func (c s3Client) put(key, content string) error {
	_, err := c.Client.PutObject(
		c.Context(), photos, key, strings.NewReader(content), int64(len(content)), minio.PutObjectOptions{},
	)
	return err
}

func (c s3Client) read(key string) (string, error) {
	r, _, _, err := c.GetObject(c.Context(), photos, key, minio.GetObjectOptions{})
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

func (c s3Client) copy(bucket, from, to string) error {
	_, err := c.Client.CopyObject(
		c.Context(),
		minio.CopyDestOptions{Bucket: photos, Object: to},
		minio.CopySrcOptions{Bucket: bucket, Object: from},
	)
	return err
}

func errorOf[T any](_ T, err error) error { return err }

func wantRefusal(t *testing.T, err error, code, text string) {
	t.Helper()
	if e := minio.ToErrorResponse(err); e.Code != code || !strings.Contains(e.Message, text) {
		t.Errorf("got %s: %v; want %s with %q", e.Code, err, code, text)
	}
}

func TestRightsOnBuckets(t *testing.T) {
	l, olga := newBucketLake(t)
	kit.Must(0, olga.put("private/a", "secret"))
	l.script("CREATE USER bob; CREATE USER eve; GRANT USAGE ON SCHEMA photos TO bob; " +
		"GRANT SELECT, INSERT ON photos.objects TO bob")
	l.sql("CREATE POLICY p ON photos.objects TO bob USING (key LIKE 'bob/%')")
	bob := l.login("bob")
	kit.Must(0, bob.put("bob/a", "mine"))
	if kit.Must(bob.read("bob/a")) != "mine" {
		t.Error("bob has read other bytes")
	}

	wantRefusal(t, bob.put("private/b", ""), "AccessDenied", "")
	wantRefusal(t, errorOf(bob.read("private/a")), "NoSuchKey", "")
	wantRefusal(t, bob.copy(photos, "private/a", "bob/b"), "NoSuchKey", "")
	wantRefusal(t, bob.MakeBucket(t.Context(), photos, minio.MakeBucketOptions{}), "BucketAlreadyExists", "")
	wantRefusal(t, l.ana().put("a", ""), "AccessDenied", "needs the role writer")
	eve := l.login("eve")
	wantRefusal(t, errorOf(eve.read("bob/a")), "NoSuchBucket", "")
	for want, user := range map[string]testUser{"[lake photos]": bob, "[lake]": eve} {
		if got := user.buckets(); got != want {
			t.Errorf("the buckets are %s; want %s", got, want)
		}
	}

	l.own = testnode.Dial(
		t,
		l.node.Addr(),
		rpc.WithToken(l.newToken("iceberg", "gateway"), kit.Must(l.admin.Authorities(t.Context()))),
	)
	l.Gateway = l.startGateway()
	for _, user := range []testUser{l.reconnect(olga), l.reconnect(bob)} {
		kit.Must(user.read("bob/a"))
		wantRefusal(t, user.put("bob/c", ""), "AccessDenied", "--role write-gateway")
		wantRefusal(
			t, user.MakeBucket(t.Context(), "other", minio.MakeBucketOptions{}), "AccessDenied", "--role write-gateway",
		)
	}
}

func (c s3Client) buckets() string {
	var names []string
	for _, b := range kit.Must(c.ListBuckets(c.Context())) {
		names = append(names, b.Name)
	}
	return fmt.Sprint(names)
}

func TestTemporaryKeysReachNoBucket(t *testing.T) {
	l, olga := newBucketLake(t)
	l.create("t")
	l.append("t", 0, 3, "a")
	file := olga.list(".csv/t/", true)[0]
	kit.Must(0, olga.copy(Bucket, file, "t.csv"))
	if got := kit.Must(olga.read("t.csv")); got != "id,p\n0,a\n1,a\n2,a\n" {
		t.Errorf("the copy of a table's file has %q", got)
	}

	vended := l.vended(l.Gateway, l.loadAs(olga.token, "t"))
	wantRefusal(t, errorOf(vended.read("t.csv")), "AccessDenied", "temporary key")
	wantRefusal(t, vended.put("new", ""), "AccessDenied", "temporary key")
	if got := vended.buckets(); got != "[lake]" {
		t.Errorf("the buckets are %s", got)
	}
}

func TestPresignedUploadCannotCopy(t *testing.T) {
	_, olga := newBucketLake(t)
	kit.Must(0, olga.put("private", "secret"))
	url := kit.Must(olga.PresignedPutObject(t.Context(), photos, "public", time.Hour)).String()
	for source, want := range map[string]int{"photos/private": http.StatusForbidden, "": http.StatusOK} {
		r := kit.Must(http.NewRequest(http.MethodPut, url, strings.NewReader("upload")))
		if source != "" {
			r.Header.Set("X-Amz-Copy-Source", source)
		}
		answer := kit.Must(http.DefaultClient.Do(r))
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("with the source %q: %s", source, answer.Status)
		}
	}
	if got := kit.Must(olga.read("public")); got != "upload" {
		t.Errorf("the object has %q", got)
	}
}

func TestStoredHTMLIsSandboxed(t *testing.T) {
	_, olga := newBucketLake(t)
	kit.Must(0, olga.put("page", "<script>alert(document.cookie)</script>"))
	asHTML := map[string][]string{"response-content-type": {"text/html"}}
	url := kit.Must(olga.PresignedGetObject(t.Context(), photos, "page", time.Hour, asHTML))
	answer := kit.Must(http.Get(url.String()))
	defer answer.Body.Close()
	if h := answer.Header; h.Get("Content-Type") != "text/html" || h.Get("Content-Security-Policy") != "sandbox" {
		t.Errorf("got the headers %v", h)
	}
}

// TestChunkSignaturesOfAnotherLibrary uploads with signed chunks, with and without a trailer.
func TestChunkSignaturesOfAnotherLibrary(t *testing.T) {
	l, olga := newBucketLake(t)
	options := &minio.Options{
		Creds:           credentials.NewStaticV4(olga.key.ID, olga.key.Secret, ""),
		Region:          "tarn",
		TrailingHeaders: true,
	}
	c := kit.Must(minio.New(strings.TrimPrefix(l.URL(), "http://"), options))
	content := strings.Repeat("0123456789", 700_000)
	for key, o := range map[string]minio.PutObjectOptions{
		"md5":           {SendContentMd5: true},
		"trailer":       {Checksum: minio.ChecksumSHA256},
		"unsigned":      {Checksum: minio.ChecksumCRC32C, DisableContentSha256: true},
		"parts":         {Checksum: minio.ChecksumFullObjectCRC32, PartSize: 5 << 20},
		"default parts": {PartSize: 5 << 20},
	} {
		_, err := c.PutObject(t.Context(), photos, key, strings.NewReader(content), int64(len(content)), o)
		if err != nil {
			t.Errorf("%s: %v", key, err)
		} else if got := kit.Must(olga.read(key)); got != content {
			t.Errorf("%s has %d other bytes", key, len(got))
		}
	}
}

// openGateway returns a gateway without tokens, and the client of its cluster with the bucket photos.
func openGateway(t *testing.T, cfg Config) (*Gateway, *rpc.Client) {
	t.Parallel()
	node := testnode.Start(t, daemon.Config{NoMerge: true})
	lake := testnode.Dial(t, node.Addr(), rpc.WithConnection(kit.Must(node.Connect())))
	kit.Must(0, rpc.Do(t.Context(), lake, wire.ActionCreateBucket, wire.AlterBucket{Name: photos}))
	cfg.Listen = ":0"
	cfg.Logger = quiet
	g := kit.Must(Start(t.Context(), lake, cfg))
	t.Cleanup(g.Close)
	return g, lake
}

// send sends a PUT, closes its half of the connection, and returns the response.
func send(g *Gateway, length int, headers, body string) string {
	conn := kit.Must(net.Dial("tcp", strings.TrimPrefix(g.URL(), "http://")))
	defer conn.Close()
	fmt.Fprintf(conn,
		"PUT /photos/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: %d\r\n%s\r\n%s",
		length, headers, body)
	if length > len(body) {
		kit.Must(0, conn.(*net.TCPConn).CloseWrite())
	}
	response, _ := io.ReadAll(conn)
	return string(response)
}

func TestFailedUploadsLeaveNothing(t *testing.T) {
	g, lake := openGateway(t, Config{})
	for _, size := range []int{100, 2 * wire.ChunkBytes, 2*wire.ChunkBytes + 100} {
		content := strings.Repeat("x", size)
		chunked := fmt.Sprintf("%x\r\n%s\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n", size, content)
		streaming := fmt.Sprintf("X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\nX-Amz-Trailer: "+
			"x-amz-checksum-crc32\r\nX-Amz-Decoded-Content-Length: %d\r\n", size)
		for _, c := range []struct{ want, got string }{
			{"IncompleteBody", send(g, size+1, "", content)},
			{"BadDigest", send(g, size, "Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==\r\n", content)},
			{"BadDigest", send(g, size, "X-Amz-Checksum-Crc64nvme: AAAAAAAAAAA=\r\n", content)},
			{
				"XAmzContentSHA256Mismatch",
				send(g, size, "X-Amz-Content-Sha256: "+strings.Repeat("0", 64)+"\r\n", content),
			},
			{"BadDigest", send(g, len(chunked), streaming, chunked)},
			{"IncompleteBody", send(g, len(chunked)-2, streaming, chunked[:len(chunked)-2])},
			{"NoSuchKey", send(g, size, "If-Match: other\r\n", content)},
		} {
			if !strings.Contains(c.got, "<Code>"+c.want+"<") {
				t.Errorf("%d bytes: got %s; want %s", size, c.got, c.want)
			}
		}
	}
	b := kit.Must(rpc.Call(t.Context(), lake, wire.ActionGetBucket, wire.BucketName{Name: photos}))
	if b.Objects != 0 || b.Bytes != 0 {
		t.Errorf("the bucket has %d objects and %d bytes", b.Objects, b.Bytes)
	}
}

func TestHeadersAreNotIgnored(t *testing.T) {
	g, _ := openGateway(t, Config{})
	for header, want := range map[string]string{
		"X-Amz-Acl: private":                                "200 OK",
		"X-Amz-Storage-Class: STANDARD":                     "200 OK",
		"X-Amz-Acl: public-read":                            "support x-amz-acl: public-read",
		"X-Amz-Grant-Read: id=1":                            "header x-amz-grant-read in PutObject",
		"X-Amz-Storage-Class: GLACIER":                      "whole buckets",
		"X-Amz-Server-Side-Encryption: aws:kms":             "header x-amz-server-side-encryption in",
		"X-Amz-Write-Offset-Bytes: 1":                       "header x-amz-write-offset-bytes in",
		"X-Amz-Checksum-Future: AAAA":                       "header x-amz-checksum-future in",
		"If-Unmodified-Since: " + http.TimeFormat:           "header if-unmodified-since in",
		"Content-Range: bytes 0-0/2":                        "header content-range in",
		"Content-Encoding: aws-chunked":                     "InvalidRequest",
		"X-Amz-Meta-Name: \xe5":                             "must be UTF-8",
		"X-Amz-Object-Lock-Legal-Hold: ON":                  "missing ObjectLockConfiguration",
		"Origin: http://evil\r\nSec-Fetch-Site: cross-site": "403 Forbidden",
	} {
		if got := send(g, 1, header+"\r\n", "x"); !strings.Contains(got, want) {
			t.Errorf("%s: got %s; want %s", header, got, want)
		}
	}
}

func TestEmptyUploadGetsContinue(t *testing.T) {
	g, _ := openGateway(t, Config{})
	got := send(g, 0, "Expect: 100-continue\r\n", "")
	if !strings.HasPrefix(got, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n") {
		t.Errorf("got %s", got)
	}
}

func TestWritesAreLogged(t *testing.T) {
	l, olga := newBucketLake(t)
	var log bytes.Buffer
	g := newGateway(l.own, wire.Hello{}, Config{AccessLog: &log, Logger: quiet})
	url := kit.Must(olga.PresignedPutObject(t.Context(), photos, "a", time.Hour))
	r := httptest.NewRequest(http.MethodPut, url.RequestURI(), strings.NewReader("x"))
	r.Host = url.Host
	g.ServeHTTP(httptest.NewRecorder(), r)
	for _, want := range []string{`"operation":"PutObject"`, `"path":"/photos/a"`, `"status":200`, `"user":"of-olga"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the access log lacks %s: %s", want, &log)
		}
	}

	entries := kit.Must(rpc.Call(t.Context(), l.admin, wire.ActionAudit, wire.ReadAudit{Newest: true})).Entries
	var changes []string
	for _, e := range entries {
		if e.User == "olga" && e.Object == "photos.objects" {
			changes = append(changes, e.Change)
		}
	}
	if want := []string{"table create", "table objects"}; !slices.Equal(changes, want) {
		t.Errorf("the audit log has %q; want %q", changes, want)
	}
}
