// Package worker is the process in which a node runs the statements of one user in DuckDB.
//
// It serves Arrow Flight to the node on one inherited connection, and reads tables from the node on others. It has no
// credentials, except for an id that gives it the user's rights while a statement runs. It has no state, so it may be
// killed at any time.
package worker

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/lake"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// maxStatement limits a message with a statement and its rows, in bytes. The node has already accounted for them.
const maxStatement = 64 << 20

// The file descriptors of the connections inherited from the parent node.
const (
	serveFD = 3 // for calls of the node
	nodeFD  = 4 // the first of TARN_NODE_SOCKETS, for calls to the node
)

// startBytes is DuckDB's memory limit until the first statement brings the user's share.
const startBytes = 64 << 20

// Main serves until the node closes its connection, and then exits. The node sets the limits in o.
func Main(o duck.Options) {
	if err := run(o); err != nil {
		exit("tarn-sqld: %v", err)
	}
	os.Exit(0)
}

func run(o duck.Options) error {
	// blocks of rows are large and short-lived; collecting more often would cost a tenth of the CPU time
	debug.SetGCPercent(400)
	o.MemoryBytes = startBytes
	o.Threads = runtime.GOMAXPROCS(0)
	db, err := duck.Open(o)
	if err != nil {
		return err
	}
	defer db.Close()

	sockets, _ := strconv.Atoi(os.Getenv("TARN_NODE_SOCKETS"))
	var nodes []*rpc.Client
	for i := range max(1, sockets) {
		node, err := dialNode(nodeFD + i)
		if err != nil {
			return err
		}
		defer node.Close()
		nodes = append(nodes, node)
	}

	fromNode, err := inherit.Conn(serveFD)
	if err != nil {
		return err
	}

	s := grpc.NewServer(
		grpc.ForceServerCodecV2(transport.Codec()),
		grpc.MaxRecvMsgSize(maxStatement),
		grpc.ConnectionTimeout(inherit.HandshakeTimeout),
		// fixed, and so without pings
		grpc.InitialWindowSize(transport.ReadAhead), grpc.InitialConnWindowSize(transport.ReadAhead),
		grpc.NumStreamWorkers(uint32(o.Threads)), // reused, because their stacks have grown already
		grpc.UnaryInterceptor(contain.Unary),
		grpc.StreamInterceptor(contain.Stream),
	)
	flight.RegisterFlightServiceServer(s, &service{db: db, engine: lake.New(db, nodes[0], nodes[1:]...)})
	_ = s.Serve(inherit.Listener(fromNode)) // always ends with an error
	s.Stop()
	return nil
}

func dialNode(fd int) (*rpc.Client, error) {
	conn, err := inherit.Conn(fd)
	if err != nil {
		return nil, fmt.Errorf("no inherited connection: without \"serve\", this program must be started by a node: %w",
			err)
	}
	patience := rpc.WithDialTimeout(inherit.HandshakeTimeout)
	return rpc.Dial(context.Background(), "127.0.0.1:0", rpc.WithConnection(conn), patience)
}

// Grace periods for a canceled statement.
const (
	// graceCPU applies if all statements are canceled. It is CPU time, so that a busy machine ends no process.
	graceCPU = time.Second
	// graceShared applies while an exit would also fail other statements, or the process does not compute.
	graceShared = 30 * time.Second
)

// guardEnd exits the process if a statement keeps running after it was canceled, because DuckDB interrupts neither
// its planner nor a function that computes a single value. The caller must call ended.
func (s *service) guardEnd(ctx context.Context, statement string) (ended func()) {
	s.wanted.Add(1)
	over := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		s.wanted.Add(-1)
		canceled := time.Now()
		usedBefore := cpuTime()
		for {
			select {
			case <-over:
				return
			case <-time.After(graceCPU / 10):
			}
			waited := time.Since(canceled)
			isRunaway := min(waited, cpuTime()-usedBefore) >= graceCPU
			if waited >= graceShared || (isRunaway && s.wanted.Load() == 0) {
				exit("a statement was still running %v after it was canceled: %.100q",
					waited.Round(time.Second), syntax.Redact(statement))
			}
		}
	})
	return func() {
		if stop() {
			s.wanted.Add(-1)
		}
		close(over)
	}
}

// cpuTime returns the CPU time of the process.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// exit ends the process. The node passes the reason on to the running statements, and starts a new process for the next
// one.
func exit(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}
