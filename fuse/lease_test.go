package fuse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// leasedLake is a node whose user bob may read table t, and table u under a policy and a mask.
type leasedLake struct {
	t    *testing.T
	node *testnode.Node
	bob  *rpc.Client
}

// The rows that bob sees at first, and the result of csvRows for files that are gone.
const (
	firstRows = "1,a 2,b 7,***"
	staleRows = "stale file handle"
)

func newLeasedLake(t *testing.T) leasedLake {
	t.Parallel()
	needMount(t)
	l := leasedLake{t: t, node: testnode.StartSecured(t, daemon.Config{NoMerge: true})}
	l.run(`CREATE TABLE t (id BIGINT, v VARCHAR) PARTITION BY (id); INSERT INTO t VALUES (1, 'a'), (2, 'b');
		CREATE TABLE u (id BIGINT, v VARCHAR) PARTITION BY (id); INSERT INTO u VALUES (7, 'c'), (8, 'd');
		ALTER TABLE u ALTER v SET TAG pii; CREATE MASK m ON TAG pii USING '***'; CREATE POLICY p ON u USING (id <> 8);
		CREATE USER bob; GRANT SELECT ON t TO bob; GRANT SELECT ON u TO bob`)
	l.bob = l.node.DialAs("laptop", "bob")
	return l
}

func (l leasedLake) run(script string) { testnode.RunScript(l.t, l.node.Client, script) }

func (l leasedLake) expire() wire.Expired {
	return testnode.Call(l.t, l.node.Client, wire.ActionExpire, wire.Expire{All: true})
}

// replaceRows changes both tables, and removes all their old versions that no lease keeps.
func (l leasedLake) replaceRows() wire.Expired {
	l.run("TRUNCATE t; TRUNCATE u; INSERT INTO t VALUES (3, 'new'); INSERT INTO u VALUES (9, 'new')")
	return l.expire()
}

func (l leasedLake) leases() []wire.Lease {
	return testnode.Call(l.t, l.node.Client, wire.ActionLeases, wire.None{}).Leases
}

// csvFiles lists the files of the tables that match a pattern. Like most programs, it ignores errors.
func csvFiles(root, tables string) []string {
	return kit.Must(filepath.Glob(root + "/.csv/" + tables + "/*/*.csv"))
}

// csvRows returns the sorted rows of files, or the first error.
func csvRows(files []string) string {
	var rows []string
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return errors.Unwrap(err).Error()
		}
		rows = append(rows, strings.Fields(string(data))[1:]...)
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}

func snapshotIn(dir string) string { return kit.Must(filepath.EvalSymlinks(dir + "/" + snapshotName)) }

func TestListedFilesStayReadable(t *testing.T) {
	l := newLeasedLake(t)
	dir := mountLake(t, l.bob, Options{})
	listed := csvFiles(dir, "*")
	l.run("INSERT INTO t VALUES (4, 'unlisted')")
	kit.Must(os.Stat(dir + "/t")) // the mount learns of a later version with these files

	l.node.Config.Listen = l.node.Addr()
	l.node.Config.Gossip = l.node.GossipAddr()
	l.node.Stop()
	l.node.Start()
	kit.WantEqual(t, "leases that the expiry names", len(l.replaceRows().Leases), 1)
	kit.WantEqual(t, "the listed files", csvRows(listed), firstRows)
	kit.WantEqual(t, "the listed version", csvRows(csvFiles(dir+"/.at/2", "t")), "1,a 2,b")
	kit.WantEqual(t, "an expired version", csvRows(csvFiles(dir+"/.at/3", "t")), staleRows)
}

func TestOpenFileStaysReadable(t *testing.T) {
	l := newLeasedLake(t)
	l.run("TRUNCATE t; INSERT INTO t VALUES (1, '" + strings.Repeat("x", 300_000) + "')") // open does not render it
	other := mountLake(t, l.bob, Options{})
	name := strings.TrimPrefix(csvFiles(other, "t")[0], other)
	kit.NoError(t, Unmount(other))
	kit.Await(t, "the end of the lease", func() bool { return len(l.leases()) == 0 })

	f := kit.Must(os.Open(mountLake(t, l.bob, Options{}) + name))
	defer f.Close()
	l.replaceRows()
	if data, err := io.ReadAll(f); err != nil || len(data) < 300_000 {
		t.Errorf("read %d bytes, %v", len(data), err)
	}
}

