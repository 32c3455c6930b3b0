package console

// streamList is a section of the page Streams.
type streamList struct {
	Name, Title, SQL string
	Columns          []any // as for the template head
	Page             *section[paged[[]string]]
}

var streamLists = []streamList{
	{
		Name:  "topics",
		Title: "Topics",
		Columns: []any{
			"Topic", "Format", "Leader", "#Partitions", "#Retained offsets", "#Rejected records", "#Backfill lag",
		},
		SQL: "SELECT topic, format, leader, count(*), sum(end_offset - start_offset), sum(rejected_records), " +
			"sum(backfill_lag) FROM system.topics GROUP BY 1, 2, 3 ORDER BY 1",
	},
	{
		Name: "groups", Title: "Consumer groups", Columns: []any{"Group", "Topic", "Last commit", "#Lag"},
		SQL: "SELECT group_id, topic, max(committed_at), sum(lag) FROM system.consumer_offsets GROUP BY 1, " +
			"2 ORDER BY 4 DESC, 1, 2",
	},
	{
		Name:    "feeds",
		Title:   "Change feeds",
		Columns: []any{"Table", "Retention", "#Since version", "#Changes", "#Lag in versions"},
		SQL: "SELECT table_name, retention, since_version, end_offset - start_offset, " +
			"table_version - reached_version FROM system.change_feeds ORDER BY 1",
	},
	{
		Name:    "replication",
		Title:   "Replicated tables",
		Columns: []any{"Table", "Source", "State", "Stale since", "Error", "#Lag in seconds", "#Held log in bytes"},
		SQL: "SELECT coalesce(table_name, schema_name), source, state, coalesce(CAST(stale_since AS VARCHAR), ''), " +
			"coalesce(error, ''), lag_seconds, held_bytes " +
			"FROM system.replication ORDER BY 5 DESC, 1",
	},
	{
		Name: "webhooks", Title: "Webhooks", Columns: []any{"Table", "Webhook", "Target", "State", "Error", "#Lag"},
		SQL: "SELECT table_name, name, target, state, coalesce(error, ''), lag FROM system.webhooks ORDER BY 1, 2",
	},
}

// streams shows topics, consumer groups, change feeds, replicated tables and, to an administrator, webhooks.
func streams(v *visit) {
	var lists []streamList
	for _, list := range streamLists {
		if list.Name != "webhooks" || v.Role == "admin" {
			list.Page = fetchRecords(v, list.Name, list.SQL)
			lists = append(lists, list)
		}
	}
	v.render("streams", "Streams", data{"Lists": lists})
}
