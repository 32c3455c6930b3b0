package system

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// systemTable is a table of the schema system.
type systemTable struct {
	schema *schema.Schema
	rows   func(context.Context) (arrow.RecordBatch, error) // nil: the rows are stored in the lake
}

// computed returns a system table whose rows are computed for each query.
func computed[T any](t *systable.Table[T], list func(context.Context) ([]T, error)) systemTable {
	return systemTable{t.Schema, func(ctx context.Context) (arrow.RecordBatch, error) {
		rows, err := list(ctx)
		return t.Batch(rows), err
	}}
}

// listed returns a function that runs an action without arguments, and selects the rows in its response.
func listed[Response, T any](
	h action.Handlers, action wire.Action[wire.None, Response], rows func(Response) []T,
) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) {
		if !action.ByGrants {
			if err := auth.CheckRole(ctx, action.Role, "this system table"); err != nil {
				return nil, err
			}
		}
		response, err := h[action.Name](ctx, session.Default(ctx), []byte("{}"))
		if err != nil {
			return nil, err
		}
		return rows(response.(Response)), nil
	}
}

func rewrittenTables(l wire.TableList) []wire.TableInfo {
	return slices.DeleteFunc(l.Tables, func(t wire.TableInfo) bool { return t.Rewrite == nil })
}

// newTables returns the system tables, by name.
func (s *Service) newTables(c Config) map[string]systemTable {
	h := c.Actions
	return map[string]systemTable{
		naming.QueryLogTable: {schema: systable.QueryLog.Schema},
		naming.AuditTable:    {schema: systable.Audit.Schema},
		naming.MetricsTable:  {schema: systable.Metrics.Schema},
		"system.queries": computed(
			systable.Queries,
			listed(h, wire.ActionQueries, func(l wire.QueryList) []wire.RunningQuery { return l.Queries }),
		),
		"system.sessions": computed(
			systable.Sessions,
			listed(h, wire.ActionSessions, func(l wire.SessionList) []wire.OpenSession { return l.Sessions }),
		),
		"system.jobs": computed(
			systable.Jobs, listed(h, wire.ActionJobs, func(l wire.JobList) []wire.Job { return l.Jobs }),
		),
		"system.nodes": computed(
			systable.Nodes, listed(h, wire.ActionNodes, func(l wire.NodeList) []wire.Node { return l.Nodes }),
		),
		"system.disks": computed(
			systable.Disks, listed(h, wire.ActionDisks, func(l wire.DiskList) []wire.Disk { return l.Disks }),
		),
		"system.tables": computed(
			systable.Tables,
			listed(h, wire.ActionListTables, func(l wire.TableList) []wire.TableInfo { return l.Tables }),
		),
		"system.rewrites": computed(systable.Rewrites, listed(h, wire.ActionListTables, rewrittenTables)),
		"system.buckets":  computed(systable.Buckets, s.listBuckets),
		"system.roles": computed(
			systable.Roles, listed(h, wire.ActionRights, func(l wire.RightsList) []wire.RoleInfo { return l.Roles }),
		),
		"system.grants": computed(
			systable.Grants, listed(h, wire.ActionRights, func(l wire.RightsList) []wire.GrantInfo { return l.Grants }),
		),
		"system.policies": computed(
			systable.Policies,
			listed(h, wire.ActionRights, func(l wire.RightsList) []wire.PolicyInfo { return l.Policies }),
		),
		"system.tags": computed(
			systable.Tags, listed(h, wire.ActionRights, func(l wire.RightsList) []wire.TagInfo { return l.Tags }),
		),
		"system.masks": computed(
			systable.Masks, listed(h, wire.ActionRights, func(l wire.RightsList) []wire.MaskInfo { return l.Masks }),
		),
		"system.topics":           computed(systable.Topics, s.topicPartitions),
		"system.consumer_offsets": computed(systable.ConsumerOffsets, s.offsets),
		"system.change_feeds":     computed(systable.ChangeFeeds, s.changeFeeds),
		"system.webhooks": computed(
			systable.Webhooks,
			listed(h, wire.ActionWebhooks, func(l wire.WebhookList) []wire.WebhookInfo { return l.Webhooks }),
		),
		"system.copy_jobs":          computed(systable.CopyJobs, c.Copies.Jobs),
		"system.materialized_views": computed(systable.MaterializedViews, s.materializedViews),
		"system.tasks":              computed(systable.Tasks, s.tasks),
		"system.task_history":       computed(systable.TaskHistory, s.taskHistory),
		"system.replication":        computed(systable.Replication, s.replications),
		"system.subjects": computed(
			systable.Subjects,
			func(ctx context.Context) ([]systable.SchemaVersion, error) { return listSubjects(ctx, c) },
		),
		"system.schemas":       computed(systable.Schemas, s.schemas),
		"system.table_storage": computed(systable.TableStorage, s.tableStorage),
		"system.objects":       computed(systable.Objects, s.catalogObjects),
		"system.partitions":    computed(systable.Partitions, s.partitions),
		"system.positions":     computed(systable.Positions, s.positions),
		"system.purges":        computed(systable.Purges, listed(h, wire.ActionReceipts, systable.PurgeSteps)),
		"system.backups": computed(
			systable.Backups, func(ctx context.Context) ([]systable.Backup, error) { return listBackups(ctx, c) },
		),
	}
}

