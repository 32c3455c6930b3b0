package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func probePostgres(t *testing.T, u twinUser) func(prober) reply {
	c := connectTo(t, u.postgresURL())
	return func(p prober) reply {
		r := reply{request: p.script()}
		results, err := c.PgConn().Exec(t.Context(), r.request).ReadAll()
		for _, result := range results {
			r.text += fmt.Sprintf("%v %q %s\n", result.FieldDescriptions, result.Rows, result.CommandTag)
			r.hasData = r.hasData || len(result.Rows) > 0
		}
		r.text += string(jsonOf(err)) // with detail, hint and position
		if c.PgConn().TxStatus() != 'I' {
			textAnswer(t, c, "ROLLBACK")
		}
		return r
	}
}

// httpReply returns the status, the headers and the body of a response.
func httpReply(t *testing.T, request string, res *http.Response, err error) reply {
	if err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return reply{
		request: request,
		text:    fmt.Sprintln(res.Status, res.Header, err) + string(body),
		raw:     body,
		hasData: res.StatusCode < 300,
	}
}

// logInToConsole returns a browser with a session, the console's origin, and the session's CSRF token.
func (u twinUser) logInToConsole(t *testing.T) (browser *http.Client, origin, csrf string) {
	c, err := u.client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	link, err := rpc.Call(t.Context(), c, wire.ActionConsoleLink, wire.None{})
	if err != nil {
		t.Fatal(err)
	}
	jar, _ := cookiejar.New(nil) // never fails
	browser = &http.Client{Jar: jar}
	page, err := bodyOf(browser.PostForm(link.URL, nil))
	token := regexp.MustCompile(`name="csrf" value="(\w+)"`).FindStringSubmatch(page)
	if token == nil {
		t.Fatalf("logging in: %v: %s", err, page)
	}
	origin, _, _ = strings.Cut(link.URL, "/login")
	return browser, origin, token[1]
}

func probeConsole(t *testing.T, u twinUser) func(prober) reply {
	browser, origin, csrf := u.logInToConsole(t)
	return func(p prober) reply {
		table := p.table()
		path := p.text("/", "/plots", "/cluster", "/tables?order="+p.text("Name", "Rows", "Size", "Partitions"),
			"/tables?filter="+p.text("s", "pay"),
			"/table?name="+table, "/table?name="+table, "/access", "/access?user=ana&table="+table, "/sql", "/activity",
			"/queries", "/backups", "/schema", "/columns?table="+table)
		var form url.Values
		switch p.IntN(10) {
		case 0:
			path = "/complete"
			form = url.Values{"before": {
				p.text("FROM ", "FROM pay", "FROM s", "FROM shop.", "FROM "+table+" WHERE ", "FROM "+table+" WHERE c"),
			}}
		case 1: // only of rows, because a chart of the catalog has times as coordinates
			path = "/sql"
			form = url.Values{"sql": {p.scan(table)}, "view": {"chart"}}
		case 2, 3, 4, 5:
			path = "/sql"
			form = url.Values{"sql": {p.script()}, "view": {p.text("table", "table", "table", "table", "plan", "csv")}}
		}

		res, err := func() (*http.Response, error) {
			if form == nil {
				return browser.Get(origin + path)
			}
			form.Set("csrf", csrf)
			return browser.PostForm(origin+path, form)
		}()
		if err != nil { // a download that fails breaks the connection
			return failed(fmt.Sprint(path, form), err)
		}
		res.Header.Del("Content-Length") // it depends on the printed durations
		r := httpReply(t, fmt.Sprint(path, form), res, nil)
		r.hasData = r.hasData && strings.Contains(r.text, "<td")
		return r
	}
}
