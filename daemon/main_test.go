package daemon_test

import (
	"flag"
	"os"
	"testing"

	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
)

// testsAtATime is more than most machines have processors, because tests of clusters mostly wait for elections and timeouts.
const testsAtATime = "6"

func TestMain(m *testing.M) {
	flag.Parse()
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "test.parallel" })
	if !asked {
		if err := flag.Set("test.parallel", testsAtATime); err != nil {
			panic(err)
		}
	}
	daemon.LimitMemory(daemon.DefaultMemoryLimit)
	if flag.Lookup("test.bench").Value.String() == "" {
		btree.Fanout = 4 // small tables get manifests too
		catalog.SpillAfter = 32
		daemon.LimitMemory(5 * daemon.DefaultMemoryLimit) // dozens of nodes share the heap
	}
	os.Exit(m.Run())
}
