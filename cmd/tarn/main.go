// Command tarn is the daemon, the command line, the mount and the gateway of Tarn, a data lakehouse for your own
// hardware.
//
//	tarn server --dir ./lake
//	tarn query 'SELECT count(*) FROM orders'
//
// The commands are in package cmd/tarn/internal/cli.
package main

import (
	"os"
	"runtime"
	_ "time/tzdata" // for machines without a time zone database

	"github.com/tarnlake/tarn/cmd/tarn/internal/cli"
	"github.com/tarnlake/tarn/internal/tuning"
)

// version is set by the build: -ldflags "-X main.version=v1.2.3".
var version = ""

// heapSampleBytes is the sampling interval of the heap profile. With Go's default of 512 KiB, most batches cost a stack
// trace.
const heapSampleBytes = 8 << 20

func main() {
	if !tuning.IsAccelerated() { // the soak test looks for leaks of less than that
		runtime.MemProfileRate = heapSampleBytes
	}
	os.Exit(cli.Main(version))
}
