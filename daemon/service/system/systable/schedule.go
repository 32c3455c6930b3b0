package systable

import (
	"cmp"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/service/task"
	"github.com/tarnlake/tarn/internal/span"
)

type view = wire.MaterializedViewInfo

// MaterializedViews is the table system.materialized_views.
var MaterializedViews = tableOf(
	text("name", func(v view) string { return v.Name }),
	text("owner", func(v view) string { return v.Owner }),
	text("mode", func(v view) string { return v.Definition.Mode }),
	text("reason", func(v view) string { return v.Definition.Reason }),
	text("time_zone", func(v view) string { return cmp.Or(v.Definition.TimeZone, "UTC") }),
	text("refresh_every", func(v view) string { return span.Text(v.Definition.Every) }),
	flag("is_populated", func(v view) bool { return v.IsPopulated }),
	text("source_versions", func(v view) string { return v.Sources }),
	instant("refreshed_at", func(v view) time.Time { return v.Refreshed }),
	instant("recomputed_at", func(v view) time.Time { return v.Recomputed }),
	millis("lag_ms", func(v view) time.Duration { return v.Lag }),
	text("error", func(v view) string { return v.Error }),
	text("query", func(v view) string { return v.Definition.Query }),
)

// Tasks is the table system.tasks.
var Tasks = tableOf(
	text("name", func(t *tasks.Task) string { return t.Name }),
	text("owner", func(t *tasks.Task) string { name, _ := rights.OwnerOf(t.Rules()); return name }),
	text("schedule", func(t *tasks.Task) string { return t.Schedule }),
	text("after_tasks", func(t *tasks.Task) string { return strings.Join(t.After, ", ") }),
	text("time_zone", func(t *tasks.Task) string { return cmp.Or(t.TimeZone, "UTC") }),
	text("state", taskState),
	instant("next_run", task.NextRun),
	text("statement", func(t *tasks.Task) string { return t.Statement }),
)

func taskState(t *tasks.Task) string {
	switch {
	case t.IsRunning():
		return "running"
	case t.IsSuspended:
		return "suspended"
	}
	return "waiting"
}

// TaskRun is a row of system.task_history.
type TaskRun struct {
	tasks.TaskRun
	Task string
}

// TaskHistory is the table system.task_history.
var TaskHistory = tableOf(
	text("task", func(r TaskRun) string { return r.Task }),
	integer("run", func(r TaskRun) int64 { return r.Number }),
	text("state", runState),
	instant("scheduled_at", func(r TaskRun) time.Time { return r.Scheduled }),
	instant("started_at", func(r TaskRun) time.Time { return r.Started }),
	instant("finished_at", func(r TaskRun) time.Time { return r.Finished }),
	integer("rows", func(r TaskRun) int64 { return r.Rows }),
	text("error", func(r TaskRun) string { return r.Error }),
)

func runState(r TaskRun) string {
	switch {
	case r.Finished.IsZero():
		return "running"
	case r.Error != "":
		return "failed"
	}
	return "succeeded"
}