// Has reports whether a name belongs to a system table.
func (s *Service) Has(name string) bool { return s.schemaOf(ident.Fold(name)) != nil }

// schemaOf returns the columns of a system table, or nil.
func (s *Service) schemaOf(name string) *schema.Schema {
	if naming.IsRestoredAudit(name) && slices.Contains(catalog.RestoredAuditLogs(s.engine.Catalog.View()), name) {
		name = naming.AuditTable
	}
	if name == naming.QueryLogTable {
		return queryLogFor(s.engine.Catalog.View()).Schema
	}
	return s.tables[name].schema
}

// systemRows is a system table as one caller sees it: a stored snapshot, or an empty snapshot and rows in memory.
type systemRows struct {
	*catalog.Snapshot
	batches     []arrow.RecordBatch
	restriction *expr.Restriction // of the stored snapshot; nil: none
}

func (r systemRows) isStored() bool { return r.ID != 0 }

// Empty returns a system table without rows.
func (s *Service) Empty(name string) (*catalog.Snapshot, error) {
	r, err := s.empty(name)
	return r.Snapshot, err
}

// empty returns a system table without rows.
func (s *Service) empty(name string) (systemRows, error) {
	name = ident.Fold(name)
	columns := s.schemaOf(name)
	if columns == nil {
		return systemRows{}, fault.Errorf(fault.TableNotFound, "table %q does not exist", name).
			WithHint("the system tables are %s", strings.Join(slices.Sorted(maps.Keys(s.tables)), ", "))
	}
	return systemRows{Snapshot: &catalog.Snapshot{
		Name:    name,
		Schema:  columns,
		Schemas: map[int]*schema.Schema{columns.ID: columns},
	}}, nil
}

// read returns the rows of a system table. Only a stored snapshot has versions.
func (s *Service) read(ctx context.Context, name string, at expr.At) (systemRows, error) {
	r, err := s.empty(name)
	if err != nil {
		return r, err
	}
	if compute := s.tables[r.Name].rows; compute != nil {
		batch, err := compute(ctx)
		r.batches = append(r.batches, batch)
		return r, cmp.Or(err, s.keep(ctx, batch))
	}

	if r.Name == naming.AuditTable || naming.IsRestoredAudit(r.Name) {
		return s.readAudit(ctx, r, at)
	}
	if r.Name == naming.MetricsTable {
		if err := auth.CheckRole(ctx, auth.Reader, r.Name); err != nil {
			return r, err
		}
	}
	stored, err := s.stored(ctx, r.Name, at)
	switch {
	case fault.IsCode(err, fault.TableNotFound): // nothing was written yet
		return r, nil
	case err != nil:
		return r, err
	case r.Name == naming.QueryLogTable && !viewerOf(ctx).IsAdmin:
		r.restriction = queryLogRestriction(session.User(ctx), stored.Schema)
	}
	r.Snapshot = stored
	return r, nil
}

