package dropbox

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
)

func TestMain(m *testing.M) {
	// A test that uses the mount of its own process needs a thread for each side.
	runtime.GOMAXPROCS(max(4, runtime.NumCPU()))
	os.Exit(m.Run())
}

// fakeLake has the table orders, with one column n.
type fakeLake struct {
	mu      sync.Mutex
	id      string // of the table; "": it was dropped
	commits []wire.Commit
	keys    map[string]wire.Receipt
	values  []int64

	down       error // the answer to every load
	loseAnswer bool  // the next load commits, and then the lake is down
	loseCommit bool  // the next load does not commit, and then the lake is down
	insertOnly bool  // the user lacks SELECT
}

var errDown = fault.Errorf(fault.Unavailable, "no node answers")

var errDenied = fault.Errorf(fault.PermissionDenied, "permission denied")

func (l *fakeLake) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *fakeLake) version() int64 { return l.commits[len(l.commits)-1].Version }

func (l *fakeLake) WhoAmI(context.Context) (wire.User, error) {
	return wire.User{Cluster: "c1"}, nil
}

func (l *fakeLake) Table(_ context.Context, name string, _ expr.At) (wire.TableInfo, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.id == "" {
		return wire.TableInfo{}, fault.Errorf(fault.TableNotFound, "table %q does not exist", name)
	}
	fields := []schema.Field{{ID: 1, Name: "n", Type: arrow.PrimitiveTypes.Int64, Nullable: true}}
	return wire.TableInfo{
		Name:       name,
		ID:         l.id,
		Version:    l.version(),
		Restricted: l.insertOnly,
		Schema:     wire.SchemaInfo{Fields: fields},
	}, nil
}

type tableMap map[string]*wire.TableInfo

func (m tableMap) Table(dir string) *wire.TableInfo { return m[dir] }
func (m tableMap) Dirs() []string                   { return slices.Sorted(maps.Keys(m)) }

func (l *fakeLake) tables(ctx context.Context) Tables {
	info, err := l.Table(ctx, "orders", expr.At{})
	if err != nil || info.Restricted {
		return tableMap{}
	}
	return tableMap{"orders": &info}
}

func (l *fakeLake) History(context.Context, string) ([]wire.Commit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.insertOnly {
		return nil, errDenied
	}
	return slices.Clone(l.commits), nil
}

func (l *fakeLake) Loaded(_ context.Context, _ string, once client.Once) (wire.Receipt, bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, known := l.keys[once.Key]
	if l.down != nil || !known {
		return wire.Receipt{}, false, l.down
	}
	if hash, _ := once.Hash(); hash != r.Content {
		return r, true, client.ErrOtherContent
	}
	return r, true, nil
}

// LoadOnce does not look at the key, so that a repeated load shows.
func (l *fakeLake) LoadOnce(
	_ context.Context, _ string, once client.Once, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	var values []int64
	for batch, err := range batches {
		if err != nil {
			return wire.Receipt{}, err
		}
		values = append(values, batch.Column(0).(*array.Int64).Int64Values()...)
	}
	hash, err := once.Hash()
	if err != nil {
		return wire.Receipt{}, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	r := wire.Receipt{Version: l.version() + 1, Rows: int64(len(values))}
	if !l.loseCommit {
		l.values = append(l.values, values...)
		l.commits = append(l.commits, wire.Commit{Version: r.Version, Rows: r.Rows, Key: once.Key})
		l.keys[once.Key] = wire.Receipt{Version: r.Version, Duplicate: true, Content: hash}
	}
	if l.loseAnswer || l.loseCommit {
		l.loseAnswer = false
		l.loseCommit = false
		l.down = errDown
		return wire.Receipt{}, fault.Errorf(fault.OutcomeUnknown, "no receipt")
	}
	return r, nil
}

// parentNode stands for the root of a mount.
type parentNode struct {
	fs.Inode
	box *Box
}

func (p *parentNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if name != Name {
		return nil, syscall.ENOENT
	}
	return p.box.Root(ctx, &p.Inode, out), 0
}

// fixture is a mounted drop box.
type fixture struct {
	t      *testing.T
	lake   *fakeLake
	opts   Options
	dir    string // of the table
	box    *Box
	kernel *fuse.Server
}

// never is a delay that outlasts a test.
const never = time.Hour

func start(t *testing.T, delay time.Duration) *fixture {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("mounting needs /dev/fuse and root")
	}

	lake := &fakeLake{id: "t1", commits: []wire.Commit{{Version: 1}}, keys: map[string]wire.Receipt{}}
	x := &fixture{t: t, lake: lake}
	x.opts = Options{
		CacheDir: t.TempDir(),
		MountDir: t.TempDir(),
		Tables:   lake.tables,
		Logger:   slog.New(slog.DiscardHandler),
		Delay:    delay,
	}
	x.dir = filepath.Join(x.opts.MountDir, Name, "orders")
	x.mount()
	t.Cleanup(x.unmount)
	return x
}

