package console

import (
	"cmp"
	"context"
	"slices"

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

// finishedQuery omits queries of system tables, because the console's own would soon fill the list. The node shows
// users only their own rows of the log.
const finishedQuery = "SELECT query, coalesce(error_code, ''), coalesce(user_name, ''), node, started, elapsed_ms " +
	"FROM system.query_log WHERE query NOT ILIKE 'SELECT % FROM system.%' ORDER BY started DESC LIMIT 100"

// finishedQueries is separate from the Activity page, because the query log needs a quorum.
func finishedQueries(v *visit) {
	v.render("finished", "Activity", data{"SQL": finishedQuery, "Finished": fetchRecords(v, "finished", finishedQuery)})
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
