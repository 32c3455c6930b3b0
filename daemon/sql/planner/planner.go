package planner

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/filtered"
	"github.com/tarnlake/tarn/daemon/sql/relay"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/txn"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/sql"
)

// Config has the dependencies of a Planner. All fields are required, unless they say otherwise.
type Config struct {
	Node        string // UUID
	ResultCache int64  // size in bytes; 0: none
	Logger      *slog.Logger
	Metrics     prometheus.Registerer

	Engine     *engine.Engine
	Peers      *peer.Client // nil without a cluster
	Relay      *relay.Relay // nil: this node never uses tarn-sqld
	ScanMemory *scan.Pool
	Meters     *activity.Meters
	Registry   *activity.Registry
}

// Planner plans and runs the queries of a node. It is safe for concurrent use.
type Planner struct {
	engine       *engine.Engine
	self         string       // UUID of this node
	peers        *peer.Client // nil without a cluster
	relay        *relay.Relay // nil: this node never uses tarn-sqld
	transactions *txn.Manager
	services     *Services
	filtered     *filtered.Service
	logger       *slog.Logger
	metrics      metrics

	scanMemory  *scan.Pool
	planning    *share.Pool // turns for long requests
	registry    *activity.Registry
	meters      *activity.Meters
	revocations revocations

	parsed         *sql.Cache
	results        *resultcache.Cache // nil: none
	schemaVersions schemaVersions
}

// New returns a Planner. It does not read services before the first query, because the services run queries themselves.
func New(c Config, transactions *txn.Manager, services *Services) *Planner {
	s := &Planner{
		engine:       c.Engine,
		self:         c.Node,
		peers:        c.Peers,
		relay:        c.Relay,
		transactions: transactions,
		services:     services,
		logger:       c.Logger,
		metrics:      newMetrics(c.Metrics),
		scanMemory:   c.ScanMemory,
		planning:     share.NewPool(share.WithReserve(int64(max(1, cpu.Count()/2)))),
		registry:     c.Registry,
		meters:       c.Meters,
		revocations:  revocations{catalog: c.Engine.Catalog},
		parsed:       sql.NewCache(),
	}
	s.filtered = filtered.New(s.rowsIn, s.scanUnrestricted)
	if c.ResultCache > 0 {
		s.results = resultcache.New(c.ResultCache)
	}
	watchResultCache(c.Metrics, s.results)
	return s
}

// Filtered returns the service that describes the segments of tables for callers with policies or masks.
func (s *Planner) Filtered() *filtered.Service { return s.filtered }

// Register adds the actions that plan queries and describe tables.
func (s *Planner) Register(h action.Handlers) {
	action.Handle(h, wire.ActionProgress, s.meters.Progress)
	action.HandleInSession(h, wire.ActionSchemaVersion, s.schemaVersion)
	action.HandleInSession(h, wire.ActionExplain, s.explain)
	action.HandleInSession(h, wire.ActionParameterTypes, s.parameterTypes)
	action.HandleOutsideTransactions(h, wire.ActionSplit, s.split)
	action.HandleInSession(h, wire.ActionCountBlocks, s.countBlocks)
	action.HandleOutsideTransactions(h, wire.ActionNameVersion, s.nameVersion)
	action.Handle(h, wire.ActionNamedVersions, s.namedVersions)
	action.Handle(h, wire.ActionListTables, s.listTables)
	action.Handle(h, wire.ActionTableSizes, s.listSizes)
	action.HandleInSession(h, wire.ActionFindTables, s.findTables)
	action.HandleInSession(h, wire.ActionGetTable, s.GetTable)
	action.Handle(h, wire.ActionHistory, s.history)
	action.Handle(h, wire.ActionDiff, s.diffVersions)

	explain := h[wire.ActionExplain.Name]
	// waits for its turn as the query would
	h[wire.ActionExplain.Name] = func(ctx context.Context, sess session.Session, body []byte) (any, error) {
		done, err := s.awaitPlanning(ctx, len(body))
		if err != nil {
			return nil, err
		}
		defer done()
		return explain(ctx, sess, body)
	}
}
