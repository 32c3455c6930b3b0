package topic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/service/topic/typed"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/zeebo/xxh3"
)

// Config has the dependencies of a Service. All fields are required.
type Config struct {
	*stream.Lake
	Feeds  *feed.Service
	Memory int64 // in bytes, for batches that wait for their commit; a quarter as much caches the newest batches

	CheckType typed.TypeCheck
}

// Service appends to the topics that this node leads, and reads and cleans any topic. It is safe for concurrent use.
type Service struct {
	Config
	waiting     *share.Pool // bytes of uncommitted batches
	producerIDs atomic.Uint32
	tail        *lru.Cache[tailKey, tailBatch]
	converters  *lru.Cache[catalog.TableID, *converter]
	fetched     *lru.Cache[catalog.TableID, time.Time] // when a consumer has last read a topic
	commits     *pipeline.Pipeline[*Append]

	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu       sync.Mutex
	watchers map[catalog.TableID]map[chan struct{}]bool
}

// New returns a Service. Close it after the engine's ingester.
func New(cfg Config) *Service {
	s := &Service{
		Config:     cfg,
		waiting:    share.NewPool(share.WithReserve(cfg.Memory)),
		tail:       lru.New[tailKey, tailBatch](cfg.Memory / 4),
		converters: lru.New[catalog.TableID, *converter](maxConverters),
		fetched:    lru.New[catalog.TableID, time.Time](maxFetchedTopics),
		watchers:   map[catalog.TableID]map[chan struct{}]bool{},
	}
	cfg.Feeds.Committed = s.wakeConsumers
	s.producerIDs.Store(rand.Uint32())
	s.ctx, s.cancel = context.WithCancel(auth.AsNode(context.Background()))
	s.commits = pipeline.New(s.ctx, s.pipelineConfig())
	return s
}

// Close fails the waiting batches, and returns when the current commits have ended.
func (s *Service) Close() {
	s.cancel()
	s.commits.Close()
}

// Topic is a topic in one catalog state. It is immutable.
type Topic struct {
	Name  string
	Table *catalog.Snapshot // has the records and the positions
	// whose grants and options apply: Table itself, a typed table, or the table of a change feed
	Source *catalog.Snapshot
	Feed   *catalog.Feed // nil: it is not a change feed
	tablekind.Topic
	view *catalog.State
}

// Resolve returns a topic, if the caller meets a need on its table. The error has code.UnknownTopicOrPartition for a
// missing or hidden table, and code.InvalidTopic for an ordinary table.
func Resolve(ctx context.Context, view *catalog.State, name string, need access.Need) (*Topic, error) {
	table, err := TableOf(name)
	if err != nil {
		return nil, err
	}
	source, isFeed := strings.CutSuffix(name, FeedSuffix)
	if source = tablekind.TopicTable(source); isFeed && catalog.HasFeed(view, source) {
		return resolveFeed(ctx, view, source, need)
	}
	if _, isView := access.View(ctx, view, table); isView {
		return nil, code.Errorf(code.InvalidTopic, "%q is a view, not a topic", name)
	}
	t, err := access.Resolve(ctx, view, table, expr.At{}, need)
	if fault.IsCode(err, fault.Unsupported) {
		return nil, code.Errorf(code.InvalidTopic, "table %q is not a topic", name)
	}
	if err == nil && need == Produce && t.Kind == wire.KindTypedTopic {
		_, err = access.Resolve(ctx, view, table, expr.At{}, needOfRecords(t))
	}
	if err != nil {
		return nil, err
	}
	if t.Kind == wire.KindTypedTopic && need.Privileges()&wire.Select != 0 {
		if err := checkReadsLog(ctx, view, t); err != nil {
			return nil, err
		}
	}
	return of(view, t)
}

// checkReadsLog rejects a caller who may read the rows of a typed topic, but not its records.
func checkReadsLog(ctx context.Context, view *catalog.State, t *catalog.Snapshot) error {
	log := view.TableStore.Companion(t.ID, wire.KindTopicLog)
	if log == nil { // a transaction has created the table
		return nil
	}
	a := access.Of(ctx, view, log)
	if a.Has(wire.Select) {
		return nil
	}
	return rights.Denied("permission denied for the records of topic %q: %s lacks the privilege SELECT on %q",
		t.Name, a.Who.User, log.Name).
		WithHint("the owner can run: GRANT SELECT ON %s TO %s", naming.SQLName(log.Name), expr.Col(a.Who.User))
}

