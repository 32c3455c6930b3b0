package systable

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/activity"
)

// Logged is a finished statement, with the name of its node.
type Logged struct {
	*activity.Entry
	Node string
}

var noFailure fault.Error

func (l Logged) failure() *fault.Error { return cmp.Or(l.Error, &noFailure) }

// Sample is the value of a metric on one node at one time.
type Sample struct {
	Time       time.Time
	Node, Name string
	Value      float64
}

// Partition is the part of a table's partition that is on one tier.
type Partition struct {
	Table, Name, Tier     string
	Rows, Bytes, Segments int64
}

// Backup is a backup, with the name of its vault.
type Backup struct {
	wire.Backup
	Vault string
}

// Queries is the table system.queries.
var Queries = tableOf(
	text("id", func(r wire.RunningQuery) string { return r.ID }),
	text("node", func(r wire.RunningQuery) string { return r.Node }),
	text("user_name", func(r wire.RunningQuery) string { return r.User }),
	optional("session_id", func(r wire.RunningQuery) int64 { return r.Session }),
	instant("started", func(r wire.RunningQuery) time.Time { return r.Started }),
	millis("elapsed_ms", func(r wire.RunningQuery) time.Duration { return max(0, time.Since(r.Started)) }),
	integer("rows_read", func(r wire.RunningQuery) int64 { return r.RowsRead }),
	integer("rows_total", func(r wire.RunningQuery) int64 { return r.RowsTotal }),
	text("query", func(r wire.RunningQuery) string { return r.SQL }),
)

// Sessions is the table system.sessions.
var Sessions = tableOf(
	integer("id", func(r wire.OpenSession) int64 { return r.ID }),
	text("node", func(r wire.OpenSession) string { return r.Node }),
	text("user_name", func(r wire.OpenSession) string { return r.User }),
	text("application", func(r wire.OpenSession) string { return r.Application }),
	text("client", func(r wire.OpenSession) string { return r.Client }),
	instant("started", func(r wire.OpenSession) time.Time { return r.Started }),
	text("state", func(r wire.OpenSession) string { return r.State }),
	instant("query_started", func(r wire.OpenSession) time.Time { return r.QueryStarted }),
	text("query", func(r wire.OpenSession) string { return r.SQL }),
)

// duration returns a column of milliseconds that is null for appends, which share their commits with other users.
func duration(name string, value func(Logged) time.Duration) column[Logged] {
	return nullableFloat(name, func(r Logged) (float64, bool) {
		return float64(value(r).Microseconds()) / 1000, r.Plan.Kind != activity.Appends
	})
}

// QueryLog is the table system.query_log.
var QueryLog = QueryLogV1.withColumns(
	text("label", func(r Logged) string { return r.Label }),
	texts("tables", func(r Logged) []string { return r.Tables }),
	integer("bytes_read", func(r Logged) int64 { return r.BytesRead }),
	integer("rows_written", func(r Logged) int64 { return r.RowsWritten }),
	integer("bytes_written", func(r Logged) int64 { return r.BytesWritten }),
	flag(Restricted, func(r Logged) bool { return r.IsRestricted }),
)

// Restricted is the last column of QueryLog. It marks the rows whose usage only administrators may see.
const Restricted = "is_restricted"

// QueryLogV1 is QueryLog under protocol 1.
var QueryLogV1 = tableOf(
	instant("started", func(r Logged) time.Time { return r.Started }),
	text("id", func(r Logged) string { return r.ID() }),
	text("node", func(r Logged) string { return r.Node }),
	text("user_name", func(r Logged) string { return r.User }),
	text("query", func(r Logged) string { return r.SQL }),
	text("plan", func(r Logged) string { return r.Plan.String() }),
	duration("elapsed_ms", func(r Logged) time.Duration { return r.Elapsed }),
	duration("cpu_ms", func(r Logged) time.Duration { return r.CPU }),
	integer("rows_read", func(r Logged) int64 { return r.Rows + r.HiddenRows }),
	integer("result_rows", func(r Logged) int64 { return r.ResultRows }),
	integer("result_bytes", func(r Logged) int64 { return r.ResultBytes }),
	text("error_code", func(r Logged) string { return string(r.failure().Code) }),
	text("error", func(r Logged) string { return cmp.Or(r.failure().Message, string(r.failure().State)) }),
)

// Metrics is the table system.metrics.
var Metrics = tableOf(
	instant("time", func(r Sample) time.Time { return r.Time }),
	text("node", func(r Sample) string { return r.Node }),
	text("name", func(r Sample) string { return r.Name }),
	float("value", func(r Sample) float64 { return r.Value }),
)

