package node_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// stoppedNode returns the directory of a stopped node with rows.
func stoppedNode(t *testing.T) string {
	t.Helper()
	c := testnode.NewCluster(t, 1)
	c.CreateNumbers(0)
	for i := range int64(3) {
		if err := c.AppendNumbers(0, 10*i, 10); err != nil {
			t.Fatal(err)
		}
	}
	c.Stop(0)
	return c.Dirs[0]
}

func fsck(t *testing.T, dir string) offline.FsckReport {
	t.Helper()
	c, err := offline.Fsck(t.Context(), nil, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// content returns all files of a directory and what is in them.
func content(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func flip(t *testing.T, path string, at int) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[at] ^= 1
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

func kinds(c offline.FsckReport) (all []recovery.Kind) {
	for _, p := range c.Problems {
		all = append(all, p.Kind)
	}
	slices.Sort(all)
	return all
}

func TestFsckFindsNothing(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	before := content(t, dir)
	c := fsck(t, dir)
	if len(c.Problems) > 0 {
		t.Errorf("problems of a whole node: %+v", c.Problems)
	}
	if c.Catalog.Rows != 30 || c.Catalog.Tables != 1 || !c.Catalog.Intact || c.Catalog.Time.IsZero() {
		t.Errorf("the catalog is %+v; want 30 rows in a table", c.Catalog)
	}
	if len(c.Disks) != 1 || c.Disks[0].Shards != 3 {
		t.Errorf("the disks are %+v; want one with 3 shards", c.Disks)
	}
	after := content(t, dir)
	if len(before) != len(after) {
		t.Errorf("fsck made or removed files: %d before, %d after", len(before), len(after))
	}
	for path, b := range before {
		if after[path] != b {
			t.Errorf("fsck has changed %s", path)
		}
	}
}

func TestFsckFindsDamage(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	disk := testshard.Mount(t, filepath.Join(dir, "disks", "0"))
	names := testshard.Segments(t, disk)
	testshard.Flip(t, disk, names[0], 200)
	testshard.Remove(t, disk, names[1])
	files := []string{disk.Path(names[0]), disk.Path(names[1])}
	foreign := filepath.Join(disk.Dir(), "data", "00", "notes.txt")
	if err := os.WriteFile(foreign, []byte("mine"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := fsck(t, dir)
	got := kinds(c)
	want := []recovery.Kind{recovery.Damaged, recovery.Missing, recovery.Unknown}
	if !slices.Equal(got, want) {
		t.Errorf("kinds are %v; want %v: %+v", got, want, c.Problems)
	}
	for _, p := range c.Problems {
		if p.What == "" || p.Next == "" ||
			!slices.Contains([]string{files[0], files[1], filepath.Join(dir, "disks", "0")}, p.Where) {
			t.Errorf("an incomplete problem: %+v", p)
		}
	}
}

func TestFsckFindsADamagedCheckpoint(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	files, err := filepath.Glob(filepath.Join(dir, "disks", "0", "catalog", "*.ckpt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("checkpoints: %v, %v", files, err)
	}
	flip(t, files[0], 2)
	if got := kinds(fsck(t, dir)); !slices.Equal(got, []recovery.Kind{recovery.Damaged}) {
		t.Errorf("kinds are %v; want a damaged file", got)
	}
}

// TestFsckFindsAnyFlip flips bits in the log of the catalog. Fsck finds each one that
// matters, and never panics.
func TestFsckFindsAnyFlip(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	at := filepath.Join(nodedir.RaftDir(dir), "store", "log.db")
	whole, err := os.ReadFile(at)
	if err != nil {
		t.Fatal(err)
	}
	rows := fsck(t, dir).Catalog.Rows
	for i := 7; i < len(whole); i += len(whole)/150 + 1 {
		flip(t, at, i)
		c := fsck(t, dir)
		if len(c.Problems) == 0 && c.Catalog.Rows != rows {
			t.Errorf("byte %d of the log is wrong, %d rows of %d are seen, and nothing is said",
				i, c.Catalog.Rows, rows)
		}
		if err := os.WriteFile(at, whole, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFsckOfTheWrongPlace(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	empty := t.TempDir()
	if _, err := offline.Fsck(t.Context(), nil, empty, nil); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("of an empty directory: %v; want that it is no node's", err)
	}
	if got := content(t, empty); len(got) > 0 {
		t.Errorf("fsck has made %v", got)
	}
	n := testnode.New(t, daemon.Config{Dir: dir})
	kit.NoError(t, n.TryStart())
	defer n.Close()
	if _, err := offline.Fsck(t.Context(), nil, dir, nil); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("of a node that runs: %v; want a conflict", err)
	}
}

func TestFsckOfALostDisk(t *testing.T) {
	t.Parallel()
	dir := stoppedNode(t)
	if err := os.Rename(filepath.Join(dir, "disks", "0"), filepath.Join(dir, "disks", "away")); err != nil {
		t.Fatal(err)
	}
	if got := kinds(fsck(t, dir)); !slices.Equal(got, []recovery.Kind{recovery.Unreadable}) {
		t.Errorf("kinds are %v; want that a disk is unreadable", got)
	}
	c, err := offline.Fsck(t.Context(), nil, dir, []nodedir.DiskConfig{{Path: filepath.Join(dir, "disks", "away")}})
	if err != nil || len(c.Disks) != 1 || c.Disks[0].Shards != 3 {
		t.Errorf("with the disk given it finds %+v, %v; want its 3 shards", c.Disks, err)
	}
}
