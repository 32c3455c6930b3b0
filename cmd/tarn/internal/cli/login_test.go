package cli

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/login"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/logintest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc/metadata"
)

// loginLake is a cluster with an identity provider, and a table of which analysts see the rows of their country.
type loginLake struct {
	t           *testing.T
	node        *testnode.Node
	provider    *logintest.Provider
	admin, user *cli
	ca          []byte
	skipped     *atomic.Int64 // time that is added to the node's clock
}

func newLoginLake(t *testing.T) *loginLake {
	t.Parallel()
	return newLakeWithProvider(t, logintest.NewProvider(t))
}

func newLakeWithProvider(t *testing.T, provider *logintest.Provider) *loginLake {
	cfg := daemon.Config{HTTP: "127.0.0.1:0"}
	began := time.Now()
	skipped := new(atomic.Int64)
	cfg.Clock.Elapsed = func() time.Duration { return time.Since(began) + time.Duration(skipped.Load()) }
	cfg.Clock.Wall = func() time.Time { return began.Add(cfg.Clock.Elapsed()) }
	cluster := &testnode.Cluster{T: t}
	cfg.Dir = cluster.ConfigOf(0).Dir // addConsole needs it
	t.Cleanup(addConsole(&cfg))
	cluster.Config = cfg
	cluster.Form(1)
	n := cluster.Nodes[0]

	l := &loginLake{t: t, node: n, provider: provider, admin: atRest(t), user: atRest(t), skipped: skipped}
	l.admin.env["TARN_ADDR"] = n.Addr()
	l.admin.write("admin.pem", string(cluster.Admin))
	l.admin.env["TARN_CERT"] = filepath.Join(l.admin.dir, "admin.pem")
	l.user.env["TARN_ADDR"] = n.Addr()
	l.user.env["HOME"] = t.TempDir()
	l.ca = []byte(l.admin.run("cluster", "ca").out)
	l.user.write("ca.pem", string(l.ca))
	l.user.run("login", "--ca", "@ca.pem").fails(3, "no identity provider")
	l.admin.run("login", "provider", "set", l.provider.URL, "--attribute", "country=address.country").ok("")
	l.script(`CREATE TABLE t (country VARCHAR);
		INSERT INTO t VALUES ('DE'), ('FR'); CREATE ROLE analyst; CREATE USER local;
		GRANT SELECT ON t TO analyst; CREATE POLICY own ON t USING (country = user_attribute('country'))`)
	return l
}

func (l *loginLake) script(text string) {
	l.t.Helper()
	for statement := range strings.SplitSeq(text, ";") {
		l.admin.run("query", statement).matches()
	}
}

func (l *loginLake) logIn() {
	l.t.Helper()
	r := l.user.run("login", "--ca", "@ca.pem")
	r.ok("logged in as ana")
	r.fails(0, "WDJB-MJHT", l.provider.URL+"/confirm")
}

func (l *loginLake) query() result { return l.user.run("query", "SELECT country FROM t") }

// edit changes the saved login, instead of waiting for time to pass.
func (l *loginLake) edit(change func(*login.Login)) {
	l.t.Helper()
	file, _ := login.Find(func(name string) string { return l.user.env[name] }, l.node.Addr())
	var saved login.Login
	text, _ := os.ReadFile(file)
	if err := json.Unmarshal(text, &saved); err != nil {
		l.t.Fatal(err)
	}
	if info, _ := os.Stat(file); info.Mode() != 0o600 {
		l.t.Errorf("the saved login has the mode %v", info.Mode())
	}
	change(&saved)
	text, _ = json.Marshal(saved)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		l.t.Fatal(err)
	}
}

func (l *loginLake) makeDue() { l.edit(func(saved *login.Login) { saved.RenewAt = 0 }) }

func (l *loginLake) dial(option rpc.Option) *rpc.Client {
	return testnode.Dial(l.t, l.node.Addr(), option)
}

func TestLogoutIsCheckpointed(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	l.node.Checkpoint()
	savedTokens := func() int { return len(l.node.Engine.Checkpoints.Newest().Trust().Tokens) }
	before := savedTokens()
	l.user.run("logout").ok("")
	kit.WantEqual(t, "tokens in the checkpoint", savedTokens(), before-1)
}

func TestLogoutRevokesRefreshToken(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	var refresh string
	l.edit(func(saved *login.Login) {
		refresh = saved.RefreshToken
		saved.Expires = 0 // the refresh token outlasts the login token
	})
	l.user.run("logout").ok("")
	if _, works := l.provider.Redeem(url.Values{"refresh_token": {refresh}}); works {
		t.Error("the refresh token works after the logout")
	}

	l.logIn()
	l.provider.IsDown.Store(true)
	l.user.run("logout").fails(0, "the refresh token was not revoked", "503")
	l.user.run("login", "token").fails(13, "not logged in")
}

