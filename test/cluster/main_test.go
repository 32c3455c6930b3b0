// Package cluster runs clusters of real nodes: each a process of the real
// binary, in a network namespace of its own, with directories as disks. It
// kills and stops them, cuts the network, wipes, fills and damages disks, and
// checks that no acknowledged row is lost or doubled.
//
// Without root and ip(8), the nodes are on loopback, and tests that cut the network or mount disks are skipped.
package cluster

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	sweepDead()
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-interrupted
		sweep(runPrefix)
		os.Exit(130)
	}()
	os.Exit(run(m))
}

// run runs the tests, and fails them if they leave anything behind.
func run(m *testing.M) (status int) {
	status = m.Run()
	if left := leftovers(runPrefix); len(left) > 0 {
		fmt.Fprintf(os.Stderr, "FAIL: the tests have left behind: %q\n", left)
		sweep(runPrefix)
		return 1
	}
	return status
}
