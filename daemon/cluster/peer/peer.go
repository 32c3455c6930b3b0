package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc/metadata"
)

// ServiceName is the gRPC service name for calls between nodes.
const ServiceName = "tarn.peer.v1.Peer"

// gRPC method names.
const (
	ping         = "Ping"
	propose      = "Propose"
	readIndex    = "ReadIndex"
	statShard    = "StatShard"
	hashShard    = "HashShard"
	checkRoom    = "CheckRoom"
	trashShard   = "TrashShard"
	createShard  = "CreateShard"
	readShard    = "ReadShard"
	scanFragment = "Scan"
	runStatement = "Statement"
)

func method(name string) string { return "/" + ServiceName + "/" + name }

// Message size limits.
const (
	maxHeader = 16 << 10
	maxChunk  = 1 << 20
	maxEntry  = 64 << 20 // one Raft log entry; the catalog's own limit is lower
	maxRead   = 1 << 30  // one range read
)

// frame is a gRPC message between nodes: a JSON header and a raw body.
type frame = flight.FlightData

// Headers of the gRPC messages between nodes, encoded as JSON. Field names may be added, but never changed.
type (
	empty struct{}

	shardHeader struct {
		Disk string `json:"disk"`
		File string `json:"file"`
	}
	createHeader struct {
		shardHeader
		Purpose tiering.Purpose `json:"purpose,omitempty"`
	}
	rangeHeader struct {
		shardHeader
		Offset int64 `json:"offset"`
		Length int64 `json:"length"`
	}
	trashHeader struct {
		shardHeader
		Index uint64 `json:"index"` // catalog index that the receiver must have applied
	}
	endHeader struct {
		Size int64 `json:"size"` // of all chunks together
	}
	receiptHeader struct {
		Size int64  `json:"size"`
		Hash string `json:"hash,omitempty"` // xxh3-128 of the file on the receiver's disk, in hexadecimal
	}
	pingHeader struct {
		Known bool `json:"known,omitempty"`
		// nanoseconds by which the receiver's clock is ahead of the others, if Known
		Ahead int64 `json:"ahead,omitempty"`
	}
	indexHeader struct {
		Index uint64 `json:"index"`
	}
)

// Pong is the answer to a ping: the state of the node that sends it.
type Pong struct {
	Node      string                  `json:"node"`
	Epoch     catalog.Epoch           `json:"epoch"`   // 0: it has not begun one yet
	Version   string                  `json:"version"` // build version
	Protocols protocols.ProtocolRange `json:"protocols,omitzero"`
	Index     uint64                  `json:"index"` // the last catalog command that it has applied
	Clock     int64                   `json:"clock"` // its wall clock, in nanoseconds since 1970

	InUse []catalog.TableVersion `json:"in_use,omitempty"` // versions that its queries read
	// Keys is the catalog index up to which the node has stored the certificate authorities, and has a certificate from
	// the current signing authority.
	Keys uint64 `json:"keys,omitempty"`

	LogFill LogFill `json:"log_fill,omitempty"`
}

// LogFill says how full the filesystem of a node's Raft log is. A higher value is worse.
type LogFill int

// The fill levels of a Raft log.
const (
	LogHasRoom   LogFill = iota
	LogInReserve         // the node refuses rows, but as the leader it appends the commits of other nodes
	LogFull              // as the leader, the node refuses the commits of all nodes
)

// newFrame returns a gRPC message for another node with a JSON header, which may be nil, and a body.
func newFrame(header any, body []byte) (*frame, error) {
	f := &frame{DataBody: body}
	if header == nil {
		return f, nil
	}
	var err error
	f.DataHeader, err = json.Marshal(header)
	return f, err
}

// decode decodes the JSON header of a message from another node, and rejects a body of more than maxBody bytes.
func decode[H any](f *frame, maxBody int) (h H, err error) {
	switch {
	case len(f.DataHeader) > maxHeader:
		return h, fault.Errorf(fault.LimitExceeded, "the message header has %d bytes; the limit is %d",
			len(f.DataHeader), maxHeader)
	case len(f.DataBody) > maxBody:
		return h, fault.Errorf(fault.LimitExceeded, "the message has %d bytes; the limit is %d",
			len(f.DataBody), maxBody)
	}
	d := json.NewDecoder(bytes.NewReader(f.DataHeader))
	if err := d.Decode(&h); err != nil {
		return h, fault.Errorf(fault.InvalidArgument, "invalid message header: %w", err)
	}
	if d.More() {
		return h, fault.Errorf(fault.InvalidArgument, "unexpected data after the message header")
	}
	return h, nil
}

// shard parses the shard file name in a request header.
func (h shardHeader) shard() (topology.ShardFile, error) {
	file, err := topology.ParseShardFile(h.File)
	if err != nil {
		return file, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return file, nil
}

// check rejects an invalid byte range.
func (h rangeHeader) check() error {
	if h.Offset < 0 || h.Length < 0 || h.Length > maxRead || h.Offset+h.Length < 0 {
		return fault.Errorf(fault.InvalidArgument, "invalid range of %d bytes at offset %d", h.Length, h.Offset)
	}
	return nil
}

// gRPC metadata keys.
const (
	keyCluster = "tarn-cluster"
	keyNode    = "tarn-node"  // the caller
	keyEpoch   = "tarn-epoch" // of the caller
	keyTo      = "tarn-to"    // the node that is called
	keyHello   = "tarn-hello" // see replica.Hello
)

// caller identifies the sending node and the intended receiver of a call.
type caller struct {
	cluster, node, to string
	hello             replica.Hello
	epoch             catalog.Epoch
}

// addTo adds the sender's and receiver's identities to an outgoing call's gRPC metadata.
func (c caller) addTo(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, keyCluster, c.cluster, keyNode, c.node, keyTo, c.to, keyHello,
		c.hello.String(),
		keyEpoch, strconv.FormatUint(uint64(c.epoch), 10))
}

// callerOf reads the sender's and receiver's identities from an incoming call's gRPC metadata.
func callerOf(ctx context.Context) (c caller, err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	var epoch, hello string
	for key, to := range map[string]*string{
		keyCluster: &c.cluster,
		keyNode:    &c.node,
		keyTo:      &c.to,
		keyHello:   &hello,
		keyEpoch:   &epoch,
	} {
		values := md.Get(key)
		if len(values) != 1 {
			return c, fault.Errorf(fault.InvalidArgument, "the call has %d values of %s; want one", len(values), key)
		}
		*to = values[0]
	}
	n, err := strconv.ParseUint(epoch, 10, 32)
	if err != nil {
		return c, fault.Errorf(fault.InvalidArgument, "invalid call metadata %s: %w", keyEpoch, err)
	}
	c.epoch = catalog.Epoch(n)
	c.hello, err = replica.ParseHello(hello)
	if err != nil {
		return c, fault.Errorf(fault.InvalidArgument, "invalid call metadata %s: %w", keyHello, err)
	}
	return c, nil
}

// ForUser returns a context for calls whose work the other node charges to a user's quota.
func ForUser(ctx context.Context, user string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, transport.UserHeader, user)
}