// Jobs is the table system.jobs.
var Jobs = tableOf(
	text("name", func(r wire.Job) string { return r.Name }),
	text("node", func(r wire.Job) string { return r.Node }),
	flag("leader_only", func(r wire.Job) bool { return r.LeaderOnly }),
	flag("running", func(r wire.Job) bool { return r.Running }),
	instant("last_run", func(r wire.Job) time.Time { return r.LastRun }),
	instant("next_run", func(r wire.Job) time.Time { return r.NextRun }),
	integer("failures", func(r wire.Job) int64 { return int64(r.Failures) }),
	millis("lag_ms", func(r wire.Job) time.Duration { return r.Lag }),
	text("error", func(r wire.Job) string { return r.Error }),
)

// Nodes is the table system.nodes.
var Nodes = tableOf(
	text("id", func(r wire.Node) string { return r.ID }),
	text("name", func(r wire.Node) string { return r.Name }),
	text("address", func(r wire.Node) string { return r.Address }),
	text("zone", func(r wire.Node) string { return r.Zone }),
	text("version", func(r wire.Node) string { return r.Version }),
	text("state", func(r wire.Node) string { return r.State }),
	text("reason", func(r wire.Node) string { return r.Reason }),
	instant("since", func(r wire.Node) time.Time { return r.Since }),
	text("vote", func(r wire.Node) string { return r.Vote }),
	integer("disks", func(r wire.Node) int64 { return int64(r.Disks) }),
)

// Disks is the table system.disks.
var Disks = tableOf(
	text("id", func(r wire.Disk) string { return r.ID }),
	text("node", func(r wire.Disk) string { return r.Node }),
	text("path", func(r wire.Disk) string { return r.Path }),
	text("tier", func(r wire.Disk) string { return r.Tier }),
	text("state", func(r wire.Disk) string { return r.State }),
	text("reason", func(r wire.Disk) string { return r.Reason }),
	integer("capacity_bytes", func(r wire.Disk) int64 { return r.Bytes }),
	integer("used_bytes", func(r wire.Disk) int64 { return r.Used }),
	optional("free_bytes", func(r wire.Disk) int64 { return r.Free }),
	integer("missing_shards", func(r wire.Disk) int64 { return int64(r.Missing) }),
)

// Tables is the table system.tables.
var Tables = tableOf(
	text("name", func(r wire.TableInfo) string { return r.Name }),
	integer("version", func(r wire.TableInfo) int64 { return r.Version }),
	statistic("row_count", func(r wire.TableInfo) int64 { return r.Rows }),
	statistic("bytes", func(r wire.TableInfo) int64 { return r.Bytes }),
	statistic("segments", func(r wire.TableInfo) int64 { return int64(r.Segments) }),
	statistic("partitions", func(r wire.TableInfo) int64 { return int64(r.Partitions) }),
	text("partition_by", func(r wire.TableInfo) string { return r.PartitionText() }),
	text("storage_policy", func(r wire.TableInfo) string { return r.Options.StoragePolicy }),
	instant("created", func(r wire.TableInfo) time.Time { return r.Created }),
	instant("committed", func(r wire.TableInfo) time.Time { return r.Committed }),
)

// Rewrites is the table system.rewrites. Each of its rows has a TableInfo.Rewrite.
var Rewrites = tableOf(
	text("table_name", func(r wire.TableInfo) string { return r.Name }),
	text("change", func(r wire.TableInfo) string { return r.Rewrite.Change }),
	statistic("rewritten_rows", func(r wire.TableInfo) int64 { return r.Rewrite.Rows }),
	statistic("total_rows", func(r wire.TableInfo) int64 { return r.Rewrite.TotalRows }),
	text("error", func(r wire.TableInfo) string { return r.Rewrite.Error }),
)

// Partitions is the table system.partitions.
var Partitions = tableOf(
	text("table_name", func(r Partition) string { return r.Table }),
	text("partition_name", func(r Partition) string { return r.Name }),
	text("tier", func(r Partition) string { return r.Tier }),
	integer("row_count", func(r Partition) int64 { return r.Rows }),
	integer("bytes", func(r Partition) int64 { return r.Bytes }),
	integer("segments", func(r Partition) int64 { return r.Segments }),
)

// Backups is the table system.backups.
var Backups = tableOf(
	text("vault", func(r Backup) string { return r.Vault }),
	text("name", func(r Backup) string { return r.Name }),
	instant("time", func(r Backup) time.Time { return r.Time }),
	integer("tables", func(r Backup) int64 { return int64(len(r.Tables)) }),
	integer("row_count", func(r Backup) int64 { return r.Rows }),
	integer("bytes", func(r Backup) int64 { return r.Bytes }),
	text("problem", func(r Backup) string { return r.Problem }),
)
