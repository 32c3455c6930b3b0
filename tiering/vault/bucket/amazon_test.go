package bucket

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering/vault/s3test"
	"github.com/tarnlake/tarn/tiering/vault/vaulttest"
)

func wantError(t *testing.T, err error, code fault.Code, text string) {
	t.Helper()
	if !fault.IsCode(err, code) || !strings.Contains(err.Error()+fault.FromError(err).Hint, text) {
		t.Errorf("%v; want %s with %q", err, code, text)
	}
}

// smallParts writes an object as a multipart upload of two short parts.
func smallParts(t *testing.T, s *Store, name string) *objectUpload {
	u := begin(t, s, name, vaulttest.Bytes(10)).(*objectUpload)
	kit.NoError(t, u.send())
	kit.Must(u.Write(vaulttest.Bytes(10)))
	return u
}

func atCompletion(f func(*http.Request) s3test.Fault) func(*http.Request) s3test.Fault {
	return func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
			return f(r)
		}
		return s3test.None
	}
}

func TestObjectLock(t *testing.T) {
	server := s3test.StartAmazon(t)
	server.EnableVersioning(t)
	server.Set(s3test.Rules{HasObjectLock: true})
	s := openStore(t, server.Server, "tarn")
	kit.Must(s.Lock(false))()
	vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(10))
	kit.NoError(t, smallParts(t, s, "volumes/b.tar").Commit())

	kit.NoError(t, s.Remove("volumes/a.tar"))
	wantError(t, s.RemoveVersions("volumes"), fault.Held, "Object Lock")
	server.Set(s3test.Rules{})
	kit.NoError(t, s.RemoveVersions("volumes"))
	kit.WantEqual(t, "old versions", server.OldVersions(t, "tarn/volumes/"), 0)
	kit.WantEqual(t, "objects", fmt.Sprint(kit.Must(s.List("volumes"))), "[b.tar]")
}

func TestVersions(t *testing.T) {
	server := s3test.StartAmazon(t)
	server.EnableVersioning(t)
	s := openStore(t, server.Server, "tarn")
	writeAndRemove := func() {
		kit.Must(s.Lock(false))()
		vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(10))
		kit.NoError(t, s.Remove("volumes/a.tar"))
	}
	writeAndRemove()
	kit.WantEqual(t, "old versions", server.OldVersions(t, ""), 0)

	server.Set(s3test.Rules{HidesVersions: true})
	writeAndRemove()
	wantError(t, s.RemoveVersions("volumes"), fault.Held, "s3:ListBucketVersions")
}

func TestErrorsOfCompletion(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	server.Fail(atCompletion(atFirst(2, s3test.Late)))
	kit.NoError(t, smallParts(t, s, "volumes/a.tar").Commit())

	server.Fail(atCompletion(atFirst(1, s3test.Collided)))
	wantError(t, smallParts(t, s, "volumes/b.tar").Commit(), fault.Conflict, "run the command again")
	kit.WantEqual(t, "uploads", len(uploads(t, s)), 0)
}

func connectRemote(t *testing.T, server *s3test.Server) *Remote {
	at := Server{Endpoint: server.Endpoint, Region: "us-east-1", KeyID: s3test.AccessKey, Secret: s3test.SecretKey}
	r := kit.Must(at.Connect(t.Context(), "tests"))
	r.store.clock = hasty()
	return r
}

func TestExportRetries(t *testing.T) {
	server := s3test.Start(t)
	r := connectRemote(t, server)
	server.Fail(atFirst(1, s3test.Busy))
	for _, size := range []int{0, partBytes + 1} {
		kit.NoError(t, r.Put("out/a.csv", "text/csv", bytes.NewReader(vaulttest.Bytes(size))))
		kit.WantEqual(t, "the size", kit.Must(r.List("out/", "", 10))[0].Size, int64(size))
	}
}

func TestRefusalsAreNamed(t *testing.T) {
	server := s3test.StartAmazon(t)
	r := connectRemote(t, server.Server)
	for _, f := range []s3test.Fault{s3test.Revoked, s3test.Expired} {
		server.Fail(func(*http.Request) s3test.Fault { return f })
		_, err := Open(t.Context(), server.Address("tarn"))
		wantError(t, err, fault.PermissionDenied, "invalid or expired")
		_, err = r.List("", "", 1)
		wantError(t, err, fault.PermissionDenied, "credentials")
	}

	server.Fail(nil)
	server.Set(s3test.Rules{Region: "eu-north-1"})
	_, err := Open(t.Context(), server.Address("tarn"))
	wantError(t, err, fault.InvalidArgument, "&region=eu-north-1")
	_, err = r.List("", "", 1)
	wantError(t, err, fault.InvalidArgument, "is in region eu-north-1")
}

func TestThaw(t *testing.T) {
	for _, rules := range []s3test.Rules{{}, {IsTiering: true}} {
		server := s3test.StartAmazon(t)
		server.Set(rules)
		s := openStore(t, server.Server, "tarn")
		vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(10))
		server.Freeze(t, func(string) bool { return true })

		_, err := kit.Must(s.Open("volumes/a.tar")).ReadAt(make([]byte, 1), 0)
		wantError(t, err, fault.Archived, "restore-object --bucket tests --key tarn/volumes/a.tar")
		for range 2 {
			wantError(t, s.Thaw("volumes/a.tar", time.Hour), fault.Archived, "is being thawed")
		}
		kit.WantEqual(t, "requests", server.FinishRestores(), 1)
		kit.NoError(t, s.Thaw("volumes/a.tar", time.Hour))
	}
}

// A profile without usable keys is an error, because the machine's role is another identity.
func TestProfileExcludesRole(t *testing.T) {
	server := s3test.Start(t)
	var roleCalls atomic.Int64
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		roleCalls.Add(1)
		fmt.Fprintf(w, `{"AccessKeyID": %q, "SecretAccessKey": %q, "Expiration": "2999-01-01T00:00:00Z"}`,
			s3test.AccessKey, s3test.SecretKey)
	}))
	defer role.Close()
	file := filepath.Join(t.TempDir(), "config")
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL)
	for _, name := range []string{
		"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN",
	} {
		t.Setenv(name, "")
	}
	kit.Must(Open(t.Context(), server.Address("tarn")))

	t.Setenv("AWS_PROFILE", "backup")
	for text, want := range map[string]string{
		"[profile backup]\nrole_arn = arn:aws:iam::1:role/backup\n": "role_arn is not supported",
		"[backup]\naws_secret_access_key hush\n":                    "delimiter not found",
	} {
		kit.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := Open(t.Context(), server.Address("tarn"))
		wantError(t, err, fault.Unauthenticated, want)
		kit.WantEqual(t, "the error has the secret", strings.Contains(fmt.Sprint(err), "hush"), false)
	}
	kit.WantEqual(t, "calls for the role", roleCalls.Load(), 1)
}
