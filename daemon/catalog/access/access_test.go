package access

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/tap"
)

// callOf returns the context of a call that a guard has accepted.
func callOf(t *testing.T, role auth.Role) context.Context {
	t.Helper()
	ctx, _ := guardedCall(t, role)
	return ctx
}

// guardedCall is like callOf, but also returns the guard.
func guardedCall(t *testing.T, role auth.Role) (context.Context, *auth.Guard) {
	t.Helper()
	state := auth.State{Tokens: map[string]auth.AccessToken{"id": {}}}
	guard := auth.Guard{
		State: func() auth.State { return state },
		Now:   time.Now,
		Own:   &auth.Principal{Role: role, Via: auth.ViaToken, ID: "id"},
	}
	guard.Refusals = auth.NewRefusals(slog.New(slog.DiscardHandler), time.Now)
	ctx, err := guard.Tap(t.Context(), &tap.Info{FullMethodName: "/arrow.flight.protocol.FlightService/DoAction"})
	if err != nil {
		t.Fatal(err)
	}
	return ctx, &guard
}

func TestRefusalIsCountedOnce(t *testing.T) {
	ctx, guard := guardedCall(t, auth.Admin)
	clear(guard.State().Tokens) // revokes the caller's token
	if err := Authorize(ctx, naming.AuditTable, Read); err == nil {
		t.Fatal("a revoked token is accepted")
	}
	if got := guard.Refusals.Total(); got != 1 {
		t.Errorf("got %d refusals; want 1", got)
	}
}

func TestPrivileges(t *testing.T) {
	create := wire.CreateTable{Name: "t", Fields: []schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}}
	view, r := catalog.NewState().Apply(catalog.Command{Change: &catalog.CreateTable{CreateTable: create}}.ByNode(), 1)
	if r.Err != nil {
		t.Fatal(r.Err)
	}

	for role, may := range map[auth.Role]map[Need]bool{
		auth.Reader:  {Read: true},
		auth.Writer:  {Read: true, Write: true, Alter: true},
		auth.Admin:   {Read: true, Write: true, Alter: true, Pin: true},
		auth.Gateway: {Pin: true},
	} {
		ctx := callOf(t, role)
		for _, p := range []Need{Read, Write, Alter, Pin} {
			_, err := Resolve(ctx, view, "t", expr.At{}, p)
			if (may[p] && err != nil) ||
				(!may[p] && !fault.IsCode(err, fault.PermissionDenied) &&
					(role != auth.Gateway || !fault.IsCode(err, fault.TableNotFound))) {
				t.Errorf("%s, %v: got %v; want allowed: %v", role, p, err, may[p])
			}
		}
		_, err := Query(ctx, view, &expr.Query{Table: "t"})
		if listed := len(Tables(ctx, view, Read)) == 1; listed != may[Read] || (err == nil) != may[Read] {
			t.Errorf("%s: listed: %v, query: %v; want allowed: %v", role, listed, err, may[Read])
		}
	}
}

func TestOnlyTheNodeIsUnchecked(t *testing.T) {
	node := auth.AsNode(t.Context())
	temporary := transport.SessionKey("another session").Schema() + ".t"
	for _, table := range []string{naming.AuditTable, temporary} {
		if err := Authorize(node, table, Write); err != nil {
			t.Errorf("the node writes %s: %v", table, err)
		}
		for caller, ctx := range map[string]context.Context{
			"an unmarked context": t.Context(),
			"a local client":      auth.AsLocalClient(node),
			"a job":               auth.AsJob(node, "task", "admin", auth.Admin),
			"a webhook":           auth.AsWebhook(node, "hook", auth.Admin),
		} {
			if err := Authorize(ctx, table, Write); !fault.IsCode(err, fault.PermissionDenied) {
				t.Errorf("%s writes %s: got %v; want a refusal", caller, table, err)
			}
		}
	}
}

func TestAnonymousHasNoRights(t *testing.T) {
	columns := []schema.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}
	everything := objdef.GrantOn{
		On:         objdef.OnTables,
		Names:      []string{"t"},
		Roles:      []string{wire.Public},
		Privileges: wire.TablePrivileges,
	}
	view := catalog.NewState()
	for _, change := range []catalog.Change{
		&catalog.CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: columns}},
		&catalog.ChangeRights{Grant: &everything},
		&catalog.ChangeRights{CreateRole: &objdef.CreateRole{Name: "ana"}},
		&catalog.CreateSchema{Name: "s"},
		&catalog.CloneTable{Name: "t", As: "s.u"},
		&catalog.AlterTable{Name: "s.u", RenameTo: "s.v"},
		&catalog.DropTable{Name: "s.v"},
		&catalog.UndropTable{Name: "s.v"},
		&catalog.DropSchema{Name: "s", Cascade: true},
	} {
		cmd := catalog.Command{Change: change, By: audit.CallersOf(audit.WithQuery(t.Context(), "a statement"))}
		if _, r := view.Apply(cmd, view.Index()+1); r.Err == nil {
			t.Errorf("%T is applied without a caller", change)
		}
		cmd.By = audit.CallersOf(auth.AsNode(t.Context()))
		next, r := view.Apply(cmd, view.Index()+1)
		if r.Err != nil {
			t.Fatalf("%T by the node: %v", change, r.Err)
		}
		view = next
	}

	for name, ctx := range map[string]context.Context{
		"unmarked":     t.Context(),
		"trusted":      Trusted(t.Context()),
		"owner's view": auth.AsOwner(t.Context(), "admin", auth.Admin),
	} {
		for _, need := range []Need{Describe, Select, Read, Write, Alter, Pin, Files, Restore} {
			if _, err := Resolve(ctx, view, "t", expr.At{}, need); err == nil {
				t.Errorf("%s context: %v is allowed", name, need)
			}
		}
		if len(Tables(ctx, view, Describe)) > 0 || auth.HasRole(ctx, auth.Reader) {
			t.Errorf("%s context: it sees a table, or has a role", name)
		}
	}
}

func TestJobHasRoleOfOwner(t *testing.T) {
	for _, rank := range []auth.Role{"", auth.Reader, auth.Writer, auth.Admin} {
		job := auth.WithRank(auth.AsJob(t.Context(), "task", "ana", "ana"), rank)
		isAdmin := rank == auth.Admin
		if err := Authorize(job, naming.AuditTable, Read); (err == nil) != isAdmin {
			t.Errorf("rank %q reads the stored audit log: got %v", rank, err)
		}
		if auth.HasRole(job, auth.Admin) != isAdmin {
			t.Errorf("rank %q: HasRole(admin) = %t", rank, !isAdmin)
		}
		if err := Authorize(job, "t", Write); err != nil {
			t.Errorf("rank %q: got %v; want the grants to decide", rank, err)
		}
	}
}