func TestLakeSnapshots(t *testing.T) {
	l := newLeasedLake(t)
	live := mountLake(t, l.bob, Options{Refresh: time.Hour})
	linked := snapshotIn(live)
	kit.WantEqual(t, "the snapshot of an unchanged lake", snapshotIn(live), linked)
	l.run("INSERT INTO t VALUES (4, 'e')")
	mounted := mountLake(t, l.bob, Options{Snapshot: true})
	kit.WantEqual(t, "the link in a snapshot", snapshotIn(mounted), mounted)
	if _, err := os.Stat(mounted + "/" + pastName); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("other versions in a snapshot: %v", err)
	}
	if _, err := (Options{Snapshot: true, Writable: true}).withDefaults(); err == nil {
		t.Error("a snapshot can be writable")
	}

	l.replaceRows()
	kit.WantEqual(t, "a new snapshot", csvRows(csvFiles(snapshotIn(live), "*")), "3,new 9,***")
	l.run(`ALTER TABLE u ADD w INT; ALTER TABLE t RENAME TO old;
		CREATE TABLE t (id BIGINT); GRANT SELECT ON t TO bob`)
	kit.WantEqual(t, "the linked snapshot", csvRows(csvFiles(linked, "*")), firstRows)
	kit.WantEqual(t, "the mounted snapshot", csvRows(csvFiles(mounted, "*")), "1,a 2,b 4,e 7,***")
	kit.WantEqual(t, "an unknown snapshot", csvRows(csvFiles(live+"/.at/"+snapshotLayout, "u")), staleRows)
}

// TestLeaseIsOverridden: the table fails, whether or not it was listed before, and never looks empty.
func TestLeaseIsOverridden(t *testing.T) {
	for name, override := range map[string]func(leasedLake){
		"drop":   func(l leasedLake) { l.run("DROP TABLE t") },
		"policy": func(l leasedLake) { l.run("CREATE POLICY p ON t USING (id = 1)") },
		"revocation": func(l leasedLake) {
			l.run("REVOKE SELECT ON t FROM bob; REVOKE SELECT ON u FROM bob")
			kit.WantEqual(l.t, "kept versions", l.expire().Kept, 0)
		},
		"purge": func(l leasedLake) {
			testnode.Call(l.t, l.node.Client, wire.ActionPurge, wire.Purge{
				Table:  "t",
				Column: "v",
				Values: []string{"a"},
			})
			kit.Await(l.t, "the purge", func() bool {
				return kit.Must(l.node.Client.Table(l.t.Context(), "t", expr.At{})).LastPurge != 0
			})
		},
		"forced expiry": func(l leasedLake) {
			testnode.Call(l.t, l.node.Client, wire.ActionExpire, wire.Expire{Table: "t", Force: true})
		},
		"end": func(l leasedLake) {
			for _, held := range l.leases() {
				kit.WantEqual(l.t, "the lease", fmt.Sprint(held.User, held.Versions, held.Bytes > 0), "bob2 true")
				testnode.Call(l.t, l.node.Client, wire.ActionEndLease, wire.EndLease{ID: held.ID})
			}
			l.expire()
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeasedLake(t)
			unlisted := mountLake(t, l.bob, Options{Snapshot: true})
			listed := snapshotIn(mountLake(t, l.bob, Options{}))
			files := csvFiles(listed, "t")
			l.replaceRows()

			override(l)
			kit.WantEqual(t, "the listed files", csvRows(files), staleRows)
			kit.WantEqual(t, "another listing", csvRows(csvFiles(listed, "t")), staleRows)
			partition := kit.Must(filepath.Glob(filepath.Dir(files[0]) + "/*"))
			kit.WantEqual(t, "a listed partition", csvRows(partition), staleRows)
			kit.WantEqual(t, "a first listing", csvRows(csvFiles(unlisted, "t")), staleRows)
		})
	}
}

func TestLeaseNeedsSelect(t *testing.T) {
	l := newLeasedLake(t)
	l.run("REVOKE SELECT ON t FROM bob; GRANT INSERT ON t TO bob; REVOKE SELECT ON u FROM bob")
	l.run("GRANT SELECT (id) ON u TO bob")
	held := lease.New("test", l.bob.UpdateLease, quiet)
	for table, want := range map[string]bool{"t": false, "u": true} {
		info := kit.Must(l.node.Client.Table(t.Context(), table, expr.At{}))
		v := wire.TableVersion{Table: info.ID, Version: info.Version}
		held.Hold(v)
		kit.NoError(t, held.Renew(t.Context()))
		kit.WantEqual(t, "a lease on "+table, held.Has(v), want)
	}
	kit.WantEqual(t, "kept versions", l.replaceRows().Kept, 1)
}

