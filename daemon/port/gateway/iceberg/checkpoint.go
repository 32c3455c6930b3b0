package iceberg

import (
	"fmt"
	"maps"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
)

// After a restart, a streaming job walks back through the ancestors of the current snapshot until it finds its own last
// commit. Behind a gap it would find none, and commit its last checkpoint again. Therefore a position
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
		return &wire.MovePosition{
			Name: naming.CheckpointPrefix + strings.Join(job[:len(job)-1], "/"),
			To:   jsonText(kept),
		}
	}
	return nil
}

// withCheckpoints adds an empty ancestor for each job whose last snapshot is not among the ancestors of the current
// snapshot, which are given newest first.
func (t *Table) withCheckpoints(ancestors []snapshotJSON) []snapshotJSON {
	shown := map[string]bool{}
	for i := 0; i < len(ancestors) && t.Checkpoints != nil; i++ {
		summary, _ := ancestors[i].Summary.(wire.Properties)
		if c := checkpointOf(summary); c != nil {
			shown[c.Name] = true
		}
	}

	for _, summary := range t.Checkpoints {
		c := checkpointOf(summary)
		if c == nil || shown[c.Name] || ancestors == nil {
			continue
		}
		oldest := &ancestors[len(ancestors)-1]
		added := t.derived(*oldest, List{kind: emptyList}, "checkpoint")
		maps.Copy(added.Summary.(wire.Properties), summary.With(wire.PropertyChanges{"operation": nil}))
		added.ID = derivedID(fmt.Sprint(c.To, oldest.ID))
		added.Parent = oldest.Parent
		oldest.Parent = added.ID
		ancestors = append(ancestors, added)
	}
	return ancestors
}
