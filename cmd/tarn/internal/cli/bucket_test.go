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

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
)

// put uploads an HTML file to a folder. fields are further names and values. cut ends the form within the file.
func (b *browser) put(folder, name, content string, cut bool, fields ...string) int {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("csrf", b.csrf)
	for i := 0; i < len(fields); i += 2 {
		_ = form.WriteField(fields[i], fields[i+1])
	}
	file, _ := form.CreatePart(textproto.MIMEHeader{
		"Content-Disposition": {multipart.FileContentDisposition("file", name)},
		"Content-Type":        {"text/html"},
	})
	_, _ = io.WriteString(file, content)
	if !cut {
		form.Close()
	}
	res := kit.Must(b.Post(
		b.origin+"/put?bucket=photos&key="+url.QueryEscape(folder), form.FormDataContentType(), &body,
	))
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
	res := kit.Must(b.Get(b.origin + "/download" + object))
	defer res.Body.Close()
	h := res.Header
	if string(kit.Must(io.ReadAll(res.Body))) != content || h.Get("Content-Type") != "application/octet-stream" ||
		h.Get("X-Content-Type-Options") != "nosniff" ||
		!strings.HasPrefix(h.Get("Content-Disposition"), "attachment") ||
		!strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("the download has other bytes, or may run: %v", h)
	}

	sequence := regexp.MustCompile(`name="sequence" value="(\d+)"`).
		FindStringSubmatch(b.visit("/object"+object, nil, 200, "text/html"))[1]
	b.visit("/delete"+object, url.Values{"csrf": {b.csrf}, "sequence": {"1"}}, 400, "was overwritten")
	b.visit("/delete"+object, url.Values{"csrf": {b.csrf}, "sequence": {sequence}}, 200, "no objects here")
	b.visit("/download"+object, nil, http.StatusBadRequest, "no such key")

	for i := range 51 {
		b.put("", string(rune('À'+i))+" & #", "x", false)
	}
	next := regexp.MustCompile(`href="([^"]+)" rel="next"`).
		FindStringSubmatch(b.visit("/bucket?bucket=photos", nil, 200, "Next"))[1]
	if page := b.visit(html.UnescapeString(next), nil, 200, "First"); strings.Count(page, `href="/object`) != 1 {
		t.Errorf("the second page is\n%s", page)
	}
}
