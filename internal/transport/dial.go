package transport

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
)

// ConnectTime limits the attempt to connect to one address, including the TLS handshake.
const ConnectTime = 5 * time.Second

// Redial is the backoff after all addresses have failed.
var Redial = backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second}

// A machine that loses its power or its link sends no reset, and TCP would retransmit for minutes. So a connection with
// calls is pinged when it has been silent, and replaced unless the ping is answered. The receiver's transport answers,
// so a slow call is not cut. client/python/tarn/connection.py has the same times.
const (
	pingAfter   = 10 * time.Second // the least that gRPC and the nodes allow
	pingTimeout = 8 * time.Second  // so that a caller has reached another node within 20 seconds
)

// DialOptions returns the options of every gRPC connection to a node, for clients and for other nodes. isRemote says
// that the node may be on another machine.
func DialOptions(isRemote bool) []grpc.DialOption {
	options := []grpc.DialOption{
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: Redial, MinConnectTimeout: ConnectTime}),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(Codec())),
		grpc.WithInitialWindowSize(ReadAhead),
		grpc.WithInitialConnWindowSize(ReadAhead),
		grpc.WithReadBufferSize(SocketBytes),
		grpc.WithWriteBufferSize(SocketBytes),
		experimental.WithBufferPool(Buffers()),
	}
	if !isRemote {
		return options
	}
	return append(options, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout}))
}
