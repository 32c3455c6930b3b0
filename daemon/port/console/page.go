package console

import (
	"context"
	"html/template"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
)

// visit is one request. Its session is nil before the login.
type visit struct {
	*session
	w     http.ResponseWriter
	r     *http.Request
	parts *multipart.Reader // of an upload
	calls sync.WaitGroup    // see fetch

	returnPath string      // see returningTo
	submission *submission // see once
	linesAbove int         // in the editor, above the text that runs
	isExpired  bool        // the request is for an outcome that is no longer kept

	hasProvider bool // the cluster has an identity provider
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
		defer contain.Recover("the console", &s.Err)
		ctx, cancel := context.WithTimeout(rpc.Labeled(v.r.Context(), pageLabel), sectionTime)
		defer cancel()
		s.Data, s.Err = get(ctx)
		if s.Err != nil && ctx.Err() != nil {
			s.Err = fault.Errorf(fault.Unavailable, "the cluster did not answer within %s", sectionTime).
				WithHint("tarn status")
		}
	})
	return s
}

// call is fetch for an action.
func call[Request, Response any](v *visit, action wire.Action[Request, Response], req Request) *section[Response] {
	return fetch(v, func(ctx context.Context) (Response, error) { return rpc.Call(ctx, v.lake, action, req) })
}

// data has the values of a template.
type data = map[string]any

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"bytes":     byteText,
		"count":     countText,
		"ago":       ago,
		"word":      fault.ShellWord,
		"type":      schema.TypeText,
		"table":     tableInSQL,
		"column":    columnInSQL,
		"millis":    millisText,
		"fault":     fault.FromError,
		"commands":  withCommands,
		"percent":   percent,
		"cut":       strings.TrimPrefix,
		"clip":      func(text string) string { return clip([]byte(text), cellBytes) },
		"usage":     usageText,
		"valueName": valueName,
		"person":    personText,
		"hasMarker": hasMarker,
		"integer":   func(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) },
		"seconds":   func(n int64) time.Duration { return time.Duration(n) * time.Second },
		"span":      span.Text,
		"join":      strings.Join,
		"list":      func(items ...string) []string { return items },
		"stamp":     func(t time.Time) string { return t.UTC().Format(time.DateTime) },
	}).ParseFS(files, "pages/*.html"))
})

// render sends the template name. tab is the current entry of the navigation.
func (v *visit) render(name, tab string, d data) { v.renderStatus(http.StatusOK, name, tab, d) }

func (v *visit) renderStatus(status int, name, tab string, d data) {
	v.calls.Wait()
	v.send(page{status, name, tab, d})
}

// page is a template with its values.
type page struct {
	status    int
	name, tab string
	values    data
}

// markup executes the template of a page. It does not change the page, because requests may share an outcome.
func (v *visit) markup(p page) (string, error) {
	values := data{"Session": v.session, "Tab": p.tab, "IsExpired": v.isExpired}
	maps.Copy(values, p.values)
	var markup strings.Builder
	err := templates().ExecuteTemplate(&markup, p.name, values)
	return markup.String(), err
}

// send responds with a page, or with a redirect to it if it becomes an outcome.
func (v *visit) send(p page) {
	markup, err := v.markup(p)
	if err != nil {
		http.Error(v.w, err.Error(), http.StatusInternalServerError)
		return
	}
	if v.returnPath != "" {
		sizeBytes := len(markup) + len(v.r.PostForm.Encode()) // the values may refer to the form
		if id, isKept := v.outcomes.keep(p, sizeBytes); isKept {
			v.redirect(v.returnPath + "?" + outcomeParameter + "=" + id)
			return
		}
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(p.status)
	_, _ = io.WriteString(v.w, markup) // the browser may have left
}

func statusOf(err error) int {
	switch fault.FromError(err).Code {
	case fault.Unauthenticated:
		return http.StatusUnauthorized
	case fault.PermissionDenied:
		return http.StatusForbidden
	case fault.Unavailable:
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

func (v *visit) fail(err error) {
	status := statusOf(err)
	title := "Error"
	if status == http.StatusUnauthorized {
		title = "Log in"
	}
	v.renderStatus(status, "failure", title, data{
		"Err":      err,
		"Provider": v.hasProvider && status == http.StatusUnauthorized,
	})
}

func notFound(v *visit) {
	v.renderStatus(http.StatusNotFound, "failure", "Not found", data{
		"Err": fault.Errorf(fault.InvalidArgument, "the console has no page %.200q; choose one above", v.r.URL.Path),
	})
}

// Lengths of one page of a list.
const (
	pageRows    = 50 // of a list that fills the page
	sectionRows = 10 // of a list among others
)

// paged is one page of a list.
type paged[T any] struct {
	Rows               []T
	First, Last, Total int    // First and Last count from 1
	Previous, Next     string // URLs; "": no such page
}

// paginate returns the page of a list that the query parameter name selects. The list's section must have name as its
// id.
func paginate[T any](v *visit, name string, rows int, all []T) paged[T] {
	page, _ := strconv.Atoi(v.r.URL.Query().Get(name))
	pages := max(len(all)-1, 0)/rows + 1
	page = min(max(page, 1), pages)
	link := func(to int) string {
		if to < 1 || to > pages {
			return ""
		}
		query := v.r.URL.Query()
		query.Del(outcomeParameter)
		query.Set(name, strconv.Itoa(to))
		return "?" + query.Encode() + "#" + name
	}
	first := (page - 1) * rows
	last := min(first+rows, len(all))
	return paged[T]{all[first:last], first + 1, last, len(all), link(page - 1), link(page + 1)}
}

// fetchPage is fetch for one page of a list.
func fetchPage[T any](v *visit, name string, get func(context.Context) ([]T, error)) *section[paged[T]] {
	return fetch(v, func(ctx context.Context) (paged[T], error) {
		all, err := get(ctx)
		return paginate(v, name, sectionRows, all), err
	})
}

// fetchRecords is fetchPage for the rows of a query, as text.
func fetchRecords(v *visit, name, text string) *section[paged[[]string]] {
	return fetchPage(v, name, func(ctx context.Context) (all [][]string, _ error) {
		rows, err := v.lake.SQL(ctx, text)
		if err != nil {
			return nil, err
		}
		for cells, err := range cellsOf(rows) {
			if err != nil {
				return nil, err
			}
			record := make([]string, len(cells))
			for i, c := range cells {
				record[i] = c.Text
			}
			all = append(all, record)
		}
		return all, nil
	})
}
