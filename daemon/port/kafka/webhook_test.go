package kafka_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

func TestWebhookOutlivesFailures(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 3,
		"CREATE TABLE t (id BIGINT PRIMARY KEY) WITH (changes = '1 day'); INSERT INTO t VALUES (0)")
	r := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "t", Name: "all"}})
	r.Set(func() { r.Status = http.StatusTemporaryRedirect })
	testnode.RunScript(t, admin, "INSERT INTO t VALUES (1)")
	c.Until("the first request has failed", r.Has(1, 1))
	testnode.RunScript(t, admin, "INSERT INTO t VALUES (2)")
	c.Until("the first request was retried", r.Has(1, 2))
	testnode.WantSQL(t, admin, "SELECT count(*) FROM system.webhooks WHERE state = 'retrying' AND error LIKE '%307%' "+
		"AND target NOT LIKE '%hidden%'", "1")

	view := c.Nodes[0].Engine.Catalog.View()
	owner := slices.IndexFunc(c.Nodes, func(n *testnode.Node) bool {
		return (&stream.Lake{Node: n.ID.Node}).Owns(view, kit.Must(view.Table("t$changes")).ID)
	})
	c.Stop(owner)
	r.Set(func() { r.Status = 0 })
	testnode.RunScript(t, c.Dial((owner+1)%3), "DELETE FROM t WHERE id = 1")
	c.Until("another node has delivered the changes", r.Has(3, 0))
	r.Want("cmap[] map[id:1]", "cmap[] map[id:2]", "dmap[id:1] map[]")
}

func TestWebhookConditionAndRights(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1,
		`CREATE TABLE t (id BIGINT PRIMARY KEY, n INT, email TEXT) WITH (changes = '1 day');
		CREATE USER ana; CREATE USER eve;
		GRANT SELECT ON t TO ana; CREATE POLICY small ON t USING (id < 10);
		ALTER TABLE t ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING 'x'`)
	name := wire.WebhookName{Table: "t", Name: "large"}
	r := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: name, Where: "n > 5", User: "ana"})
	testnode.RunScript(t, admin, "INSERT INTO t VALUES (1, 1, 'a@x'), (11, 9, 'b@x'); UPDATE t SET n = 9 WHERE id = 1")
	c.Until("the update has arrived", r.Has(1, 0))
	testnode.RunScript(t, admin, "ALTER TABLE t RENAME COLUMN n TO m; DELETE FROM t")
	c.Until("the delete has arrived", r.Has(2, 0))
	r.Want("umap[email:x id:1 n:1] map[email:x id:1 n:9]", "dmap[email:x id:1 m:9] map[]")

	for _, statement := range []string{
		"ALTER TABLE t DROP COLUMN m", "ALTER TABLE t RESET (changes)", "CREATE OR REPLACE TABLE t (id BIGINT)",
	} {
		_, err := testnode.TrySQL(t.Context(), admin, statement)
		if err == nil || !strings.Contains(err.Error(), `webhook "large"`) {
			t.Errorf("%s: %v", statement, err)
		}
	}
	other := wire.WebhookName{Table: "t", Name: "other"}
	for want, req := range map[string]wire.CreateWebhook{
		"HTTP or HTTPS": {WebhookName: other, URL: "file:///etc/passwd"},
		"link-local":    {WebhookName: other, URL: "http://169.254.169.254/"},
		"no privilege":  {WebhookName: other, URL: "http://x", User: "eve"},
		"missing":       {WebhookName: other, URL: "http://x", Where: "missing > 1"},
		"already has":   {WebhookName: name, URL: "http://x"},
		"whsec_":        {WebhookName: other, URL: "http://x", Secret: "short"},
	} {
		_, err := rpc.Call(t.Context(), admin, wire.ActionCreateWebhook, req)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v; want %q", req, err, want)
		}
	}
	_, err := rpc.Call(t.Context(), c.DialAs(0, "writer", "writer"), wire.ActionCreateWebhook, wire.CreateWebhook{
		WebhookName: other,
		URL:         "http://x",
	})
	kit.WantEqual(t, "a writer", fault.FromError(err).Code, fault.PermissionDenied)
}

func TestWebhookSkipsOnlyTheFailingChange(t *testing.T) {
	t.Parallel()
	node, _ := kafkatest.StartNode(t, "CREATE TABLE t (s TEXT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "t", Name: "numbers"}
	r := webhooktest.NewReceiver(t, node.Client, wire.CreateWebhook{WebhookName: name, Where: "CAST(s AS INTEGER) > 5"})
	node.Query("INSERT INTO t VALUES ('7'), ('x'), ('9')")
	node.Until("the condition has failed", func(view *catalog.State) bool {
		return webhook.Describe(view)[0].State == wire.WebhookRetrying
	})
	node.WantCode(rpc.Do(t.Context(), node.Client, wire.ActionSkipWebhook, name), "")
	node.Until("the last change was delivered", func(view *catalog.State) bool {
		return webhook.Describe(view)[0].Lag == 0
	})
	r.Want("cmap[] map[s:7]", "cmap[] map[s:9]")
}

// TestWebhookCommandsFailUntilTheFeedHasRestarted covers the first seconds after a recovery. A position that is chosen
// then would be in the gap after the restart.
func TestWebhookCommandsFailUntilTheFeedHasRestarted(t *testing.T) {
	t.Parallel()
	node, _ := kafkatest.StartNode(t, "CREATE TABLE t (id BIGINT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "t", Name: "all"}
	r := webhooktest.NewReceiver(t, node.Client, wire.CreateWebhook{WebhookName: name})

	view := node.Engine.Catalog.View()
	table := kit.Must(view.Table("t")).ID
	for epoch := range catalog.Epoch(attempts.MaxUnfinishedAttempts + 1) { // suspends the feed's job
		node.Commit(
			&catalog.BeginAttempt{Job: attempts.JobID{Kind: attempts.JobFeed, Table: table}, Epoch: 100 + epoch},
		)
	}
	reached := view.TableStore.Position(table, naming.FeedSuffix)
	node.Commit(&catalog.MovePosition{Table: table, Name: reached.Name, From: reached.Value})

	skipped := make(chan error, 1) // each command waits for wire.MaxChangesWait
	go func() { skipped <- rpc.Do(t.Context(), node.Client, wire.ActionSkipWebhook, name) }()
	other := wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "t", Name: "other"}, URL: "http://hook.invalid"}
	_, err := rpc.Call(t.Context(), node.Client, wire.ActionCreateWebhook, other)
	node.WantCode(err, fault.Unavailable)
	node.WantCode(<-skipped, fault.Unavailable)

	node.Commit(&catalog.ResumeJobs{Table: table})
	node.WantCode(rpc.Do(t.Context(), node.Client, wire.ActionSkipWebhook, name), "")
	node.Query("INSERT INTO t VALUES (1)")
	kit.Await(t, "the delivery of the change", r.Has(1, 0))
}
