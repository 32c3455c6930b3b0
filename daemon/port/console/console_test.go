package console

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestPlainHTTPOnlyOnLoopback(t *testing.T) {
	for _, c := range []struct {
		from   string
		tls    *tls.ConnectionState
		status int
		want   string
	}{
		{"192.0.2.1:1", nil, http.StatusForbidden, "--http-cert"},
		{"[2001:db8::1]:1", nil, http.StatusForbidden, "--http-cert"},
		{"192.0.2.1:1", new(tls.ConnectionState), http.StatusUnauthorized, "tarn console"},
		{"[::1]:1", nil, http.StatusUnauthorized, "tarn console"},
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.RemoteAddr = c.from
		r.TLS = c.tls
		r.Header.Set("X-Forwarded-For", "127.0.0.1")
		w := httptest.NewRecorder()
		New(Config{}).ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("from %s, TLS %v: status %d:\n%s", c.from, c.tls != nil, w.Code, w.Body)
		}
	}
}

func TestExpiryRemovesUploads(t *testing.T) {
	n := testnode.Start(t, daemon.Config{})
	c := New(Config{UploadDir: t.TempDir(), Redeem: func(string) (Login, error) {
		node, err := n.Connect()
		return Login{Serve: func(conn net.Conn) {
			go func() { _, _ = io.Copy(conn, node) }()
			go func() { _, _ = io.Copy(node, conn); node.Close() }()
		}}, err
	}})
	defer c.Close()

	login := httptest.NewRecorder()
	c.login(login, httptest.NewRequest("POST", "https://localhost/login", nil))
	if cookies := login.Result().Cookies(); len(cookies) != 1 || !cookies[0].Secure || !cookies[0].HttpOnly {
		t.Fatalf("cookies %v:\n%s", cookies, login.Body)
	}
	s := c.sessions[0]
	if err := os.Mkdir(s.uploads, 0o700); err != nil {
		t.Fatal(err)
	}

	s.expiry.Reset(0) // no request follows
	kit.Await(t, "the removal of the uploads", func() bool {
		_, err := os.Stat(s.uploads)
		return errors.Is(err, fs.ErrNotExist)
	})
}

func TestPaginate(t *testing.T) {
	for query, want := range map[string]string{
		"":             "[1 2] | ?p=2#p",
		"p=2&filter=x": "[3 4] ?filter=x&p=1#p| ?filter=x&p=3#p",
		"p=99":         "[5] ?p=2#p| ",
		"p=-1":         "[1 2] | ?p=2#p",
	} {
		page := paginate(&visit{r: httptest.NewRequest("GET", "/?"+query, nil)}, "p", 2, []int{1, 2, 3, 4, 5})
		if got := fmt.Sprintf("%v %s| %s", page.Rows, page.Previous, page.Next); got != want {
			t.Errorf("%q: got %q, want %q", query, got, want)
		}
	}
}

func TestWithCommands(t *testing.T) {
	got := withCommands("check <b>; then: tarn table drop <i>; or wait")
	want := `check &lt;b&gt;; then: <code class="command">tarn table drop &lt;i&gt;</code>; or wait`
	if string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestShellWord(t *testing.T) {
	for _, text := range []string{"", "plain", "two words", "day > '2025'", `'$HOME' "x"`, "it's `id` \\", "a\nb"} {
		out, err := exec.Command("sh", "-c", "printf %s "+fault.ShellWord(text)).Output()
		if err != nil || string(out) != text {
			t.Errorf("%s is %q to a shell, not %q: %v", fault.ShellWord(text), out, text, err)
		}
	}
}

func TestZonesSumUpTheirTiers(t *testing.T) {
	zones := byZone(nodesOf(
		[]wire.Node{
			{Name: "n10", Zone: "a", State: "up"},
			{Name: "n1", Zone: "b", State: "up"},
			{Name: "n9", Zone: "a", State: "up"},
		},
		[]wire.Disk{
			{Node: "n9", Tier: "cold", Used: 1, Bytes: 10}, {Node: "n10", Tier: "cold", Used: 2, Bytes: 10},
			{Node: "n10", Tier: "hot", Used: 3, Bytes: 5}, {Node: "n10", Tier: "hot", Bytes: 5, State: "lost"},
		},
		[]wire.Problem{{Code: "node_silent", Node: "n10"}},
	))
	a := zones[0]
	got := fmt.Sprintln(len(zones), a.Nodes[0].Name, a.Nodes[0].State, a.Nodes[1].State, a.Tiers)
	if want := "2 n9 up unreachable [{hot 1 3 5} {cold 2 3 20}]\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}

func TestTotalsCountEachNodeOnce(t *testing.T) {
	const minute = 60_000_000
	got := totalsOf(map[string]series{
		"a": {0: 1, minute: 2, 2 * minute: 3},
		"b": {0: 10}, // then stops
	})
	if want := (series{0: 11, minute: 12, 2 * minute: 3}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBusyLoaderRefusesUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{})
		c.loading <- struct{}{}
		_, err := c.withLoader(&visit{r: httptest.NewRequest("POST", "/load", nil)}, loadRequest{})
		if !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("got %v, want the code Unavailable", err)
		}
	})
}

func TestProposedTableNeedsNoQuotes(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	for file, want := range map[string]string{
		"penguins-raw.csv":    "penguins_raw",
		"Sales (2026).csv.gz": "Sales_2026",
		"2026-01.parquet":     "upload_2026_01",
		"order.json":          "upload_order",
		"table.csv":           "upload_table",
		"数据.csv":              "upload",
	} {
		if got := proposeTable(file); got != want {
			t.Errorf("%s: got %s, want %s", file, got, want)
		}
		testnode.RunScript(t, admin, fmt.Sprintf("CREATE TABLE %s (n BIGINT); SELECT n FROM %[1]s", want))
	}
}

func TestSingleNodeHasNoEmptyLabel(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	for _, path := range []string{"/", "/cluster"} {
		b.get(path).has("<dt>Redundancy</dt>").lacks("<dd></dd>", `<dd class="next"></dd>`)
	}
}

func TestActivityShowsFinishedQueries(t *testing.T) {
	t.Parallel()
	n, admin := startNode(t)
	bob := n.DialAs("bob", "reader")
	b := newBrowser(t, admin)
	b.get("/activity").has(`data-source="/finished"`)
	b.get("/finished").has("has no queries")

	testnode.WantSQL(t, admin, "SELECT 1 AS of_admin", "1")
	testnode.WantSQL(t, bob, "SELECT 1 AS of_bob", "1")
	testnode.WantRefusal(t, bob, "SELECT * FROM missing", "missing")
	b.get("/plots")
	b.post(b.get("/sql").action("/sql"), "sql", "SELECT 1 AS of_editor", "view", "table")
	b.get("/finished").
		has("of_admin", "of_editor", "of_bob", "<td>bob</td>", `class="pill down"`).
		lacks("<code>SELECT query", "metrics", "NULL")
	newBrowser(t, bob).get("/finished").has("of_bob", "FROM missing").lacks("of_admin")
}
