package iceberg

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/twmb/avro/ocf"
	"github.com/zeebo/xxh3"
)

// schemaOf reads columns such as "1 id int64".
func schemaOf(id int, columns ...string) wire.SchemaInfo {
	s := wire.SchemaInfo{ID: id}
	for _, text := range columns {
		words := strings.SplitN(text, " ", 3)
		f := schema.Field{Name: words[1], Type: typeOf(words[2]), Nullable: true}
		fmt.Sscan(words[0], &f.ID)
		s.Fields = append(s.Fields, f)
	}
	return s
}

// history builds a ledger, and remembers what each version has.
type history struct {
	wire.Ledger
	rows map[int64]map[uint64]int64 // by version, the deleted rows of each segment
}

func newHistory(first wire.SchemaInfo, by ...schema.Transform) *history {
	h := &history{
		Ledger: wire.Ledger{
			Cluster:     "cluster",
			Table:       "7",
			Name:        "t",
			Schemas:     []wire.SchemaInfo{first},
			PartitionBy: by,
		},
		rows: map[int64]map[uint64]int64{},
	}
	h.commit("create", func(int64) {})
	return h
}

func (h *history) commit(operation string, change func(version int64)) {
	version := int64(len(h.rows) + 1)
	change(version)
	h.rows[version] = map[uint64]int64{}
	for _, e := range h.Entries {
		if e.Until == 0 {
			h.rows[version][e.Segment] = e.Deleted
		}
	}
	h.Commits = append(h.Commits, wire.ListedCommit{
		Version:           version,
		Time:              time.Unix(version, 0),
		Operation:         operation,
		HasUnknownChanges: operation == "restore",
		SchemaID:          len(h.Schemas),
	})
	h.Kept = append(h.Kept, wire.Span{First: version, Last: version, Schema: len(h.Schemas)})
}

func (h *history) append(segments ...uint64) {
	h.commit("append", func(version int64) {
		for _, id := range segments {
			h.Entries = append(h.Entries, wire.Entry{
				Segment: id,
				Schema:  int64(len(h.Schemas)),
				Added:   version,
				Since:   version,
				Rows:    1000,
			})
		}
	})
}

// change ends entry i, or brings its segment back. deleted is the number of deleted rows from now on; -1: the segment
// is gone.
func (h *history) change(i int, deleted int64) {
	h.commit("delete", func(version int64) {
		e := h.Entries[i]
		for j := range h.Entries {
			if h.Entries[j].Segment == e.Segment && h.Entries[j].Until == 0 {
				h.Entries[j].Until = version
			}
		}
		if deleted >= 0 {
			h.Entries = append(h.Entries, wire.Entry{
				Segment: e.Segment,
				Schema:  e.Schema,
				Added:   e.Added,
				Since:   version,
				Rows:    e.Rows,
				Deleted: deleted,
			})
		}
	})
}

func (h *history) alter(columns ...string) {
	h.commit("alter", func(int64) { h.Schemas = append(h.Schemas, schemaOf(len(h.Schemas)+1, columns...)) })
}

// table returns the table after retention has dropped some versions, and the entries that only they had.
func (h *history) table(t *testing.T, dropped func(version int64) bool) *Table {
	t.Helper()
	return kit.Must(New("lake", h.ledger(dropped)))
}

func (h *history) ledger(dropped func(version int64) bool) wire.Ledger {
	l := h.Ledger
	l.Kept = slices.DeleteFunc(slices.Clone(l.Kept), func(s wire.Span) bool { return dropped(s.First) })
	l.Commits = slices.DeleteFunc(slices.Clone(l.Commits), func(c wire.ListedCommit) bool { return dropped(c.Version) })
	l.Entries = slices.DeleteFunc(slices.Clone(l.Entries), func(e wire.Entry) bool {
		return !slices.ContainsFunc(l.Kept, func(s wire.Span) bool { return has(e, s.First) })
	})
	return l
}

func none(int64) bool { return false }

func expanded(t *Table, version int64) (all []Manifest) {
	for _, m := range kit.Must(t.Manifests(List{Version: version})) {
		all = append(all, t.Expand(m, List{Version: version}))
	}
	return all
}

func names(t *Table, version int64) (manifests, files []string) {
	for _, m := range expanded(t, version) {
		manifests = append(manifests, t.ManifestName(m.ManifestRef))
		files = append(files, fileNames(t, m)...)
	}
	return manifests, slices.Sorted(slices.Values(files))
}

func fileNames(t *Table, m Manifest) (names []string) {
	for _, f := range m.Files {
		names = append(names, t.FileName(f))
	}
	return names
}

