package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func activity(v *visit) {
	d := data{"Jobs": fetchPage(v, "jobs", func(ctx context.Context) ([]wire.Job, error) {
		list, err := rpc.Call(ctx, v.lake, wire.ActionJobs, wire.None{})
		slices.SortStableFunc(list.Jobs, func(a, b wire.Job) int {
			return cmp.Or(urgency(b)-urgency(a), b.LastRun.Compare(a.LastRun))
		})
		return list.Jobs, err
	})}
	if v.Role == "admin" {
		d["Audit"] = fetchPage(v, "audit", func(ctx context.Context) ([]wire.AuditEntry, error) {
			page, err := rpc.Call(ctx, v.lake, wire.ActionAudit, wire.ReadAudit{Newest: true})
			slices.Reverse(page.Entries)
			slices.SortStableFunc(page.Entries, func(a, b wire.AuditEntry) int { return b.Last.Compare(a.Last) })
			return page.Entries, err
		})
	}
	v.render("activity", "Activity", v.withQueries(d))
}

// urgency ranks failing jobs first, then materialized views and tasks, then running jobs, then idle jobs.
func urgency(j wire.Job) int {
	switch {
	case j.Failures > 0:
		return 3
	case j.Node == "":
		return 2
	case j.Running:
		return 1
	}
	return 0
}

// queries is the part of the Activity page that refreshes.
func queries(v *visit) { v.render("queries", "Activity", v.withQueries(data{})) }

func (v *visit) withQueries(d data) data {
	list := call(v, wire.ActionQueries, wire.None{})
	v.calls.Wait()
	d["Queries"] = list
	d["QueryPage"] = paginate(v, "queries", sectionRows, list.Data.Queries)
	return d
}

// The labels of the console's statements in the query log.
const (
	editorLabel = "console"
	pageLabel   = "console page" // they would soon fill the list of finished queries
)

// finishedQuery takes a condition. The node shows users only their own rows of the log.
const finishedQuery = "SELECT query, coalesce(error_code, ''), coalesce(user_name, ''), node, started, elapsed_ms " +
	"FROM system.query_log WHERE %s ORDER BY started DESC LIMIT 100"

// isOfUser omits loads, the statements of pages, and the lookup for the editor's completion.
const isOfUser = "query <> '' AND coalesce(label, '') <> '" + pageLabel + "' " +
	"AND query NOT LIKE 'SELECT DISTINCT function_name FROM duckdb_functions()%'"

// finishedQueries is separate from the Activity page, because the query log needs a quorum.
func finishedQueries(v *visit) {
	text := fmt.Sprintf(finishedQuery, isOfUser)
	finished := fetchRecords(v, "finished", text)
	v.calls.Wait()
	if fault.IsCode(finished.Err, fault.InvalidArgument) { // the log has no labels before protocol 2
		text = fmt.Sprintf(finishedQuery, "query NOT ILIKE 'SELECT % FROM system.%'")
		finished = fetchRecords(v, "finished", text)
	}
	v.render("finished", "Activity", data{"SQL": text, "Finished": finished})
}

// backups is separate from the Activity page, because a vault may be slow.
func backups(v *visit) {
	const text = `SELECT vault, name, "time", tables, row_count, bytes, ` +
		`problem FROM system.backups ORDER BY "time" DESC`
	d := data{"Status": call(v, wire.ActionStatus, wire.None{})}
	if v.Role == "admin" {
		d["Schedules"] = call(v, wire.ActionSchedules, wire.None{})
		d["Backups"] = fetchRecords(v, "backups", text)
	}
	v.render("backups", "Activity", d)
}

func kill(v *visit) {
	err := rpc.Do(v.r.Context(), v.lake, wire.ActionKillQuery, wire.KillQuery{ID: v.r.PostFormValue("id")})
	if err != nil {
		v.fail(err)
		return
	}
	v.redirect("/activity")
}
