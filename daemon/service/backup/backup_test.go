package backup

import (
	"bytes"
	"maps"
	"path"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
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
		if err := (&Backup{Name: name, Time: at}).write(v, nil, 0); err != nil {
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
	b := Backup{Tables: []Table{{
		Deleted: map[string]string{BaseOf(3): "c"},
		Segments: []*catalog.Segment{
			{ID: 1, Hash: "a", Rows: 10},
			{ID: 2, Hash: "b", Rows: 10, Deleted: &catalog.Deleted{File: 3, Rows: 4}},
			{ID: 5, Hash: "d", Rows: 7, Archived: &catalog.Archived{File: 4, Hash: "d"}},
		},
	}}}
	want := map[vault.Ref]need{
		vaultcopy.RefOf(1, "a"): {10, false},
		vaultcopy.RefOf(2, "b"): {6, false},
		vaultcopy.RefOf(3, "c"): {0, false},
		vaultcopy.RefOf(4, "d"): {7, true},
	}
	if got := b.needs(); !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func plain(v *vault.Vault) Vault { return Vault{v, keystore.Plain(nil)} }
