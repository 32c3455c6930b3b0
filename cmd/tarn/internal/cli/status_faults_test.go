package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/capacity"
)

// outages are faults that stop reads or writes, each with the problem that the status must list.
var outages = []struct {
	name   string
	code   string
	inject func(*outage)
}{
	{"the leader's directory is full", health.DirFull, func(o *outage) {
		testdisk.Fill(o.t, o.lake.NodeDir(o.cluster.Leader()), 99.97)
	}},
	{"disks have no inodes", health.WritesFailing, func(o *outage) {
		o.onDisks(4, func(dir string) { testdisk.FillInodes(o.t, dir) })
	}},
	{"a follower's directory has no inodes", health.DirFull, func(o *outage) {
		testdisk.FillInodes(o.t, o.lake.NodeDir((o.cluster.Leader()+1)%agedlake.Nodes))
	}},
	{"all directories are at their reserve", health.DirFull, func(o *outage) {
		for _, dir := range o.cluster.Dirs {
			testdisk.Fill(o.t, dir, 90)
		}
	}},
	{"disks are full", health.WritesFailing, func(o *outage) {
		o.onDisks(5, func(dir string) { testdisk.Fill(o.t, dir, 96) })
	}},
	{"tables fill the disks", health.WritesFailing, (*outage).fillWithRows},
	{"quotas are exceeded", health.DiskFull, func(o *outage) { o.breakDisks(5, syscall.EDQUOT) }},
	{"disks are read-only", health.DiskSuspect, func(o *outage) { o.breakDisks(4, syscall.EROFS) }},
	{"disks hang", health.DiskSuspect, func(o *outage) { o.breakDisks(5, syscall.ETIMEDOUT) }},
	{"disks are unmounted", health.DiskSuspect, func(o *outage) { o.breakDisks(5, syscall.ENOENT) }},
	{"nodes have no file descriptors", health.WritesFailing, func(o *outage) { o.breakDisks(5, syscall.EMFILE) }},
	{"a majority has stopped", health.NoLeader, func(o *outage) {
		for i := range 3 {
			o.cluster.Stop(i)
		}
	}},
}

// TestAdviceCuresOutages injects each fault into an aged lake. Within 30 seconds, the status and the metrics must
// report it. Then an operator who knows nothing but the line "next" must make the cluster healthy.
func TestAdviceCuresOutages(t *testing.T) {
	isSelected := strings.Contains(flag.Lookup("test.run").Value.String(), "/")
	for i, fault := range outages {
		t.Run(fault.name, func(t *testing.T) {
			if i >= 2 && !isSelected {
				kit.Long(t)
			}
			testnode.Virtual(t, func(t *testing.T) {
				o := startOutage(t)
				fault.inject(o)
				injected := time.Now()
				deadline := injected.Add(30 * time.Second)
				if o.useAllNodes() == nil {
					t.Error("the fault stops neither reads nor writes")
				}
				for !o.reports(fault.code) {
					if time.Now().After(deadline) {
						t.Fatalf("the status or the metrics lack %s: %+v", fault.code, o.health())
					}
					time.Sleep(time.Second)
				}
				t.Logf("the status reports the fault after %v", time.Since(injected).Round(time.Second))
				if fault.code != health.NoLeader {
					kit.WantEqual(t, "/readyz", o.get("/readyz"), "ready\n")
				}
				o.cure(deadline)
			})
		})
	}
}

func TestAdviceRenewsCertificates(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "kafka.pem")
		issue := func(left time.Duration) {
			issued := time.Now().Add(left - auth.NodeLife)
			trust := kit.Must(auth.NewState(uuid.NewString(), issued, rand.Reader))
			kit.NoError(t, os.WriteFile(path, kit.Must(trust.IssueServer(issued, []string{"localhost"})), 0o600))
		}
		issue(40 * time.Second)
		c := &testnode.Cluster{T: t, Config: daemon.Config{HTTP: "127.0.0.1:0"}}
		c.Config.Certificates = append(c.Config.Certificates,
			kit.Must(certfile.Load("--kafka-cert", path, path, slog.New(slog.DiscardHandler))))
		testdisk.Limit(t, c.ConfigOf(0).Dir, 16<<30)
		c.Form(1)
		o := &outage{cli: atRest(t), cluster: c}
		o.logIn()

		kit.WantEqual(t, "before the expiry", o.health().Level, wire.LevelWarning)
		time.Sleep(41 * time.Second)
		kit.WantEqual(t, "the expiry is reported", o.reports(health.CertificateExpiring), true)
		kit.WantEqual(t, o.health().Next, strings.Contains(o.health().Next, "replace the certificate "+path), true)
		issue(auth.NodeLife)
		kit.WantEqual(t, "with new files", o.health().Level, wire.LevelOK)

		o.tarn("cluster", "cert", "create", "etl", "--role", "writer", "--for", "5m", "--out", "@old.pem")
		kit.WantEqual(t, "with a client's certificate", o.health().Level, wire.LevelWarning)
		for _, p := range o.health().Problems {
			o.follow(p)
		}
		kit.WantEqual(t, "with its successor", o.health().Level, wire.LevelOK)
	})
}

