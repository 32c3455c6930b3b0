package daemon

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/feed/webhook"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/fault"
)

// receiver is the target of a webhook. It verifies signatures, and processes each message id once.
type receiver struct {
	t *testing.T

	mu       sync.Mutex
	secret   string
	status   int // of its responses; 0: success
	requests int
	bodies   map[string]string
	changes  []string
}

func newReceiver(t *testing.T, admin *client.Client, req wire.CreateWebhook) *receiver {
	r := &receiver{t: t, bodies: map[string]string{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	req.URL = server.URL + "/hidden-path"
	r.set(func() { r.secret = orPanic(client.Call(t.Context(), admin, wire.ActionCreateWebhook, req)).Secret })
	return r
}

func (r *receiver) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *receiver) has(changes int, requests int) func() bool {
	return func() (done bool) {
		r.set(func() { done = len(r.changes) >= changes && r.requests >= requests })
		return done
	}
}

// ServeHTTP processes a message even if it responds with an error, like a receiver whose response is lost.
func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the node has stopped
	}
	id := req.Header.Get("webhook-id")
	mac := hmac.New(sha256.New, orPanic(base64.StdEncoding.DecodeString(strings.TrimPrefix(r.secret, "whsec_"))))
	mac.Write([]byte(id + "." + req.Header.Get("webhook-timestamp") + "." + string(body)))
	wantEqual(r.t, "signature", req.Header.Get("webhook-signature"), "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))

	if first, isRetry := r.bodies[id]; isRetry {
		wantEqual(r.t, "the body of a retry", string(body), first)
	} else {
		r.bodies[id] = string(body)
		r.process(body)
	}
	if r.status != 0 {
		http.Redirect(w, req, "/elsewhere", r.status)
	}
}

func (r *receiver) process(body []byte) {
	var message struct {
		Data struct {
			Changes []struct {
				Op            string
				Before, After map[string]any
			}
		}
	}
	if err := json.Unmarshal(body, &message); err != nil {
		r.t.Error(err)
	}
	for _, c := range message.Data.Changes {
		r.changes = append(r.changes, fmt.Sprint(c.Op, c.Before, c.After))
	}
}

func (r *receiver) want(changes ...string) {
	r.t.Helper()
	r.set(func() { wantEqual(r.t, "changes", strings.Join(r.changes, " "), strings.Join(changes, " ")) })
}

func TestWebhookOutlivesFailures(t *testing.T) {
	c, admin := newKafkaCluster(t, 3, "CREATE TABLE t (id BIGINT PRIMARY KEY) WITH (changes = '1 day'); INSERT INTO t VALUES (0)")
	r := newReceiver(t, admin, wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "t", Name: "all"}})
	r.set(func() { r.status = http.StatusTemporaryRedirect })
	runScript(t, admin, "INSERT INTO t VALUES (1)")
	c.until("the first request has failed", r.has(1, 1))
	runScript(t, admin, "INSERT INTO t VALUES (2)")
	c.until("the first request was retried", r.has(1, 2))
	wantSQL(t, admin, "SELECT count(*) FROM system.webhooks WHERE state = 'retrying' AND error LIKE '%307%' AND target NOT LIKE '%hidden%'", "1")

	view := c.nodes[0].engine.Catalog.View()
	owner := slices.IndexFunc(c.nodes, func(n *Node) bool {
		return (&stream.Lake{Node: n.id.Node}).Owns(view, orPanic(view.Table("t$changes")).ID)
	})
	c.stop(owner)
	r.set(func() { r.status = 0 })
	runScript(t, c.dial((owner+1)%3), "DELETE FROM t WHERE id = 1")
	c.until("another node has delivered the changes", r.has(3, 0))
	r.want("cmap[] map[id:1]", "cmap[] map[id:2]", "dmap[id:1] map[]")
}

func TestWebhookConditionAndRights(t *testing.T) {
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t (id BIGINT PRIMARY KEY, n INT, email TEXT) WITH (changes = '1 day'); CREATE USER ana; CREATE USER eve;
		GRANT SELECT ON t TO ana; CREATE POLICY small ON t USING (id < 10); ALTER TABLE t ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING 'x'`)
	name := wire.WebhookName{Table: "t", Name: "large"}
	r := newReceiver(t, admin, wire.CreateWebhook{WebhookName: name, Where: "n > 5", User: "ana"})
	runScript(t, admin, "INSERT INTO t VALUES (1, 1, 'a@x'), (11, 9, 'b@x'); UPDATE t SET n = 9 WHERE id = 1")
	c.until("the update has arrived", r.has(1, 0))
	runScript(t, admin, "ALTER TABLE t RENAME COLUMN n TO m; DELETE FROM t")
	c.until("the delete has arrived", r.has(2, 0))
	r.want("umap[email:x id:1 n:1] map[email:x id:1 n:9]", "dmap[email:x id:1 m:9] map[]")

	for _, statement := range []string{"ALTER TABLE t DROP COLUMN m", "ALTER TABLE t RESET (changes)", "CREATE OR REPLACE TABLE t (id BIGINT)"} {
		if _, err := trySQL(t.Context(), admin, statement); err == nil || !strings.Contains(err.Error(), `webhook "large"`) {
			t.Errorf("%s: %v", statement, err)
		}
	}
	other := wire.WebhookName{Table: "t", Name: "other"}
	for want, req := range map[string]wire.CreateWebhook{
		"HTTP or HTTPS": {WebhookName: other, URL: "file:///etc/passwd"}, "link-local": {WebhookName: other, URL: "http://169.254.169.254/"},
		"no privilege": {WebhookName: other, URL: "http://x", User: "eve"}, "missing": {WebhookName: other, URL: "http://x", Where: "missing > 1"},
		"already has": {WebhookName: name, URL: "http://x"}, "whsec_": {WebhookName: other, URL: "http://x", Secret: "short"},
	} {
		if _, err := client.Call(t.Context(), admin, wire.ActionCreateWebhook, req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v; want %q", req, err, want)
		}
	}
	_, err := client.Call(t.Context(), c.dialAs(0, "writer", "writer"), wire.ActionCreateWebhook, wire.CreateWebhook{WebhookName: other, URL: "http://x"})
	wantEqual(t, "a writer", fault.FromError(err).Code, fault.PermissionDenied)
}

func TestWebhookSkipsOnlyTheFailingChange(t *testing.T) {
	node, _ := newStreamNode(t, "CREATE TABLE t (s TEXT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "t", Name: "numbers"}
	r := newReceiver(t, node.c, wire.CreateWebhook{WebhookName: name, Where: "CAST(s AS INTEGER) > 5"})
	node.query("INSERT INTO t VALUES ('7'), ('x'), ('9')")
	node.until("the condition has failed", func(view *catalog.State) bool { return webhook.Describe(view)[0].State == wire.WebhookRetrying })
	node.wantCode(client.Do(t.Context(), node.c, wire.ActionSkipWebhook, name), "")
	node.until("the last change was delivered", func(view *catalog.State) bool { return webhook.Describe(view)[0].Lag == 0 })
	r.want("cmap[] map[s:7]", "cmap[] map[s:9]")
}
