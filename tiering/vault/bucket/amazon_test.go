package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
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

func TestVersionsOnOtherServers(t *testing.T) {
	server := s3test.StartAmazon(t)
	server.EnableVersioning(t)
	s := openStore(t, server.Server, "tarn")
	vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(10))
	failAt := func(faults map[string]s3test.Fault) {
		server.Fail(func(r *http.Request) s3test.Fault {
			for parameter := range r.URL.Query() {
				if f, ok := faults[parameter]; ok {
					return f
				}
			}
			return s3test.None
		})
	}

	failAt(map[string]s3test.Fault{"versionId": s3test.Retained})
	kit.NoError(t, s.Remove("volumes/a.tar"))
	wantError(t, s.RemoveVersions("volumes"), fault.Held, "Object Lock")

	failAt(map[string]s3test.Fault{"versioning": s3test.Denied, "versions": s3test.Unknown})
	kit.NoError(t, s.RemoveVersions("volumes"))
}

// A missing object counts as damage, so the 404 of a proxy must not be taken for one.
func TestNotFoundFromProxy(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	vaulttest.Write(t, s, "volumes/a.tar", vaulttest.Bytes(10))
	src := kit.Must(s.Open("volumes/a.tar"))
	defer src.Close()

	server.Fail(func(*http.Request) s3test.Fault { return s3test.Unrouted })
	_, openErr := s.Open("volumes/a.tar")
	_, readErr := src.ReadAt(make([]byte, 1), 0)
	for _, err := range []error{openErr, readErr, s.Remove("volumes/a.tar")} {
		wantError(t, err, fault.Unavailable, "not as an S3 server")
	}

	// A server without request ids answers HEAD in the same way.
	server.Fail(func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodHead {
			return s3test.Unrouted
		}
		return s3test.None
	})
	vaulttest.Check(t, s, "volumes/a.tar", vaulttest.Bytes(10))
	_, err := s.Open("volumes/b.tar")
	kit.WantEqual(t, "b.tar is missing", errors.Is(err, fs.ErrNotExist), true)
}

// The answer to HEAD has only a status, which is 400 for an expired token.
func TestTokenExpiresAfterOpen(t *testing.T) {
	server := s3test.Start(t)
	s := openStore(t, server, "tarn")
	server.Fail(func(*http.Request) s3test.Fault { return s3test.Expired })
	_, err := s.Open("volumes/a.tar")
	wantError(t, err, fault.PermissionDenied, "invalid or expired")
}

func TestErrorsOfCompletion(t *testing.T) {
	server := s3test.StartAmazon(t).Server // a real server refuses small parts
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