// outage is a cluster with faults, and the command line of its operator.
type outage struct {
	*cli
	lake    *agedlake.Lake
	cluster *testnode.Cluster
	faults  sync.Map // a syscall.Errno for the directory of each broken disk
}

func startOutage(t *testing.T) *outage {
	o := &outage{cli: atRest(t), lake: agedlake.Copy(t, agedlake.Small)}
	o.cluster = o.lake.Start(daemon.Config{
		HTTP:       "127.0.0.1:0",
		LogReserve: daemon.DefaultLogReserve,
		FS:         func(dir string) tiering.FS { return brokenFS{dir: dir, faults: &o.faults} },
	})
	t.Cleanup(o.faults.Clear)
	o.logIn()

	o.cluster.Nodes[0].RunAll("CREATE TABLE written (x INT)")
	kit.NoError(t, o.useAllNodes())
	kit.Until(t, func() error {
		if h := o.health(); h.Level != wire.LevelOK {
			return fmt.Errorf("before the fault: %+v", h)
		}
		return nil
	})
	return o
}

func (o *outage) logIn() {
	o.dialOptions = []rpc.Option{rpc.WithDialer(testnode.DialContext)}
	o.write("admin.pem", string(o.cluster.Admin))
	o.env["TARN_CERT"] = filepath.Join(o.dir, "admin.pem")
}

// onDisks calls f for the disks of the first nodes.
func (o *outage) onDisks(nodes int, f func(dir string)) {
	for i := range nodes {
		for _, tier := range agedlake.Tiers {
			f(o.lake.Disk(i, tier))
		}
	}
}

func (o *outage) breakDisks(nodes int, errno syscall.Errno) {
	o.onDisks(nodes, func(dir string) { o.faults.Store(dir, errno) })
}

func (o *outage) fillWithRows() {
	o.onDisks(agedlake.Nodes, func(dir string) {
		testdisk.Free(o.t, dir)
		testdisk.Limit(o.t, dir, 8<<20)
	})
	n := o.cluster.Nodes[0]
	n.RunAll("CREATE TABLE large (p INT, noise TEXT) PARTITION BY (p)")
	noise := make([]byte, 192<<10)
	for p := 0; o.health().Level != wire.LevelDanger || o.useAllNodes() == nil; p++ {
		kit.Must(rand.Read(noise))
		insert := fmt.Sprintf("INSERT INTO large VALUES (%d, '%x')", p, noise)
		if _, err := testnode.TrySQL(o.t.Context(), n.Client, insert); p > 500 {
			o.t.Fatalf("the disks do not fill up: %v, %+v", err, o.health())
		}
	}
}

