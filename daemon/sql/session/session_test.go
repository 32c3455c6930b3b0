package session

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/test/kit"
)

func bind(ctx context.Context, sess Session) context.Context {
	ctx, _ = sess.Bind(ctx)
	return ctx
}

func TestMissingSessionHasNoRights(t *testing.T) {
	node := auth.AsNode(t.Context())
	_, used := Default(node).Bind(t.Context())
	for name, ctx := range map[string]context.Context{
		"no session":            t.Context(),
		"the zero session":      bind(t.Context(), Session{}),
		"one over another user": bind(node, Session{}),
		"one that was bound":    bind(node, used),
	} {
		if !auth.IsAnonymous(ctx) || CheckWriter(ctx) == nil {
			t.Errorf("%s: the context has rights", name)
		}
	}
}

func TestBindReplacesTheTransaction(t *testing.T) {
	inside := new(replica.Transaction).In(auth.AsNode(t.Context()))
	sess := Default(inside)
	kit.WantEqual(t, "the transaction", replica.TransactionOf(bind(t.Context(), sess)), sess.Transaction)

	sess.Transaction = nil
	if ctx := bind(inside, sess); replica.TransactionOf(ctx) != nil || !auth.IsNode(ctx) {
		t.Error("want the session's caller, without a transaction")
	}
}

func TestUsersHaveTheirOwnIDs(t *testing.T) {
	ana := Scoped(auth.AsJob(t.Context(), "task", "ana", "ana"), "s1")
	bob := Scoped(auth.AsJob(t.Context(), "task", "bob", "bob"), "s1")
	if ana == bob || Unscoped(ana) != "s1" {
		t.Errorf("the ids are %q and %q", ana, bob)
	}
	if forged := Scoped(auth.AsLocalClient(t.Context()), ana); forged == ana {
		t.Error("another caller can use the id of a user")
	}
}
