package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/admin"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/copy"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/daemon/service/purge"
	"github.com/tarnlake/tarn/daemon/service/rewrite"
	"github.com/tarnlake/tarn/daemon/service/system"
	"github.com/tarnlake/tarn/daemon/service/task"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/sql/exec"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/receive"
)

// Services are the SQL layer of a node and the services above it. The ports serve them.
type Services struct {
	SQL     *exec.Executor
	Actions action.Handlers
	System  *system.Service
	Topics  *topic.Service  // close it after the engine's ingester
	Buckets *bucket.Service // likewise
	Tasks   *task.Scheduler
	Loads   *loads.Service

	auditor  *system.Auditor
	logins   *admin.Logins
	feeds    *feed.Service
	webhooks *webhook.Service
	copies   *copy.Service
	iceberg  *iceberg.Service
	views    *matview.Service
	purges   *purge.Service
	rewrites *rewrite.Service
}

// requestState is what the port, the SQL layer and the system tables share about the requests of a node.
type requestState struct {
	maxReceive int64 // bytes of a received message, which must fit in memory as a whole
	memory     *receive.Memory
	registry   *activity.Registry
	queryLog   *activity.Log // nil: the node writes none
	committed  *activity.Writes
}

func (n *Node) newRequestState() requestState {
	r := requestState{
		maxReceive: min(max(n.cfg.MemoryLimit/8, 16<<20), 256<<20),
		committed:  activity.NewWrites(n.metrics.registry),
	}
	r.memory = receive.New(n.cfg.MemoryLimit/4, r.maxReceive, "--memory-limit of the node")
	if n.cfg.SystemRetention != 0 {
		r.queryLog = activity.NewLog()
	}
	r.registry = activity.New(n.id.Node, r.queryLog)
	return r
}

// newServices constructs the SQL layer and the services for the open engine, and registers their actions.
func (n *Node) newServices(requests requestState) *Services {
	cfg := exec.Config{
		Config: planner.Config{
			Node:        n.id.Node,
			ResultCache: n.cfg.ResultCache,
			Logger:      n.cfg.Logger,
			Metrics:     n.metrics.registry,
			Engine:      n.engine,
			Peers:       n.peers(),
			ScanMemory:  n.scanMemory,
			Meters:      &n.meters,
			Registry:    requests.registry,
		},
		MemoryLimit:   n.cfg.MemoryLimit,
		Memory:        requests.memory,
		Committed:     requests.committed,
		CheckLogSpace: n.disks.checkLogSpace,
	}
	if n.cfg.SQLD != "" {
		n.sidecar = n.newSidecar()
		cfg.Relay = n.newRelay()
	}

	var s *Services
	exec.New(cfg, func(executor *exec.Executor) exec.Services {
		s = n.newServicesOn(executor, requests)
		return n.statementParts(s)
	})
	n.registerActions(s)
	return s
}

// peers returns the client for other nodes, or nil without a cluster.
func (n *Node) peers() *peer.Client {
	if n.network == nil {
		return nil
	}
	return n.network.peers
}

// newServicesOn constructs each service after those that it uses.
func (n *Node) newServicesOn(executor *exec.Executor, requests requestState) *Services {
	e := n.engine
	now := func() (time.Time, error) { return n.clock.Now(), e.CheckClock() }
	lake := &stream.Lake{
		Engine:     e,
		Node:       n.id.Node,
		Rows:       executor.Planner.ServiceRows,
		CheckSpace: n.disks.checkLogSpace,
	}
	s := &Services{
		SQL:     executor,
		Actions: action.Handlers{},
		auditor: system.NewAuditor(e, n.cfg.Logger),
		logins:  admin.NewLogins(e.Catalog, n.id.Node, n.peers()),
	}

	s.feeds = feed.New(lake, n.scanMemory, n.cfg.MemoryLimit/16)
	s.webhooks = webhook.New(s.feeds)
	s.Topics = topic.New(topic.Config{
		Lake:      lake,
		Feeds:     s.feeds,
		Memory:    n.cfg.MemoryLimit / 8,
		CheckType: executor.Tables.CheckEvolution,
	})

	s.Buckets = bucket.New(bucket.Config{
		Lake: lake,
		Now:  now,
		RecordRead: func(ctx context.Context, view *catalog.State, t *catalog.Snapshot) error {
			return s.auditor.RecordColumns(ctx, view, t, func(int32) bool { return true })
		},
	})
	s.Loads = &loads.Service{Lake: lake}
	s.copies = &copy.Service{
		Lake:    lake,
		Loads:   s.Loads,
		Buckets: s.Buckets,
		Tables:  func(sess session.Session) load.Tables { return executor.Tables.Loader(sess) },
		Limits:  executor.Planner.ScanOptions,
	}
	s.iceberg = &iceberg.Service{
		Service:       s.copies,
		Transaction:   executor.Transactions.Atomically,
		PrepareCreate: executor.PrepareCreate,
		Alter:         executor.Alter,
	}

	s.views = n.newViews(executor, lake, s.auditor)
	s.rewrites = &rewrite.Service{Lake: lake, Scans: n.scanMemory, Copy: executor.CopyToShadow}
	s.Tasks = &task.Scheduler{
		Catalog:  e.Catalog,
		Attempts: e.Attempts,
		Now:      now,
		Execute:  executor.ExecuteTask,
		Fence:    executor.FenceTask,
		Wake:     job.NewSignal(),
	}
	s.purges = purge.New(purge.Config{
		Engine:    e,
		Cluster:   n.id.Cluster,
		Node:      n.id.Node,
		Places:    n.backups.Places,
		TempDir:   n.cfg.Dir,
		SaveReads: n.saveReads,
		Rebuild:   s.views.Rebuild,

		RemoveOldCatalogs: func() error { return nodedir.RemoveOldCatalogs(n.cfg.Dir) },
	})

	s.System = system.New(system.Config{
		Node:          n.id.Node,
		Metrics:       n.metrics.registry,
		Engine:        e,
		Peers:         n.peers(),
		Memory:        requests.memory,
		ScanMemory:    n.scanMemory,
		Auditor:       s.auditor,
		Registry:      requests.registry,
		QueryLog:      requests.queryLog,
		Committed:     requests.committed,
		CheckLogSpace: n.disks.checkLogSpace,
		Actions:       s.Actions,
		Backups:       n.backups,
		Buckets:       s.Buckets,
		Copies:        s.copies,
		Topics:        s.Topics,
	})
	return s
}