// useAllNodes writes and reads through each running node, and returns the first error.
func (o *outage) useAllNodes() error {
	ctx, cancel := context.WithTimeout(o.t.Context(), 3*time.Second)
	defer cancel()
	for _, n := range o.cluster.Nodes {
		if n == nil {
			continue
		}
		for _, statement := range []string{
			"INSERT INTO written VALUES (1)", "SELECT * FROM ledger", "SELECT * FROM cold",
		} {
			if _, err := testnode.TrySQL(ctx, n.Client, statement); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *outage) tarn(args ...string) string {
	o.env["TARN_ADDR"] = o.cluster.Running().Addr()
	r := o.run(args...)
	if r.code != 0 {
		o.t.Fatalf("%s: %s", r.line, r.err)
	}
	return r.out
}

func (o *outage) health() wire.Health {
	var status wire.Status
	kit.NoError(o.t, json.Unmarshal([]byte(o.tarn("status", "--output", "json")), &status))
	return status.Health
}

func (o *outage) get(path string) string {
	web := http.Client{Transport: &http.Transport{DialContext: testnode.DialContext, DisableKeepAlives: true}}
	response, err := web.Get("http://" + o.cluster.Running().HTTPAddr() + path)
	kit.NoError(o.t, err)
	defer response.Body.Close()
	return string(kit.Must(io.ReadAll(response.Body)))
}

var countedProblem = regexp.MustCompile(`tarn_problems\{code="(\w+)".*\} [1-9]`)

// reports returns whether the status is danger, lists a problem, and has the same problems as the metrics.
func (o *outage) reports(code string) bool {
	var listed, counted []string
	h := o.health()
	for _, p := range h.Problems {
		listed = append(listed, p.Code)
	}
	for _, match := range countedProblem.FindAllStringSubmatch(o.get("/metrics"), -1) {
		counted = append(counted, match[1])
	}
	slices.Sort(listed)
	listed = slices.Compact(listed)
	return h.Level == wire.LevelDanger && slices.Contains(listed, code) && slices.Equal(listed, slices.Compact(counted))
}

// cure follows the advice until the status is ok. Then reads and writes must work. Until the deadline, the status may
// lack the faults of nodes that have not probed their disks yet.
func (o *outage) cure(deadline time.Time) {
	for range 60 {
		h := o.health()
		if h.Level == wire.LevelOK {
			err := o.useAllNodes()
			if err == nil || time.Now().After(deadline) {
				kit.NoError(o.t, err)
				return
			}
		}
		if i := slices.IndexFunc(h.Problems, func(p wire.Problem) bool { return p.Next == h.Next }); i >= 0 {
			o.t.Logf("%s: %.250s; next: %.100s", h.Level, h.Problems[i].Text, h.Next)
			o.follow(h.Problems[i])
		}
		time.Sleep(2 * time.Second)
	}
	o.t.Fatalf("the advice has not cured the fault: %+v", o.health())
}

// follow does the first thing that a problem advises.
func (o *outage) follow(p wire.Problem) {
	var words []string
	says := func(pattern string) bool {
		words = regexp.MustCompile("^" + pattern).FindStringSubmatch(p.Next)
		return words != nil
	}
	switch {
	case says(`delete the files of other programs from the file system of (\S+)`):
		testdisk.Free(o.t, words[1])
	case says(`add a disk: tarn ([^;]+)`):
		disk := o.t.TempDir()
		testdisk.Limit(o.t, disk, 64<<30)
		o.tarn(strings.Fields(strings.Replace(words[1], "PATH", disk, 1))...)
	case says(`raise the quota of (\S+)`):
		o.faults.CompareAndDelete(words[1], syscall.EDQUOT)
	case says(`start node (\w+)`), says(`if node (\w+) has stopped, start it`):
		if i := nodeNumber(words[1]); o.cluster.Nodes[i] == nil {
			o.cluster.Start(i)
		}
	case says(`check dmesg; if the disk is fine, restart its node`), says(`mount it and restart its node`):
		o.reboot(p.Node)
	case says(`restart node (\w+)`):
		o.reboot(words[1])
	case says(`write again; if that fails, .* restart node (\w+)`):
		if o.useAllNodes() != nil {
			o.reboot(words[1])
		}
	case says(`wait`), says(`search the log`):
		time.Sleep(3 * time.Second)
	case says(`tarn query "(.+)"$`):
		o.tarn("query", words[1])
	case says(`(?:fix the reason .*; then: )?tarn ([^;]+)`):
		o.tarn(strings.Fields(strings.Replace(words[1], "FILE", "@new", 1))...)
	default:
		o.t.Fatalf("the operator cannot follow %q: %+v", p.Next, o.health())
	}
}

func nodeNumber(name string) int { return int(name[len(name)-1] - '0') }

// reboot restarts a node with its disks mounted again. Only a quota outlasts that.
func (o *outage) reboot(node string) {
	i := nodeNumber(node)
	o.cluster.Stop(i)
	for _, tier := range agedlake.Tiers {
		if errno, _ := o.faults.Load(o.lake.Disk(i, tier)); errno != syscall.EDQUOT {
			o.faults.Delete(o.lake.Disk(i, tier))
		}
	}
	o.cluster.Start(i)
}

// brokenFS cannot write files while its directory has a fault. With ENOENT it cannot open them either, and with
// ETIMEDOUT it hangs.
type brokenFS struct {
	capacity.FS
	dir    string
	faults *sync.Map
}

func (b brokenFS) fault() error {
	for {
		errno, _ := b.faults.Load(b.dir)
		if errno != syscall.ETIMEDOUT {
			err, _ := errno.(error)
			return err
		}
		time.Sleep(time.Second)
	}
}

func (b brokenFS) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	if err := b.fault(); err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return b.FS.Create(path, mode)
}

func (b brokenFS) Append(path string) (tiering.Handle, error) {
	if err := b.fault(); err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return b.FS.Append(path)
}

func (b brokenFS) Open(path string) (tiering.Handle, error) {
	if errno, _ := b.faults.Load(b.dir); errno == syscall.ENOENT {
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.ENOENT}
	}
	return b.FS.Open(path)
}
