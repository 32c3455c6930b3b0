package fuse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// TestReadsFollowWrites reads a mount whose caches never expire by themselves.
func TestReadsFollowWrites(t *testing.T) {
	t.Parallel()
	l := newBucketLake(t)
	dir := mountLake(t, l.c, Options{Buckets: l.c, Refresh: time.Hour})
	wantFile := func(pattern, want string) {
		t.Helper()
		var got []byte
		for _, name := range kit.Must(filepath.Glob(filepath.Join(dir, pattern))) {
			got = append(got, kit.Must(os.ReadFile(name))...)
		}
		kit.WantEqual(t, pattern, string(got), want)
	}

	l.node.Queries("CREATE TABLE t (x INT)", "CREATE TABLE parts (x INT) PARTITION BY (x)")
	for _, x := range []string{"1", "2"} {
		l.node.Query("INSERT OVERWRITE t VALUES (" + x + ")")
		wantFile(".csv/t/*", "x\n"+x+"\n")
		wantFile(".ndjson/t/*", `{"x":`+x+"}\n")

		name := wire.NameVersion{Table: "t", Name: "audited"}
		kit.Must(rpc.Call(t.Context(), l.c, wire.ActionNameVersion, name))
		wantFile(".at/audited/.csv/t/*", "x\n"+x+"\n")
		name.Drop = true
		kit.Must(rpc.Call(t.Context(), l.c, wire.ActionNameVersion, name))

		l.node.Query("INSERT INTO parts VALUES (" + x + ")")
		wantFile(".csv/parts/x_part=_"+x+"/*", "x\n"+x+"\n")
		l.node.Query("CREATE TABLE new" + x + " (x INT)")
		wantFile(".csv/n*"+x+"/*", "x\n")
		l.node.Query("CREATE OR REPLACE TABLE new1 (y" + x + " INT)")
		wantFile(".csv/new1/*", "y"+x+"\n")

		l.put("a", "version "+x)
		wantFile(".buckets/photos/a", "version "+x)
		other := "other" + x
		kit.NoError(t, rpc.Do(t.Context(), l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: other}))
		kit.WantEqual(t, "the last bucket but one", names(t, filepath.Join(dir, bucketsName))[x[0]-'1'], other)
	}
}

// watchCounter counts the requests for the list of tables.
type watchCounter struct {
	*fakeLake
	watches atomic.Int64
}

func (l *watchCounter) Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error) {
	l.watches.Add(1)
	return l.fakeLake.Watch(ctx, after)
}

// TestTraversalCostsOneRequest lists and reads each partition, and looks for the files of other table formats.
func TestTraversalCostsOneRequest(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l := &watchCounter{fakeLake: newFakeLake()}
	l.create("t", []string{"p"}, "p string")
	for p := range 10 {
		l.add("t", 1, val(fmt.Sprint(p)))
	}
	dir := mountLake(t, l, Options{Refresh: time.Hour})

	l.watches.Store(0)
	for range 3 {
		for _, name := range kit.Must(filepath.Glob(dir + "/t/*/*")) {
			kit.Must(os.ReadFile(name))
		}
		for _, probed := range []string{"_metadata", "_common_metadata", "p_part=_0/.hoodie"} {
			if _, err := os.Stat(filepath.Join(dir, "t", probed)); !os.IsNotExist(err) {
				t.Errorf("%s: %v; want no such file", probed, err)
			}
		}
	}
	kit.WantEqual(t, "the requests of three traversals", l.watches.Load(), 3)
}
