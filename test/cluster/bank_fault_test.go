package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/bank"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// link is a connection on the way of a transfer, with a proxy in it.
type link struct {
	name   string
	proxy  *proxy
	dial   dialer
	toNode bool // the proxy's client is Tarn's, which fails over and finds out an outcome by itself
}

// step is a statement of a transfer; see statementsOf.
type step struct {
	autocommit bool
	index      int
}

var (
	preparingSteps  = []step{{false, 0}, {false, 1}, {false, 2}, {false, 3}}
	committingSteps = []step{{false, 4}, {true, 0}}
)

// cutConnections cuts each link at each message of each statement of a transfer.
func (b *bankTest) cutConnections() {
	certificate := filepath.Join(b.Nodes[0].Dir, "node.pem")
	nodes := strings.Split(b.addrs(), ",")
	flight := newProxy(b.t, http2Protocol, certificate, nodes...)
	behindPort := newProxy(b.t, http2Protocol, certificate, nodes...)
	port := b.servePostgres(behindPort.addr, certificate)
	postgres := newProxy(b.t, postgresProtocol, certificate, port)
	links := []link{
		{"client to PostgreSQL port", postgres, dialPostgres(postgres.addr, b.token), false},
		{"client to node", flight, dialFlight(flight.addr, rpc.WithToken(b.token, b.ca)), true},
		{"PostgreSQL port to node", behindPort, dialPostgres(port, b.token), true},
	}

	for _, l := range links {
		b.cutSteps(l, slices.Concat(preparingSteps, committingSteps), false)
	}
	for _, l := range links { // last, because a transaction that is left on its node holds off merges
		b.cutSteps(l, committingSteps, true)
	}
}

// cutSteps makes one transfer for each way to cut a link during each of some statements.
func (b *bankTest) cutSteps(l link, steps []step, failover bool) {
	for _, at := range steps {
		for _, loss := range losses {
			c := cut{loss: loss, failover: failover}
			for b.cutTransfer(l, at, c) {
				b.count("cuts, " + l.name)
				c.n++
			}
			if c.n == 0 && at != preparingSteps[0] { // the PostgreSQL port does not pass BEGIN on
				b.t.Errorf("%s, %+v: found nothing to cut for %v", l.name, at, c)
			}
		}
	}
}

// cutTransfer makes a transfer with a cut in one statement, and reports whether the statement had the message to cut.
func (b *bankTest) cutTransfer(l link, at step, c cut) (fired bool) {
	b.history.Note("%s, %+v: %v", l.name, at, c)
	b.until("a transfer that reaches its cut", func(ctx context.Context) bool {
		s, err := l.dial(ctx)
		if err != nil {
			return false
		}
		defer s.close()

		outcome, err := b.transfer(ctx, s, at.autocommit, func(i int, run func()) {
			if i == at.index {
				fired = l.proxy.during(c, run)
			} else {
				run()
			}
		})
		if fired && l.toNode && outcome == bank.Unknown && ctx.Err() == nil {
			b.t.Errorf("%s, %+v, %v: all nodes are up, but the outcome stays unknown: %v", l.name, at, c, err)
		}
		return fired || err == nil // otherwise a write conflict came first
	})
	return fired
}

// servePostgres starts a PostgreSQL port on its own, as a client of the nodes at addrs, and returns its address.
func (b *bankTest) servePostgres(addrs, certificate string) string {
	ca := filepath.Join(b.dir, "ca.pem")
	b.must(os.WriteFile(ca, b.ca, 0o644))
	return testproc.At(b.t, addrs).ServeSQL(
		"PostgreSQL", "--ca", ca, "--tls-cert", certificate, "--tls-key", certificate,
	)
}

// carryOn waits until transfers commit through both protocols, and are read.
func (b *bankTest) carryOn() {
	b.t.Helper()
	b.more(3, "Flight committed", "PostgreSQL committed")
	b.more(1, "present", "past")
}

// disturbNodes kills, freezes and partitions the leader and a follower, and at last kills all nodes.
func (b *bankTest) disturbNodes() {
	for _, fault := range []func(*testproc.Node) (mend func()){b.kill, b.freeze, b.unplug, b.partition} {
		b.disturb(fault, b.leader())
		b.disturb(fault, b.without(b.leader())[0])
	}

	b.killAll()
	testproc.Restart(b.Nodes...)
	b.carryOn()
}

func (b *bankTest) disturb(fault func(*testproc.Node) (mend func()), n *testproc.Node) {
	mend := fault(n)
	b.carryOn()
	mend()
	b.carryOn()
	b.untilWhole()
}

func (b *bankTest) kill(n *testproc.Node) (mend func()) {
	b.history.Note("killing %s", n.Name)
	n.Kill()
	return func() { testproc.Restart(n) }
}

func (b *bankTest) killAll() {
	for _, n := range b.Nodes {
		b.kill(n)
	}
}

func (b *bankTest) freeze(n *testproc.Node) (mend func()) {
	b.history.Note("freezing %s", n.Name)
	n.Signal(syscall.SIGSTOP)
	return func() { n.Signal(syscall.SIGCONT) }
}

// unplug disconnects a node from the other nodes and from clients.
func (b *bankTest) unplug(n *testproc.Node) (mend func()) {
	b.history.Note("unplugging %s", n.Name)
	b.Network.Isolate(b.index(n))
	return func() { b.Network.Rejoin(b.index(n)) }
}

// partition disconnects a node from the other nodes. Clients still reach it.
func (b *bankTest) partition(n *testproc.Node) (mend func()) {
	b.history.Note("partitioning %s", n.Name)
	for _, other := range b.without(n) {
		b.Network.Split([]int{b.index(n)}, []int{b.index(other)})
	}
	return b.Network.Heal
}

// auditRecovery kills all nodes during transfers, and rebuilds the catalog from the disks of two of them, so that reads
// need parity.
func (b *bankTest) auditRecovery() {
	survivor := b.Nodes[0]
	checkpointed := time.Now()
	b.must(b.audit(b.t.Context(), b.sessionAt(survivor), "present", checkpointed, time.Time{}))
	survivor.Stop() // writes a checkpoint
	testproc.Restart(survivor)

	stop := b.start(b.tellers())
	b.more(5, "Flight committed", "PostgreSQL committed")
	b.killAll()
	stop()

	b.must(os.RemoveAll(filepath.Join(survivor.Dir, "raft")))
	args := []string{"recover", "--from-disks", "--yes", "--dir", survivor.Dir}
	for _, disk := range b.Nodes[1].Disks {
		args = append(args, "--disk", disk)
		survivor.Disks = append(survivor.Disks, disk)
	}
	if out, err := exec.Command(testproc.Tarn, args...).CombinedOutput(); err != nil {
		b.t.Fatalf("tarn recover: %v\n%s", err, out)
	}

	survivor.Start()
	b.must(b.audit(b.t.Context(), b.sessionAt(survivor), "recovery", checkpointed, time.Time{}))
}
