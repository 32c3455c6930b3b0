package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestAuditLog checks that changes have the name of the token or certificate of their caller.
func TestAuditLog(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	secret, err := rpc.Call(
		t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "etl", Role: "writer"},
	)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := admin.Authorities(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	etl, err := testnode.TryDial(t, c.Nodes[0].Addr(), rpc.WithToken(secret.Text, ca))
	if err != nil {
		t.Fatal(err)
	}
	defer etl.Close()

	c.CreateNumbers(0)
	if err := c.AppendNumbers(0, 0, 10); err != nil {
		t.Fatal(err)
	}
	if err := etl.DropTable(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	_, err = rpc.Call(t.Context(), etl, wire.ActionAudit, wire.ReadAudit{Newest: true})
	if !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("the log for a writer: got %v; want PERMISSION_DENIED", err)
	}
	dropped, err := etl.DroppedTables(t.Context())
	if err != nil || len(dropped) != 1 || dropped[0].By != "etl" || dropped[0].Rows != 10 {
		t.Errorf("dropped tables: got %+v, %v", dropped, err)
	}
	if _, err := admin.UndropTable(t.Context(), wire.UndropTable{Name: "t"}); err != nil {
		t.Fatal(err)
	}
	if rows, _ := sumsOn(c, 0); rows != 10 {
		t.Errorf("after undrop: got %d rows; want 10", rows)
	}

	log, err := rpc.Call(t.Context(), admin, wire.ActionAudit, wire.ReadAudit{Newest: true})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range log.Entries {
		got = append(got, fmt.Sprintf("%s %s %s", e.User, e.Change, e.Object))
	}
	want := "admin token create etl|admin table create t|etl table drop t|admin table undrop t|admin table append " +
		"t|etl refusal "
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

// TestRotationReplacesOrNamesEachSecret: the files of a stolen node make no valid S3 key afterwards, even for a later
// token.
func TestRotationReplacesOrNamesEachSecret(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	ctx := t.Context()
	node := c.Nodes[0]
	kit.Must(0, node.Engine.Must(ctx, catalog.Command{Change: &catalog.AddVault{
		Name:  "cloud",
		Place: "s3://lake/tarn",
		Key:   "secret",
	}}))
	kit.Must(rpc.Call(ctx, c.Dial(0), wire.ActionCreateToken, wire.CreateToken{Name: "old", Role: "reader"}))
	kit.Must(rpc.Call(ctx, c.Dial(0), wire.ActionAccessKey, wire.GetAccessKey{Token: "old"}))
	stolen := node.Engine.Catalog.View().Trust().S3Root

	kit.Must(rpc.Call(ctx, c.Dial(0), wire.ActionRotate, wire.RotateAuthority{}))
	newAdmin(c, "root")
	admin := c.Dial(0)
	r := kit.Must(rpc.Call(ctx, admin, wire.ActionRotate, wire.RotateAuthority{Finish: true, Force: true}))
	if len(r.Exposed) != 2 || !strings.Contains(r.Exposed[0].Secret, "key of vault cloud") ||
		!strings.Contains(r.Exposed[1].Secret, "credentials") {
		t.Errorf("exposed: %+v; want the vault's key and credentials", r.Exposed)
	}

	own := kit.Must(rpc.Dial(ctx, node.Addr(), rpc.WithConnection(kit.Must(node.Connect()))))
	defer own.Close()
	kit.Must(rpc.Call(ctx, own, wire.ActionCreateToken, wire.CreateToken{Name: "new", Role: "reader"}))
	thief := node.Engine.Catalog.View().Trust()
	thief.S3Root = stolen
	for _, name := range []string{"old", "new"} {
		forged := kit.Must(thief.AccessKey(time.Now(), auth.Principal{Role: auth.Admin}, name))
		issued := kit.Must(rpc.Call(ctx, own, wire.ActionAccessKey, wire.GetAccessKey{Token: name}))
		for key, valid := range map[wire.AccessKey]bool{forged: false, issued: true} {
			user := kit.Must(own.Identify(ctx, wire.Claim{KeyID: key.ID, Secret: key.Secret}))
			if valid != (user.Refusal == "") || forged == issued {
				t.Errorf("token %s: %+v; want valid: %v", name, user, valid)
			}
		}
	}
}

// TestNewTokenIsValidOnEveryNode: a follower applies a commit later than the leader.
func TestNewTokenIsValidOnEveryNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		c.Until("all nodes", func() bool { return allUp(c.Nodes[0]) && allUp(c.Nodes[1]) })
		admin := c.Dial(c.Leader())
		for i := range 3 {
			secret := kit.Must(rpc.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{
				Name: fmt.Sprint("u", i),
				Role: "reader",
			}))
			for _, n := range c.Nodes {
				if _, err := n.Guard().State().Authenticate(time.Now(), secret.Text); err != nil {
					t.Errorf("%s: %v", n.Config.Name, err)
				}
			}
		}
	})
}

// TestClockJumpExpiresNoCredentials sets the wall clock ten years ahead.
func TestClockJumpExpiresNoCredentials(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	c.Stop(0)
	f := &testnode.FakeClock{}
	cfg := c.ConfigOf(0)
	cfg.Clock = f.Config()
	c.StartWith(0, cfg)
	ctx := t.Context()
	token := kit.Must(rpc.Call(ctx, c.Dial(0), wire.ActionCreateToken, wire.CreateToken{
		Name: "ana",
		Role: "admin",
		For:  2 * time.Minute,
	})).Text
	ana := kit.Must(rpc.Dial(ctx, c.Nodes[0].Addr(), rpc.WithToken(token, kit.Must(c.Dial(0).Authorities(ctx)))))
	defer ana.Close()
	check := func(valid bool) {
		t.Helper()
		_, err := ana.Tables(ctx)
		user := kit.Must(c.Dial(0).Identify(ctx, wire.Claim{Bearer: token}))
		if valid != (err == nil) || valid != (user.Refusal == "") {
			t.Errorf("on the node: %v; for a gateway: %+v; want valid: %v", err, user, valid)
		}
	}

	f.Offset.Store(int64(10 * 365 * 24 * time.Hour))
	check(true)
	f.Passed.Store(int64(3 * time.Minute))
	check(false)
}
