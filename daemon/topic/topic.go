// Package topic stores Kafka topics as tables. A record is a row, and the bounds of the partitions and the offsets of consumer groups
// are positions of the table:
//
//	start/3          the first offset of partition 3; absent: 0
//	end/3            its next offset
//	group/billing/3  the committed offset of the consumer group billing
//
// One node leads all partitions of a topic. It assigns offsets, and commits the rows together with the moves of end. So a second leader
// only loses a commit, and a new leader needs no data. Package kafka has the protocol. See docs/decisions/0230-topics.md.
package topic

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/topic/code"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/zeebo/xxh3"
)

// Config has the dependencies of a Service. All fields are required.
type Config struct {
	Engine *engine.Engine
	Node   string // id of this node
	Memory int64  // in bytes, for batches that wait for their commit; a quarter as much caches the newest batches

	// Rows runs a query with the rights of the caller in the context.
	Rows func(context.Context, *expr.Query) iter.Seq2[arrow.RecordBatch, error]

	// CheckSpace rejects new rows while the catalog's disk is nearly full.
	CheckSpace func() error
}

// Service appends to the topics that this node leads, and reads and cleans any topic. It is safe for concurrent use.
type Service struct {
	Config
	waiting     *share.Pool // bytes of uncommitted batches
	producerIDs atomic.Uint32
	tail        *lru.Cache[tailKey, tailBatch]

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu        sync.Mutex
	appenders map[catalog.TableID]*appender
	watchers  map[catalog.TableID]map[chan struct{}]bool
}

// New returns a Service. Close it after the engine's ingester.
func New(cfg Config) *Service {
	s := &Service{
		Config: cfg, waiting: share.NewPool(share.WithReserve(cfg.Memory)), tail: lru.New[tailKey, tailBatch](cfg.Memory / 4),
		appenders: map[catalog.TableID]*appender{}, watchers: map[catalog.TableID]map[chan struct{}]bool{},
	}
	s.producerIDs.Store(rand.Uint32())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close fails the waiting batches, and returns when the current commits have ended.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.wg.Wait()
}

// Topic is a topic in one catalog state. It is immutable.
type Topic struct {
	Table *catalog.Snapshot
	catalog.Topic
	view *catalog.State
}

// Resolve returns a topic, if the caller meets a need on its table. The error has code.UnknownTopicOrPartition for a missing or hidden
// table, and code.InvalidTopic for an ordinary table.
func Resolve(ctx context.Context, view *catalog.State, name string, need access.Need) (*Topic, error) {
	if _, isView := access.View(ctx, view, name); isView {
		return nil, code.Errorf(code.InvalidTopic, "%q is a view, not a topic", name)
	}
	t, err := access.Resolve(ctx, view, name, expr.At{}, need)
	if err != nil {
		return nil, err
	}
	return of(view, t)
}

func of(view *catalog.State, t *catalog.Snapshot) (*Topic, error) {
	if !t.Options.IsTopic() {
		return nil, code.Errorf(code.InvalidTopic, "table %q is not a topic", t.Name)
	}
	options, err := catalog.ParseTopic(t.Options.Topic)
	return &Topic{t, options, view}, err
}

// All returns the topics on which the caller meets a need, sorted by name.
func All(ctx context.Context, view *catalog.State, need access.Need) (all []*Topic) {
	for _, table := range access.Topics(ctx, view, need) {
		t, _ := of(view, table) // the catalog has validated the options
		all = append(all, t)
	}
	return all
}

// ID returns the topic id. It changes after a recovery, which may rewind offsets.
func (t *Topic) ID() [16]byte {
	return xxh3.HashString128(fmt.Sprint(t.Table.ID, t.Table.Created.UnixNano(), " ", t.view.Recovery().ID)).Bytes()
}

// CheckPartition returns code.UnknownTopicOrPartition for a partition that the topic lacks.
func (t *Topic) CheckPartition(p int32) error {
	if p < 0 || p >= t.Partitions {
		return code.Errorf(code.UnknownTopicOrPartition, "topic %q has no partition %d", t.Table.Name, p)
	}
	return nil
}

// Prefixes of the positions that hold an offset for each partition.
const (
	startPrefix     = "start/"
	endPrefix       = "end/"
	compactedPrefix = "compacted/" // no two records before this offset have the same key
	agingPrefix     = "aging/"     // the tombstones before this offset expire a retention period after its move
)

// Start returns a partition's first offset.
func (t *Topic) Start(p int32) int64 { return t.offset(startPrefix, p) }

// End returns the offset of a partition's next record.
func (t *Topic) End(p int32) int64 { return t.offset(endPrefix, p) }

func (t *Topic) position(prefix string, p int32) wire.Position {
	return t.view.TableStore.Position(t.Table.ID, prefix+strconv.Itoa(int(p)))
}

func (t *Topic) offset(prefix string, p int32) int64 {
	n, _ := strconv.ParseInt(t.position(prefix, p).Value, 10, 64) // 0 if it is absent
	return n
}

// move returns the change of a partition's position, which fails if the position has moved since t.
func (t *Topic) move(prefix string, p int32, to int64) catalog.MovePosition {
	return catalog.MovePosition{Table: t.Table.ID, Name: prefix + strconv.Itoa(int(p)), From: t.position(prefix, p).Value, To: strconv.FormatInt(to, 10)}
}

// commitMoves moves positions atomically.
func (s *Service) commitMoves(ctx context.Context, moves []catalog.MovePosition) error {
	if len(moves) == 0 {
		return nil
	}
	all := &catalog.Transaction{}
	for i := range moves {
		all.Changes = append(all.Changes, catalog.Command{Change: &moves[i]})
	}
	return s.Engine.Must(ctx, catalog.Command{Change: all})
}

// Brokers returns the nodes that are up and have a Kafka port, unless they are suspended.
func Brokers(view *catalog.State) []*catalog.Node {
	return slices.DeleteFunc(view.Topology.Nodes(), func(n *catalog.Node) bool { return n.State != catalog.NodeUp || n.Kafka == "" || n.BrokerSuspended })
}

// Leader returns the broker that leads all partitions of the topic, or nil.
func (t *Topic) Leader() *catalog.Node { return owner(t.view, t.Table.ID, "") }

// Coordinator returns the broker that coordinates a consumer group, or nil.
func Coordinator(view *catalog.State, group string) *catalog.Node { return owner(view, 0, group) }

func owner(view *catalog.State, table catalog.TableID, key string) *catalog.Node {
	var ids []string
	for _, n := range Brokers(view) {
		ids = append(ids, n.ID)
	}
	n, _ := view.Topology.Node(ingest.OwnerOf(ids, table, key))
	return n
}

// CheckLeads returns code.NotLeaderOrFollower unless this node leads a topic.
func (s *Service) CheckLeads(t *Topic) error {
	if n := t.Leader(); n == nil || n.ID != s.Node {
		return code.Errorf(code.NotLeaderOrFollower, "this node does not lead topic %q", t.Table.Name)
	}
	return nil
}
