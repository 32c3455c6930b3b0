package replica

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// Settings of Raft's streams.
const (
	streamsKept   = 4                // idle connections to each node
	streamTimeout = 10 * time.Second // the time allowed for a message, and for each 256 KiB of a snapshot
)

// NewTransport returns a Raft transport over streams between nodes. It logs Raft's warnings and errors to log.
func NewTransport(streams raft.StreamLayer, log *slog.Logger) Transport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  boundedStreams{streams},
		MaxPool: streamsKept,
		Timeout: streamTimeout,
		Logger:  newRaftLogger(log),
	})
}
