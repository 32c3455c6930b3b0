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
	t.Setenv("TARN_VIRTUAL_TIME", "1") // makes package testing refuse a parallel test
	network := memnet.New()
	virtualNetwork.Store(network)
	defer virtualNetwork.Store(nil)
	emptyPools()
	defer emptyPools()

	watchdog := time.AfterFunc(kit.Patience, func() {
		debug.SetTraceback("all")
		panic(t.Name() + " hangs. Virtual time stands still while a goroutine spins, or waits for a mutex or a socket.")
	})
	defer watchdog.Stop()

	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		t.Cleanup(func() { time.Sleep(time.Hour) }) // so that only leaked goroutines remain, which fail the test
		t.Cleanup(network.Close)
		runCleanupsInBubble(t)
		test(t)
	})
}

// runCleanupsInBubble runs the garbage collector's cleanups until the test ends. It polls, because nothing outside a
// bubble may wake one of its goroutines.
func runCleanupsInBubble(t *testing.T) {
	var due sync.Map
	enqueue := func(f func()) { due.Store(&f, f) }
	cleanup.Executor.Store(&enqueue)
	t.Cleanup(func() { cleanup.Executor.Store(nil) })
	go func() {
		for retry.Sleep(t.Context(), 10*time.Millisecond) == nil {
			for key, f := range due.Range {
				due.Delete(key)
				f.(func())()
			}
		}
	}()
}

// emptyPools empties each sync.Pool. Pooled zstd coders have channels, which must not leave their synctest bubble.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// DialContext opens a connection to any port of a node, in real or in virtual time.
func DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	virtual := virtualNetwork.Load()
	if virtual == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	conn, err := virtual.DialContext(ctx, network, address)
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
