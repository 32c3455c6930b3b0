package peer

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/progress"
	"google.golang.org/grpc"
)

// Catalog is the part of this node's catalog that other nodes call.
type Catalog interface {
	View() *catalog.State
	// StateAt returns a state that includes an index, and waits for it if necessary.
	StateAt(ctx context.Context, index uint64) (*catalog.State, error)
	// ApplyEntry appends an encoded command to the log and returns the index at which
	// it was applied. It fails if this node is not the leader.
	ApplyEntry(ctx context.Context, entry []byte) (index uint64, err error)
	// ReadIndex returns an index that includes everything acknowledged before the call.
	// It fails if this node is not the leader.
	ReadIndex(ctx context.Context) (index uint64, err error)
}

// ServerConfig has the dependencies and options of the gRPC service that answers other nodes.
type ServerConfig struct {
	Cluster, Node string               // UUIDs
	Version       string               // build version
	Epoch         func() catalog.Epoch // returns this node's current epoch
	Shards        *shards.Store
	Catalog       Catalog

	// Links, if not nil, learns who calls.
	Links *Links

	// Hello describes this node, and calls of incompatible nodes are rejected; default:
	// a node without a catalog. Foreign, if not nil, receives each rejection.
	Hello   func() replica.Hello
	Foreign func(other replica.Hello, why error)

	// Now is the wall clock; default time.Now. ObserveClock, if not nil, receives how
	// far this clock is ahead, as measured by other nodes.
	Now          func() time.Time
	ObserveClock func(ahead time.Duration)

	// InUse returns the versions that queries of this node read; nil: none.
	InUse func() []catalog.TableVersion

	// Running returns the versions that this node is reading now. Reclaim deletes its garbage and trash; see
	// Client.Reclaim.
	Running func() []catalog.TableVersion
	Reclaim func(ctx context.Context, since uint64) (freed int64, _ error)

	// Keys returns the catalog index up to which the node has adopted certificate authority changes (Pong.Keys); nil:
	// no TLS.
	Keys func() uint64

	// LogFill returns Pong.LogFill; nil: the log has room.
	LogFill func() LogFill

	// Scan executes a fragment of a scan and sends its result. The meter gets the rows that it reads. Nil
	// rejects such calls.
	Scan func(ctx context.Context, share []byte, meter *progress.Meter, send func([]byte) error) error

	// Statement runs a statement in the tarn-sqld of this node and sends its result, like Scan.
	Statement func(ctx context.Context, request []byte, meter *progress.Meter, send func([]byte) error) error

	// Activity answers Client.Activity. Nil rejects such calls.
	Activity func(ctx context.Context, request []byte) ([]byte, error)

	// Moved returns the new positions of a segment's rows after a merge on this node; nil: the node does not merge.
	Moved func(
		table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
	) (map[catalog.SegmentID]index.RowNumbers, error)

	// Manifest returns a catalog manifest. Nil rejects such calls.
	Manifest func(name string) ([]byte, error)

	// Hashes returns the hashes of recent catalog states. Nil rejects such calls.
	Hashes func() []replica.IndexedHash

	// Receive commits a change from Client.Forward. Nil rejects such calls.
	Receive func(ctx context.Context, change []byte) ([]byte, error)

	// Report returns the health report of a node, which may be another one. Scrub starts to scrub a disk. Nil rejects
	// such calls.
	Report func(ctx context.Context, node string) ([]byte, error)
	Scrub  func(disk string) error

	// AttachDisk makes a directory a disk of the node. Nil rejects such calls.
	AttachDisk func(AttachDisk) (topology.DiskFacts, error)

	// Idle is how long a shard may receive nothing from its writer; default 2 minutes,
	// which is several heartbeats.
	Idle time.Duration
}

// Server answers the calls of other nodes. It is safe for concurrent use. The gRPC server
// must use transport.Codec.
type Server struct{ cfg ServerConfig }