func (n *Node) newViews(executor *exec.Executor, lake *stream.Lake, auditor *system.Auditor) *matview.Service {
	asOwner := func(ctx context.Context, rules *wire.Rules) context.Context {
		name, role := rights.OwnerOf(rules)
		return auth.AsOwner(ctx, name, role)
	}
	return &matview.Service{
		Lake:         lake,
		Logger:       n.cfg.Logger,
		Limits:       executor.Planner.ScanOptions,
		Describe:     planner.TableInfo,
		Query:        executor.Planner.Query,
		InSnapshot:   executor.Transactions.InSnapshot,
		Columns:      executor.Planner.ColumnsOf,
		Transaction:  executor.Transactions.Atomically,
		CheckCreate:  executor.Tables.CheckCreate,
		CheckReplace: executor.Tables.CheckReplace,
		AsOwner:      asOwner,
		RecordRead:   auditor.RecordQuery,
		AsJob:        executor.Planner.AsJob,
	}
}

// statementParts returns the parts of statements that the services implement.
func (n *Node) statementParts(s *Services) exec.Services {
	return exec.Services{
		Queries: n.queryParts(s),
		Tables: ddl.Services{
			Auditor:          s.auditor,
			CheckPopulated:   matview.CheckPopulated,
			StorePending:     s.views.StorePending,
			CheckBinds:       s.views.CheckBinds,
			ForgetLoadsAfter: s.Loads.ForgetAfter,
			FreeBytes:        n.freeBytes,
			CheckBucket:      bucket.CheckOptions,
			TypedTopic:       s.Topics.TypedTable,
		},
		Statements: statement.Services{
			CopyFrom:           s.copies.Load,
			CopyTo:             s.copies.Export,
			CheckRevert:        s.Loads.CheckRevert,
			CheckTask:          task.Check,
			CreateMaterialized: s.views.Create,
			Refresh:            s.views.Refresh,
		},
		KillQuery:     s.System.KillQuery,
		WakeTasks:     s.Tasks.Wake.Send,
		RecordRefusal: s.auditor.EndCall,
	}
}

func (n *Node) freeBytes(ctx context.Context, view *catalog.State) (free int64) {
	tiers := shards.IngestTiers(view)
	for _, report := range n.monitor.reports(auth.AsNode(ctx), view) {
		for _, d := range report.Disks {
			if disk, exists := view.Topology.Disk(d.ID); exists && slices.Contains(tiers, disk.Tier) {
				free += max(0, d.Free-d.Reserve)
			}
		}
	}
	return free
}

func (n *Node) queryParts(s *Services) planner.Services {
	planFiles := func(ctx context.Context, sess session.Session, q *expr.Query) (*planner.FileScan, error) {
		files, err := s.copies.Plan(ctx, sess, q)
		if err != nil {
			return nil, err
		}
		return &planner.FileScan{Schema: files.Schema, Run: files.Run}, nil
	}
	restore := func(ctx context.Context, archived []*catalog.Segment, meter *progress.Meter) error {
		_, err := n.archiver.RestoreSegments(ctx, archived, archive.DefaultFor, true /* wait */, meter)
		return err
	}

	return planner.Services{
		Views: planner.MaterializedViews{
			Sources:        matview.Sources,
			SourceVersion:  matview.SourceVersion,
			NeedsPending:   matview.NeedsPending,
			CheckPopulated: matview.CheckPopulated,
			RetypeOutdated: s.views.RetypeOutdated,
			Pending:        s.views.Pending,
			Rewrite:        s.views.Rewrite,
		},
		System:          s.System,
		Auditor:         s.auditor,
		PlanFiles:       planFiles,
		DescribeFiles:   s.copies.Describe,
		ContentFor:      s.Buckets.ContentFor,
		RestoreArchived: restore,
		ExplainArchived: archive.Explain,
		CatchUpFeed:     s.feeds.CatchUp,
	}
}

// ownJobs returns the node's own background jobs, which write the stored system tables, fill typed topics and change
// feeds, and purge rows.
func (s *Services) ownJobs() []job.Job {
	return slices.Concat(s.System.Jobs(), []job.Job{s.Topics.BackfillJob(), s.feeds.Job()}, s.purges.Jobs())
}

// userJobs returns the background jobs that run users' SQL: webhooks, copy jobs, refreshes of views, tasks and
// rewrites of tables.
func (s *Services) userJobs() []job.Job {
	return []job.Job{
		s.webhooks.Job(), s.copies.Job(), s.views.Job(), s.views.TypeCheckJob(), s.Tasks.Job(), s.rewrites.Job(),
	}
}