func (x *fixture) mount() {
	var err error
	x.box, err = Open(x.t.Context(), x.lake, x.opts)
	x.check(err)
	options := &fs.Options{MountOptions: fuse.MountOptions{AllowOther: true, DirectMountStrict: true}}
	x.kernel, err = fs.Mount(x.opts.MountDir, &parentNode{box: x.box}, options)
	x.check(err)
}

func (x *fixture) unmount() {
	x.box.Close()
	if err := x.kernel.Unmount(); err != nil {
		x.check(syscall.Unmount(x.opts.MountDir, syscall.MNT_DETACH))
	}
}

// restart mounts again, without a delay to speak of.
func (x *fixture) restart() {
	x.unmount()
	x.opts.Delay = time.Millisecond
	x.mount()
}

func (x *fixture) check(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *fixture) path(name string) string { return filepath.Join(x.dir, name) }

// command returns a script that runs in the directory of the table. $T is
// another directory. The script changes the directory, because Go must not wait
// for its own mount between fork and exec.
func (x *fixture) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", `cd "$D"; `+script)
	cmd.Env = append(os.Environ(), "D="+x.dir, "T="+x.t.TempDir(), "LC_ALL=C")
	return cmd
}

func (x *fixture) sh(script string) string {
	x.t.Helper()
	out, err := x.command(script).CombinedOutput()
	if err != nil {
		x.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// until waits for a condition. The limit only ends a test that has failed.
func (x *fixture) until(what string, done func() bool) {
	x.t.Helper()
	for range 12_000 {
		if done() {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	x.t.Fatalf("waited in vain for %s; %+v\n%s", what, x.box.Stats(), x.sh("ls -lA; tail -n+1 *.rejected || true"))
}

// wantReceipt waits for a receipt, which must contain the texts.
func (x *fixture) wantReceipt(name string, texts ...string) {
	x.t.Helper()
	var got []byte
	x.until(name, func() bool {
		got, _ = os.ReadFile(x.path(name))
		return len(got) > 0
	})
	for _, text := range texts {
		if !strings.Contains(string(got), text) {
			x.t.Errorf("%s lacks %q:\n%s", name, text, got)
		}
	}
}

func (x *fixture) wantNames(want string) {
	x.t.Helper()
	if got := strings.Join(strings.Fields(x.sh("ls -A")), " "); got != want {
		x.t.Errorf("the directory has %q; want %q", got, want)
	}
}

func (x *fixture) wantValues(want ...int64) {
	x.t.Helper()
	x.lake.change(func() {
		if got := slices.Sorted(slices.Values(x.lake.values)); !slices.Equal(got, want) {
			x.t.Errorf("the table has %v; want %v", got, want)
		}
	})
}

// untilFailure waits until an attempt has failed.
func (x *fixture) untilFailure() {
	x.t.Helper()
	x.until("a failure", func() bool { return x.box.Stats().LastError != "" })
}