// keep reserves the memory of a batch until the call ends.
func (s *Service) keep(call context.Context, batch arrow.RecordBatch) error {
	lease := s.memory.Keep(call)
	context.AfterFunc(call, lease.Close)
	if !lease.Add(schema.BatchBytes(batch)) {
		return fault.Errorf(fault.LimitExceeded, "not enough memory for the rows of a system table").
			WithHint("run fewer queries at once, or raise --memory-limit of the node")
	}
	return nil
}

// stored returns a version of a stored system table, whatever the caller's role. For the newest version, all nodes
// first write their buffered rows.
func (s *Service) stored(call context.Context, name string, at expr.At) (*catalog.Snapshot, error) {
	at.Table = ""
	if at == (expr.At{}) {
		s.activities.broadcast(call, activityRequest{Flush: name})
	}
	return resolveStored(s.newest(call), name, at)
}

// resolveStored returns a version of a stored system table, with the node's own rights.
func resolveStored(view *catalog.State, name string, at expr.At) (*catalog.Snapshot, error) {
	return access.Resolve(auth.AsNode(context.Background()), view, name, at, access.Read)
}

// newest returns the newest catalog state, outside the call's transaction. Without a quorum it returns the state that
// this node has.
func (s *Service) newest(call context.Context) *catalog.State {
	ctx, cancel := session.Detached(call, activityTimeout)
	defer cancel()
	if view, err := s.engine.Catalog.Read(ctx); err == nil {
		return view
	}
	return s.engine.Catalog.View()
}

// collect runs a query on a stored system table. The memory of its result is reserved until the call ends.
func (s *Service) collect(
	ctx context.Context, t *catalog.Snapshot, q *expr.Query,
) (batches []arrow.RecordBatch, _ error) {
	q.Table = t.Name
	p, err := scan.New(ctx, t, q, scan.Options{
		MemoryBytes: s.scanMemory.Limit(),
		Pool:        s.scanMemory,
		User:        session.User(ctx),
	})
	if err != nil {
		return nil, err
	}
	defer s.engine.InUse.Begin(p.Version())(false)
	for batch, err := range p.Run(ctx, s.engine.Readers) {
		if err == nil {
			err = s.keep(ctx, batch)
		}
		if err != nil {
			return nil, err
		}
		batch.Retain()
		batches = append(batches, batch)
	}
	return batches, nil
}

// Plan plans a query of a system table. It pins q to the version that it reads.
func (s *Service) Plan(ctx context.Context, q *expr.Query, opts scan.Options) (*scan.Plan, error) {
	isRun := opts.Evict != nil
	r, err := s.empty(q.Table)
	if err == nil && isRun {
		r, err = s.read(ctx, q.Table, q.At)
	}
	switch hasVersion := q.At.IsPinned(); {
	case err != nil:
		return nil, err
	case (hasVersion && isRun && !r.isStored()) || q.Except != (expr.At{}) || q.Stored != 0 ||
		q.Segments != nil:
		return nil, fault.Errorf(fault.Unsupported, "%s has no old versions and no segments", r.Name).
			WithHint("query its current rows")
	}

	q.At = expr.At{Version: int64(r.Version)}
	q.Restriction = r.restriction
	if r.isStored() {
		return scan.New(ctx, r.Snapshot, q, opts)
	}
	return scan.NewInMemory(ctx, r.Snapshot, r.batches, q, opts)
}

// Describe returns a system table's columns and its number of rows, which tarn-sqld uses for count(*).
func (s *Service) Describe(ctx context.Context, name string) (wire.TableInfo, error) {
	r, err := s.read(ctx, name, expr.At{})
	if err != nil {
		return wire.TableInfo{}, err
	}
	if r.restriction != nil {
		return planner.RestrictedInfo(r.Snapshot), nil
	}
	info := planner.TableInfo(r.Snapshot)
	for _, batch := range r.batches {
		info.Rows += batch.NumRows()
	}
	return info, nil
}

