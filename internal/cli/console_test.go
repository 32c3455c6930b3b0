package cli

import (
	"bytes"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
)

func TestConsole(t *testing.T) {
	t.Parallel()
	cfg := daemon.Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	t.Cleanup(addConsole(&cfg))
	n, err := daemon.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })

	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	origin := "http://" + n.HTTPAddr()
	visit := func(path string, form url.Values, status int, want string) string {
		t.Helper()
		send := browser.Get
		if form != nil {
			send = func(to string) (*http.Response, error) { return browser.PostForm(to, form) }
		}
		res, err := send(origin + path)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		page := string(body)
		if res.StatusCode != status || !strings.Contains(page, want) || strings.Contains(page, "<script>") || res.Header.Get("Content-Security-Policy") == "" {
			t.Errorf("%s %v: status %d, want %d and %q in:\n%s", path, form, res.StatusCode, status, want, page)
		}
		return page
	}

	visit("/tables", nil, 401, "tarn console")
	c := &cli{t: t, dir: t.TempDir(), env: map[string]string{"TARN_ADDR": n.Addr()}}
	link := strings.TrimPrefix(strings.TrimSpace(c.run("console").out), origin)
	token := regexp.MustCompile(`name="csrf" value="(\w+)"`).FindStringSubmatch(visit(link, nil, 200, "tarn status"))
	if token == nil {
		t.FailNow()
	}
	visit(link, nil, 401, "already used")
	run := func(view, text, want string) {
		t.Helper()
		visit("/sql", url.Values{"csrf": {token[1]}, "view": {view}, "sql": {text}}, 200, want)
	}

	create := `CREATE TABLE t ("<script>" VARCHAR, n BIGINT)`
	visit("/sql", url.Values{"view": {"table"}, "sql": {create}}, 403, "reload")
	run("table", create, "done")
	run("table", `INSERT INTO t VALUES ('<script>', 7)`, "1 row")
	run("chart", "SELECT * FROM t", "<dt>&lt;script&gt;</dt>")
	run("chart", "DELETE FROM t", "nothing was run")
	run("plan", "SELECT n FROM t", "segments")
	run("csv", "SELECT n FROM t", "n\n7\n")
	visit("/complete", url.Values{"csrf": {token[1]}, "before": {"SEL"}}, 200, "SELECT")
	visit("/table?name=t", nil, 200, "&lt;script&gt;")
	visit("/tables", nil, 200, "/table?name=t")
	visit("/cluster", nil, 200, "data-node")
	visit("/activity", nil, 200, "table create")
	upload(t, browser, origin, token[1], "id,city\n1,Oslo\n2,Bergen\n", "BIGINT")
	loading := url.Values{"csrf": {token[1]}, "file": {"cities.csv"}, "table": {"cities"}, "type:city": {"BIGINT"}}
	visit("/load", loading, 400, "Oslo")
	loading.Del("type:city")
	loading.Set("table", "towns")
	visit("/load", loading, 200, "Bergen")
	visit("/logout", url.Values{"csrf": {token[1]}}, 401, "not logged in")
}

// upload drops the file cities.csv, and expects a text on the page of its inferred types.
func upload(t *testing.T, browser *http.Client, origin, token, content, want string) {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("csrf", token)
	file, _ := form.CreateFormFile("file", "cities.csv")
	_, _ = io.WriteString(file, content)
	form.Close()

	res, err := browser.Post(origin+"/upload", form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if page, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK || !bytes.Contains(page, []byte(want)) {
		t.Errorf("upload: status %d, want %q in:\n%s", res.StatusCode, want, page)
	}
}
