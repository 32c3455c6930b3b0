package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// TestAuditLog checks that changes have the name of the token or certificate of their caller.
func TestAuditLog(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	admin := c.dial(0)
	secret, err := client.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "etl", Role: "writer"})
	if err != nil {
		t.Fatal(err)
	}
	ca, err := admin.Authorities(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	etl, err := client.Dial(t.Context(), c.nodes[0].Addr(), client.WithToken(secret.Text, ca))
	if err != nil {
		t.Fatal(err)
	}
	defer etl.Close()

	c.createTable(0)
	if err := c.append(0, 0, 10); err != nil {
		t.Fatal(err)
	}
	if err := etl.DropTable(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Call(t.Context(), etl, wire.ActionAudit, wire.None{}); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("the log for a writer: got %v; want PERMISSION_DENIED", err)
	}
	if dropped, err := etl.DroppedTables(t.Context()); err != nil || len(dropped) != 1 || dropped[0].By != "etl" || dropped[0].Rows != 10 {
		t.Errorf("dropped tables: got %+v, %v", dropped, err)
	}
	if _, err := admin.UndropTable(t.Context(), wire.UndropTable{Name: "t"}); err != nil {
		t.Fatal(err)
	}
	if rows, _ := c.sums(0); rows != 10 {
		t.Errorf("after undrop: got %d rows; want 10", rows)
	}

	log, err := client.Call(t.Context(), admin, wire.ActionAudit, wire.None{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range log.Changes {
		got = append(got, fmt.Sprintf("%s %s %s", e.By, e.Change, e.Object))
	}
	want := "admin token create etl|admin table create t|admin table append t|etl table drop t|admin table undrop t"
	if text := strings.Join(got, "|"); !strings.HasSuffix(text, want) {
		t.Errorf("got %s\nwant %s", text, want)
	}
	if via := log.Changes[len(log.Changes)-2].Via; via != "token "+secret.ID {
		t.Errorf("the drop was made via %q; want the token %s", via, secret.ID)
	}

	commits, err := admin.History(t.Context(), "t")
	if err != nil || commits[1].By != "admin" {
		t.Errorf("history: got %+v, %v; want the name of the client", commits, err)
	}
}
