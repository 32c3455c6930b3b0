package daemon

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestServedHosts rejects requests that name a foreign host, as a browser sends them for a web
// page whose name resolves to this machine.
func TestServedHosts(t *testing.T) {
	t.Parallel()
	cfg := Config{
		Name:      "Rack1",
		HTTP:      "127.0.0.1:7461",
		Advertise: "tarn1.lake.example:7460",
		HTTPHosts: []string{"metrics.example"},
	}
	h := servedHosts(
		cfg, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }),
	)
	for host, want := range map[string]int{
		"": 200, "localhost:7461": 200, "127.0.0.1:7461": 200, "[::1]:7461": 200, "[::1]": 200, "10.0.0.7": 200,
		"rack1": 200, "tarn1.lake.example:7461": 200, "TARN1.lake.example.": 200, "metrics.example:80": 200,
		"evil.example": 421, "evil.example:7461": 421, "localhost.evil.example": 421, "127.0.0.1.evil.example": 421,
	} {
		r := httptest.NewRequest("GET", "/metrics", nil)
		r.Host = host
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("host %q: %d; want %d", host, w.Code, want)
		}
	}
}
