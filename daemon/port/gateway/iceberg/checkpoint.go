package iceberg

import (
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// After a restart, a streaming job walks back through the ancestors of the current snapshot until it finds its own last
// commit. Tarn shows only the newest versions, so the job would commit its last checkpoint again. Therefore a position
// keeps that commit's summary, and the metadata shows it as the oldest ancestor.

// streamingJobs lists, for each engine, the summary properties that identify a job, followed by its checkpoint
// property.
var streamingJobs = [][]string{
	{"flink.job-id", "flink.operator-id", "flink.max-committed-checkpoint-id"},
	{"spark.sql.streaming.queryId", "spark.sql.streaming.epochId"},
}

// checkpointOf returns the position for the snapshot of a streaming job, or nil.
func checkpointOf(summary wire.Properties) *wire.MovePosition {
	for _, names := range streamingJobs {
		if summary[names[0]] == "" || summary[names[len(names)-1]] == "" {
			continue
		}
		kept := wire.Properties{}
		var job []string
		for _, name := range names {
			job = append(job, summary[name])
			if summary[name] != "" {
				kept[name] = summary[name]
			}
		}
		return &wire.MovePosition{Name: wire.CheckpointPrefix + strings.Join(job[:len(job)-1], "/"), To: jsonText(kept)}
	}
	return nil
}

// withCheckpoints inserts an ancestor without changes for each job whose last snapshot is not an ancestor of the newest
// snapshot.
func (t *Table) withCheckpoints(snapshots []snapshotJSON) []snapshotJSON {
	first := len(snapshots) - 1
	for first > 0 && snapshots[first].Parent == snapshots[first-1].ID {
		first--
	}
	shown := map[string]bool{}
	for i := first; i < len(snapshots) && t.Checkpoints != nil; i++ {
		summary, _ := snapshots[i].Summary.(wire.Properties)
		if c := checkpointOf(summary); c != nil {
			shown[c.Name] = true
		}
	}

	var ancestors []snapshotJSON
	oldest := &snapshots[first]
	for _, summary := range t.Checkpoints {
		c := checkpointOf(summary)
		if c == nil || shown[c.Name] {
			continue
		}
		summary = maps.Clone(summary)
		summary["operation"] = "append"
		ancestor := *oldest
		ancestor.ID = int64(xxh3.HashString(c.To+oldest.List)>>1) | minSnapshotID
		ancestor.Summary = summary
		ancestors = append(ancestors, ancestor)
		oldest.Parent = ancestor.ID
	}
	return slices.Insert(snapshots, first, ancestors...)
}