// listBuckets returns the rows of system.buckets. Unlike the action, it also works in a transaction.
func (s *Service) listBuckets(ctx context.Context) ([]wire.Bucket, error) {
	list, err := s.buckets.List(ctx, wire.None{})
	return list.Buckets, err
}

// catalogObjects returns the rows of system.objects.
func (s *Service) catalogObjects(ctx context.Context) (rows []catalog.Object, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	who := access.Caller(ctx, view)
	stopReason := catalog.StopReasons(view)
	for o := range view.Objects() {
		if o.IsInternal || !o.IsVisible(view, who) {
			continue
		}
		if !who.IsAdmin() { // they may name objects that the caller does not see
			o.Dependencies = nil
		}
		o.Stopped = stopReason(o)
		if o.Stopped != "" && !who.Owns(&wire.Rules{Owner: o.Owner}) {
			o.Stopped = "only its owner can see the cause"
		}
		rows = append(rows, o)
	}
	return rows, nil
}

// replications returns the rows of system.replication.
func (s *Service) replications(ctx context.Context) ([]syncstate.Row, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return syncstate.Rows(view, access.Caller(ctx, view), s.engine.Catalog.Now()), nil
}

// partitions returns the rows of system.partitions.
func (s *Service) partitions(ctx context.Context) (rows []systable.Partition, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range access.Listed(ctx, view, access.Read) {
		if err := s.auditor.RecordPartitions(ctx, view, t); err != nil {
			return nil, err
		}
		positions := map[[2]string]int{} // in rows, by partition and tier
		for seg := range t.All() {
			key := [2]string{t.PartitionText(seg.Partition), "vault"}
			if at, ok := view.Topology.Locate(seg.ID); ok {
				key[1] = at.Group.Tier
			}
			if _, known := positions[key]; !known {
				positions[key] = len(rows)
				rows = append(rows, systable.Partition{Table: t.Name, Name: key[0], Tier: key[1]})
			}
			row := &rows[positions[key]]
			row.Rows += seg.LiveRows()
			row.Bytes += seg.Bytes + seg.DeletionBytes()
			row.Segments++
		}
	}
	return rows, ctx.Err()
}

// vaultTimeout limits the wait for the list of a vault's backups.
const vaultTimeout = 10 * time.Second

// listBackups returns the rows of system.backups, which only administrators see. A vault that cannot be read gets a row
// with the problem.
func listBackups(ctx context.Context, c Config) (rows []systable.Backup, _ error) {
	if !viewerOf(ctx).IsAdmin {
		return nil, nil
	}
	for _, vault := range backupVaults(c.Engine.Catalog.View()) {
		limited, cancel := context.WithTimeout(ctx, vaultTimeout)
		list, err := c.Backups.List(limited, wire.VaultName{Vault: vault})
		cancel()
		if err != nil {
			list.Backups = []wire.Backup{{Problem: fault.FromError(err).Message}}
		}
		for _, b := range list.Backups {
			rows = append(rows, systable.Backup{Backup: b, Vault: vault})
		}
	}
	return rows, ctx.Err()
}

// backupVaults returns the vaults that the catalog knows.
func backupVaults(view *catalog.State) (names []string) {
	for _, v := range view.Vaults.All() {
		if !v.Removed {
			names = append(names, v.Name)
		}
	}
	for _, s := range view.Vaults.Schedules() {
		names = append(names, s.Vault)
	}
	if f := view.Following(); f != nil {
		names = append(names, f.Vault)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// positions returns the rows of system.positions.
func (s *Service) positions(ctx context.Context) (rows []systable.Position, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range access.Tables(ctx, view, access.Read) {
		for _, p := range view.TableStore.ListedPositions(t.ID) {
			rows = append(rows, systable.Position{Position: p, Table: t.Name})
		}
	}
	return rows, nil
}
