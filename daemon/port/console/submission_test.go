package console

import (
	"bytes"
	"context"
	"io"
	"mime/multipart"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestStatementsRunOnce(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	testnode.RunScript(t, admin, "CREATE TABLE t (n BIGINT)")
	b := newBrowser(t, admin)
	form := b.get("/sql").action("/sql")
	insert := func(form, value string) response {
		return b.post(form, "sql", "INSERT INTO t VALUES ("+value+")", "view", "table").has("1 row")
	}

	var clicks sync.WaitGroup
	for range 4 {
		clicks.Go(func() { insert(form, "1") })
	}
	clicks.Wait()
	reloaded := b.get(insert(form, "1").address).has("1 row")
	b.post("/repeat", "sql", "INSERT INTO t VALUES (1)", "view", "table").has("nothing was run")
	testnode.WantSQL(t, admin, "SELECT sum(n) FROM t", "1")

	insert(form, "10") // an edited form
	insert(reloaded.action("/sql"), "1")
	testnode.WantSQL(t, admin, "SELECT sum(n) FROM t", "12")
}

func TestWriteWithLargeResultRunsOnce(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	testnode.RunScript(t, admin, "CREATE TABLE t (s VARCHAR)")
	b := newBrowser(t, admin)
	form := b.get("/sql").action("/sql")
	rows := strings.Repeat(",('"+strings.Repeat("&", cellBytes)+"')", 500)[1:] // five bytes each in HTML
	script := "INSERT INTO t VALUES " + rows + "; SELECT s AS a, s AS b, s AS c, s AS d, s AS e, s AS f FROM t"

	b.post(form, "sql", script, "view", "table").has("500 rows</p>")
	b.post(form, "sql", script, "view", "table").has("was not repeated")
	testnode.WantSQL(t, admin, "SELECT count(*) FROM t", "500")
}

func TestBucketFormsWriteOnce(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	create := b.get("/buckets").action("/buckets")
	b.get(b.post(create, "name", "BAD").address).has("lowercase", `value="BAD"`)
	b.post(create, "name", "photos", "versioning", "on")
	form := b.post(create, "name", "photos", "versioning", "on").has("no objects here").action("/put")

	put := func(name, content string, isComplete bool) response {
		var body bytes.Buffer
		parts := multipart.NewWriter(&body)
		_ = parts.WriteField("csrf", b.csrf)
		_ = parts.WriteField("replace", "on")
		_, _ = io.WriteString(kit.Must(parts.CreateFormFile("file", name)), content)
		if isComplete {
			parts.Close()
		}
		return b.read(b.Post(b.origin+form, parts.FormDataContentType(), &body))
	}
	put("a", "interrupted", false).has(`class="error"`)
	put("a", "first", true).has(">a</a>")
	put("a", strings.Repeat("again", 1<<20), true).has(">a</a>")
	put("b", "another file", true).has(">b</a>")
	b.get("/download?bucket=photos&key=a").has("first")

	object := b.get("/object?bucket=photos&key=a")
	for range 2 {
		b.post(object.action("/delete"), "sequence", object.find(`name="sequence" value="(\d+)"`)).
			has(">b</a>").
			lacks(">a</a>")
	}
}

func TestSecondClickWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(session)
		click := func(ctx context.Context, w *httptest.ResponseRecorder, write func(*visit)) {
			v := &visit{session: s, w: w, r: httptest.NewRequestWithContext(ctx, "POST", "/sql?form=1", nil)}
			v.once("INSERT", func() { write(v) })
		}
		first, abort := context.WithCancel(t.Context())
		committed := make(chan struct{})
		go click(first, httptest.NewRecorder(), func(v *visit) {
			<-committed
			if v.r.Context().Err() == nil {
				v.redirect("/done")
			}
		})
		synctest.Wait()

		abort()
		second := httptest.NewRecorder()
		go click(t.Context(), second, func(*visit) { t.Error("the write was repeated") })
		synctest.Wait()
		close(committed)
		synctest.Wait()
		if got := second.Header().Get("Location"); got != "/done" {
			t.Errorf("the second click leads to %q:\n%s", got, second.Body)
		}
	})
}

func TestForgottenFormIsRefused(t *testing.T) {
	var all submissions
	for form := range int64(maxSubmissions + 1) {
		if _, isNew, err := all.begin(form+1, ""); !isNew {
			t.Fatalf("form %d is not new: %v", form+1, err)
		}
	}
	if _, _, err := all.begin(1, ""); !fault.IsCode(err, fault.Conflict) || len(all.latest) != maxSubmissions {
		t.Errorf("got %v, with %d submissions", err, len(all.latest))
	}
}
