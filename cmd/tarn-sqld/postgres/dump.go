package postgres

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
)

// dumpWarnings returns, for pg_dump, a warning about each topic, change feed, bucket and task, which a dump cannot
// contain. The login must send them, because pg_dump prints later warnings only with --verbose.
func (s *session) dumpWarnings(ctx context.Context) (warnings []string, _ error) {
	if s.settings.get("application_name") != "pg_dump" {
		return nil, nil
	}
	tables, err := s.node.Tables(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		if t.Options.Bucket != nil {
			warnings = append(
				warnings,
				fmt.Sprintf("a dump omits bucket %q; tarn backup create copies everything", wire.BucketOf(t.Name)),
			)
			continue
		}
		if t.Options.IsTypedTopic() {
			warnings = append(warnings, omitted(t, fmt.Sprintf(
				"its topic (%s%s, %[1]s%[3]s and the offsets of consumers)", t.Name, wire.LogSuffix, wire.RejectsSuffix,
			)))
		}
		if t.Options.IsTopic() && !wire.IsCompanion(t.Name) {
			warnings = append(warnings, omitted(t, "its topic's settings and the offsets of consumers"))
		}
		if v := t.Options.View; v != nil && (v.Every != 0 || v.Incremental || v.TimeZone != "") {
			warnings = append(warnings, fmt.Sprintf("a dump of materialized view %q omits its time zone, "+
				"INCREMENTAL and REFRESH EVERY; see SHOW CREATE MATERIALIZED VIEW", t.Name))
		}
		if t.Options.Changes != "" {
			warnings = append(
				warnings, omitted(t, fmt.Sprintf("its change feed (%s%s and webhooks)", t.Name, wire.FeedSuffix)),
			)
		}
	}
	tasks, err := s.taskWarnings(ctx)
	return append(warnings, tasks...), err
}

func (s *session) taskWarnings(ctx context.Context) (warnings []string, _ error) {
	result, err := s.node.SQL(ctx, "SELECT name FROM system.tasks ORDER BY name")
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			warnings = append(warnings, fmt.Sprintf(
				"a dump omits task %q; SHOW CREATE ALL TASKS prints the statements that create the tasks",
				batch.Column(0).ValueStr(i)))
		}
	}
	return warnings, nil
}

func omitted(t wire.TableInfo, what string) string {
	return fmt.Sprintf("a dump of table %q has its rows, but not %s; tarn backup create copies everything",
		t.Name, what)
}
