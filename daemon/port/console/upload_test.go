package console

import (
	"bytes"
	"io"
	"mime/multipart"
	"os"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestMain(m *testing.M) {
	RunIfLoader()
	os.Exit(m.Run())
}

// upload drops a file, and returns the page with its form.
func (b *browser) upload(name, content string) response {
	var body bytes.Buffer
	parts := multipart.NewWriter(&body)
	_ = parts.WriteField("csrf", b.csrf)
	_, _ = io.WriteString(kit.Must(parts.CreateFormFile("file", name)), content)
	parts.Close()
	return b.read(b.Post(b.origin+"/upload", parts.FormDataContentType(), &body))
}

// sendLoadForm posts the form of an upload's page to a path.
func (b *browser) sendLoadForm(page response, path, table string, fields ...string) response {
	upload := page.find(`name="upload" value="(\d+)"`)
	file := page.find(`name="file" value="(.*?)"`)
	return b.post(path, append(fields, "upload", upload, "file", file, "table", table)...)
}

func (b *browser) load(page response, table string) response {
	return b.sendLoadForm(page, page.action("/load"), table)
}

func TestFormLoadsItsOwnFile(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	first := b.upload("export.csv", "id\n1\n2\n")
	second := b.upload("export.csv", "id\n7\n8\n9\n")
	b.load(first, "x")
	b.load(second, "y")
	testnode.WantSQL(t, admin, "SELECT sum(id) FROM y", "24")

	b.load(b.get(first.address), "x").has("export.csv was already loaded") // Back, and Load
	testnode.WantSQL(t, admin, "SELECT sum(id) FROM x", "3")

	oldest := b.upload("export.csv", "id\n4\n")
	for range maxUploads {
		b.upload("export.csv", "id\n5\n")
	}
	b.load(oldest, "x").has("upload the file again")
	testnode.WantSQL(t, admin, "SELECT sum(id) FROM x", "3")
}

func TestFormSaysWhetherItCreatesOrAppends(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	testnode.RunScript(t, admin, `CREATE TABLE retail (id BIGINT); CREATE TABLE " odd " (id BIGINT)`)
	b := newBrowser(t, admin)
	page := b.upload("Retail.csv", "id\n1\n").has("Appends the rows to the existing table <code>retail</code>")
	for name, want := range map[string]string{
		" RETAIL ": "existing table <code>retail</code>",
		" odd ":    "existing table <code> odd </code>",
		" new ":    "Creates the table <code>new</code>",
		" ":        "no table name",
	} {
		b.sendLoadForm(page, "/load-command", name).has(want)
	}

	b.load(page, " Retail ")
	testnode.WantSQL(t, admin, "SELECT id FROM RETAIL", "1")
}

func TestLoadShowsItsWarnings(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	b.load(b.upload("x.csv", "a,b\n1,2\n,\n"), "x").has("<li>x.csv: skipped 1 row of only empty fields")
}

func TestRepeatedUploadAsks(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	b.load(b.upload("x.csv", "id\n1\n2\n"), "x").has("Rows added to", ": 2.")
	asked := b.load(b.upload("x (1).csv", "id\n1\n2\n"), "x").has("an earlier upload with the same content")
	testnode.WantSQL(t, admin, "SELECT count(*) FROM x", "2")
	b.sendLoadForm(asked, asked.action("/load"), "x", "again", "").has(": 2.")
	testnode.WantSQL(t, admin, "SELECT count(*) FROM x", "4")

	b.get("/table?name=x").has("upload:x.csv", "REVERT%20LOAD%201%20ON%20x", "TO%20VERSION%20AS%20OF%202")
}

func TestFormHasTheOptionsThatErrorsAdvise(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	b.load(b.upload("1.csv", "id,name\n1,a\n"), "x")
	refused := b.load(b.upload("2.csv", "id,name\nC2,b\n"), "x").has("is not of type BIGINT")
	b.sendLoadForm(refused, refused.action("/load"), "x", "option:evolve", "true").has("--evolve=true")

	unreadable := b.upload("3.csv", "id,name\n3,caf\xe9\n").has("--encoding")
	b.sendLoadForm(unreadable, unreadable.action("/load"), "x", "option:encoding", "windows-1252")
	testnode.WantSQL(t, admin, "SELECT name FROM x ORDER BY name", "a;b;café")
}
