package cli

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// browser is logged in to the console of a node of its own.
type browser struct {
	*http.Client
	t            *testing.T
	origin, csrf string
	node         *testnode.Node
}

// newBrowser starts a node, and logs in with the link of tarn console. The browser trusts cfg.HTTPCert.
func newBrowser(t *testing.T, cfg daemon.Config) *browser {
	cfg.Dir = t.TempDir() // addConsole needs it
	cfg.HTTP = "127.0.0.1:0"
	t.Cleanup(addConsole(&cfg))
	n := testnode.Start(t, cfg)

	jar, _ := cookiejar.New(nil)
	b := &browser{Client: &http.Client{Jar: jar}, t: t, node: n, origin: "http://" + n.HTTPAddr()}
	if cfg.HTTPCert != nil {
		roots := x509.NewCertPool()
		roots.AddCert(kit.Must(cfg.HTTPCert.Current()).Leaf)
		b.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
		b.origin = "https://" + n.HTTPAddr()
	}

	c := &cli{t: t, dir: t.TempDir(), env: map[string]string{"TARN_ADDR": n.Addr()}}
	link, found := strings.CutPrefix(strings.TrimSpace(c.run("console").out), b.origin)
	if !found {
		t.Fatalf("the link %s is not at %s", link, b.origin)
	}
	if res, err := b.Head(b.origin + link); err != nil || res.Body.Close() != nil {
		t.Fatal(err)
	}
	b.visit(link, nil, 200, "Log in") // like HEAD, a link preview leaves the link valid
	b.visit("/tables", nil, 401, "tarn console")
	token := regexp.MustCompile(`name="csrf" value="(\w+)"`).
		FindStringSubmatch(b.visit(link, url.Values{}, 200, "tarn status"))
	if token == nil {
		t.FailNow()
	}
	b.csrf = token[1]
	b.visit(link, url.Values{}, 401, "already used")
	return b
}

// visit gets a page, or posts a form, and expects a status and a text.
func (b *browser) visit(path string, form url.Values, status int, want string) string {
	b.t.Helper()
	send := b.Get
	if form != nil {
		send = func(to string) (*http.Response, error) { return b.PostForm(to, form) }
	}
	res, err := send(b.origin + path)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	page := string(body)
	if res.StatusCode != status || !strings.Contains(page, want) || strings.Contains(page, "<script>") ||
		res.Header.Get("Content-Security-Policy") == "" {
		b.t.Errorf("%s %v: status %d, want %d and %q in:\n%s", path, form, res.StatusCode, status, want, page)
	}
	return page
}

func (b *browser) run(view, text, want string) {
	b.t.Helper()
	b.visit("/sql", url.Values{"csrf": {b.csrf}, "view": {view}, "sql": {text}}, 200, want)
}

func TestConsoleRunsTheSelection(t *testing.T) {
	t.Parallel()
	b := newBrowser(t, daemon.Config{})
	b.run("table", "CREATE TABLE t (s TEXT, n BIGINT); INSERT INTO t VALUES ('a', 42)", "1 row")

	const selection = "SELECT s, n FROM t"
	const script = selection + "; DELETE FROM t;"
	for _, c := range []struct{ view, selection, want string }{
		{"table", selection, ">42</td>"},
		{"table", selection, `data-range="0,18">` + "\n" + script + "</textarea>"},
		{"table", selection, `name="sql" value="` + selection + `"`}, // the form that refreshes the result
		{"chart", selection, "tarn query --chart"},
		{"plan", selection, "EXPLAIN " + selection},
		{"csv", selection, "a,42"},
		{"table", " ", "not 0"},
		{"table", "", "1 row deleted"}, // so no earlier case has deleted it
	} {
		form := url.Values{"csrf": {b.csrf}, "view": {c.view}, "sql": {script}, "range": {"0,18"}}
		form.Set("selection", c.selection)
		b.visit("/sql", form, 200, c.want)
	}
}

func TestConsoleRunsScripts(t *testing.T) {
	t.Parallel()
	b := newBrowser(t, daemon.Config{})
	b.run("table", "CREATE TABLE t (n BIGINT); BEGIN; INSERT INTO t VALUES (100); COMMIT; SELECT sum(n) FROM t",
		">100</td>")
	b.run("table", "BEGIN; INSERT INTO t VALUES (20)", "rolled back")
	b.run("table", "INSERT INTO t VALUES (3); SELECT nothing FROM t; INSERT INTO t VALUES (4000)", `class="error"`)
	b.run("chart", "SELECT n FROM t; DELETE FROM t", "nothing was run")
	b.run("table", strings.Repeat("DELETE FROM t;", 101), "1 to 100 statements")
	b.run("table", "SELECT sum(n) FROM t", ">103</td>")
}