func TestNamedVersionsInThePast(t *testing.T) {
	l := newLeasedLake(t)
	audited := mountLake(t, l.bob, Options{}) + "/.at/audited"
	if _, err := os.Stat(audited); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("an unknown name: %v", err)
	}

	l.run("INSERT INTO t VALUES (4, 'e')")
	for i, want := range []string{"1,a 2,b 4,e", "1,a 2,b"} {
		req := wire.NameVersion{Table: "t", Name: "audited", At: expr.At{Version: int64(3 - i)}}
		testnode.Call(t, l.node.Client, wire.ActionNameVersion, req)
		kit.WantEqual(t, "the named version", csvRows(csvFiles(audited, "*")), want)
		req.Drop = true
		testnode.Call(t, l.node.Client, wire.ActionNameVersion, req)
	}
	kit.Await(t, "an error for the dropped name", func() bool { return csvRows(csvFiles(audited, "t")) == staleRows })
}

func TestNamesLastAsLongAsTheLease(t *testing.T) {
	l := shopLake()
	at := &clock{now: epoch}
	c := newCatalogCache(t.Context(), l, 0, at.Now)
	old := kit.Must(c.table(t.Context(), "orders"))
	l.remove("orders", "00000001-00000001")
	kit.Must(c.table(t.Context(), "orders"))

	c.keepNames("orders", old.root)
	at.advance(2 * lease.GracePeriod)
	for _, isLeased := range []bool{true, false} {
		c.releaseNames(func(wire.TableVersion) bool { return isLeased })
		for _, path := range []string{filepath.Dir(sePart), sePart} {
			_, err := c.find(t.Context(), "/"+path)
			kit.WantEqual(t, "finding "+path, err == nil, isLeased)
		}
	}
}

// refusingLake fails a number of the updates that add versions to a lease.
type refusingLake struct {
	Lake
	code     fault.Code
	refusals atomic.Int64
}

func (l *refusingLake) UpdateLease(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	if len(req.Add) > 0 && l.refusals.Add(-1) >= 0 {
		return wire.LeaseState{}, fault.Errorf(l.code, "the lease is refused")
	}
	return l.Lake.UpdateLease(ctx, req)
}

func TestListingWaitsForItsLease(t *testing.T) {
	l := newLeasedLake(t)
	lake := &refusingLake{Lake: l.bob, code: fault.Unavailable}
	lake.refusals.Store(3)
	listed := csvFiles(mountLake(t, lake, Options{}), "*")
	l.replaceRows()
	kit.WantEqual(t, "the listed files", csvRows(listed), firstRows)
}

func TestListingFailsWithoutALease(t *testing.T) {
	for _, code := range []fault.Code{fault.LimitExceeded, fault.Unavailable} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			l := newLeasedLake(t)
			lake := &refusingLake{Lake: l.bob, code: code}
			dir := mountLake(t, lake, Options{OutageTimeout: time.Nanosecond})
			listed := csvFiles(dir, "t")
			lake.refusals.Store(1 << 40)
			l.run("INSERT INTO t VALUES (4, 'e')")

			kit.WantEqual(t, "the files listed before", csvRows(listed), "1,a 2,b")
			kit.WantEqual(t, "a new listing", csvRows(csvFiles(dir, "u")), syscall.EIO.Error())
			kit.WantEqual(t, "a listing below .at", csvRows(csvFiles(dir+"/.at/3", "t")), syscall.EIO.Error())
			status := string(kit.Must(os.ReadFile(dir + "/" + statusName)))
			kit.WantEqual(t, "the cause in "+status, strings.Contains(status, "the lease is refused"), true)

			lake.refusals.Store(0)
			kit.Await(t, "a leased listing", func() bool { return csvRows(csvFiles(dir, "u")) == "7,***" })
		})
	}
}

func TestSnapshotAfterTheEndOfALease(t *testing.T) {
	l := newLeasedLake(t)
	dir := mountLake(t, l.bob, Options{})
	snapshotIn(dir)
	testnode.Call(t, l.node.Client, wire.ActionEndLease, wire.EndLease{ID: l.leases()[0].ID})
	snapshot := snapshotIn(dir)
	l.replaceRows()
	kit.WantEqual(t, "the snapshot", csvRows(csvFiles(snapshot, "*")), firstRows)
}

func TestOnlyUnusedSnapshotsAreReleased(t *testing.T) {
	now := time.Now()
	var r lakeSnapshots
	var released []string
	for _, name := range []string{"@idle", "@open", "@recent", kit.Must(os.Readlink("/proc/self/cwd"))} {
		s := &lakeSnapshot{name: name, clock: new(lease.Clock), release: func() { released = append(released, name) }}
		s.usedAt.Store(new(now.Add(-time.Hour)))
		r.all = append(r.all, s)
	}
	r.find("@open").open()
	r.find("@recent").touch()

	r.releaseUnused(now.Add(-lease.GracePeriod))
	kit.WantEqual(t, "released and left", fmt.Sprint(released, len(r.all)), "[@idle] 3")
}