func randomHistory(seed uint64) *history {
	random := rand.New(rand.NewPCG(seed, 0))
	h := newHistory(schemaOf(1, "1 a int32"))
	changes := [][]string{
		{"1 a int64"}, {"1 b int64", "2 c date"}, {"1 b string", "2 c date"}, {"1 b string", "2 c timestamp[ns]"},
	}
	for n := range uint64(40) {
		switch step := random.IntN(10); {
		case step < 4 || len(h.Entries) == 0:
			h.append(random.Uint64N(3)<<32|2*n+1, random.Uint64N(3)<<32|2*n+2)
		case step < 9 || len(changes) == 0:
			h.change(random.IntN(len(h.Entries)), random.Int64N(4)-1)
		default:
			h.alter(changes[0]...)
			changes = changes[1:]
		}
	}
	return h
}

// TestSnapshots compares each version with its history, and finds each of its files by name after retention has dropped
// other versions.
func TestSnapshots(t *testing.T) {
	for seed := range uint64(30) {
		h := randomHistory(seed)
		whole := h.table(t, none)
		thinned := h.table(t, func(v int64) bool {
			return v != whole.Newest() && xxh3.HashString(fmt.Sprint(seed, v))%3 > 0
		})
		for _, span := range thinned.Kept {
			checkVersion(t, h, thinned, span.First)
			before, _ := names(whole, span.First)
			if after, _ := names(thinned, span.First); !slices.Equal(before, after) {
				t.Errorf("seed %d: retention changes the manifests of version %d", seed, span.First)
			}
		}

		for _, span := range h.Kept { // a manifest of a dropped version is complete, or unknown
			for _, m := range expanded(whole, span.First) {
				found, ok := thinned.FindManifest(whole.ManifestName(m.ManifestRef))
				if ok && !slices.Equal(fileNames(thinned, found), fileNames(whole, m)) {
					t.Errorf("seed %d: %s has other files later", seed, whole.ManifestName(m.ManifestRef))
				}
			}
		}
	}
}

func checkVersion(t *testing.T, h *history, table *Table, version int64) {
	t.Helper()
	deleted := map[uint64]int64{}
	var files, rows int64
	for _, m := range expanded(table, version) {
		found, ok := table.FindManifest(table.ManifestName(m.ManifestRef))
		if !ok || !slices.Equal(fileNames(table, found), fileNames(table, m)) {
			t.Fatalf("version %d: %s is not found", version, table.ManifestName(m.ManifestRef))
		}
		for _, f := range m.Files {
			if found, ok := table.FindFile(table.FileName(f)); !ok || found.records() != f.records() {
				t.Fatalf("version %d: %s is not found", version, table.FileName(f))
			}
			if f.Kind == Data {
				deleted[f.Entry.Segment] += 0
				files++
			} else {
				deleted[f.Entry.Segment] += f.records()
				rows += f.records()
			}
		}
	}
	if want := h.rows[version]; fmt.Sprint(deleted) != fmt.Sprint(want) || files != int64(len(want)) {
		t.Errorf("version %d has %d data files, and the deleted rows %v; want %v", version, files, deleted, want)
	}

	name, text, err := table.Metadata(version, false)
	var metadata struct {
		Snapshots []struct{ Summary map[string]string }
	}
	if err != nil || json.Unmarshal(text, &metadata) != nil || kit.Must(table.FindMetadata(name)) != version {
		t.Fatalf("metadata %s: %v", name, err)
	}
	summary := metadata.Snapshots[len(metadata.Snapshots)-1].Summary
	if summary["total-records"] != fmt.Sprint(1000*files) || summary["total-position-deletes"] != fmt.Sprint(rows) {
		t.Errorf("version %d: %v; want %d files and %d deleted rows", version, summary, files, rows)
	}
}

func TestManifestsAreReused(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32"))
	var segments []uint64
	for n := range uint64(5000) {
		segments = append(segments, 1<<32|n+1)
	}
	h.append(segments...)
	h.append(1<<32 | 6000)
	h.append(1<<32 | 6001)
	h.change(17, -1)
	h.change(3000, 5)
	h.alter("1 b int64", "2 c string")

	table := h.table(t, none)
	for version := int64(4); version <= table.Newest(); version++ {
		before, filesBefore := names(table, version-1)
		after, filesAfter := names(table, version)
		made := slices.DeleteFunc(slices.Clone(after), func(name string) bool { return slices.Contains(before, name) })
		if len(made) > 2 || len(after) < 5 {
			t.Errorf("version %d has %d manifests, and these are new: %q", version, len(after), made)
		}
		if version == table.Newest() && !slices.Equal(filesBefore, filesAfter) {
			t.Error("ALTER renames files")
		}
	}
}

