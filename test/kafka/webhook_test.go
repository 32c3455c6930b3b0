package kafka

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// TestWebhookSurvivesKill kills the node while the receiver holds a request.
func TestWebhookSurvivesKill(t *testing.T) {
	t.Parallel()
	type request struct{ id, body string }
	requests := make(chan request)
	statuses := make(chan int)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- request{r.Header.Get("webhook-id"), string(kit.Must(io.ReadAll(r.Body)))}
		w.WriteHeader(<-statuses)
	}))
	defer receiver.Close()

	n := startNode(t)
	n.Query("CREATE TABLE t (id BIGINT) WITH (changes = '1 day')")
	n.Tarn("webhook", "create", "t", "all", "--url", receiver.URL)
	n.Query("INSERT INTO t VALUES (101)")
	first := <-requests
	n.Query("INSERT INTO t VALUES (102)")
	n.Kill()
	statuses <- http.StatusNoContent

	n.Restart()
	want(t, "the request after the restart", <-requests, first)
	statuses <- http.StatusNoContent
	next := <-requests
	statuses <- http.StatusNoContent
	if !strings.Contains(next.body, `{"id":102}`) || strings.Contains(next.body, `{"id":101}`) {
		t.Errorf("the next request is %s", next.body)
	}
}
