package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

const rowsPerDrop = 50

// TestMountTakesEachFileOnce has four writers put files into the drop box,
// while first the node of the mount is killed, and then the mount itself.
func TestMountTakesEachFileOnce(t *testing.T) {
	t.Parallel()
	testproc.RequireFUSE(t)
	files := kit.Size(40, 1000)
	c := testproc.StartCluster(t, 3)
	n := c.Lake
	n.Tarn("table", "create", "drops", "--schema", "file int64, n int64")
	m := newMountPoint(t, n)
	n.Tarn(m.args("--ingest")...)
	box := filepath.Join(m.dir, ".ingest", "drops")
	receipts := func(atLeast int) {
		kit.Await(t, fmt.Sprint(atLeast, " receipts"), func() bool {
			done, _ := filepath.Glob(box + "/*.done")
			return len(done) >= atLeast
		})
	}

	started := time.Now()
	var writers sync.WaitGroup
	t.Cleanup(writers.Wait)
	for w := range 4 {
		writers.Go(func() { dropFiles(t, box, w, files) })
	}

	receipts(files / 10)
	c.Nodes[0].Kill()
	receipts(files / 2)
	c.Nodes[0].Start()
	pid, _ := m.state()
	m.signal(pid, syscall.SIGKILL, "dead")
	n.Tarn(m.args("--ingest")...)
	writers.Wait()
	receipts(files)
	t.Logf("%d files in %v", files, time.Since(started))

	rows := files * rowsPerDrop
	n.WantQuery("SELECT count(*), count(DISTINCT n), count(DISTINCT file) FROM drops",
		fmt.Sprintf("%d,%d,%d", rows, rows, files))
	if others, _ := filepath.Glob(box + "/*[^e]"); len(others) > 0 {
		t.Errorf("besides the receipts there are %v", others)
	}
}

func TestDropBoxDefaultsAndChecks(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("query", "CREATE TABLE drops (n BIGINT CHECK (n > 0), state VARCHAR NOT NULL DEFAULT 'new')")
	m := newMountPoint(t, n.Lake)
	n.Tarn(m.args("--ingest")...)

	box := filepath.Join(m.dir, ".ingest", "drops")
	err := errors.Join(
		os.WriteFile(box+"/good.csv", []byte("n\n1\n"), 0o644),
		os.WriteFile(box+"/bad.csv", []byte("n\n2\n-1\n"), 0o644),
	)
	if err != nil {
		t.Fatal(err)
	}
	kit.Await(t, "both receipts", func() bool {
		return exists(box+"/good.csv.done") && exists(box+"/bad.csv.rejected")
	})
	if receipt, err := os.ReadFile(box + "/bad.csv.rejected"); !strings.Contains(string(receipt), "drops_n_check") {
		t.Errorf("the receipt is %q, %v; want the name of the check", receipt, err)
	}
	n.WantQuery("SELECT * FROM drops", "1,new")
}

// dropFiles writes every fourth file. It stays a quarter of the files ahead of
// the receipts, so that writers and loads are both at work during the faults.
// After an error it writes the same file again.
func dropFiles(t *testing.T, box string, writer, files int) {
	name := func(file int) string { return filepath.Join(box, fmt.Sprintf("%04d.csv", file)) }
	for file := writer; file < files; file += 4 {
		earlier := file - files/4
		for (earlier >= 0 && !exists(name(earlier)+".done")) || dropFile(name(file), file, writer%2 == 0) != nil {
			if within(t.Context().Done(), 20*time.Millisecond) {
				return
			}
		}
	}
}

func dropFile(name string, file int, renames bool) error {
	text := []byte("file,n\n")
	for i := range rowsPerDrop {
		text = fmt.Appendf(text, "%d,%d\n", file, file*rowsPerDrop+i)
	}
	if !renames {
		return os.WriteFile(name, text, 0o644)
	}
	if err := os.WriteFile(name+".part", text, 0o644); err != nil {
		return err
	}
	return os.Rename(name+".part", name)
}

// TestMountTakesEveryFormat also checks what a drop box could break in the rest
// of the mount, and the reverse.
func TestMountTakesEveryFormat(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "t", "--schema", "n int64")
	n.Tarn("table", "create", "one", "--schema", "n int64")
	n.TryInput("n\n1\n", "ingest", "one", "-")
	m := newMountPoint(t, n.Lake)
	n.Tarn(m.args("--ingest")...)
	box := filepath.Join(m.dir, ".ingest", "t")

	formats := []string{"csv", "ndjson", "json", "parquet", "arrow"}
	for _, format := range formats {
		err := os.WriteFile(box+"/a."+format, []byte(n.Tarn("query", "SELECT n FROM one", "--output", format)), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}

	// A killed writer is noticed also after a part was opened and closed.
	script := `cd "$0"; cp ../../one/*.parquet copy.parquet; gzip < ../../.csv/one/*.csv > a.csv.gz
		bash -c 'printf "n\n1\n"; kill -9 $$' > killed.csv; ls -A ../..`
	out, err := exec.Command("bash", "-c", script, box).CombinedOutput()
	if err != nil || !strings.Contains(string(out), ".ingest\n") {
		t.Fatalf("%v, %s", err, out)
	}
	kit.Await(t, "the receipts", func() bool {
		done, _ := filepath.Glob(box + "/*.done")
		rejected, _ := filepath.Glob(box + "/*.rejected")
		return len(done)+len(rejected) == len(formats)+3
	})
	if !exists(box + "/killed.csv.rejected") {
		t.Error("the file of a killed writer was not rejected")
	}
	n.WantQuery("SELECT count(*) FROM t", fmt.Sprint(len(formats)+2))

	parts, _ := filepath.Glob(m.dir + "/one/*.parquet")
	for what, err := range map[string]error{
		"create":     os.WriteFile(m.dir+"/t/a.csv", nil, 0o644),
		"overwrite":  os.WriteFile(parts[0], nil, 0o644),
		"remove":     syscall.Unlink(parts[0]),
		"rename in":  os.Rename(parts[0], box+"/b.parquet"),
		"rename out": os.Rename(box+"/killed.csv", m.dir+"/t/a.csv"),
		"rmdir":      syscall.Rmdir(m.dir + "/.ingest"),
	} {
		if !errors.Is(err, syscall.EROFS) {
			t.Errorf("%s: %v; want EROFS", what, err)
		}
	}
}
