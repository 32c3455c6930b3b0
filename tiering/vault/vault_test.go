package vault

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

func content(n int) []byte {
	b := make([]byte, 1000*n*n)
	rng := rand.NewChaCha8([32]byte{byte(n)})
	_, _ = rng.Read(b)
	return b
}

func fileOf(t *testing.T, n int) File {
	t.Helper()
	hash, err := hashOf(bytes.NewReader(content(n)))
	if err != nil {
		t.Fatal(err)
	}
	return File{Name: fmt.Sprintf("orders/%d.seg", n), Size: int64(len(content(n))), Hash: hash}
}

// write writes a volume with files.
func write(t *testing.T, v *Vault, files ...int) {
	t.Helper()
	w, err := v.Begin(false)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range files {
		if err := w.Add(fileOf(t, n), bytes.NewReader(content(n))); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func openDir(t *testing.T, dir string) *Vault {
	t.Helper()
	v, err := Open(Dir(dir))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func check(t *testing.T, v *Vault, files ...int) {
	t.Helper()
	for _, n := range files {
		src, err := v.File(fileOf(t, n).Ref())
		if err != nil {
			t.Error(err)
			continue
		}
		got, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
		if err != nil || !bytes.Equal(got, content(n)) {
			t.Errorf("file %d: %d bytes, %v", n, len(got), err)
		}
		src.Close()
	}
}

func all(Ref) bool          { return true }
func noProgress(File) error { return nil }

// tars returns the paths of the volumes.
func tars(t *testing.T, dir string) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, "volumes", "*.tar"))
	if err != nil || len(all) == 0 {
		t.Fatalf("%d volumes, %v", len(all), err)
	}
	return all
}

// TestVolumes: files are found in any volume, also by the next process, without the catalogues, and by tar.
func TestVolumes(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	write(t, v, 1, 2, 3)
	write(t, v)
	write(t, v, 4)
	check(t, v, 1, 2, 3, 4)
	check(t, openDir(t, dir), 1, 2, 3, 4)
	if _, err := v.File(fileOf(t, 5).Ref()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that is not there: %v", err)
	}

	catalogues, err := filepath.Glob(filepath.Join(dir, "volumes", "*.json"))
	if err != nil || len(catalogues) != 2 {
		t.Fatalf("%d catalogues, %v; want 2", len(catalogues), err)
	}
	if err := os.Remove(catalogues[0]); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(catalogues[1], []byte(`{"files":[{`), 0o600); err != nil {
		t.Fatal(err)
	}
	check(t, openDir(t, dir), 1, 2, 3, 4)

	to := t.TempDir()
	for _, volume := range tars(t, dir) {
		if out, err := exec.Command("tar", "-C", to, "-xf", volume).CombinedOutput(); err != nil {
			t.Fatalf("tar: %v, %s", err, out)
		}
	}
	for n := 1; n <= 4; n++ {
		got, err := os.ReadFile(filepath.Join(to, "orders", fmt.Sprintf("%d.seg", n)))
		if err != nil || !bytes.Equal(got, content(n)) {
			t.Errorf("tar extracted %d bytes of file %d, %v", len(got), n, err)
		}
	}
}

// TestDamagedSource: a file is added again from another source if the first one has other bytes, or too few.
func TestDamagedSource(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	w, err := v.Begin(false)
	if err != nil {
		t.Fatal(err)
	}
	bad := content(3)
	bad[5000] ^= 1
	for _, from := range [][]byte{bad, content(3)[:7000], nil} {
		if err := w.Add(fileOf(t, 3), bytes.NewReader(from)); !errors.Is(err, ErrWrongBytes) {
			t.Errorf("%d wrong bytes: %v", len(from), err)
		}
	}
	if err := w.Add(fileOf(t, 3), bytes.NewReader(content(3))); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	check(t, v, 3)
	if err := os.Remove(strings.TrimSuffix(tars(t, dir)[0], ".tar") + ".json"); err != nil {
		t.Fatal(err)
	}
	check(t, openDir(t, dir), 3)
}

// TestVerify finds a flipped bit in one of the files.
func TestVerify(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	write(t, v, 1, 2, 3)
	if damaged, err := v.Verify(all, noProgress); err != nil || len(damaged) > 0 {
		t.Errorf("%v, %v", damaged, err)
	}
	name := tars(t, dir)[0]
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	text[bytes.Index(text, content(2)[:100])+500] ^= 8
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	damaged, err := v.Verify(all, noProgress)
	if err != nil || len(damaged) != 1 || damaged[0].Name != "orders/2.seg" {
		t.Errorf("%v, %v; want file 2", damaged, err)
	}
	for _, v := range []*Vault{v, openDir(t, dir)} {
		if v.Has(fileOf(t, 2).Ref()) || !v.Has(fileOf(t, 3).Ref()) {
			t.Error("the vault still relies on the damaged file, or has forgotten another one")
		}
	}
}

// TestVerifyClearsMark flips a bit of a file, and then flips it back.
func TestVerifyClearsMark(t *testing.T) {
	dir := t.TempDir()
	write(t, openDir(t, dir), 1, 2)
	name := tars(t, dir)[0]
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	offset := bytes.Index(text, content(2)[:100]) + 500
	for _, intact := range []bool{false, true} {
		text[offset] ^= 8
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := openDir(t, dir).Verify(all, noProgress); err != nil {
			t.Fatal(err)
		}
		if has := openDir(t, dir).Has(fileOf(t, 2).Ref()); has != intact {
			t.Errorf("Has returns %v; want %v", has, intact)
		}
	}
}

