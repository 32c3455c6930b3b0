package s3test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
)

// Rules are behaviours of Amazon S3, as its API reference describes them. The zero value has none.
type Rules struct {
	Region        string // requests that are signed for another region get 301 PermanentRedirect
	HasObjectLock bool   // a body needs Content-MD5, and no version can be deleted
	HidesVersions bool   // the key may neither ask for the bucket's versioning nor list versions
	IsTiering     bool   // frozen objects are in Intelligent-Tiering, whose restores take no Days
}

// Amazon is a fake Server with Amazon's rules as switches.
type Amazon struct {
	*Server
	fake *fakeServer

	mu       sync.Mutex
	rules    Rules
	frozen   map[string]bool // the keys in an archive storage class; true: a restore is in progress
	restores int
}

// StartAmazon starts a server that has no rule yet.
func StartAmazon(t testing.TB) *Amazon {
	t.Helper()
	setCredentials(t)
	a := &Amazon{Server: &Server{}, frozen: map[string]bool{}}
	a.fake = a.newFake(t)
	a.serve(t, a)
	a.Endpoint = a.start(t)
	return a
}

// Set replaces the rules.
func (a *Amazon) Set(rules Rules) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules = rules
}

// EnableVersioning makes the bucket keep removed and replaced objects.
func (a *Amazon) EnableVersioning(t testing.TB) {
	t.Helper()
	enabled := gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}
	if err := a.fake.objects.SetVersioningConfiguration(bucketName, enabled); err != nil {
		t.Fatal(err)
	}
}

// OldVersions counts the removed and replaced objects with a prefix that the bucket still has.
func (a *Amazon) OldVersions(t testing.TB, prefix string) (count int) {
	t.Helper()
	list, err := a.fake.objects.ListBucketVersions(bucketName, &gofakes3.Prefix{HasPrefix: true, Prefix: prefix}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range list.Versions {
		if version, ok := item.(*gofakes3.Version); ok && !version.IsLatest {
			count++
		}
	}
	return count
}

// Freeze moves the objects whose keys match to Glacier, as a lifecycle rule does.
func (a *Amazon) Freeze(t testing.TB, matches func(key string) bool) {
	t.Helper()
	list, err := a.fake.objects.ListBucket(bucketName, nil, gofakes3.ListBucketPage{})
	if err != nil {
		t.Fatal(err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, o := range list.Contents {
		if matches(o.Key) {
			a.frozen[o.Key] = false
		}
	}
}

// FinishRestores makes the requested objects readable, and returns the number of requests since the last call.
func (a *Amazon) FinishRestores() (requests int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, isRequested := range a.frozen {
		if isRequested {
			delete(a.frozen, key)
		}
	}
	requests = a.restores
	a.restores = 0
	return requests
}

// ServeHTTP implements http.Handler.
func (a *Amazon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !a.intercept(w, r) {
		a.fake.ServeHTTP(w, r)
	}
}

// intercept answers a request that a rule applies to.
func (a *Amazon) intercept(w http.ResponseWriter, r *http.Request) (isAnswered bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	query := r.URL.Query()
	key := strings.TrimPrefix(r.URL.Path, "/"+bucketName+"/")
	_, isFrozen := a.frozen[key]

	switch {
	case a.rules.Region != "" && !strings.Contains(r.Header.Get("Authorization"), "/"+a.rules.Region+"/"):
		w.Header().Set("X-Amz-Bucket-Region", a.rules.Region)
		refuse(w, http.StatusMovedPermanently, "PermanentRedirect")
	case a.rules.HasObjectLock && r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "":
		refuse(w, http.StatusBadRequest, "InvalidRequest")
	case a.rules.HasObjectLock && r.Method == http.MethodDelete && query.Has("versionId"),
		a.rules.HidesVersions && (query.Has("versioning") || query.Has("versions")):
		refuse(w, http.StatusForbidden, "AccessDenied")
	case query.Has("restore"):
		a.restore(w, r, key)
	case isFrozen && r.Method == http.MethodGet:
		refuse(w, http.StatusForbidden, "InvalidObjectState")
	case isFrozen && r.Method == http.MethodHead:
		a.describeFrozen(w.Header(), key)
		return false
	default:
		return false
	}
	return true
}

func (a *Amazon) describeFrozen(header http.Header, key string) {
	header.Set("X-Amz-Storage-Class", "GLACIER")
	if a.rules.IsTiering {
		header.Set("X-Amz-Storage-Class", "INTELLIGENT_TIERING")
	}
	if a.frozen[key] {
		header.Set("X-Amz-Restore", `ongoing-request="true"`)
	}
}

func (a *Amazon) restore(w http.ResponseWriter, r *http.Request, key string) {
	a.restores++
	body, _ := io.ReadAll(r.Body) // the client may be gone
	switch isRequested, isFrozen := a.frozen[key]; {
	case !isFrozen:
		refuse(w, http.StatusForbidden, "InvalidObjectState")
	case isRequested:
		refuse(w, http.StatusConflict, "RestoreAlreadyInProgress")
	case bytes.Contains(body, []byte("<Days>")) == a.rules.IsTiering:
		refuse(w, http.StatusBadRequest, "InvalidArgument")
	default:
		a.frozen[key] = true
		w.WriteHeader(http.StatusAccepted)
	}
}
