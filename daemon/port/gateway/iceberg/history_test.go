package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// lifelikeHistory has appends, deletes, merges and rollbacks.
func lifelikeHistory(random *rand.Rand) *history {
	h := newHistory(schemaOf(1, "1 a int32"))
	for n := uint64(1); n < 40; n++ {
		live := slices.Sorted(maps.Keys(h.rows[int64(n)]))
		switch step := random.IntN(10); {
		case step < 5 || live == nil:
			h.append(2*n, 2*n+1)
		case step < 8:
			id := live[random.IntN(len(live))]
			i := slices.IndexFunc(h.Entries, func(e wire.Entry) bool { return e.Segment == id && e.Until == 0 })
			h.change(i, []int64{-1, h.Entries[i].Deleted + 1}[random.IntN(2)])
		case step < 9:
			h.commit("merge", func(int64) {})
		default:
			h.rollBack(1+random.Int64N(int64(n)), random.IntN(2) == 0)
		}
	}
	return h
}

func (h *history) rollBack(to int64, byEngine bool) {
	h.commit("rollback", func(version int64) {
		for i, e := range h.Entries {
			if e.Until == 0 && !has(e, to) {
				h.Entries[i].Until = version
			}
			if e.Until != 0 && has(e, to) {
				e.Since = version
				e.Until = 0
				h.Entries = append(h.Entries, e)
			}
		}
	})
	last := &h.Commits[len(h.Commits)-1]
	last.RollbackTo = to
	last.AddsNoSnapshot = byEngine
}

// TestAncestorsAddUp replays the added and deleted files of all ancestors, as a new stream or change scan does. They
// must give the current rows, whichever versions are gone. Each file is found by its name alone.
func TestAncestorsAddUp(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 2))
		h := lifelikeHistory(random)
		gone := random.Perm(len(h.rows))[:seed%8]
		table := h.table(t, func(v int64) bool { return slices.Contains(gone, int(v)) })

		got := map[uint64]int64{}
		for _, s := range slices.Backward(ancestors(table, table.Newest())) {
			replay(t, table, s, got)
		}
		maps.DeleteFunc(got, func(_ uint64, rows int64) bool { return rows == 0 })
		want := map[uint64]int64{}
		for id, deleted := range h.rows[table.Newest()] {
			want[id] = 1000 - deleted
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: the ancestors give the rows %v; want %v", seed, got, want)
		}
	}
}

// replay applies the changes of a snapshot to the live rows of each segment.
func replay(t *testing.T, table *Table, s snapshotJSON, rows map[uint64]int64) {
	t.Helper()
	operation := s.Summary.(map[string]any)["operation"]
	l, found := table.FindList(strings.TrimPrefix(s.List, table.Location()+"/"))
	if !found {
		t.Fatalf("%s is not found", s.List)
	}
	for _, ref := range kit.Must(table.Manifests(l)) {
		m, found := table.FindManifest(table.ManifestName(ref))
		if !found {
			t.Fatalf("%s is not found", table.ManifestName(ref))
		}
		if m.status == existing || operation == "replace" {
			continue
		}
		if table.idOf(m.list) != s.ID || (operation == "append" && (m.status != added || m.kind != Data)) {
			t.Fatalf("%+v has the manifest %+v", s, m.group)
		}
		for _, listed := range m.Files {
			f, _ := table.FindFile(table.FileName(listed))
			if (m.status == added) == (f.Kind == Data) {
				rows[f.Entry.Segment] += f.records()
			} else {
				rows[f.Entry.Segment] -= f.records()
			}
		}
	}
}

func TestSnapshotLog(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32"))
	h.Created = time.Unix(1, 0)
	h.append(1)
	h.append(2)
	h.append(3)
	h.rollBack(2, true)
	h.Commits[1].Until = time.Unix(3, 0)
	table := h.table(t, func(v int64) bool { return v == 1 || v == 3 })

	var metadata struct {
		Log       []logEntryJSON `json:"snapshot-log"`
		Snapshots []snapshotJSON
	}
	_, text, _ := table.Metadata(5, false)
	kit.Must(0, json.Unmarshal(text, &metadata))
	want := []logEntryJSON{{gapSnapshot, 1000}, {2, 2000}, {gapSnapshot, 3000}, {4, 4000}, {2, 5000}}
	if !slices.Equal(metadata.Log, want) || metadata.Snapshots[0].ID != gapSnapshot {
		t.Errorf("got %+v; want the log %v", metadata, want)
	}
	for _, ref := range kit.Must(table.Manifests(List{kind: gapList})) {
		m, hasManifest := table.FindManifest(table.ManifestName(ref))
		if _, hasFile := table.FindFile(table.FileName(m.Files[0])); !hasManifest || hasFile {
			t.Errorf("the gap's manifest exists: %v; its file: %v", hasManifest, hasFile)
		}
	}
}

func TestStreamLeasesOneVersionForEachMerge(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32"))
	h.append(1)
	h.append(2)
	h.commit("merge", func(int64) {})
	h.append(3)
	h.change(0, -1)
	table := h.table(t, none)

	var got [][]int64
	for _, c := range table.Commits {
		got = append(got, table.VersionsToLease(kit.Must(table.ListAt(c.Version))))
	}
	if want := "[[3] [3] [3] [5] [5] [5 6]]"; fmt.Sprint(got) != want {
		t.Errorf("got %v; want %s", got, want)
	}
}
