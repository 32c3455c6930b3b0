package testnode

import (
	"context"
	"net"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/internal/cleanup"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/memnet"
)

// virtualNetwork is the network of the running call of Virtual, or nil.
var virtualNetwork atomic.Pointer[memnet.Network]

// Virtual runs a test under testing/synctest, with its nodes on a network in memory. The clock starts at the present,
// stands still while any goroutine computes, and otherwise jumps to the next timer. So waiting for an election or a job
// takes no time, and a busy machine causes no timeout.
//
// The test must not be parallel, have subtests, or use real sockets or child processes.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	VirtualAt(t, time.Now(), test)
}

// VirtualAt is Virtual with a clock that starts at any time after the year 2000.
func VirtualAt(t *testing.T, start time.Time, test func(*testing.T)) {
	t.Helper()
	t.Setenv("TARN_VIRTUAL_TIME", "1") // makes package testing refuse a parallel test
	network := memnet.New()
	virtualNetwork.Store(network)
	defer virtualNetwork.Store(nil)
	emptyPools()
	defer emptyPools()

	var ticks atomic.Int64
	defer watchClock(t.Name(), &ticks)()

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		t.Cleanup(func() { time.Sleep(time.Hour) }) // so that only leaked goroutines remain, which fail the test
		t.Cleanup(network.Close)
		tickInBubble(t, &ticks)
		test(t)
	})
}

// maxVirtualTime ends a test that waits forever while its nodes idle.
const maxVirtualTime = 30 * time.Minute

// tickInBubble counts ticks, and runs the garbage collector's cleanups, until the test's nodes have stopped. It polls,
// because nothing outside a bubble may wake one of its goroutines.
func tickInBubble(t *testing.T, ticks *atomic.Int64) {
	var due sync.Map
	enqueue := func(f func()) { due.Store(&f, f) }
	cleanup.Executor.Store(&enqueue)
	t.Cleanup(func() { cleanup.Executor.Store(nil) })

	ctx, stop := context.WithTimeout(context.Background(), maxVirtualTime)
	t.Cleanup(stop)
	go func() {
		for retry.Sleep(ctx, 10*time.Millisecond) == nil {
			ticks.Add(1)
			for key, f := range due.Range {
				due.Delete(key)
				f.(func())()
			}
		}
	}()
}

// watchClock ends the process with all stacks if ticks does not change for kit.Patience of real time.
func watchClock(test string, ticks *atomic.Int64) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for last := int64(-1); retry.Sleep(ctx, kit.Patience) == nil; last = ticks.Load() {
			if ticks.Load() == last {
				debug.SetTraceback("all")
				panic(test + " hangs; virtual time stops while a goroutine spins, or waits for a mutex or a socket")
			}
		}
	}()
	return stop
}

// emptyPools empties each sync.Pool. Pooled zstd coders have channels, which must not leave their synctest bubble.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

const clientHost = "127.0.0.1"

// DialContext opens a connection to any port of a node, in real or in virtual time.
func DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	virtual := virtualNetwork.Load()
	if virtual == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	conn, err := virtual.Host(clientHost).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return delayedConn{conn}, nil
}

// delayedConn makes each response take time. Otherwise successive statements would have the same timestamp, and a
// client in a loop would stop the clock.
type delayedConn struct{ net.Conn }

func (c delayedConn) Read(p []byte) (int, error) {
	defer time.Sleep(time.Millisecond)
	return c.Conn.Read(p)
}

// Cut silences the connections that one node opens to another, in virtual time; see memnet.Network.Cut.
func (c *Cluster) Cut(from, to int) {
	virtualNetwork.Load().Cut(c.Nodes[from].Addr(), c.Nodes[to].Addr())
}

// CutClients silences the connections of all clients to a node.
func (c *Cluster) CutClients(to int) { virtualNetwork.Load().Cut(clientHost, c.Nodes[to].Addr()) }

// Heal takes back all cuts.
func (c *Cluster) Heal() { virtualNetwork.Load().Heal() }
