// Tarn-sqld runs in DuckDB the SQL that a node's own engine does not support, such as joins. A node starts it on demand as a
// child process:
//
//	tarn-sqld --memory-limit 1073741824 --spill-dir DIR --spill-limit 10737418240
//
// It serves Arrow Flight to the node on one inherited connection, and reads tables from the node on another. It exits with the
// node. It has no state, so it may be killed at any time.
//
// Operators run it as a server for PostgreSQL clients:
//
//	tarn-sqld serve --listen 127.0.0.1:5432 --addr 127.0.0.1:7460
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/sqld/duck"
	"github.com/tarnlake/tarn/sqld/lake"
	"google.golang.org/grpc"
)

// maxStatement limits a message with a statement and its rows, in bytes. The node has already accounted for them.
const maxStatement = 64 << 20

// The file descriptors of the two connections inherited from the parent node.
const (
	serveFD = 3 // for calls of the node
	nodeFD  = 4 // for calls to the node
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		os.Exit(serveCommand(os.Args[2:]))
	}

	memory := flag.Int64("memory-limit", 1<<30, "`BYTES` of memory for the process")
	spillDir := flag.String("spill-dir", "", "`DIR` for spilling data that does not fit in memory; its content is removed")
	spillLimit := flag.Int64("spill-limit", 0, "`BYTES` in --spill-dir")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "To serve PostgreSQL clients, see: tarn-sqld serve --help\nA node starts tarn-sqld itself, with these flags:")
		flag.PrintDefaults()
	}
	flag.Parse()

	sacrifice()
	go guardMemory(mostMemory(*memory), *memory)
	if err := run(*memory, *spillDir, *spillLimit); err != nil {
		fmt.Fprintf(os.Stderr, "tarn-sqld: %v\n", err)
		os.Exit(1)
	}
}

// sacrifice makes this process the first victim of the kernel's OOM killer.
func sacrifice() {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0o644) // without /proc, the default score applies
}

// run serves until the node closes its connection.
func run(memory int64, spillDir string, spillLimit int64) error {
	debug.SetMemoryLimit(memory / 4) // for the rows that come from the node
	debug.SetGCPercent(400)          // blocks of rows are large and short-lived; collecting more often would cost a tenth of the CPU time
	db, err := duck.Open(duck.Options{MemoryBytes: memory / 4 * 3, SpillDir: spillDir, SpillBytes: spillLimit, Threads: runtime.GOMAXPROCS(0)})
	if err != nil {
		return err
	}
	defer db.Close()

	toNode, err := inherit.Conn(nodeFD)
	if err != nil {
		return fmt.Errorf("no inherited connection: without \"serve\", this program must be started by a node: %w", err)
	}

	node, err := client.Dial(context.Background(), "127.0.0.1:0", client.WithConnection(toNode))
	if err != nil {
		return err
	}
	defer node.Close()

	fromNode, err := inherit.Conn(serveFD)
	if err != nil {
		return err
	}

	s := grpc.NewServer(grpc.ForceServerCodecV2(wire.Codec()), grpc.MaxRecvMsgSize(maxStatement))
	flight.RegisterFlightServiceServer(s, &service{engine: lake.New(db, node)})
	_ = s.Serve(inherit.Listener(fromNode)) // always ends with an error
	s.Stop()
	return nil
}
