package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestProgramsWriteToBuckets has each program write to $W, and checks the result in $R, which is another mount.
func TestProgramsWriteToBuckets(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("bucket", "create", "files")
	written := n.Mount("--writable") + "/.buckets/files/"
	read := n.Mount() + "/.buckets/files/"

	const prelude = `set -e
		mkdir -p "$W" src/sub/empty
		seq 300000 > src/large; echo 1 > 'src/sub/ö b'; : > src/none
		chmod 400 src/large; chmod 700 src/sub; find src -exec touch -d 2020-02-02 {} +
		list() { (cd "$1"; find . -printf '%p %M %T@\n' | sort); }
		same() { diff -r src "$R"; diff <(list src) <(list "$R"); }
	`
	for name, c := range map[string]struct{ needs, script string }{
		"rsync": {"rsync --version", `rsync -a src/ "$W"; echo 2 >> src/none; rm -r src/sub/empty
			rsync -a --delete src/ "$W"; same; test -z "$(rsync -ai src/ "$W")"`},
		"tar": {"true", `tar cf a.tar -C src .; tar xf a.tar -C "$W"; tar xf a.tar -C "$W"; same`},
		"cp":  {"true", `cp -a src/. "$W"; same; rm -rf "$W"; test ! -e "$W"`},
		"zipfile": {"python3 -V", `python3 -c "if True:
			import zipfile
			for mode in 'wa':
				with zipfile.ZipFile('$W/a.zip', mode) as z:
					z.write('src/large', mode)
			z = zipfile.ZipFile('$R/a.zip')
			assert z.read('w') == z.read('a') == open('src/large', 'rb').read()"`},
		"checkpoint": {"python3 -V", `python3 -c "if True:
			import os, tempfile
			for step in range(3):
				with tempfile.NamedTemporaryFile('w', dir='$W', delete=False) as f:
					print(step, file=f, flush=True)
					os.fsync(f.fileno())
				os.replace(f.name, '$W/model')
				os.fsync(os.open('$W', os.O_RDONLY))
				assert os.listdir('$R') == ['model'] and int(open('$R/model').read()) == step"`},
		"pandas": {"python3 -c 'import pandas, pyarrow'", `python3 -c "if True:
			import pandas
			df = pandas.DataFrame({'k': [1, 2] * 5, 'v': range(10)})
			df[df.v > 3].to_parquet('$W/a.parquet')
			df.to_parquet('$W/parts', partition_cols=['k'])
			for i in range(3):
				df.to_csv('$W/a.csv', mode='a', header=i == 0)
			assert pandas.read_parquet('$R/a.parquet').equals(df[df.v > 3])
			assert pandas.read_parquet('$R/parts').v.sum() == 45
			assert len(pandas.read_csv('$R/a.csv')) == 30"`},
	} {
		t.Run(name, func(t *testing.T) {
			run := func(script string) ([]byte, error) {
				cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
				cmd.Dir = t.TempDir()
				cmd.Env = append(os.Environ(), "W="+written+name, "R="+read+name)
				if readers := os.Getenv("TARN_READERS"); readers != "" {
					cmd.Env = append(cmd.Env, "PATH="+readers+"/bin:"+os.Getenv("PATH"))
				}
				return cmd.CombinedOutput()
			}
			if out, err := run(c.needs); err != nil {
				t.Skipf("%s: %s", c.needs, out)
			}
			if out, err := run(prelude + c.script); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}

	t.Run("DuckDB", func(t *testing.T) {
		for _, rows := range []int{10, 1000} {
			duck(t, fmt.Sprintf("COPY (SELECT range %% 4 AS k, range AS v FROM range(%d)) TO %s "+
				"(FORMAT parquet, PARTITION_BY (k), OVERWRITE)", rows, duckText(written+"duck")))
		}
		got := duck(t, "SELECT sum(v)::BIGINT FROM "+duckFiles(read+"duck"))
		kit.WantEqual(t, "the sum", fmt.Sprint(got), "[499500]")
	})
}

// TestClosedFilesSurviveKills has four writers. They get no error when the node is killed. When the mount is killed,
// every file that they have closed exists, and every file that exists is whole.
func TestClosedFilesSurviveKills(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("bucket", "create", "files")
	m := newMountPoint(t, n.Lake)
	n.Tarn(m.args("--writable")...)
	pid, _ := m.state()
	dir := filepath.Join(m.dir, ".buckets", "files")
	contentOf := func(file int) []byte {
		return bytes.Repeat(fmt.Appendf(nil, "%8d", file), []int{1, 10, 20_000, 300_000}[file%4])
	}

	var begun atomic.Int64
	var isKilled atomic.Bool
	var closed sync.Map
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for {
				file := int(begun.Add(1))
				if err := os.WriteFile(fmt.Sprint(dir, "/", file), contentOf(file), 0o644); err != nil {
					if !isKilled.Load() {
						t.Error(err)
					}
					return
				}
				closed.Store(file, nil)
			}
		})
	}
	awaitFiles := func() {
		goal := begun.Load() + 20
		kit.Await(t, "20 more files", func() bool { return begun.Load() >= goal || t.Failed() })
	}
	for range kit.Size(1, 5) {
		awaitFiles()
		n.Kill()
		n.Start()
	}
	awaitFiles()
	isKilled.Store(true)
	m.signal(pid, syscall.SIGKILL, "dead")
	writers.Wait()

	n.Tarn(m.args()...)
	for _, e := range kit.Must(os.ReadDir(dir)) {
		file := kit.Must(strconv.Atoi(e.Name()))
		closed.Delete(file)
		if got, err := os.ReadFile(filepath.Join(dir, e.Name())); !bytes.Equal(got, contentOf(file)) {
			t.Errorf("file %d has %d bytes, %v; want %d", file, len(got), err, len(contentOf(file)))
		}
	}
	for file := range closed.Range {
		t.Errorf("file %d was closed, but does not exist", file)
	}
}
