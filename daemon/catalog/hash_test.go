package catalog

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/catalog/statehash"
	"github.com/tarnlake/tarn/test/kit"
)

var updateHashedFields = flag.Bool("update-hashed-fields", false, "rewrite testdata/hashed_fields.txt")

// wantSameHash names the parts of two states that have different hashes.
func wantSameHash(t tester, got, want *State) {
	t.Helper()
	if got.Hash(nil) == want.Hash(nil) {
		wantSameSummary(t, got, want)
		return
	}
	var parts []string
	for f := range reflect.TypeFor[State]().Fields() {
		hashOf := func(s *State) statehash.Hash {
			field := reflect.ValueOf(s).Elem().FieldByIndex(f.Index)
			return statehash.Of(reflect.NewAt(f.Type, field.Addr().UnsafePointer()).Interface())
		}
		if statehash.FieldName(f) != "-" && hashOf(got) != hashOf(want) {
			parts = append(parts, f.Name)
		}
	}
	t.Fatal("replicas would have different hashes of ", parts, " at index ", want.index)
}

// fieldLister describes the fields that a type can reach. Each struct appears once, under its first path.
type fieldLister struct {
	t     *testing.T
	seen  map[reflect.Type]bool
	lines []string
}

// contentOf returns the type of the items of a container that hashes them itself, or nil.
func contentOf(t reflect.Type) reflect.Type {
	if get, isMap := t.MethodByName("Get"); isMap && t.Implements(reflect.TypeFor[collections.Cloner]()) {
		return get.Type.Out(0)
	}
	switch name, _, _ := strings.Cut(t.String(), "["); name {
	case "collections.List":
		view, _ := t.MethodByName("View")
		return view.Type.Out(0)
	case "mvcc.Tree", "mvcc.segmentTrees":
		return reflect.TypeFor[Segment]()
	case "sequences.Store":
		return reflect.TypeFor[sequences.Sequence]()
	case "filemap.GroupMembers":
		return reflect.TypeFor[SegmentID]()
	}
	return nil
}

func (l *fieldLister) visit(path string, t reflect.Type) {
	isHasher := reflect.PointerTo(t).Implements(reflect.TypeFor[statehash.Hasher]())
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time](), t == reflect.TypeFor[arrow.DataType](), t == reflect.TypeFor[fault.Error]():
	case contentOf(t) != nil:
		l.visit(path, contentOf(t))
	case isHasher || kind == reflect.Interface:
		l.t.Errorf("%s: the content of %s is unknown; add it to contentOf", path, t)
	case kind == reflect.Map:
		l.visit(path, t.Key())
		l.visit(path, t.Elem())
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		l.visit(path, t.Elem())
	case kind == reflect.Struct && !l.seen[t]:
		l.seen[t] = true
		l.visitFields(path, t)
	case kind != reflect.Struct:
		statehash.Of(reflect.Zero(t).Interface()) // panics without a canonical form
	}
}

func (l *fieldLister) visitFields(path string, t reflect.Type) {
	isJSON := slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
		return f.Tag.Get("json") != ""
	})
	for f := range t.Fields() {
		switch name := statehash.FieldName(f); name {
		case "-":
			l.lines = append(l.lines, "NOT HASHED "+path+"."+f.Name)
		case "":
			l.visit(path, f.Type)
		default:
			if isJSON && !f.IsExported() {
				l.t.Errorf("%s.%s is hashed, but a snapshot would lose it", path, name)
			}
			l.lines = append(l.lines, path+"."+name)
			l.visit(path+"."+name, f.Type)
		}
	}
}

// TestHashedFields fails for new state that the hash does not cover, and for a new name, which would change the hash.
func TestHashedFields(t *testing.T) {
	const path = "testdata/hashed_fields.txt"
	l := &fieldLister{t: t, seen: map[reflect.Type]bool{}}
	l.visit("State", reflect.TypeFor[State]())
	slices.Sort(l.lines)
	if *updateHashedFields {
		kit.NoError(t, os.WriteFile(path, []byte(strings.Join(l.lines, "\n")+"\n"), 0o644))
	}

	listed := strings.Split(strings.TrimSpace(string(kit.Must(os.ReadFile(path)))), "\n")
	for _, line := range listed {
		if !slices.Contains(l.lines, line) {
			t.Errorf("%s is gone; a hashed field must keep its name, with the tag hash, or builds would differ", line)
		}
	}
	for _, line := range l.lines {
		if !slices.Contains(listed, line) {
			t.Errorf("%s is new; see docs/internals/catalog.md#comparing-replicas, then -update-hashed-fields", line)
		}
	}
}

// storyStates returns the state after each of the storyCommands.
func storyStates(prepare func(*State) *State) (all []*State) {
	s := NewState()
	for i, cmd := range storyCommands() {
		s, _ = s.Apply(cmd.ByNode(), uint64(i+1))
		s = prepare(s)
		all = append(all, s)
	}
	return all
}

