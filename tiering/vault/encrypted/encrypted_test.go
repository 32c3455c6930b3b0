package encrypted

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/vaulttest"
)

func newStore(t *testing.T, dir, key string) vault.Store {
	t.Helper()
	s, err := New(vault.Dir(dir), key)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestStore(t *testing.T) {
	key := NewKey()
	vaulttest.Run(t, func(t *testing.T) func() vault.Store {
		dir := t.TempDir()
		return func() vault.Store { return newStore(t, dir, key) }
	})
}

// TestFileOfAge: a volume is a tar archive for everybody who has the key.
func TestFileOfAge(t *testing.T) {
	dir := t.TempDir()
	key := NewKey()
	var volume bytes.Buffer
	w := tar.NewWriter(&volume)
	if err := w.WriteHeader(&tar.Header{Name: "orders/1.seg", Mode: 0o444}); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	vaulttest.Write(t, newStore(t, dir, key), "volumes/a.tar", volume.Bytes())

	file, err := os.Open(filepath.Join(dir, "volumes", "a.tar.age"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	keys, err := age.ParseIdentities(strings.NewReader("# the key of the vault\n" + key + "\n"))
	if err != nil {
		t.Fatal(err)
	}
	plain, err := age.Decrypt(file, keys...)
	if err != nil {
		t.Fatal(err)
	}
	if head, err := tar.NewReader(plain).Next(); err != nil || head.Name != "orders/1.seg" {
		t.Errorf("%v, %v", head, err)
	}
}

// TestWrongKey: the error says so, also when the vault is only listed.
func TestWrongKey(t *testing.T) {
	dir := t.TempDir()
	vaulttest.Write(t, newStore(t, dir, NewKey()), "volumes/a.tar", vaulttest.Bytes(100))
	s := newStore(t, dir, NewKey())
	_, opened := s.Open("volumes/a.tar")
	_, listed := s.List("volumes")
	_, whole := vault.Open(s)
	for _, err := range []error{opened, listed, whole} {
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "the key is wrong") {
			t.Errorf("%v; want that the key is wrong", err)
		}
	}
	for _, key := range []string{"", "hush", NewKey()[:40]} {
		_, err := New(vault.Dir(dir), key)
		if !fault.IsCode(err, fault.InvalidArgument) || (key != "" && strings.Contains(err.Error(), key)) {
			t.Errorf("key %q: %v", key, err)
		}
	}
}

// TestDamage: an object with a changed byte, or without its end, never gives wrong bytes.
func TestDamage(t *testing.T) {
	dir := t.TempDir()
	s := newStore(t, dir, NewKey())
	content := vaulttest.Bytes(200_000)
	vaulttest.Write(t, s, "volumes/a.tar", content)
	file := filepath.Join(dir, "volumes", "a.tar.age")
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	check := func(what string, at int, text []byte) {
		t.Helper()
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := read(s)
		if err == nil || !bytes.HasPrefix(content, got) {
			t.Errorf("%s at %d: %d bytes, %v", what, at, len(got), err)
		}
		if at > 200 && !fault.IsCode(err, fault.Corrupt) { // before that is the header
			t.Errorf("%s at %d: %v; want that the object is damaged", what, at, err)
		}
	}
	for at := 0; at < len(whole); at += 1 + at/3 {
		changed := bytes.Clone(whole)
		changed[at] ^= 1
		check("a change", at, changed)
		check("the end", at, whole[:at])
	}
	check("more bytes", len(whole), append(bytes.Clone(whole), 0))
}

func read(s vault.Store) ([]byte, error) {
	src, err := s.Open("volumes/a.tar")
	if err != nil {
		return nil, err
	}
	defer src.Close()
	return io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
}