// TestOneLoginForTwoRegions is the setup of docs/operations/compliance.md.
func TestOneLoginForTwoRegions(t *testing.T) {
	eu := newLoginLake(t)
	us := newLakeWithProvider(t, eu.provider)
	us.user.env["HOME"] = eu.user.env["HOME"]
	us.script("INSERT INTO t VALUES ('DE')")
	eu.logIn()
	us.logIn()
	eu.query().ok("country\nDE")
	us.query().ok("country\nDE\nDE")
}

func TestLoginByDeviceCode(t *testing.T) {
	l := newLoginLake(t)
	l.user.run("login").fails(2, "needs --ca")
	l.user.run("login", "token").fails(13, "not logged in")
	l.logIn()
	l.query().ok("country\nDE")
	l.user.run("token", "list").fails(15, "needs the role admin") // the group admin is not the built-in role
	l.user.run("login", "provider", "drop").fails(15, "needs the role admin")
	l.admin.run("query", "GRANT admin TO ana").fails(2, "identity provider")
	l.admin.run("login", "provider", "show").matches("country=address.country", "1h")
	l.admin.run("audit", "list").matches("user login.*ana.*roles analyst")

	token := l.user.run("login", "token").out
	key := l.user.run("token", "key").out
	open := l.dial(rpc.WithToken(strings.TrimSpace(token), l.ca))
	l.provider.Set(logintest.Claims{"preferred_username": "renamed", "address": logintest.Claims{"country": "FR"}})
	l.makeDue()
	var commands sync.WaitGroup
	for range 4 { // they share a refresh token that works once
		commands.Go(func() {
			if r := l.query(); r.code != 0 || r.err != "" {
				t.Errorf("during a renewal: exit code %d, %s", r.code, r.err)
			}
		})
	}
	commands.Wait()
	l.query().ok("country\nFR")
	l.user.run("login", "token").ok(token)
	l.user.run("token", "key").ok(key)
	if who, err := open.WhoAmI(t.Context()); err != nil || who.Name != "ana" {
		t.Errorf("an open connection after a renewal: %v, %v", who, err)
	}

	l.provider.Set(logintest.Claims{"groups": nil})
	l.makeDue()
	l.query().fails(4, "does not exist")
	l.user.run("logout").ok("")
	l.user.run("login", "token").fails(13, "not logged in")
	if _, err := open.WhoAmI(t.Context()); err == nil {
		t.Error("the token works after the logout")
	}
}

func TestLoginWhileProviderIsDown(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	l.provider.IsDown.Store(true)
	l.makeDue()
	r := l.query()
	r.ok("country\nDE")
	r.fails(0, "not renewed", "unavailable")

	l.edit(func(saved *login.Login) { saved.Expires = 0 })
	l.query().fails(12, "identity provider is unavailable")
	l.provider.IsDown.Store(false)
	l.query().ok("country\nDE")
}

func TestLoginIsRenewedInTheBackground(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	conn := &connection{
		addr: l.node.Addr(),
		term: &terminal{stderr: t.Output(), getenv: func(name string) string { return l.user.env[name] }},
	}
	c, err := conn.dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	l.provider.Set(logintest.Claims{"groups": nil})
	l.makeDue()
	kit.Await(t, "the loss of the role", func() bool {
		tables, err := c.Tables(t.Context())
		return err == nil && len(tables) == 0
	})

	l.admin.run("token", "revoke", "ana").matches()
	l.logIn()
	kit.Until(t, func() error {
		_, err := c.WhoAmI(t.Context())
		return err
	})
}

func TestLoginExpires(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	first := strings.TrimSpace(l.user.run("login", "token").out)
	withFirst := func() result {
		return l.user.run("query", "SELECT country FROM t", "--token", first, "--ca", "@ca.pem")
	}
	l.skipped.Add(int64(40 * time.Minute))
	l.makeDue()
	l.query().ok("country\nDE")
	l.skipped.Add(int64(40 * time.Minute))
	withFirst().ok("country\nDE")

	l.skipped.Add(int64(40 * time.Minute))
	withFirst().fails(13, "expired", "tarn login")
	l.makeDue()
	l.query().ok("country\nDE")
	withFirst().fails(13, "expired")
}

func TestLoginIsRevoked(t *testing.T) {
	l := newLoginLake(t)
	l.logIn()
	l.admin.run("token", "revoke", "ana").matches()
	l.makeDue()
	l.query().fails(13, "the login was revoked")

	l.script("ALTER USER ana NOLOGIN")
	l.user.run("login").fails(13, "not permitted to log in")
	l.script("ALTER USER ana LOGIN")
	l.logIn()
	l.admin.run("login", "provider", "set", "http://192.0.2.1").fails(2, "https")
	l.admin.run("login", "provider", "set", l.provider.URL+"/other").fails(12, "unavailable")
	l.query().ok("country\nDE")
	l.admin.run("login", "provider", "drop").ok("")
	l.query().fails(13, "revoked")
}

