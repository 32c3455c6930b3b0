package console

import (
	"bytes"
	"context"
	"fmt"
	"html/template"
	"mime/multipart"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// visit is one request. Its session is nil before the login.
type visit struct {
	*session
	w     http.ResponseWriter
	r     *http.Request
	parts *multipart.Reader // of an upload
	calls sync.WaitGroup    // see fetch
}

// section is a part of a page that can fail without failing the page.
type section[T any] struct {
	Data T
	Err  error
}

// sectionTime limits the calls for a page. It exceeds the time that a node waits for the reports of other nodes.
const sectionTime = 4 * time.Second

// fetch fills a section in the background. The result is valid after v.calls.Wait, which render calls.
func fetch[T any](v *visit, get func(context.Context) (T, error)) *section[T] {
	s := new(section[T])
	v.calls.Go(func() {
		ctx, cancel := context.WithTimeout(v.r.Context(), sectionTime)
		defer cancel()
		s.Data, s.Err = get(ctx)
		if s.Err != nil && ctx.Err() != nil {
			s.Err = fault.Errorf(fault.Unavailable, "the cluster did not answer within %s", sectionTime).WithHint("tarn status")
		}
	})
	return s
}

// call is fetch for an action.
func call[Request, Response any](v *visit, action wire.Action[Request, Response], req Request) *section[Response] {
	return fetch(v, func(ctx context.Context) (Response, error) { return client.Call(ctx, v.lake, action, req) })
}

// data has the values of a template.
type data = map[string]any

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"bytes": byteText, "count": countText, "ago": ago, "word": shellWord, "type": schema.TypeText, "fault": fault.FromError,
		"list":  func(items ...string) []string { return items },
		"stamp": func(t time.Time) string { return t.UTC().Format(time.DateTime) },
	}).ParseFS(files, "pages/*.html"))
})

// render sends the template name. tab is the current entry of the navigation.
func (v *visit) render(name, tab string, d data) { v.renderStatus(http.StatusOK, name, tab, d) }

func (v *visit) renderStatus(status int, name, tab string, d data) {
	v.calls.Wait()
	d["Session"] = v.session
	d["Tab"] = tab
	var page bytes.Buffer
	if err := templates().ExecuteTemplate(&page, name, d); err != nil {
		http.Error(v.w, err.Error(), http.StatusInternalServerError)
		return
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(status)
	_, _ = page.WriteTo(v.w) // the browser may have left
}

func (v *visit) fail(err error) {
	status := http.StatusBadRequest
	title := "Error"
	switch fault.FromError(err).Code {
	case fault.Unauthenticated:
		status = http.StatusUnauthorized
		title = "Log in"
	case fault.PermissionDenied:
		status = http.StatusForbidden
	case fault.Unavailable:
		status = http.StatusServiceUnavailable
	}
	v.renderStatus(status, "failure", title, data{"Err": err})
}

// pageRows is the length of one page of a list.
const pageRows = 100

// paginate returns the requested page of a list, and the numbers of the previous and next page, or 0.
func paginate[T any](v *visit, all []T) (_ []T, previous, next int) {
	page, _ := strconv.Atoi(v.r.FormValue("page"))
	page = min(max(page, 1), max(len(all)-1, 0)/pageRows+1)
	if page*pageRows < len(all) {
		next = page + 1
	}
	return all[(page-1)*pageRows : min(page*pageRows, len(all))], page - 1, next
}

func byteText(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size := float64(n) / 1024
	unit := 0
	for size >= 1024 {
		size /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTPE"[unit])
}

// countText formats a non-negative integer with thousands separators.
func countText(n any) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func ago(t time.Time) string {
	switch d := max(time.Since(t), 0); {
	case t.IsZero():
		return "never"
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s ago", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f min ago", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h ago", d.Hours())
	default:
		return fmt.Sprintf("%.0f days ago", d.Hours()/24)
	}
}

var plainWord = regexp.MustCompile(`^[\w./:=,-]+$`)

// shellWord quotes text as one argument of a command.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