// Register adds the service for calls from other nodes to a gRPC server.
func Register(to grpc.ServiceRegistrar, cfg ServerConfig) {
	if cfg.Hello == nil {
		cfg.Hello = func() replica.Hello { return replica.Hello{Protocols: protocols.BuildProtocols()} }
	}
	if cfg.Foreign == nil {
		cfg.Foreign = func(replica.Hello, error) {}
	}
	if cfg.Idle <= 0 {
		cfg.Idle = 2 * time.Minute
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	to.RegisterService(&service, &Server{cfg})
}

var service = grpc.ServiceDesc{
	ServiceName: ServiceName,
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{
		unary(ping, 0, (*Server).ping),
		unary(propose, maxEntry, (*Server).propose),
		unary(readIndex, 0, (*Server).readIndex),
		unary(readManifest, 0, (*Server).readManifest),
		unary(readHashes, 0, (*Server).readHashes),
		unary(statShard, 0, (*Server).statShard),
		unary(hashShard, 0, (*Server).hashShard),
		unary(checkRoom, 0, (*Server).checkRoom),
		unary(trashShard, 0, (*Server).trashShard),
		unary(report, 0, (*Server).report),
		unary(scrubDisk, 0, (*Server).scrubDisk),
		unary(attachDisk, 0, (*Server).attachDisk),
		unary(movedRows, maxRowNumbers, (*Server).moved),
		unary(forward, maxForwarded, (*Server).forward),
		unary(running, 0, (*Server).running),
		unary(reclaim, 0, (*Server).reclaim),
		unary(activity, maxHeader, (*Server).activity),
	},
	Streams: []grpc.StreamDesc{
		{StreamName: createShard, ClientStreams: true, Handler: streamed((*Server).createShard)},
		{StreamName: readShard, ServerStreams: true, Handler: streamed((*Server).readShard)},
		{StreamName: scanFragment, ServerStreams: true, Handler: streamed((*Server).scan)},
		{StreamName: runStatement, ServerStreams: true, Handler: streamed((*Server).statement)},
	},
}

// unary builds the descriptor of a unary RPC whose request body has up to maxBody bytes.
func unary[Q, A any](
	name string, maxBody int, serve func(*Server, context.Context, Q, []byte) (A, error),
) grpc.MethodDesc {
	handle := func(srv any, ctx context.Context, in any) (any, error) {
		s := srv.(*Server)
		f := in.(*frame)
		if err := s.admit(ctx, beforeEpoch[name]); err != nil {
			return nil, err
		}
		if err := bounded(ctx); err != nil {
			return nil, err
		}
		q, err := decode[Q](f, maxBody)
		if err != nil {
			return nil, err
		}
		a, err := serve(s, ctx, q, f.DataBody)
		if err != nil {
			return nil, encodeError(err)
		}
		if body, ok := any(a).(raw); ok {
			return newFrame(empty{}, body)
		}
		return newFrame(a, nil)
	}
	return grpc.MethodDesc{
		MethodName: name,
		Handler: func(
			srv any, ctx context.Context, read func(any) error, around grpc.UnaryServerInterceptor,
		) (any, error) {
			in := new(frame)
			if err := read(in); err != nil {
				return nil, err
			}
			if around == nil {
				return handle(srv, ctx, in)
			}
			info := &grpc.UnaryServerInfo{Server: srv, FullMethod: method(name)}
			return around(ctx, in, info, func(ctx context.Context, in any) (any, error) { return handle(srv, ctx, in) })
		},
	}
}

func streamed(serve func(*Server, grpc.ServerStream) error) grpc.StreamHandler {
	return func(srv any, stream grpc.ServerStream) error {
		s := srv.(*Server)
		if err := s.admit(stream.Context(), false); err != nil {
			return err
		}
		return encodeError(serve(s, stream))
	}
}

// beforeEpoch lists the RPCs that a starting node may make before the catalog has given it an epoch (incarnation
// number).
var beforeEpoch = map[string]bool{ping: true, propose: true, readIndex: true, readManifest: true}

// admit rejects calls that are not from an active node of the cluster, or not for this
// node.
func (s *Server) admit(ctx context.Context, lifeless bool) error {
	c, err := callerOf(ctx)
	if err != nil {
		return err
	}
	if p, known := auth.PrincipalOf(ctx); known && (p.Role != auth.Node || p.Name != c.node) {
		return fault.Errorf(fault.PermissionDenied, "the caller claims to be node %s, but has the certificate of %s",
			c.node, p.Name)
	}
	switch {
	case c.cluster != s.cfg.Cluster:
		return fault.Errorf(fault.Conflict, "the call comes from cluster %s; this node belongs to cluster %s",
			c.cluster, s.cfg.Cluster)
	case c.to != s.cfg.Node:
		return fault.Errorf(fault.Conflict, "the call is for node %s; this is %s", c.to, s.cfg.Node)
	}
	if err := s.cfg.Hello().CheckPeer(c.hello); err != nil {
		s.cfg.Foreign(c.hello, err)
		return err
	}
	s.cfg.Links.noteCall(c.node)
	switch {
	case c.epoch == 0 && lifeless:
		return nil
	case c.epoch == 0:
		return fault.Errorf(fault.Conflict, "node %s has not opened an epoch yet", c.node)
	case s.cfg.Catalog.View().HasEnded(c.epoch):
		return fault.Errorf(fault.Conflict, "epoch %d of node %s is closed", c.epoch, c.node)
	}
	return nil
}

// maxCall is the longest deadline for any call except a shard write.
const maxCall = 2 * time.Hour

// bounded rejects calls without a deadline, or with a deadline beyond maxCall.
func bounded(ctx context.Context) error {
	if d, ok := ctx.Deadline(); !ok || time.Until(d) > maxCall {
		return fault.Errorf(fault.InvalidArgument, "the call has no deadline within %v", maxCall)
	}
	return nil
}

func (s *Server) ping(_ context.Context, h pingHeader, _ []byte) (Pong, error) {
	if s.cfg.ObserveClock != nil && h.Known {
		s.cfg.ObserveClock(time.Duration(h.Ahead))
	}
	pong := Pong{
		Node:      s.cfg.Node,
		Epoch:     s.cfg.Epoch(),
		Version:   s.cfg.Version,
		Protocols: s.cfg.Hello().Protocols,
		Index:     s.cfg.Catalog.View().Index(),
		Clock:     s.cfg.Now().UnixNano(),
	}
	if s.cfg.InUse != nil {
		pong.InUse = s.cfg.InUse()
	}
	if s.cfg.Keys != nil {
		pong.Keys = s.cfg.Keys()
	}
	if s.cfg.LogFill != nil {
		pong.LogFill = s.cfg.LogFill()
	}
	return pong, nil
}

func (s *Server) propose(ctx context.Context, _ empty, entry []byte) (a indexHeader, err error) {
	a.Index, err = s.cfg.Catalog.ApplyEntry(ctx, entry)
	return a, catalogError(err)
}

func (s *Server) readIndex(ctx context.Context, _ empty, _ []byte) (a indexHeader, err error) {
	a.Index, err = s.cfg.Catalog.ReadIndex(ctx)
	return a, catalogError(err)
}

// catalogError adds a fault code to a catalog error that has none.
func catalogError(err error) error {
	if err != nil {
		return fault.FromError(err)
	}
	return nil
}

// find returns the local disk and the shard file that a request names.
func (s *Server) find(h shardHeader) (shards.Disk, topology.ShardFile, error) {
	file, err := h.shard()
	if err != nil {
		return nil, file, err
	}
	disk, here := s.cfg.Shards.Local(h.Disk)
	if !here {
		return nil, file, s.notAttachedError(h.Disk)
	}
	return disk, file, nil
}

func (s *Server) statShard(ctx context.Context, h shardHeader, _ []byte) (receiptHeader, error) {
	disk, file, err := s.find(h)
	if err != nil {
		return receiptHeader{}, err
	}
	f, err := disk.Open(ctx, file)
	if err != nil {
		return receiptHeader{}, err
	}
	return receiptHeader{Size: f.Size()}, f.Close()
}

func (s *Server) hashShard(ctx context.Context, h shardHeader, _ []byte) (receiptHeader, error) {
	disk, file, err := s.find(h)
	if err != nil {
		return receiptHeader{}, err
	}
	got, err := disk.Hash(ctx, file)
	return receiptHeader{got.Size, got.Hash}, err
}

func (s *Server) checkRoom(_ context.Context, h shardHeader, _ []byte) (empty, error) {
	disk, here := s.cfg.Shards.LocalDisk(h.Disk)
	if !here {
		return empty{}, s.notAttachedError(h.Disk)
	}
	return empty{}, disk.CheckRoom()
}

func (s *Server) notAttachedError(disk string) error {
	return fault.Errorf(fault.Unavailable, "disk %.64q is not attached to node %s", disk, s.cfg.Node)
}

// trashShard moves a shard to the trash if it is garbage according to this node's catalog. The calling node may also
// trash uncommitted files that it has created since it last started.
func (s *Server) trashShard(ctx context.Context, h trashHeader, _ []byte) (empty, error) {
	disk, file, err := s.find(h.shardHeader)
	if err != nil {
		return empty{}, err
	}
	view, err := s.cfg.Catalog.StateAt(ctx, h.Index)
	if err != nil {
		return empty{}, err
	}
	c, err := callerOf(ctx)
	if err != nil {
		return empty{}, err
	}
	if view.Verdict(h.Disk, file) != topology.Trash && !view.OwnedBy(c.node, c.epoch, file) {
		return empty{}, fault.Errorf(fault.Conflict, "shard %s on disk %s is not garbage", file, h.Disk)
	}
	return empty{}, disk.Trash(ctx, file, view.Index())
}
