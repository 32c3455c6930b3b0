package vaulttest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// testVault tests a vault on the store: writing volumes, reading files, verification and pruning.
func testVault(t *testing.T, open func() vault.Store) {
	v := openVault(t, open())
	writeVolume(t, v, 100, 2<<20)
	writeVolume(t, v, 3000, 4000, 5000)
	checkFiles(t, v, 100, 2<<20, 3000, 4000, 5000)
	v = openVault(t, open())
	checkFiles(t, v, 100, 2<<20, 3000, 4000, 5000)

	damaged, err := v.Verify(func(vault.Ref) bool { return true }, func(vault.File) error { return nil })
	if err != nil || len(damaged) > 0 {
		t.Errorf("%v, %v; want no damage", damaged, err)
	}

	wanted := func(f vault.Ref) bool { return f == fileOf(100).Ref() || f == fileOf(4000).Ref() }
	removed, err := v.Prune(wanted, false)
	if err != nil || removed != 1 {
		t.Errorf("%d volumes were removed, %v; want 1", removed, err)
	}
	v = openVault(t, open())
	checkFiles(t, v, 100, 3000, 4000, 5000)
	if v.Has(fileOf(2 << 20).Ref()) {
		t.Error("an unwanted file was not pruned")
	}
}

func openVault(t *testing.T, s vault.Store) *vault.Vault {
	t.Helper()
	v, err := vault.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func fileOf(size int) vault.File {
	return vault.File{
		Name: fmt.Sprintf("orders/%d.seg", size),
		Size: int64(size),
		Hash: tiering.HashText(xxh3.Hash128(Bytes(size))),
	}
}

// writeVolume writes a volume of files with these sizes.
func writeVolume(t *testing.T, v *vault.Vault, sizes ...int) {
	t.Helper()
	w, err := v.Begin(false)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range sizes {
		err = errors.Join(err, w.Add(fileOf(size), bytes.NewReader(Bytes(size))))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
}

func checkFiles(t *testing.T, v *vault.Vault, sizes ...int) {
	t.Helper()
	for _, size := range sizes {
		src, err := v.File(fileOf(size).Ref())
		if err != nil {
			t.Error(err)
			continue
		}
		got, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
		if err != nil || !bytes.Equal(got, Bytes(size)) {
			t.Errorf("the file of %d bytes: %d bytes, %v", size, len(got), err)
		}
		src.Close()
	}
}
