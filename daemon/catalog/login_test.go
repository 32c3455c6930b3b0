package catalog

import (
	"crypto/rand"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/transport"
)

var testProvider = wire.Provider{Issuer: "https://id.example.com", ClientID: "tarn", Lifetime: time.Hour}

func loginWorld(t *testing.T) *world {
	w := trustedWorld(t)
	w.must(Command{Time: testStart, Change: &SetProvider{Provider: &testProvider}})
	w.must(Command{Change: &ChangeRights{CreateRole: &objdef.CreateRole{Name: "analyst"}}})
	w.must(Command{Change: &ChangeRights{CreateRole: &objdef.CreateRole{Name: "boss", Role: wire.Role{Login: true}}}})
	return w
}

func (w *world) loginOf(user string, groups ...string) *Login {
	_, token, _ := auth.NewLoginToken(w.s.Time(), rand.Reader, auth.Role(user), time.Hour)
	account := wire.Account{Issuer: testProvider.Issuer, Subject: "subject of " + user}
	return &Login{
		ClientID: testProvider.ClientID,
		Token:    token,
		Claims:   transport.Claims{Account: account, Name: user, Groups: groups},
	}
}

func TestRenewalChangesOnlyTheExpiry(t *testing.T) {
	w := loginWorld(t)
	first := w.loginOf("ana", "analyst", "admin", "node", "public", "boss", "analyst")
	w.must(Command{Change: first})
	before := w.s
	if got := before.Rights.Roles["ana"].MemberOf; !slices.Equal(got, []string{"analyst"}) {
		t.Errorf("the user is a member of %v", got)
	}

	renewal := *first
	renewal.Renews = first.Token.ID
	renewal.Token.Expires = first.Token.Expires.Add(time.Hour)
	w.must(Command{Change: &renewal})
	if w.s.Rights != before.Rights || len(w.s.audit.All()) != len(before.audit.All()) ||
		!w.s.Trust().HasToken(first.Token.Expires, first.Token.ID) {
		t.Error("the renewal has changed the rights or the audit log, or has not extended the token")
	}
	again := reencoded(t, w.s)
	if !reflect.DeepEqual(again.Trust().Provider, &testProvider) ||
		!reflect.DeepEqual(again.Rights.Roles, w.s.Rights.Roles) {
		t.Error("a snapshot loses the provider or the account")
	}

	w.must(Command{Change: &SetProvider{Provider: &wire.Provider{Issuer: testProvider.Issuer, ClientID: "other"}}})
	w.refuse(Command{Change: first}, fault.Conflict)
	w.must(Command{Change: &SetProvider{Provider: &testProvider}})
	w.refuse(Command{Change: &renewal}, fault.Unauthenticated)
}

func TestLoginTokensAreLimited(t *testing.T) {
	w := loginWorld(t)
	for range 20 {
		w.must(Command{Change: w.loginOf("ana")})
	}
	if got := len(w.s.Trust().Tokens); got != 16 {
		t.Errorf("a user has %d tokens", got)
	}

	full := w.s.Trust()
	full.Tokens = map[string]auth.AccessToken{}
	now := w.s.Time()
	for i := range auth.MaxTokens - 1000 {
		full.Tokens[strconv.Itoa(i)] = auth.AccessToken{ID: strconv.Itoa(i), Login: true, Expires: now.Add(time.Minute)}
	}
	token := w.loginOf("ana").Token
	if _, err := full.WithLogin(now, token); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("a login at the limit: %v", err)
	}
	if next, err := full.WithLogin(now.Add(time.Minute), token); err != nil || len(next.Tokens) != 1 {
		t.Errorf("a login after the other tokens have expired: %d tokens, %v", len(next.Tokens), err)
	}
}

func TestSecondSiteAdmitsOnlyUnchangedUsers(t *testing.T) {
	w := loginWorld(t)
	w.must(Command{Change: w.loginOf("ana", "analyst")})
	w.s.follow = &Follow{Vault: "v"}
	for login, isAdmitted := range map[*Login]bool{
		w.loginOf("ana", "analyst"): true,
		w.loginOf("ana"):            false,
		w.loginOf("bob"):            false,
	} {
		if _, r := w.s.Apply(Command{Change: login}, w.s.Index()+1); (r.Err == nil) != isAdmitted {
			t.Errorf("%v: %v", login.Claims, r.Err)
		}
	}
}
