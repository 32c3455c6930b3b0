package daemon

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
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
	if _, err := client.Call(t.Context(), etl, wire.ActionAudit, wire.ReadAudit{Newest: true}); !fault.IsCode(err, fault.PermissionDenied) {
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

	log, err := client.Call(t.Context(), admin, wire.ActionAudit, wire.ReadAudit{Newest: true})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range log.Entries {
		got = append(got, fmt.Sprintf("%s %s %s", e.User, e.Change, e.Object))
	}
	want := "admin token create etl|admin table create t|etl table drop t|admin table undrop t|admin table append t|etl refusal "
	if text := strings.Join(got, "|"); !strings.HasSuffix(text, want) {
		t.Errorf("got %s\nwant %s", text, want)
	}
	if via := log.Entries[len(log.Entries)-4].Via; via != "token "+secret.ID {
		t.Errorf("the drop was made via %q; want the token %s", via, secret.ID)
	}

	commits, err := admin.History(t.Context(), "t")
	if err != nil || commits[1].By != "admin" {
		t.Errorf("history: got %+v, %v; want the name of the client", commits, err)
	}
}

// TestRotationReplacesOrNamesEachSecret: the files of a stolen node make no valid S3 key afterwards, even for a later token.
func TestRotationReplacesOrNamesEachSecret(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	ctx := t.Context()
	node := c.nodes[0]
	orPanic(0, node.engine.Must(ctx, catalog.Command{Change: &catalog.AddVault{Name: "cloud", Place: "s3://lake/tarn", Key: "secret"}}))
	orPanic(client.Call(ctx, c.dial(0), wire.ActionCreateToken, wire.CreateToken{Name: "old", Role: "reader"}))
	orPanic(client.Call(ctx, c.dial(0), wire.ActionAccessKey, wire.GetAccessKey{Token: "old"}))
	stolen := node.engine.Catalog.View().Trust().S3Root

	orPanic(client.Call(ctx, c.dial(0), wire.ActionRotate, wire.RotateAuthority{}))
	c.newAdmin("root")
	admin := c.dial(0)
	r := orPanic(client.Call(ctx, admin, wire.ActionRotate, wire.RotateAuthority{Finish: true, Force: true}))
	if len(r.Exposed) != 2 || !strings.Contains(r.Exposed[0].Secret, "key of vault cloud") || !strings.Contains(r.Exposed[1].Secret, "credentials") {
		t.Errorf("exposed: %+v; want the vault's key and credentials", r.Exposed)
	}

	own := orPanic(client.Dial(ctx, node.Addr(), client.WithConnection(orPanic(node.Connect()))))
	defer own.Close()
	orPanic(client.Call(ctx, own, wire.ActionCreateToken, wire.CreateToken{Name: "new", Role: "reader"}))
	thief := node.engine.Catalog.View().Trust()
	thief.S3Root = stolen
	for _, name := range []string{"old", "new"} {
		forged := orPanic(thief.AccessKey(time.Now(), auth.Principal{Role: auth.Admin}, name))
		issued := orPanic(client.Call(ctx, own, wire.ActionAccessKey, wire.GetAccessKey{Token: name}))
		for key, valid := range map[wire.AccessKey]bool{forged: false, issued: true} {
			if user := orPanic(own.Identify(ctx, wire.Claim{KeyID: key.ID, Secret: key.Secret})); valid != (user.Refusal == "") || forged == issued {
				t.Errorf("token %s: %+v; want valid: %v", name, user, valid)
			}
		}
	}
}

// TestNewTokenIsValidOnEveryNode: a follower applies a commit later than the leader.
func TestNewTokenIsValidOnEveryNode(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	c.until("all nodes", func() bool { return allUp(c.nodes[0]) && allUp(c.nodes[1]) })
	admin := c.dial(c.leader())
	for i := range 3 {
		secret := orPanic(client.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: fmt.Sprint("u", i), Role: "reader"}))
		for _, n := range c.nodes {
			if _, err := n.network.guard.State().Authenticate(time.Now(), secret.Text); err != nil {
				t.Errorf("%s: %v", n.cfg.Name, err)
			}
		}
	}
}

// TestClockJumpExpiresNoCredentials sets the wall clock ten years ahead.
func TestClockJumpExpiresNoCredentials(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.stop(0)
	f := &fakeClock{}
	cfg := c.config(0)
	cfg.Clock = f.config()
	c.startWith(0, cfg)
	ctx := t.Context()
	token := orPanic(client.Call(ctx, c.dial(0), wire.ActionCreateToken, wire.CreateToken{Name: "ana", Role: "admin", For: 2 * time.Minute})).Text
	ana := orPanic(client.Dial(ctx, c.nodes[0].Addr(), client.WithToken(token, orPanic(c.dial(0).Authorities(ctx)))))
	defer ana.Close()
	check := func(valid bool) {
		t.Helper()
		_, err := ana.Tables(ctx)
		user := orPanic(c.dial(0).Identify(ctx, wire.Claim{Bearer: token}))
		if valid != (err == nil) || valid != (user.Refusal == "") {
			t.Errorf("on the node: %v; for a gateway: %+v; want valid: %v", err, user, valid)
		}
	}

	f.off.Store(int64(10 * 365 * 24 * time.Hour))
	check(true)
	f.passed.Store(int64(3 * time.Minute))
	check(false)
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