func TestLoginRefusesIDTokens(t *testing.T) {
	l := newLoginLake(t)
	l.admin.run("token", "create", "etl", "--role", "writer").matches()
	p := l.provider
	anonymous := l.dial(rpc.WithTokenSource(nil, l.ca))
	valid := p.Sign(p.Key, nil)
	ana, err := anonymous.Login(t.Context(), transport.Login{IDToken: valid})
	if err != nil {
		t.Fatal(err)
	}

	hourAgo := time.Now().Add(-time.Hour).Unix()
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(valid, ".")[1] +
		"."
	stranger := func(name string) string {
		return p.Sign(p.Key, logintest.Claims{"sub": "2", "preferred_username": name})
	}
	for want, req := range map[string]transport.Login{
		"expected audience": {IDToken: p.Sign(p.Key, logintest.Claims{"aud": "other"})},
		"issued to the client": {
			IDToken: p.Sign(p.Key, logintest.Claims{"aud": []string{"tarn", "other"}, "azp": "other"}),
		},
		"different provider":         {IDToken: p.Sign(p.Key, logintest.Claims{"iss": "https://other.example.com"})},
		"failed to verify signature": {IDToken: p.Sign(logintest.NewSigningKey(), nil)},
		"malformed":                  {IDToken: unsigned},
		"token is expired":           {IDToken: p.Sign(p.Key, logintest.Claims{"exp": hourAgo})},
		"not within ten minutes":     {IDToken: p.Sign(p.Key, logintest.Claims{"iat": hourAgo})},
		"no subject":                 {IDToken: p.Sign(p.Key, logintest.Claims{"sub": ""})},
		"not a list":                 {IDToken: p.Sign(p.Key, logintest.Claims{"groups": 1})},
		"not a single value": {
			IDToken: p.Sign(p.Key, logintest.Claims{"address": logintest.Claims{"country": []string{"DE"}}}),
		},
		"lacks the claim":         {IDToken: stranger("")},
		"not a valid user name":   {IDToken: stranger("a b")},
		"name ana belongs":        {IDToken: stranger("ana")},
		"name local belongs":      {IDToken: stranger("local")},
		"name analyst belongs":    {IDToken: stranger("analyst")},
		"name admin belongs":      {IDToken: stranger("admin")},
		"belongs to another user": {IDToken: stranger("bob"), Renew: ana.Token},
		"ID token is refused":     {Renew: ana.Token},
	} {
		_, err := anonymous.Login(t.Context(), req)
		if !fault.IsCode(err, fault.Unauthenticated) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want a refusal with %q", err, want)
		}
	}
	_, err = anonymous.Login(t.Context(), transport.Login{IDToken: stranger("etl")})
	if err == nil || !strings.Contains(err.Error(), "name of a token") {
		t.Errorf("a login with the name of a writer's token: %v", err)
	}
	_, err = anonymous.Tables(metadata.AppendToOutgoingContext(t.Context(), transport.LoginHeader, "{}"))
	if !fault.IsCode(err, fault.Unauthenticated) {
		t.Errorf("another call with the header of a login: %v", err)
	}

	const forgeries = 200
	before := p.Requests.Load()
	forged := transport.Login{IDToken: p.Sign(logintest.NewSigningKey(), nil)}
	for range forgeries {
		_, _ = anonymous.Login(t.Context(), forged)
	}
	if got := p.Requests.Load() - before; got >= forgeries/2 {
		t.Errorf("%d forged tokens have caused %d requests to the provider", forgeries, got)
	}
}

func TestLoginToConsole(t *testing.T) {
	l := newLoginLake(t)
	jar, _ := cookiejar.New(nil)
	b := &browser{Client: &http.Client{Jar: jar}, t: t, origin: "http://" + l.node.HTTPAddr()}
	b.visit("/", nil, 401, `href="/login/provider"`)

	// begin returns the query with which the provider redirects the browser back.
	begin := func() (answer url.Values) {
		stopping := http.Client{Jar: jar, CheckRedirect: func(next *http.Request, _ []*http.Request) error {
			if filepath.Base(next.URL.Path) != "callback" {
				return nil
			}
			answer = next.URL.Query()
			return http.ErrUseLastResponse
		}}
		res, err := stopping.Get(b.origin + "/login/provider")
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		return answer
	}
	foreign := begin()
	own := begin()
	b.visit("/login/callback?"+foreign.Encode(), nil, 401, "not started in this browser")
	own.Set("code", foreign.Get("code"))
	b.visit("/login/callback?"+own.Encode(), nil, 401, "did not complete")

	b.visit("/login/provider", nil, 200, "<span>ana")
	l.provider.IsDown.Store(true)
	b.visit("/table?name=t", nil, 200, "country")
	l.admin.run("token", "revoke", "ana").matches()
	b.visit("/tables", nil, 401, "revoked")
}
