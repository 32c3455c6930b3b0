package node_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// ingestFiles is "tarn ingest t FILE… --key k".
func ingestFiles(ctx context.Context, c *rpc.Client, opts load.Options, paths ...string) (load.Result, error) {
	opts.Table = "t"
	opts.Key = "k"
	opts.Files = paths
	l, err := load.Open(ctx, c, opts)
	if err != nil {
		return load.Result{}, err
	}
	return l.Run(ctx)
}

func writeNumbers(t *testing.T, path string, values ...int) string {
	t.Helper()
	text := "x\n"
	for _, v := range values {
		text += strconv.Itoa(v) + "\n"
	}
	kit.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// nightlyFile is a file of the model. It keeps its identity when it moves.
type nightlyFile struct {
	path   string
	values []int
	isDue  bool // the next run loads it
}

// nights is a table with a nightly job, and its model.
type nights struct {
	*testnode.Node
	t    *testing.T
	rand *rand.Rand
	dir  string
	last int // of the numbers for values and names

	files    []*nightlyFile
	rows     map[*nightlyFile][]int
	versions []nightlyVersion
}

type nightlyVersion struct {
	number int64
	rows   map[*nightlyFile][]int
}

func (n *nights) next() int {
	n.last++
	return n.last
}

func (n *nights) newPath() string { return filepath.Join(n.dir, fmt.Sprintf("%d.csv", n.next())) }

func (n *nights) anyFile() *nightlyFile { return n.files[n.rand.IntN(len(n.files))] }

func (n *nights) write(f *nightlyFile, values ...int) {
	f.values = values
	f.isDue = true
	writeNumbers(n.t, f.path, values...)
}

func (n *nights) add(values ...int) {
	f := &nightlyFile{path: n.newPath()}
	n.files = append(n.files, f)
	n.write(f, values...)
}

const nightlyChanges = 11

// change does one of the nightlyChanges that happen between two runs, and names it.
func (n *nights) change(kind int) string {
	f := n.anyFile()
	switch kind {
	case 0, 1:
		for range 1 + n.rand.IntN(12) {
			n.add(n.next(), n.next())
		}
		return "new files"
	case 2:
		n.add(f.values...)
		return "an equal file"
	case 3:
		n.write(f, f.values[0], n.next())
		return "a correction"
	case 4:
		to := n.newPath()
		kit.NoError(n.t, os.Rename(f.path, to))
		f.path = to
		return "a move"
	case 5:
		for _, l := range testnode.Call(n.t, n.Client, wire.ActionListLoads,
			wire.ListLoads{Table: "t", Match: f.path, Limit: 100}).Loads {
			if l.Mode == wire.ModeAppend {
				n.Query(fmt.Sprintf("REVERT LOAD %d ON t", l.ID))
			} else {
				n.Query(fmt.Sprintf(`DELETE FROM t WHERE "tarn.load" = %d`, l.ID))
			}
		}
		delete(n.rows, f)
		return "a revert"
	case 6:
		v := n.versions[n.rand.IntN(len(n.versions))]
		n.Query(fmt.Sprint("RESTORE TABLE t TO VERSION AS OF ", v.number))
		n.rows = maps.Clone(v.rows)
		return "a rollback"
	case 7:
		n.Query("TRUNCATE t")
		clear(n.rows)
		for _, f := range n.files {
			f.isDue = true
		}
		return "TRUNCATE"
	case 8:
		n.Queries("UPDATE t SET x = x WHERE x % 3 = 0", "OPTIMIZE TABLE t")
		return "an update and a merge"
	case 9:
		testnode.Call(n.t, n.Client, wire.ActionExpire, wire.Expire{All: true})
		n.versions = nil
		return "expiry"
	}
	vault := n.t.TempDir()
	n.BackUpTo(vault)
	n.Stop()
	n.Node = testnode.StartWithDisks(n.t, 1)
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault}))
	n.versions = nil
	return "a restore"
}

