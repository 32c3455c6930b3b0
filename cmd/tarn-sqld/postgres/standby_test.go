package postgres

import (
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestStandby: a session reports a standby cluster in all the ways that drivers ask, and becomes writable with the
// promotion.
func TestStandby(t *testing.T) {
	primary := startNode(t)
	standby := startNode(t)
	vault := t.TempDir()
	fillOrders(t, primary.Client)
	testnode.Call(t, primary.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	port := servePort(t, dialerOf(standby), nil)
	early := port.dial(t, "target_session_attrs=primary")
	testnode.Call(t, standby.Client, wire.ActionFollow, wire.FollowBackups{Vault: vault})
	if _, err := early.Exec(t.Context(), "CREATE TABLE t (a int)"); err == nil {
		t.Error("the standby accepted a write")
	}
	if got, err := ask(t, early, "SHOW in_hot_standby"); got != "on" || err != nil {
		t.Errorf("in_hot_standby of an earlier session, after a refused write: got %q, %v; want on", got, err)
	}

	c := port.dial(t, "target_session_attrs=standby")
	check := func(setting, writeCode string) {
		t.Helper()
		for _, query := range []string{
			"SHOW transaction_read_only", "SELECT CASE WHEN pg_is_in_recovery() THEN 'on' ELSE 'off' END",
		} {
			if got, err := ask(t, c, query); got != setting || err != nil {
				t.Errorf("%s: got %q, %v; want %s", query, got, err, setting)
			}
		}
		if _, err := c.Exec(t.Context(), "RESET ALL; DELETE FROM orders WHERE id = -1"); codeOf(err) != writeCode {
			t.Errorf("a write: got %v; want code %q", err, writeCode)
		}
		if got := c.PgConn().ParameterStatus("in_hot_standby"); got != setting {
			t.Errorf("in_hot_standby is %q; want %s", got, setting)
		}
	}

	if _, err := c.Exec(t.Context(), "BEGIN READ WRITE"); codeOf(err) != featureNotSupported {
		t.Errorf("BEGIN READ WRITE: got %v; want code %s", err, featureNotSupported)
	}
	if _, err := c.Exec(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	check("on", readOnlyTransaction)
	testnode.Call(t, standby.Client, wire.ActionPromote, wire.Promote{})
	check("off", "")
}
