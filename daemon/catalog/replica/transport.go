package replica

import (
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
)

// Settings of Raft's streams.
const (
	streamsKept   = 4                // idle connections to each node
	streamTimeout = 10 * time.Second // the time allowed for a message, and for each snapshotStep of a snapshot

	// snapshotStep is small, because a follower also fetches the manifests of a snapshot before it answers. They are
	// hundreds of times larger. After a timeout it keeps them, but gets the snapshot again.
	snapshotStep = 32 << 10
)

// NewTransport returns a Raft transport over streams between nodes. It logs Raft's warnings and errors to log.
func NewTransport(streams raft.StreamLayer, log *slog.Logger) Transport {
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  boundedStreams{streams},
		MaxPool: streamsKept,
		Timeout: streamTimeout,
		Logger:  newRaftLogger(log),
	})
	transport.TimeoutScale = snapshotStep
	return transport
}