// TestLiveChartGuide follows the section "From a topic to a live chart" of the guide to materialized views.
func TestLiveChartGuide(t *testing.T) {
	t.Parallel()
	guide := kit.Must(os.ReadFile("../../../../docs/guides/materialized-views.md"))
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllSubmatch(guide, -1)
	setup := string(blocks[0][1])
	query := string(blocks[1][1])
	event := regexp.MustCompile(`echo '(.*)' \| kcat`).FindSubmatch(guide)[1]

	b := newBrowser(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	b.run("table", setup, "additive")
	for _, visits := range []string{"123", "246"} {
		produce := exec.Command("go", "run", "../../../../docs/demo/produce", b.node.KafkaAddr(), "visits")
		produce.Stdin = strings.NewReader(strings.Repeat(string(event)+"\n", 123))
		if out, err := produce.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		b.run("chart", query, ">"+visits+"<")
	}
	b.run("chart", query, "Refresh every 5 s")
	b.run("plan", query, "materialized view visits_by_minute")
	b.visit("/activity", nil, 200, "materialized view visits_by_minute")
}

func TestConsoleOverTLS(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "http.pem")
	kit.WriteCertificate(t, 1, file, file+".key")
	cert := kit.Must(certfile.Load("--http-cert", file, file+".key", slog.Default()))

	b := newBrowser(t, daemon.Config{HTTPCert: cert})
	b.visit("/cluster", nil, 200, "data-node")
	res, err := b.Get(strings.Replace(b.origin, "https", "http", 1))
	if err == nil && res.StatusCode != http.StatusBadRequest {
		t.Errorf("a request without TLS got the status %d", res.StatusCode)
	}
}

func TestConsole(t *testing.T) {
	t.Parallel()
	b := newBrowser(t, daemon.Config{})
	visit := b.visit
	run := b.run
	create := `CREATE TABLE t ("<script>" VARCHAR, n BIGINT)`
	visit("/sql", url.Values{"view": {"table"}, "sql": {create}}, 403, "reload")
	run("table", create, "done")
	run("table", `INSERT INTO t VALUES ('<script>', 7)`, "1 row")
	run("chart", "SELECT * FROM t", "<dt>&lt;script&gt;</dt>")
	run("chart", "DELETE FROM t", "nothing was run")
	run("plan", "SELECT n FROM t", "segments")
	run("csv", "SELECT n FROM t", "n\n7\n")
	visit("/complete", url.Values{"csrf": {b.csrf}, "before": {"SEL"}}, 200, "SELECT")
	visit("/table?name=t", nil, 200, "&lt;script&gt;")
	visit("/table?name=t", nil, 200, "all rows") // a table without a storage policy also has tiers
	visit("/tables", nil, 200, "/table?name=t")
	visit("/cluster", nil, 200, "data-node")
	visit("/activity", nil, 200, "table create")
	run("table", "CREATE TABLE _tarn_sync (n BIGINT)", "done")
	c := &cli{t: t, dir: t.TempDir(), env: map[string]string{"TARN_ADDR": b.node.Addr()}}
	c.run("position", "move", "_tarn_sync", "log", "--to", `{"error":"<script>"}`).matches()
	visit("/streams", nil, 200, ">&lt;script&gt;</td>")
	b.upload("id,city\n1,Oslo\n2,Bergen\n", "BIGINT")
	loading := url.Values{
		"csrf": {b.csrf}, "upload": {"1"}, "file": {"cities.csv"}, "table": {"cities"}, "type:city": {"BIGINT"},
	}
	visit("/load-command", loading, 200, "tarn ingest cities cities.csv --create --types city=BIGINT<")
	if page := visit("/load", loading, 400, "Oslo"); !strings.Contains(page, `name="type:city" value="BIGINT"`) {
		t.Errorf("a failed load forgets the types:\n%s", page)
	}
	loading.Del("type:city")
	loading.Set("table", "towns")
	visit("/load", loading, 200, "towns</a>: 2.")
	visit("/logout", url.Values{"csrf": {b.csrf}}, 401, "not logged in")
}

// upload drops the file cities.csv, and expects a text on the page of its inferred types.
func (b *browser) upload(content, want string) {
	t := b.t
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("csrf", b.csrf)
	file, _ := form.CreateFormFile("file", "cities.csv")
	_, _ = io.WriteString(file, content)
	form.Close()

	res, err := b.Post(b.origin+"/upload", form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if page, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK || !bytes.Contains(page, []byte(want)) {
		t.Errorf("upload: status %d, want %q in:\n%s", res.StatusCode, want, page)
	}
}
