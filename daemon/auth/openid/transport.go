package openid

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"
)

// Limits of requests to the provider.
const (
	requestTime = 4 * time.Second
	cacheTime   = 10 * time.Second
	maxResponse = 1 << 20
)

// cachingTransport is an http.RoundTripper that limits the time and size of responses, and briefly caches the outcome
// of each GET, even a failure. So forged tokens cause no requests of their own, and a withdrawn signing key is soon
// refused.
type cachingTransport struct {
	mu    sync.Mutex
	cache map[string]cached // by URL
}

type cached struct {
	started time.Time
	get     func() (response, error)
}

type response struct {
	head http.Response
	body []byte
}

// RoundTrip implements http.RoundTripper.
func (t *cachingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	get := func() (response, error) { return fetch(req) }
	if req.Method == http.MethodGet {
		get = t.shared(req.URL.String(), get)
	}
	res, err := get()
	if err != nil {
		return nil, err
	}
	res.head.Body = io.NopCloser(bytes.NewReader(res.body))
	return &res.head, nil
}

// shared returns a recent request for a URL, or else stores get as that request.
func (t *cachingTransport) shared(url string, get func() (response, error)) func() (response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.cache, func(_ string, c cached) bool { return time.Since(c.started) > cacheTime })
	if _, ok := t.cache[url]; !ok {
		t.cache[url] = cached{time.Now(), sync.OnceValues(get)}
	}
	return t.cache[url].get
}

// fetch ignores the cancellation of a request, because other callers may share its response.
func fetch(req *http.Request) (response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(req.Context()), requestTime)
	defer cancel()
	res, err := http.DefaultTransport.RoundTrip(req.WithContext(ctx))
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, res.Body, maxResponse))
	return response{*res, body}, err
}