// run runs the job to its end. Before that, two loaders may race, of which one is killed: within a commit, which it
// may share among files, or after one.
func (n *nights) run() {
	var paths []string
	for _, f := range n.files {
		paths = append(paths, f.path)
		if f.isDue {
			n.rows[f] = f.values
			f.isDue = false
		}
	}
	opts := load.Options{OnChange: load.OnChangeReplace, Moved: new(true)}
	if n.rand.IntN(2) == 0 {
		ctx, kill := context.WithCancel(n.t.Context())
		defer kill()
		doomed := opts
		filesLeft := n.rand.IntN(len(paths))
		countDown := func(files int) {
			if filesLeft -= files; filesLeft < 0 {
				kill()
			}
		}
		if n.rand.IntN(2) == 0 {
			doomed.OnCommit = func(c load.Commit) { countDown(c.Files) }
		} else {
			doomed.OnRead = func(string, *source.Source) { countDown(1) }
		}
		var loaders sync.WaitGroup
		loaders.Go(func() { _, _ = ingestFiles(ctx, n.Client, doomed, paths...) })
		loaders.Go(func() {
			if _, err := ingestFiles(n.t.Context(), n.Client, opts, paths...); err != nil {
				n.t.Errorf("beside another loader: %v", err)
			}
		})
		loaders.Wait()
	}
	_, err := ingestFiles(n.t.Context(), n.Client, opts, paths...)
	kit.NoError(n.t, err)
	n.versions = append(n.versions, nightlyVersion{n.VersionOf("t"), maps.Clone(n.rows)})
}

// TestNights compares a table with its model after each run of a nightly job.
func TestNights(t *testing.T) {
	t.Parallel()
	for seed := range kit.Size[uint64](2, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			n := &nights{Node: testnode.StartWithDisks(t, 1), t: t, rand: rand.New(rand.NewPCG(seed, 119))}
			n.dir = kit.Must(filepath.EvalSymlinks(t.TempDir()))
			n.rows = map[*nightlyFile][]int{}
			n.Query("CREATE TABLE t (x BIGINT)")
			n.add(n.next())
			n.run()

			var events []string
			for _, kind := range n.rand.Perm(3 * nightlyChanges) {
				events = append(events, n.change(kind%nightlyChanges))
				n.run()
				var want []string
				for _, x := range slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(n.rows))...))) {
					want = append(want, strconv.Itoa(x))
				}
				if got := n.Query("SELECT x FROM t ORDER BY x"); !slices.Equal(got, want) {
					t.Fatalf("after %s, the rows are\n%v; want\n%v", strings.Join(events, ", "), got, want)
				}
			}
		})
	}
}

func TestRowsKeepTheirLoad(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (x BIGINT PRIMARY KEY, note VARCHAR DEFAULT 'a', other VARCHAR DEFAULT 'b')")
	dir := t.TempDir()
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{},
		writeNumbers(t, dir+"/1.csv", 1, 2), writeNumbers(t, dir+"/2.csv", 3, 4)))
	r.Query("INSERT INTO t (x) VALUES (5)")

	for _, statement := range []string{
		"UPDATE t SET note = 'c' WHERE x IN (2, 3, 5)",
		"UPDATE t SET note = 'd'",
		"INSERT INTO t (x) VALUES (4) ON CONFLICT (x) DO UPDATE SET note = 'e'",
		"OPTIMIZE TABLE t",
		"ALTER TABLE t ADD COLUMN n BIGINT DEFAULT 7",
		"ALTER TABLE t SET SORTED BY (note DESC)",
	} {
		if _, err := testnode.TrySQL(t.Context(), r.Client, statement); err != nil {
			t.Errorf("%s: %v", statement, err)
		}
		testnode.WantSQL(t, r.Client, `SELECT x, coalesce("tarn.load", 0) FROM t ORDER BY x`, "1|1;2|1;3|2;4|2;5|0")
	}
	testnode.WantSQL(t, r.Client, "SELECT * FROM t WHERE x = 1", "1|d|b|7")
	for _, change := range []string{`ADD COLUMN "tarn.load" BIGINT`, `RENAME COLUMN n TO "tarn.load"`} {
		_, err := testnode.TrySQL(t.Context(), r.Client, "ALTER TABLE t "+change)
		r.WantCode(err, fault.InvalidArgument)
	}
	testnode.WantSQL(t, r.Client, "REVERT LOAD 1 ON t", "2")
	testnode.WantSQL(t, r.Client, "SELECT x FROM t ORDER BY x", "3;4;5")
}