func TestFieldIDs(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32", "2 s struct<x: int32, l: list<uint32>>", "3 m map<int32, date>",
		"4 d duration[s]"))
	h.alter("1 a int64", "2 s struct<y: string, l: list<int64>, x: int64>", "3 m map<int32, date>", "4 d duration[s]")
	h.alter("1 a string", "2 r struct<y: string, l: list<int64>, x: int64>", "3 m map<int64, date>", "4 d duration[ms]")
	h.alter("1 a string", "5 m timestamp[ns]")
	table := h.table(t, none)
	for id, want := range map[int]string{
		1: "[1 2 5 6 7 3 8 9 4] 2 1",
		2: "[1 2 10 6 7 5 3 8 9 4] 2 1",
		3: "[11 2 10 6 7 5 12 14 15 13] 2 3",
		4: "[11 16] 3 3",
	} {
		s := table.Schema(id)
		if got := fmt.Sprint(s.FieldIDs(), s.Format, s.fileSchema(table.Schema(1))); got != want {
			t.Errorf("schema %d has the ids, the format and the schema of the first files %s; want %s", id, got, want)
		}
	}
}

// records reads a file of Avro with another library.
func records(t *testing.T, file []byte) (all []string) {
	t.Helper()
	r := kit.Must(ocf.NewReader(bytes.NewReader(file)))
	for {
		var record any
		err := r.Decode(&record)
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fmt.Sprint(record))
	}
}

// TestFilesKeepTheirBytes fails if a release would give a name other bytes. Then raise revision in name.go, and replace
// the hash.
func TestFilesKeepTheirBytes(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32", "2 größe decimal(9,2)"), schema.Transform{
		Kind:    schema.Identity,
		FieldID: 2,
	})
	h.append(1, 2)
	h.change(0, 3)
	h.alter("1 a int64", "2 größe decimal(20,2)", "3 t timestamp[ns]")
	table := h.table(t, none)

	hash := xxh3.New()
	for _, version := range []int64{3, 4} {
		manifests := kit.Must(table.Manifests(List{Version: version}))
		var summaries []Summary
		for _, m := range expanded(table, version) {
			d := Details{Size: 99, Vector: 44}
			d.Segment.Partition = []schema.PartitionValue{{Text: "-1.50"}}
			d.Segment.Zones = []wire.Zone{
				{Known: true, Nulls: 5, Min: index.IntKey(nil, -1), Max: index.IntKey(nil, 258)},
				{},
			}
			file, summary, err := table.Manifest(m, slices.Repeat([]Details{d}, len(m.Files)))
			want := map[Kind]string{
				Data:            "upper_bounds:[map[key:1 value:[2 1 0 0]]]",
				PositionDeletes: "record_count:3",
				DeletionVector:  "content_size_in_bytes:44",
			}[m.kind]
			if got := records(t, file); err != nil || len(got) != len(m.Files) || !strings.Contains(got[0], want) {
				t.Errorf("%v, %v; want %s", got, err, want)
			}
			summaries = append(summaries, summary)
			hash.Write(file)
		}

		list := kit.Must(table.ManifestList(List{Version: version}, manifests, summaries))
		got := records(t, list)
		if len(got) != 2 || !strings.Contains(got[0], "existing_rows_count:2000") ||
			!strings.Contains(got[0], "lower_bound:[255 106]") {
			t.Errorf("manifest list: %v", got)
		}
		puffin, _ := table.Puffin(expanded(table, version)[1].Files[0], []byte("bitmap"))
		hash.Write(slices.Concat(list, puffin))
	}
	if got := fmt.Sprintf("%x", hash.Sum64()); got != "51700ca0751f8da4" {
		t.Errorf("the hash of all files is %s", got)
	}
}

func FuzzNames(f *testing.F) {
	table := kit.Must(New("lake", randomHistory(1).Ledger))
	manifests, files := names(table, table.Newest())
	for _, name := range slices.Concat(manifests, files, []string{HintedName(3), table.ListName(List{Version: 1})}) {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if m, ok := table.FindManifest(name); ok && table.ManifestName(m.ManifestRef) != name {
			t.Errorf("found as %s", table.ManifestName(m.ManifestRef))
		}
		table.FindFile(name)
		table.FindList(name)
		table.FindMetadata(name)
	})
}