func TestHashIgnoresHowAReplicaGotThere(t *testing.T) {
	replayed := storyStates(func(s *State) *State { return s })
	for name, prepare := range map[string]func(*State) *State{
		"spills":   func(s *State) *State { return s.Spill(manifest.Offline(nil), 1) },
		"restarts": func(s *State) *State { return reencoded(t, spilled(s)) },
	} {
		t.Run(name, func(t *testing.T) {
			for i, s := range storyStates(prepare) {
				wantSameHash(t, s, replayed[i])
			}
		})
	}
}

// TestHashCoversSnapshots compares each state with a replica that has missed its last command, but has its index.
func TestHashCoversSnapshots(t *testing.T) {
	states := storyStates(spilled)
	for i, s := range states[1:] {
		missed := *states[i]
		missed.index = s.index
		missed.time = s.time
		if !bytes.Equal(encoded(t, &missed), encoded(t, s)) && missed.Hash(nil) == s.Hash(nil) {
			t.Errorf("the command at index %d changes the snapshot, but not the hash", s.index)
		}
	}
}

// withSpilledSegments returns a table of n segments in manifests, of which the middle one has the given size.
func withSpilledSegments(t *testing.T, n int, middleBytes int64) *State {
	w := newWorld(t)
	epoch := w.must(openEpoch("storage")).Epoch
	table := w.must(createTable("t")).Table
	for i := range n {
		cmd := commitOf(epoch, table, uint32(i+1))
		if i == n/2 {
			cmd.Change.(*CommitSegments).Segments[0].Sizes.Text.CSV = middleBytes
		}
		w.must(cmd)
	}
	return w.s.Spill(manifest.Offline(nil), 0)
}

func TestHashCoversManifestsWithoutReadingThem(t *testing.T) {
	s := withSpilledSegments(t, 100, 1)
	if s.Hash(nil) == withSpilledSegments(t, 100, 2).Hash(nil) {
		t.Error("the hash ignores an entry in a manifest")
	}

	var root bytes.Buffer
	kit.NoError(t, s.EncodeRoot(&root))
	withoutManifests := kit.Must(DecodeRoot(&root, manifest.Offline(nil)))
	wantSameHash(t, withoutManifests, s)
}

// Builds may spill differently, and a recovery replays the log without spilling.
func TestPurgeIgnoresHowAReplicaHasSpilled(t *testing.T) {
	withManifests := withSpilledSegments(t, 100, 1)
	erasure := purges.Erasure{
		UID:     "u",
		Names:   []string{"id"},
		Hashes:  make([]byte, purges.HashBytes),
		Targets: []purges.Target{{Table: kit.Must(withManifests.Table("t")).ID}},
	}
	old := withManifests.manifests.Names()
	neverSpills := withManifests
	apply := func(change Change) {
		cmd := Command{Change: change}.ByNode()
		neverSpills, _ = neverSpills.Apply(cmd, neverSpills.index+1)
		withManifests, _ = withManifests.Apply(cmd, withManifests.index+1)
		withManifests = withManifests.Spill(nil, SpillAfter)
		wantSameHash(t, neverSpills, withManifests)
	}

	apply(&BeginPurge{Erasure: erasure})
	for p := withManifests.purges[0]; p.Stage != purges.Cleaning; p = withManifests.purges[0] {
		apply(NextStage(withManifests, p))
	}

	recovered := reencoded(t, neverSpills).Spill(nil, SpillAfter)
	for _, s := range []*State{withManifests, recovered} {
		if s.hasManifestsBefore(s.purges[0]) || s.manifests.Listing().First < len(old) {
			t.Errorf("the purge has left old manifests: %+v", s.manifests.Listing())
		}
	}
}

// BenchmarkHashAfterCommit includes the commit. Its time must not grow with the catalog.
func BenchmarkHashAfterCommit(b *testing.B) {
	for _, commits := range []int{100, 50_000} {
		b.Run(fmt.Sprint("commits=", commits), func(b *testing.B) {
			s := withDisk()
			apply := func(cmd Command) (r Result) {
				cmd.Proposal = Proposal{ID: fmt.Sprint(s.index), After: s.index}
				s, r = s.Apply(cmd.ByNode(), s.index+1)
				return r
			}
			epoch := apply(openEpoch("n")).Epoch
			tables := make([]*Snapshot, commits/50)
			for i := range tables {
				tables[i] = apply(createTable(fmt.Sprint("t", i))).Table
			}
			commit := func() { apply(commitOf(epoch, tables[int(s.index)%len(tables)], uint32(s.index))) }
			for range commits {
				commit()
			}

			var cache statehash.Cache
			s.Hash(&cache)
			for b.Loop() {
				commit()
				s.Hash(&cache)
			}
		})
	}
}