func TestWritersShareTheLoadHistory(t *testing.T) {
	t.Parallel()
	n := testnode.StartSecured(t, daemon.Config{})
	admin := n.Dial()
	testnode.RunScript(t, admin, `CREATE TABLE t (x BIGINT); CREATE USER ana; CREATE USER ben;
		GRANT SELECT, INSERT ON t TO ana, ben`)
	ana := n.DialAs("a", "ana")
	ben := n.DialAs("b", "ben")
	dir := t.TempDir()
	first := writeNumbers(t, dir+"/1.csv", 1)
	second := writeNumbers(t, dir+"/2.csv", 2)
	added := func(c *rpc.Client, path string) int64 {
		return kit.Must(ingestFiles(t.Context(), c, load.Options{}, path)).Total.Rows
	}

	kit.WantEqual(t, "rows of the first load", added(ana, first), 1)
	kit.WantEqual(t, "rows of another writer", added(ben, first), 0)
	_, err := testnode.TrySQL(t.Context(), ana, "REVERT LOAD 1 ON t")
	n.WantCode(err, fault.PermissionDenied)

	testnode.RunScript(t, admin, "CREATE POLICY own ON t TO ben USING (x > 1)")
	kit.WantEqual(t, "rows of a restricted writer", added(ben, second), 1)
	kit.WantEqual(t, "rows of its second run", added(ben, second), 0)
	kit.WantEqual(t, "rows of a full writer afterwards", added(admin, second), 1)
	seen := testnode.Call(t, ben, wire.ActionListLoads, wire.ListLoads{Table: "t", Limit: 10}).Loads
	if len(seen) != 1 || seen[0].By != "ben" {
		t.Errorf("the restricted writer sees the loads %+v; want only its own", seen)
	}
	_, err = testnode.TrySQL(t.Context(), ben, "SELECT url FROM t$files")
	n.WantCode(err, fault.PermissionDenied)
}

// TestDropLoadHistory does what "tarn position drop t '$files'" does.
func TestDropLoadHistory(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (x BIGINT)")
	path := writeNumbers(t, t.TempDir()+"/1.csv", 1)
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, path))

	listed := kit.Must(r.Client.Positions(t.Context(), "t"))
	if len(listed) != 1 || listed[0].Name != "$files" {
		t.Fatalf("the positions are %+v; want only $files", listed)
	}
	drop := wire.MovePosition{Table: "t", Name: "$files", From: listed[0].Value}
	kit.NoError(t, r.Client.MovePosition(t.Context(), drop))
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, path))
	testnode.WantSQL(t, r.Client, `SELECT x, "tarn.load" FROM t ORDER BY 2`, "1|1;1|2")
}

func TestLoadsBesideArchivedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		clock := &testnode.FakeClock{}
		r := newArchivingNode(t, clock, "hot for 1 year, then vault tape")
		dir := t.TempDir()
		file := func(name string, id int) string {
			kit.NoError(t, os.WriteFile(dir+name, fmt.Appendf(nil, "id,at\n%d,2000-01-01\n", id), 0o600))
			return dir + name
		}
		kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, file("/a.csv", 4), file("/b.csv", 5)))
		kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, file("/c.csv", 6)))
		r.Want("REVERT LOAD 3 ON t", "1") // the archived rows have no load

		r.Query("OPTIMIZE TABLE t")
		passTime(r, clock, 2*365*24*time.Hour)
		untilArchived(r, 5)
		result, err := ingestFiles(t.Context(), r.Client, load.Options{}, file("/a.csv", 7), file("/d.csv", 8))
		r.WantCode(err, fault.BadInput)
		kit.WantEqual(t, "rows beside the changed file", result.Total.Rows, 1)
	})
}

