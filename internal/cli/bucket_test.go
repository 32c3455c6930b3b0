package cli

import (
	"bytes"
	"html"
	"io"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon"
)

func checked[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func putObject(t *testing.T, c *client.Client, key, content string) {
	t.Helper()
	if r := checked(c.PutObject(t.Context(), "photos", wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key}}, strings.NewReader(content), nil)); r.Refusal != "" {
		t.Fatalf("%q: %s", key, r.Refusal)
	}
}

func TestBucketCommands(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("bucket", "create", "photos", "--tag", "team=a,b").ok("bucket photos is created; its table is photos.objects")
	c.run("bucket", "create", "invoices", "--object-lock", "compliance:10y").matches("created")
	c.run("bucket", "list").matches(`^invoices,0,0,Enabled,COMPLIANCE for 10 years,`, `^photos,0,0,,,`)

	c.write("rules.json", `[{"prefix": "tmp/", "expire_days": 7}]`)
	c.write("s3.json", `{"Rules": []}`)
	c.write("typo.json", `[{"prefx": "tmp/", "expire_days": 7}]`)
	c.run("bucket", "alter", "photos", "--lifecycle", "@rules.json", "--versioning", "enabled").ok("bucket photos is altered")
	c.run("bucket", "show", "photos").matches(`versioning +Enabled`, `object lock +off`, `tag +team=a,b`, `lifecycle rule +\{"prefix":"tmp/","expire_days":7\}`)
	c.run("bucket", "alter", "photos", "--lifecycle", "none", "--tag", "none").matches("altered")
	c.run("bucket", "show", "photos", "--output", "json").matches(`"options": \{\s+"versioning": "Enabled"\s+\}`)

	for line, want := range map[string]string{
		"create Photos": "lowercase", "create photos": "exists", "show missing": "tarn bucket list", "alter photos": "no option",
		"alter photos --versioning off": "enabled or suspended", "alter photos --object-lock 30d": "governance:30d", "alter photos --object-lock governance:0d": "days or years",
		"alter photos --tag team": "KEY=VALUE", "alter photos --lifecycle @s3.json": "JSON array", "alter photos --lifecycle @typo.json": "prefx",
		"alter invoices --versioning suspended": "object lock needs versioning",
	} {
		if r := c.run(strings.Fields("bucket " + line)...); r.code == 0 || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit code %d, %s; want %q", r.line, r.code, r.err, want)
		}
	}

	n := checked(client.Dial(t.Context(), c.env["TARN_ADDR"]))
	defer n.Close()
	putObject(t, n, "a", "meow")
	c.run("scan", "photos.objects", "--output", "ndjson").matches(`"key":"a".*"content":"6d656f77"`)
	if r := c.run("bucket", "drop", "photos"); r.code == 0 || !strings.Contains(r.err, "not empty") {
		t.Errorf("%s: exit code %d, %s", r.line, r.code, r.err)
	}
	c.run("bucket", "drop", "invoices").ok("bucket invoices is dropped")
}

// put uploads an HTML file to a folder. fields are further names and values. cut ends the form within the file.
func (b *browser) put(folder, name, content string, cut bool, fields ...string) int {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("csrf", b.csrf)
	for i := 0; i < len(fields); i += 2 {
		_ = form.WriteField(fields[i], fields[i+1])
	}
	file, _ := form.CreatePart(textproto.MIMEHeader{"Content-Disposition": {multipart.FileContentDisposition("file", name)}, "Content-Type": {"text/html"}})
	_, _ = io.WriteString(file, content)
	if !cut {
		form.Close()
	}
	res := checked(b.Post(b.origin+"/put?bucket=photos&key="+url.QueryEscape(folder), form.FormDataContentType(), &body))
	res.Body.Close()
	return res.StatusCode
}

func TestConsoleBuckets(t *testing.T) {
	t.Parallel()
	b := newBrowser(t, daemon.Config{})
	b.visit("/buckets", url.Values{"name": {"photos"}}, 403, "reload")
	b.visit("/buckets", url.Values{"csrf": {b.csrf}, "name": {"<script>"}}, 400, "lowercase")
	b.visit("/buckets", url.Values{"csrf": {b.csrf}, "name": {"photos"}}, 200, "no objects here")
	b.visit("/buckets", nil, 200, `href="/bucket?bucket=photos"`)

	content := "<script>alert(1)</script>" + strings.Repeat("x", 3<<20)
	stranger := *b
	stranger.csrf = "wrong"
	for i, status := range [][2]int{
		{b.put("a/", "<script>.html", "first", false, "folder", "/b/"), 200},
		{b.put("a/b/", "<script>.html", "second", false), 400},
		{b.put("a/b/", "<script>.html", content, false, "folder", "", "replace", "on"), 200},
		{b.put("", "cut", content, true), 400},
		{stranger.put("", "forged", "x", false), 403},
	} {
		if status[0] != status[1] {
			t.Errorf("upload %d has the status %d; want %d", i, status[0], status[1])
		}
	}
	b.run("table", "SELECT count(*) + 1000 FROM photos.objects", ">1001<")
	b.visit("/bucket?bucket=photos", nil, 200, ">a/</a>")
	b.visit("/bucket?bucket=photos&key=a/b/", nil, 200, "&lt;script&gt;.html</a>")
	b.visit("/table?name=photos.objects", nil, 200, "text/html")

	object := "?bucket=photos&key=" + url.QueryEscape("a/b/<script>.html")
	res := checked(b.Get(b.origin + "/download" + object))
	defer res.Body.Close()
	h := res.Header
	if string(checked(io.ReadAll(res.Body))) != content || h.Get("Content-Type") != "application/octet-stream" || h.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.HasPrefix(h.Get("Content-Disposition"), "attachment") || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("the download has other bytes, or may run: %v", h)
	}

	sequence := regexp.MustCompile(`name="sequence" value="(\d+)"`).FindStringSubmatch(b.visit("/object"+object, nil, 200, "text/html"))[1]
	b.visit("/delete"+object, url.Values{"csrf": {b.csrf}, "sequence": {"1"}}, 400, "was overwritten")
	b.visit("/delete"+object, url.Values{"csrf": {b.csrf}, "sequence": {sequence}}, 200, "no objects here")
	b.visit("/download"+object, nil, http.StatusBadRequest, "no such key")

	for i := range 51 {
		b.put("", string(rune('À'+i))+" & #", "x", false)
	}
	next := regexp.MustCompile(`href="([^"]+)" rel="next"`).FindStringSubmatch(b.visit("/bucket?bucket=photos", nil, 200, "Next"))[1]
	if page := b.visit(html.UnescapeString(next), nil, 200, "First"); strings.Count(page, `href="/object`) != 1 {
		t.Errorf("the second page is\n%s", page)
	}
}
