package backup

import (
	"bytes"
	"maps"
	"path"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering/vault"
)

func TestFind(t *testing.T) {
	v, err := vault.Open(vault.Dir(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	const first, second, damaged, newest = "2024-01-01T00-00-00.000Z", "2024-01-02T00-00-00.000Z",
		"2023-01-01T00-00-00.000Z", "2024-02-01T00-00-00.000Z"
	for _, name := range []string{second, newest, first, "not-a-backup"} {
		at, _ := time.Parse(nameLayout, name)
		if err := plain(v).writeManifest(emptyBackup(name, at)); err != nil {
			t.Fatal(err)
		}
	}
	text, _ := v.Read(path.Join(folder, first+suffix))
	err = v.Write(path.Join(folder, damaged+suffix), bytes.Replace(text, []byte(first), []byte(damaged), 1))
	if err != nil {
		t.Fatal(err)
	}

	for prefix, want := range map[string]string{"": newest, "2024-01": second, first: first} {
		if b, err := plain(v).Find(t.Context(), prefix); err != nil || b.Name != want {
			t.Errorf("%q: got %+v, %v; want %s", prefix, b, err, want)
		}
	}
	for prefix, want := range map[string]fault.Code{
		"2023": fault.Corrupt,
		"2025": fault.InvalidArgument,
		"not":  fault.InvalidArgument,
	} {
		if _, err := plain(v).Find(t.Context(), prefix); !fault.IsCode(err, want) {
			t.Errorf("%q: got %v; want %s", prefix, err, want)
		}
	}
}

// TestNeeds checks the files that pruning must keep.
func TestNeeds(t *testing.T) {
	v := newFakeLake(t).open()
	leaf := &treeNode{entries: []Entry{
		entryOf(&catalog.Segment{ID: 1, Hash: "a", Rows: 10}),
		entryOf(&catalog.Segment{ID: 2, Hash: "b", Rows: 10, Deleted: &mvcc.Deleted{File: 3, Rows: 4}}),
		entryOf(&catalog.Segment{ID: 5, Hash: "d", Rows: 7, Archived: &mvcc.Archived{File: 4, Hash: "d"}}),
	}}
	leaf.entries[1].Deleted[0].Hash = "c"
	w := kit.Must(v.newPageWriter(0))
	b := &Backup{Tables: []Table{{root: kit.Must(w.writeNode(leaf)), vault: v}}}
	kit.NoError(t, w.Flush())

	want := vault.Set{}
	for i, hash := range []string{"a", "b", "c", "d"} {
		want.Add(vaultcopy.RefOf(catalog.SegmentID(i+1), hash))
	}
	got := newNeeds()
	if err := got.add(t.Context(), b, nil); err != nil || !maps.Equal(got.Files, want) {
		t.Errorf("got %v, %v; want %v", got.Files, err, want)
	}
}