// TestIcebergCopiesCannotBeReverted deletes a row as PyIceberg does: it writes the file's other rows again.
func TestIcebergCopiesCannotBeReverted(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (x BIGINT)")
	path := writeNumbers(t, t.TempDir()+"/1.csv", 1, 2)
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, path))

	table := r.Table()
	kept, _, err := array.RecordFromJSON(memory.DefaultAllocator, table.Schema.Arrow(), strings.NewReader(`[{"x": 1}]`))
	kit.NoError(t, err)
	var file strings.Builder
	rows := array.NewTableFromRecords(kept.Schema(), []arrow.RecordBatch{kept})
	kit.NoError(t, pqarrow.WriteTable(rows, &file, 100, nil, pqarrow.DefaultWriterProps()))
	key := fmt.Sprintf("%s%d/data/0.parquet", naming.IcebergRoot, table.ID)
	put := buckettest.Change(wire.PutObject, key)
	kit.Must(r.Client.PutObject(t.Context(), naming.TablesBucket, put, strings.NewReader(file.String()), nil))
	url := "s3://" + naming.TablesBucket + "/" + key
	write := wire.IcebergWrite{
		Snapshot:        wire.IcebergSnapshot{ID: 1 << 40},
		Parent:          int64(table.Version),
		Files:           []wire.IcebergFile{{URL: url, Format: "PARQUET", Rows: 1, Bytes: int64(file.Len())}},
		Removed:         []string{table.Segments()[0].ID.String()},
		SegmentSuffixes: []string{""},
		Columns:         map[int32]string{table.Schema.Fields[0].ID: "x"},
	}
	commit := wire.IcebergCommit{Tables: []wire.IcebergChange{{Name: "t", Writes: []wire.IcebergWrite{write}}}}
	kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionIcebergCommit, commit))

	_, err = testnode.TrySQL(t.Context(), r.Client, "REVERT LOAD 1 ON t")
	r.WantCode(err, fault.Unsupported)
	writeNumbers(t, path, 1, 3)
	_, err = ingestFiles(t.Context(), r.Client, load.Options{OnChange: load.OnChangeReplace}, path)
	r.WantCode(err, fault.BadInput)
	r.Want("SELECT x FROM t", "1")
}

// numberedFiles writes files with one row each, which is their index.
func numberedFiles(t *testing.T, count int) (paths []string) {
	dir := t.TempDir()
	for i := range count {
		paths = append(paths, writeNumbers(t, fmt.Sprintf("%s/%02d.csv", dir, i), i))
	}
	return paths
}

func TestRepeatedFilesAreNotRecoveredAgain(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Query("CREATE TABLE t (x BIGINT)")
	r.Checkpoint()
	paths := numberedFiles(t, 20) // they share a segment
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, paths...))
	r.Crash()
	r.RecoverFromDisks()

	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, slices.Delete(paths, 7, 9)...))
	testnode.InsertLaterRows(t, r.Client, "t")
	testnode.WantSQL(t, r.Client, "SELECT x FROM t_later ORDER BY x", "7;8")
	testnode.WantSQL(t, r.Client, "SELECT count(*), sum(x) FROM t", "20|190")
}

func TestRecoveredTableKeepsItsLoadHistory(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.Checkpoint()
	r.Query("CREATE TABLE t (x BIGINT)")
	paths := numberedFiles(t, 21)
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{}, paths[:20]...))
	writeNumbers(t, paths[0], 100)
	kit.Must(ingestFiles(t.Context(), r.Client, load.Options{OnChange: load.OnChangeReplace}, paths[0]))
	r.Queries("ALTER TABLE t RENAME TO renamed", "INSERT INTO renamed VALUES (1000)")
	r.Crash()
	later := r.RecoverFromDisks().Later
	if len(later) != 1 {
		t.Fatalf("the later rows are %+v; want only those of the table", later)
	}

	done := testnode.Call(t, r.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later[0].ID})
	kit.WantEqual(t, "the keys of unrecorded loads", len(done.Keys), 0)
	r.Query("ALTER TABLE renamed RENAME TO t")
	result, err := ingestFiles(t.Context(), r.Client, load.Options{}, paths...)
	r.WantCode(err, fault.BadInput)
	kit.WantEqual(t, "the file whose correction is lost", fmt.Sprint(result.Held), fmt.Sprint(paths[:1]))
	testnode.WantSQL(t, r.Client, "SELECT count(*), sum(x) FROM t", "22|1210")
}
