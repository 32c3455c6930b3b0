package console

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// draft is the content of the SQL editor. The session keeps it, because a browser's storage would outlast the session.
// maxFormBytes limits each text.
type draft struct {
	Text     string
	Range    string   // the selection and the scroll position, as "start,end,top"
	Replaced []string // the last texts of other forms, newest first

	form, edit int64 // which form has sent Text, and after how many edits
}

// drafts has the latest draft of a session. It is safe for concurrent use.
type drafts struct {
	mu     sync.Mutex
	latest draft
}

// save replaces the draft, unless a later edit in the same form has arrived first.
func (d *drafts) save(next draft) {
	const maxReplaced = 8
	d.mu.Lock()
	defer d.mu.Unlock()
	isSameForm := next.form == d.latest.form
	if isSameForm && next.edit < d.latest.edit {
		return
	}

	next.Replaced = d.latest.Replaced
	old := d.latest.Text
	replacesOtherForm := !isSameForm && old != ""
	isKept := old == next.Text || slices.Contains(next.Replaced, old)
	if replacesOtherForm && !isKept {
		kept := next.Replaced[:min(len(next.Replaced), maxReplaced-1)]
		next.Replaced = append([]string{old}, kept...)
	}
	d.latest = next
}

// Draft returns the content of the editor.
func (s *session) Draft() draft {
	s.drafts.mu.Lock()
	defer s.drafts.mu.Unlock()
	return s.drafts.latest
}

// editor shows the draft, or the query of a link. A link does not change the draft, because any site can send one.
func editor(v *visit) { v.render("sql", "SQL", data{"Linked": v.r.FormValue("sql")}) }

// keepDraft saves the editor's form.
func (v *visit) keepDraft() {
	form := v.r.PostForm
	edit, _ := strconv.ParseInt(form.Get("edit"), 10, 64) // a browser without scripts counts no edits
	next := draft{Text: form.Get("sql"), Range: form.Get("range"), form: v.formNumber(), edit: edit}
	v.drafts.save(next)
}

func saveDraft(v *visit) {
	v.keepDraft()
	v.w.WriteHeader(http.StatusNoContent)
}

// Limits of the list of tables beside the editor.
const (
	listedTables = 50
	openTables   = 5 // whose columns are shown without a click
)

// listedTable is a table or view beside the editor.
type listedTable struct {
	Name    string
	Columns *section[[]schema.Field] // nil: the browser requests them when the user opens the table
}

var nameInText = regexp.MustCompile(`[\pL\pN_.]+`)

// schemaList is the list beside the editor. The tables that the draft mentions come first, with their columns. It is
// separate from the editor's page, so that no result waits for it.
func schemaList(v *visit) {
	list := call(v, wire.ActionTableSizes, wire.None{})
	v.calls.Wait()

	words := map[string]bool{}
	for _, word := range nameInText.FindAllString(ident.Fold(v.Draft().Text), -1) {
		words[word] = true
	}
	filter := v.r.FormValue("filter")
	var mentioned, others []listedTable
	for _, t := range tablesMatching(list.Data, filter) {
		if words[ident.Fold(t.Name)] && len(mentioned) < openTables {
			mentioned = append(mentioned, listedTable{t.Name, v.fetchColumns(t.Name, "")})
		} else {
			others = append(others, listedTable{Name: t.Name})
		}
	}
	slices.SortFunc(others, func(a, b listedTable) int { return strings.Compare(a.Name, b.Name) })

	all := append(mentioned, others...)
	v.render("schema", "SQL", data{
		"Err":    list.Err,
		"Filter": filter,
		"Tables": all[:min(len(all), listedTables)],
		"Total":  len(all),
	})
}

// schemaColumns is the part of that list for one table.
func schemaColumns(v *visit) {
	v.render("schema-columns", "SQL", data{"Columns": v.fetchColumns(v.r.FormValue("table"), "")})
}

// fetchColumns returns the columns of a table on which the user has a privilege, which may be "" for any.
func (v *visit) fetchColumns(table, privilege string) *section[[]schema.Field] {
	return fetch(v, func(ctx context.Context) ([]schema.Field, error) {
		info, err := rpc.Call(ctx, v.lake, wire.ActionGetTable, wire.GetTable{Name: table})
		if err != nil || !info.Restricted {
			return info.Schema.Fields, err
		}

		rights, err := rpc.Call(ctx, v.lake, wire.ActionExplainAccess, wire.ExplainAccess{User: v.User, Table: table})
		isDenied := map[string]bool{}
		for _, c := range rights.Columns {
			isDenied[c.Name] = len(c.Privileges) == 0 || (privilege != "" && !slices.Contains(c.Privileges, privilege))
		}
		return slices.DeleteFunc(info.Schema.Fields, func(f schema.Field) bool { return isDenied[f.Name] }), err
	})
}

// tableInSQL returns the name of a table, with the quotes that it needs.
func tableInSQL(name string) string { return syntax.Format(syntax.NewTable(wire.SplitName(name))) }

// columnInSQL returns the name of a column, with the quotes that it needs.
func columnInSQL(name string) string { return syntax.Format(syntax.NewColumn(name)) }