// protected is a directory on a write-protected disk.
type protected struct{ Dir }

func (protected) Remove(string) error           { return unix.EROFS }
func (protected) Create(string) (Object, error) { return nil, unix.EROFS }

// TestVerifyProtected finds damage in a vault that cannot note it.
func TestVerifyProtected(t *testing.T) {
	dir := t.TempDir()
	write(t, openDir(t, dir), 1, 2)
	text, err := os.ReadFile(tars(t, dir)[0])
	if err != nil {
		t.Fatal(err)
	}
	text[bytes.Index(text, content(2)[:100])+500] ^= 8
	if err := os.WriteFile(tars(t, dir)[0], text, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := Open(protected{Dir(dir)})
	if err != nil {
		t.Fatal(err)
	}
	if damaged, err := v.Verify(all, noProgress); !IsReadOnly(err) || len(damaged) != 1 {
		t.Errorf("%v, %v; want file 2, and that the vault is write-protected", damaged, err)
	}
}

// TestPrune: volumes without wanted files go, and those with few are written again.
func TestPrune(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	write(t, v, 1, 6)
	write(t, v, 5)
	write(t, v, 2, 3)
	removed, err := v.Prune(func(f Ref) bool { return f.Base == "1.seg" || f.Base == "3.seg" }, false)
	if err != nil || removed != 2 {
		t.Errorf("%d volumes were removed, %v; want 2", removed, err)
	}
	for _, v := range []*Vault{v, openDir(t, dir)} {
		check(t, v, 1, 2, 3)
		if v.Has(fileOf(t, 5).Ref()) || v.Has(fileOf(t, 6).Ref()) {
			t.Error("a file that nobody wants is still there")
		}
	}
}

// TestOffline: a vault whose directory is gone is not made anew, and an unfinished volume does not exist.
func TestOffline(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mounted")
	if _, err := Open(Dir(dir)); err == nil {
		t.Error("a vault without a directory")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	v := openDir(t, dir)
	w, err := v.Begin(false)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Add(fileOf(t, 1), bytes.NewReader(content(1))); err != nil {
		t.Fatal(err)
	}
	if openDir(t, dir).Has(fileOf(t, 1).Ref()) {
		t.Error("a file of an unfinished volume")
	}
	if err := w.Abort(); err != nil {
		t.Error(err)
	}
	write(t, openDir(t, dir), 2) // the first process has ended in the middle of the volume
	check(t, openDir(t, dir), 2)
}

// TestUnreadableVolumes: a volume that was cut off has the files before the cut, and one that is none at all harms no
// other.
func TestUnreadableVolumes(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	write(t, v, 1, 2, 6)
	if err := os.Truncate(tars(t, dir)[0], 12_000); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "volumes", "photos.tar"), content(2), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		v = openDir(t, dir)
		check(t, v, 1, 2)
		if v.Has(fileOf(t, 6).Ref()) {
			t.Error("a file behind the end")
		}
		err := os.Remove(strings.TrimSuffix(tars(t, dir)[0], ".tar") + ".json")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	if damaged, err := v.Verify(all, noProgress); err != nil || len(damaged) != 1 || damaged[0].Volume != "photos" {
		t.Errorf("%v, %v; want the volume that is none", damaged, err)
	}
}

// TestLock: one can write while nobody else has the vault. What a dead process has left unfinished is removed.
func TestLock(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	if _, err := v.Begin(false); err != nil {
		t.Fatal(err)
	}
	unlock, err := v.Lock(true)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openDir(t, dir).Lock(false); !errors.Is(err, ErrInUse) {
		t.Errorf("%v; want that it is in use", err)
	}
	unlock()
	unlock, err = v.Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	if left, err := filepath.Glob(filepath.Join(dir, "volumes", "*")); err != nil || len(left) > 0 {
		t.Errorf("%v, %v are left", left, err)
	}
}

// TestSameName: a node that was set back gives an id a second time. Both files are there, each by its hash.
func TestSameName(t *testing.T) {
	v := openDir(t, t.TempDir())
	one := fileOf(t, 1)
	two := fileOf(t, 2)
	two.Name = one.Name
	for n, f := range map[int]File{1: one, 2: two} {
		w, err := v.Begin(false)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(w.Add(f, bytes.NewReader(content(n))), w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for n, f := range map[int]File{1: one, 2: two} {
		src, err := v.File(f.Ref())
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
		if err != nil || !bytes.Equal(got, content(n)) {
			t.Errorf("file %d has %d bytes, %v", n, len(got), err)
		}
		src.Close()
	}
}

func TestEraseBesideDamagedFile(t *testing.T) {
	dir := t.TempDir()
	v := openDir(t, dir)
	write(t, v, 1, 2, 3)
	path := tars(t, dir)[0]
	volume := kit.Must(os.ReadFile(path))
	volume[bytes.Index(volume, content(2))] ^= 1
	kit.NoError(t, os.Remove(path))
	kit.NoError(t, os.WriteFile(path, volume, 0o600))

	kit.NoError(t, v.Erase(func(f Ref) bool { return f.Base == "1.seg" }))
	for _, path := range tars(t, dir) {
		if bytes.Contains(kit.Must(os.ReadFile(path)), content(1)) {
			t.Errorf("%s still has the erased file", path)
		}
	}
	for _, v := range []*Vault{v, openDir(t, dir)} {
		check(t, v, 3)
		if damaged := fileOf(t, 2).Ref(); v.Has(damaged) || !v.Lists(damaged) {
			t.Error("the damaged file was not kept and marked")
		}
	}
}
