package iceberg

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// ancestors returns a version's snapshot and its ancestors, newest first.
func ancestors(table *Table, version int64) (found []snapshotJSON) {
	var metadata struct{ Snapshots []snapshotJSON }
	_, text, err := table.Metadata(version, false)
	kit.Must(0, err)
	kit.Must(0, json.Unmarshal(text, &metadata))
	for id := table.currentID(version); ; id = found[len(found)-1].Parent {
		i := slices.IndexFunc(metadata.Snapshots, func(s snapshotJSON) bool { return s.ID == id })
		if i < 0 {
			return found
		}
		found = append(found, metadata.Snapshots[i])
	}
}

// TestUnlistedVersionHasNoAncestor: the operation of an old version is unknown, so an incremental scan must fail
// instead of skipping it.
func TestUnlistedVersionHasNoAncestor(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32"))
	h.append(1)
	h.append(2)
	h.Commits = h.Commits[2:]
	if got := ancestors(h.table(t, none), 2); got[0].Parent == 1 {
		t.Errorf("got %+v; want another parent", got)
	}
}

// TestCheckpointIsAnAncestor: a streaming job finds its last commit after a promotion, and after a version has expired.
func TestCheckpointIsAnAncestor(t *testing.T) {
	for operation, expired := range map[string]int64{"restore": 0, "merge": 2} {
		h := newHistory(schemaOf(1, "1 a int32"))
		h.append(1)
		h.commit(operation, func(int64) {})
		h.append(2)
		h.Checkpoints = []wire.Properties{{"spark.sql.streaming.queryId": "q", "spark.sql.streaming.epochId": "7"}}

		got := ancestors(h.table(t, func(v int64) bool { return v == expired }), 4)
		if len(got) != 5 || got[3].Summary.(map[string]any)["spark.sql.streaming.epochId"] != "7" {
			t.Errorf("%s: got %+v; want the versions 4 and 3, the base, the checkpoint and the root", operation, got)
		}
	}
}