// TableOf is tablekind.TopicTable for a name from a client. It returns code.InvalidTopic for a name that only a table
// can have.
func TableOf(name string) (string, error) {
	if strings.Contains(name, "$") || tablekind.TopicName(name) != name {
		return "", code.Errorf(code.InvalidTopic, "%q is not a valid topic name", name)
	}
	return tablekind.TopicTable(name), nil
}

// needOfRecords returns what the records of a typed topic can do to its table.
func needOfRecords(t *catalog.Snapshot) access.Need {
	if typed.DependsOnOrder(t) {
		return access.Changing(wire.Insert | wire.Update | wire.Delete)
	}
	return access.Changing(wire.Insert)
}

// of returns the topic of a raw topic's table, a typed table, a log or a change feed.
func of(view *catalog.State, t *catalog.Snapshot) (_ *Topic, err error) {
	if t.Kind == wire.KindFeed {
		f, err := catalog.FeedOf(view, t.Name)
		if err != nil {
			return nil, err
		}
		return ofFeed(view, f), nil
	}

	topic := &Topic{Name: tablekind.TopicName(t.Traits().ParentName(t.Name)), Source: t, view: view}
	switch t.Kind {
	case wire.KindTopic:
		topic.Table = t
	case wire.KindTypedTopic:
		topic.Table = view.TableStore.Companion(t.ID, wire.KindTopicLog)
	case wire.KindTopicLog:
		topic.Table = t
		topic.Source, err = view.TableByID(t.Parent)
	}
	if err != nil || topic.Table == nil {
		return nil, code.Errorf(code.InvalidTopic, "table %q is not a topic", t.Name)
	}
	topic.Topic, err = tablekind.ParseTopic(topic.Table.Options.Topic)
	return topic, err
}

// All returns the topics on which the caller meets a need, sorted by the names of their tables.
func All(ctx context.Context, view *catalog.State, need access.Need) (all []*Topic) {
	for _, table := range access.Topics(ctx, view, access.Describe) {
		t, err := of(view, table)
		if err == nil && need != access.Describe {
			t, err = Resolve(ctx, view, t.Name, need)
		}
		if err == nil && t.Table == table {
			all = append(all, t)
		}
	}
	return all
}

// ID returns the topic id, given the id of this cluster. As in Kafka, it stands for one name and one sequence of
// offsets. So it survives restores and recoveries, which never reuse an offset.
func (t *Topic) ID(cluster string) [16]byte {
	first := tabledef.Original{Cluster: cluster, Table: t.Table.ID}
	if originals := t.view.TableStore.Definition(t.Table.ID).Originals; len(originals) > 0 {
		first = originals[0]
	}
	return xxh3.HashString128(fmt.Sprintln(first.Cluster, first.Table, t.Name)).Bytes()
}

// CheckPartition returns code.UnknownTopicOrPartition for a partition that the topic lacks.
func (t *Topic) CheckPartition(p int32) error {
	if p < 0 || p >= t.Partitions {
		return code.Errorf(code.UnknownTopicOrPartition, "topic %q has no partition %d", t.Name, p)
	}
	return nil
}

// Prefixes of the positions that hold an offset for each partition.
const (
	startPrefix     = "start/"
	endPrefix       = catalog.TopicEndPrefix
	gapsPrefix      = "gaps/"      // not an offset, but a list of offsetGap
	compactedPrefix = "compacted/" // no two records before this offset have the same key
	agingPrefix     = "aging/"     // the tombstones before this offset expire a retention period after its move
)

// Start returns a partition's first offset.
func (t *Topic) Start(p int32) int64 { return t.offset(startPrefix, p) }

// End returns the offset after a partition's last record. See also Floor.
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
	return catalog.MovePosition{
		Table: t.Table.ID,
		Name:  prefix + strconv.Itoa(int(p)),
		From:  t.position(prefix, p).Value,
		To:    strconv.FormatInt(to, 10),
	}
}

// Leader returns the broker that leads all partitions of the topic, or nil.
func (t *Topic) Leader() *topology.Node {
	if n := owner.OfTable(t.view, t.Table.ID); owner.IsBroker(n) {
		return n
	}
	return nil
}

// CheckLeads returns code.NotLeaderOrFollower unless this node leads a topic.
func (s *Service) CheckLeads(t *Topic) error {
	if !owner.Is(t.Leader(), s.Node) {
		return code.Errorf(code.NotLeaderOrFollower, "this node does not lead topic %q", t.Name)
	}
	return nil
}
