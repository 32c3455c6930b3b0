package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/api/layout"
	"github.com/tarnlake/tarn/daemon/api/ledger"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/statement"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// action is an administrative call: its name, a description for ListActions, and a
// function from the request to the answer, both in JSON.
type action struct {
	name, about string
	run         func(ctx context.Context, body []byte) (any, error)
}

func (s *service) actions() []action {
	ledgers := ledger.Service{Cluster: s.n.id.Cluster, Read: s.n.engine.Catalog.Read, Open: s.n.engine.Readers.OpenSegment}
	return []action{
		{wire.ActionCreateTable, "create a table", handler(s.createTable)},
		{wire.ActionListTables, "list tables", handler(s.listTables)},
		{wire.ActionGetTable, "describe a table", handler(s.getTable)},
		{wire.ActionHistory, "list a table's versions", handler(s.history)},
		{wire.ActionAlterTable, "change a table's schema or options", handler(s.alterTable)},
		{wire.ActionDropTable, "drop a table", handler(s.dropTable)},
		{wire.ActionUndropTable, "bring back a dropped table", handler(s.undropTable)},
		{wire.ActionRollback, "give a table the rows of an earlier version", handler(s.rollbackTable)},
		{wire.ActionClone, "create a table with the rows of another one, without a copy", handler(s.cloneTable)},
		{wire.ActionDiff, "find two versions of a table to compare", handler(s.diffVersions)},
		{wire.ActionSegments, "list a table's segments", handler(s.segments)},
		{wire.ActionLayout, "describe the blocks of a segment", handler(s.layout)},
		{wire.ActionSegment, "read segments from disk and verify them", handler(s.verify)},
		{wire.ActionCancel, "cancel a running query", handler(s.cancelQuery)},
		{wire.ActionExplain, "show what a query would read", handler(s.explain)},
		{wire.ActionProgress, "show how many rows a running query has read", handler(s.progress)},
		{wire.ActionBegin, "begin a transaction", handler(s.beginTransaction)},
		{wire.ActionTransaction, "commit or roll back a transaction", handler(s.stepTransaction)},
		{wire.ActionStatus, "show the state of the node and its cluster", handler(s.status)},
		{wire.ActionDisks, "list disks", handler(s.disks)},
		{wire.ActionTiers, "show on which tiers the rows of a table belong", handler(s.tiers)},
		{wire.ActionTierReport, "show what the storage of each table costs", handler(s.tierReport)},
		{wire.ActionMeasureDisk, "measure the speed of a disk", handler(s.measureDisk)},
		{wire.ActionBackups, "list the backups in a vault", handler(s.n.backups.List)},
		{wire.ActionCreateBackup, "write a backup of all tables to a vault", handler(s.n.backups.Create)},
		{wire.ActionVerifyBackup, "read the files of backups back", handler(s.verifyVault)},
		{wire.ActionPruneBackups, "remove old backups", handler(s.n.backups.Prune)},
		{wire.ActionRestoreBackup, "restore tables of a backup", handler(s.n.backups.Restore)},
		{wire.ActionFollow, "copy the newest backup of another cluster", handler(s.n.backups.Follow)},
		{wire.ActionPromote, "end the following of another cluster", handler(s.n.backups.Promote)},
		{wire.ActionVaults, "list vaults", handler(s.n.archiver.List)},
		{wire.ActionAddVault, "make a vault known", handler(s.n.archiver.Add)},
		{wire.ActionRemoveVault, "forget a vault", handler(s.n.archiver.Remove)},
		{wire.ActionRestoreRows, "bring archived rows back for a while", handler(s.restoreRows)},
		{wire.ActionSetHold, "keep rows from being removed", handler(s.setHold)},
		{wire.ActionHolds, "list legal holds", handler(s.holds)},
		{wire.ActionReleaseHold, "end a legal hold", handler(s.releaseHold)},
		{wire.ActionSetDisk, "change the state of a disk", handler(s.setDisk)},
		{wire.ActionScrubDisk, "start a scrub of a disk", handler(s.scrubDisk)},
		{wire.ActionAddDisk, "add a directory as a disk of a node", handler(s.addDisk)},
		{wire.ActionReplaceDisk, "replace a disk by another one", handler(s.replaceDisk)},
		{wire.ActionReplaceNode, "replace the disks of a node by those of another one", handler(s.replaceNode)},
		{wire.ActionStripes, "show stripes and the disks that hold their shards", handler(s.stripes)},
		{wire.ActionRetry, "rebuild quarantined shards again", handler(s.retryQuarantined)},
		{wire.ActionNodes, "list nodes", handler(s.nodes)},
		{wire.ActionDrainNode, "move the shards of a node to other nodes", handler(s.drainNode)},
		{wire.ActionEvictNode, "evict a node that will not come back", handler(s.evictNode)},
		{wire.ActionRemoveNode, "remove a node from the cluster", handler(s.removeNode)},
		{wire.ActionJoinToken, "create a join token", handler(s.joinToken)},
		{wire.ActionListJoins, "list join tokens", handler(s.joinTokens)},
		{wire.ActionRevokeJoin, "revoke a join token", handler(s.revokeJoin)},
		{wire.ActionRekey, "change the gossip key", handler(s.rekey)},
		{wire.ActionClock, "compare and set the time of the catalog", handler(s.setClock)},
		{wire.ActionRotate, "replace the authority of the cluster", handler(s.rotateAuthority)},
		{wire.ActionAuthorities, "return the certificates of the authorities", handler(s.authorities)},
		{wire.ActionAudit, "list who has changed tables, tokens and nodes", handler(s.auditLog)},
		{wire.ActionCreateToken, "create an access token", handler(s.createToken)},
		{wire.ActionListTokens, "list access tokens", handler(s.tokens)},
		{wire.ActionRevokeToken, "revoke an access token", handler(s.revokeToken)},
		{wire.ActionIssueCert, "issue a client certificate", handler(s.issueCertificate)},
		{wire.ActionListCerts, "list client certificates", handler(s.certificates)},
		{wire.ActionRevokeCert, "revoke a client certificate", handler(s.revokeCertificate)},
		{wire.ActionAccessKey, "return the S3 key of an access token", handler(s.accessKey)},
		{wire.ActionHello, "describe the cluster to a gateway", handler(s.helloGateway)},
		{wire.ActionIdentify, "find the user of a gateway", handler(s.identifyUser)},
		{wire.ActionSession, "create temporary credentials for the user of a gateway", handler(s.newSession)},
		{wire.ActionKeep, "keep versions that the users of a gateway read", handler(s.keepVersions)},
		{wire.ActionLedger, "list the segments of all kept versions of a table", handler(ledgers.Ledger)},
		{wire.ActionStored, "describe segments with all their rows", handler(ledgers.Stored)},
		{wire.ActionDeleted, "return the deleted rows of a segment", handler(ledgers.Deleted)},
	}
}

// handler adds the decoding of the request to a typed function.
func handler[Req, Res any](f func(context.Context, Req) (Res, error)) func(context.Context, []byte) (any, error) {
	return func(ctx context.Context, body []byte) (any, error) {
		var req Req
		if err := checkSize(body); err != nil {
			return nil, err
		}
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "the request is not valid JSON: %w", err)
		}
		return f(ctx, req)
	}
}

// maxRequest limits a request in JSON, a query or an action, in bytes.
const maxRequest = 16 << 20

// checkSize rejects a request that would need much more memory than its size after
// parsing, because it has more objects than a query may have terms.
func checkSize(request []byte) error {
	if len(request) > maxRequest {
		return fault.Errorf(fault.LimitExceeded, "the request has %d bytes; the limit is %d", len(request), maxRequest)
	}
	if bytes.Count(request, []byte("{")) > 3*expr.MaxNodes {
		return fault.Errorf(fault.LimitExceeded, "the query has more than %d terms", expr.MaxNodes).WithHint("split the query")
	}
	if bytes.Count(request, []byte(",")) > maxElements {
		return fault.Errorf(fault.LimitExceeded, "the request has more than %d elements", maxElements).WithHint("split the request")
	}
	return nil
}

// maxElements limits the commas in a request in JSON. An element such as null or "" has a few bytes
// there, and up to 64 after parsing.
const maxElements = 1 << 20

// Limits of a table, because the catalog processes its whole definition in each change.
const (
	maxColumns = 10_000
	maxKeys    = 64    // of partitioning, and of sorting
	maxIndexed = 1_000 // columns
	maxDoc     = 4_000 // bytes of a column's description

	// maxHistory limits the columns of all former schemas of a table together. They are kept.
	maxHistory = 2_000_000
)

// checkTable rejects a table that exceeds these limits.
func checkTable(req wire.CreateTable) error {
	for _, c := range []struct {
		what    string
		n, most int
	}{
		{"columns", len(req.Fields), maxColumns}, {"partition expressions", len(req.PartitionBy), maxKeys}, {"sort keys", len(req.SortBy), maxKeys},
		{"lookup keys", len(req.Options.Lookup), maxIndexed}, {"text columns", len(req.Options.Text), maxIndexed},
		{"columns of the primary key", len(req.Options.PrimaryKey), maxKeys},
	} {
		if c.n > c.most {
			return fault.Errorf(fault.LimitExceeded, "a table of %d %s; the limit is %d", c.n, c.what, c.most)
		}
	}

	for _, f := range req.Fields {
		if len(f.Doc) > maxDoc {
			return fault.Errorf(fault.LimitExceeded, "column %q has a description of %d bytes; the limit is %d", f.Name, len(f.Doc), maxDoc)
		}
	}

	return nil
}

// checkChange rejects a change of columns if the table has too many, or has changed too
// often.
func checkChange(t *catalog.Snapshot, req wire.AlterTable) error {
	columns := len(t.Schema.Fields)
	if req.Add != nil && columns >= maxColumns {
		return fault.Errorf(fault.LimitExceeded, "table %q has %d columns, which is the limit", t.Name, columns)
	}
	if changesColumns(req) && (t.Schema.ID+1)*(columns+1) > maxHistory {
		return fault.Errorf(fault.LimitExceeded, "the %d columns of table %q have changed %d times, and the catalog keeps all former schemas", columns, t.Name, t.Schema.ID-1).
			WithHint("create a new table with the final columns, and load the rows into it")
	}
	return nil
}

// changesColumns reports whether a change makes a new schema.
func changesColumns(req wire.AlterTable) bool { return req.Options == nil && req.RenameTo == "" }

// checkRoom rejects a new schema or view of so many bytes if the definitions of all tables and views would
// take more than a quarter of the memory. Every node holds them all the time, also after a restart.
func (s *service) checkRoom(bytes int64) error {
	most := s.n.cfg.MemoryLimit / 4
	if s.n.engine.Catalog.View().DefinitionBytes()+bytes <= most {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded, "the columns of all tables, with their descriptions and former schemas, would take more than %d MiB of memory", most>>20).
		WithHint("raise --memory-limit of all nodes, or drop tables that have many columns; dropped tables count for up to 7 days")
}

// ListActions lists the actions of the node.
func (s *service) ListActions(_ *flight.Empty, stream flight.FlightService_ListActionsServer) error {
	for _, a := range s.actions() {
		if err := stream.Send(&flight.ActionType{Type: a.name, Description: a.about}); err != nil {
			return err
		}
	}
	return nil
}

// DoAction executes one action.
func (s *service) DoAction(req *flight.Action, stream flight.FlightService_DoActionServer) error {
	var known []string
	for _, a := range s.actions() {
		if a.name != req.GetType() {
			known = append(known, a.name)
			continue
		}
		res, err := s.act(stream.Context(), a, req.GetBody())
		if err != nil {
			return err
		}
		body, err := json.Marshal(res)
		if err != nil {
			return err
		}
		return stream.Send(&flight.Result{Body: body})
	}

	return fault.Errorf(fault.Unsupported, "no action %q; known: %s", req.GetType(), strings.Join(known, ", "))
}

// act runs an action. A request to explain a query waits as the query would.
func (s *service) act(ctx context.Context, a action, body []byte) (any, error) {
	if a.name != wire.ActionExplain {
		return a.run(ctx, body)
	}
	done, err := s.awaitPlanning(ctx, len(body))
	if err != nil {
		return nil, err
	}
	defer done()
	return a.run(ctx, body)
}

// checkZones rejects time zones that this machine does not know. The catalog itself
// accepts them, because it must also open on a machine with an older time zone database.
func checkZones(fields ...schema.Field) error {
	for _, f := range fields {
		if err := schema.CheckZones(f.Type); err != nil {
			return fault.Errorf(fault.InvalidArgument, "column %q: %w", f.Name, err).
				WithHint("name a zone as in timestamp[us, Europe/Rome], timestamp[us, +02:00] or timestamp[us, UTC]")
		}
	}
	return nil
}

// checkStorageClass rejects a tier or scheme for which there are too few disks, unless
// the table has it already.
func (s *service) checkStorageClass(table string, o wire.TableOptions) error {
	view := s.n.engine.Catalog.View()
	if t, err := view.Table(table); err == nil {
		if by := catalog.PolicyOf(o); by != nil && len(by.Keep) > 0 && len(t.PartitionBy) == 0 {
			return fault.Errorf(fault.InvalidArgument, "reads are counted by partition, and table %q has none", t.Name).WithHint("leave out: keep %s while read …", by.Keep[0].Tier)
		}
		o = catalog.MergeOptions(t.Options, o)
		if t.Options.Scheme == o.Scheme && t.Options.Tier == o.Tier {
			return nil
		}
	}
	return repair.CheckStorageClass(view, o)
}

// checkCreate rejects a new table for reasons that the catalog does not know.
func (s *service) checkCreate(req wire.CreateTable) error {
	if err := checkTable(req); err != nil {
		return err
	}
	if err := checkZones(req.Fields...); err != nil {
		return err
	}
	return s.checkStorageClass(req.Name, req.Options)
}

func (s *service) createTable(ctx context.Context, req wire.CreateTable) (wire.TableInfo, error) {
	if err := s.checkCreate(req); err != nil {
		return wire.TableInfo{}, err
	}
	if err := s.checkRoom(catalog.SchemaBytes(req.Fields)); err != nil {
		return wire.TableInfo{}, err
	}
	r, err := s.n.propose(ctx, catalog.Command{CreateTable: &req})
	if err != nil {
		return wire.TableInfo{}, err
	}
	return tableInfo(r.Table), nil
}

func (s *service) alterTable(ctx context.Context, req wire.AlterTable) (wire.TableInfo, error) {
	if req.Add != nil {
		if err := checkZones(*req.Add); err != nil {
			return wire.TableInfo{}, err
		}
		if err := checkTable(wire.CreateTable{Fields: []schema.Field{*req.Add}}); err != nil {
			return wire.TableInfo{}, err
		}
	}
	if req.Widen != nil {
		if to, err := schema.ParseType(req.Widen.Type); err == nil { // the catalog rejects others
			if err := checkZones(schema.Field{Name: req.Widen.Column, Type: to}); err != nil {
				return wire.TableInfo{}, err
			}
		}
	}

	if t, err := s.n.engine.Catalog.View().Table(req.Name); err == nil {
		if err := checkChange(t, req); err != nil {
			return wire.TableInfo{}, err
		}
		if changesColumns(req) {
			if err := s.checkRoom(catalog.SchemaBytes(t.Schema.Fields)); err != nil {
				return wire.TableInfo{}, err
			}
		}
	}

	cmd := catalog.Command{AlterTable: &req}
	if req.Options != nil {
		if err := checkTable(wire.CreateTable{Options: *req.Options}); err != nil {
			return wire.TableInfo{}, err
		}
		if err := s.checkStorageClass(req.Name, *req.Options); err != nil {
			return wire.TableInfo{}, err
		}
	}

	r, err := s.proposeAlter(ctx, cmd)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if r.Table == nil { // a view has another name now
		return wire.TableInfo{Name: req.RenameTo}, nil
	}

	return tableInfo(r.Table), nil
}

// proposeAlter changes a table. Before it gets another primary key, its rows are checked, and again if others add rows
// meanwhile.
func (s *service) proposeAlter(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	const tries = 10
	for try := 1; ; try++ {
		changed := *cmd.AlterTable
		isNew, err := s.checkNewKey(ctx, &changed)
		if err != nil {
			return catalog.Result{}, err
		}
		cmd.AlterTable = &changed
		r, err := s.n.propose(ctx, cmd)
		if !isNew || try == tries || !fault.IsCode(err, fault.Conflict) {
			return r, err
		}
	}
}

// checkNewKey checks that a new primary key is unique, and sets KeysAt. It reports whether there is a new one.
func (s *service) checkNewKey(ctx context.Context, req *wire.AlterTable) (bool, error) {
	req.KeysAt = 0
	if req.Options == nil || len(req.Options.PrimaryKey) == 0 {
		return false, nil
	}
	t, err := s.snapshot(ctx, req.Name, expr.At{})
	if err != nil || slices.Equal(t.Options.PrimaryKey, req.Options.PrimaryKey) {
		return false, nil // the catalog reports the error
	}
	for _, name := range req.Options.PrimaryKey {
		if i := t.Schema.Index(name); i < 0 || !index.Bounded(t.Schema.Fields[i].Type) {
			return false, nil // likewise
		}
	}
	req.KeysAt = int64(t.Version)
	if slices.ContainsFunc(t.Segments(), func(seg *catalog.Segment) bool { return seg.IsArchived() }) {
		return false, fault.Errorf(fault.Archived, "table %q has archived rows, whose keys cannot be compared", t.Name).WithHint("bring them back: tarn tier restore %s --for 7d", t.Name)
	}
	return true, s.n.engine.Ingester().CheckKey(ctx, t, req.Options.PrimaryKey)
}

func (s *service) dropTable(ctx context.Context, req wire.DropTable) (struct{}, error) {
	drop := catalog.DropTable{Name: req.Name, IfVersion: catalog.Version(req.IfVersion)}
	if req.IfVersion != 0 {
		id, err := strconv.ParseInt(req.ID, 10, 64)
		if err != nil {
			return struct{}{}, fault.Errorf(fault.InvalidArgument, "table id %q is not a number", req.ID)
		}
		drop.ID = catalog.TableID(id)
	}
	_, err := s.n.propose(ctx, catalog.Command{DropTable: &drop})
	if err == nil {
		s.n.engine.Sweeper.Sweep(context.WithoutCancel(ctx), s.n.engine.Catalog.View())
	}
	return struct{}{}, err
}

// undropTable brings back a dropped table.
func (s *service) undropTable(ctx context.Context, req wire.UndropTable) (wire.TableInfo, error) {
	cmd := catalog.Command{UndropTable: &catalog.UndropTable{Name: req.Name, As: req.As}}
	r, err := s.n.propose(ctx, cmd)
	if err != nil {
		return wire.TableInfo{}, err
	}
	return tableInfo(r.Table), nil
}

// rollbackTable gives a table the rows of an earlier version again.
func (s *service) rollbackTable(ctx context.Context, req wire.RollbackTable) (wire.TableInfo, error) {
	before, err := s.snapshot(ctx, req.Name, req.To)
	if err != nil {
		return wire.TableInfo{}, err
	}
	cmd := catalog.Command{RollbackTable: &catalog.RollbackTable{Name: req.Name, To: before.Version}}
	r, err := s.n.propose(ctx, cmd)
	if err != nil {
		return wire.TableInfo{}, err
	}
	return tableInfo(r.Table), nil
}

// cloneTable creates a table with the rows of another one.
func (s *service) cloneTable(ctx context.Context, req wire.CloneTable) (wire.TableInfo, error) {
	from, err := s.snapshot(ctx, req.Name, req.At)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if err := s.checkRoom(int64(len(from.Schemas)) * catalog.SchemaBytes(from.Schema.Fields)); err != nil {
		return wire.TableInfo{}, err
	}
	cmd := catalog.Command{CloneTable: &catalog.CloneTable{Name: req.Name, As: req.As, At: from.Version}}
	if by := catalog.PolicyOf(from.Options); req.At != (expr.At{}) && by != nil && by.Delete > 0 {
		cmd.CloneTable.KeepOld = true
	}
	r, err := s.n.propose(ctx, cmd)
	if err != nil {
		return wire.TableInfo{}, err
	}
	return tableInfo(r.Table), nil
}

// setHold sets or extends a legal hold. The disks get a checkpoint with it at once, so that a recovery has it, too.
func (s *service) setHold(ctx context.Context, req wire.SetHold) (wire.Hold, error) {
	if _, err := s.n.propose(ctx, catalog.Command{SetHold: &req}); err != nil {
		return wire.Hold{}, err
	}
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.Hold{}, err
	}
	s.n.saveCheckpoint()

	all := view.LegalHolds()
	i := slices.IndexFunc(all, func(h wire.Hold) bool { return h.Name == req.Name })
	if i < 0 {
		return wire.Hold{}, fault.Errorf(fault.Conflict, "hold %q was released at once", req.Name)
	}
	return all[i], nil
}

// holds lists the legal holds.
func (s *service) holds(ctx context.Context, _ struct{}) (wire.HoldList, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.HoldList{}, err
	}
	return wire.HoldList{Holds: view.LegalHolds()}, nil
}

// releaseHold ends a legal hold.
func (s *service) releaseHold(ctx context.Context, req wire.ReleaseHold) (struct{}, error) {
	_, err := s.n.propose(ctx, catalog.Command{ReleaseHold: &req})
	return struct{}{}, err
}

// diffVersions returns the versions that a client wants to compare.
func (s *service) diffVersions(ctx context.Context, req wire.Diff) (wire.DiffVersions, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.DiffVersions{}, err
	}
	from, err := view.Snapshot(req.Name, req.From)
	if err != nil {
		return wire.DiffVersions{}, err
	}
	to, err := view.Snapshot(req.Name, req.To)
	if err != nil {
		return wire.DiffVersions{}, err
	}
	return wire.DiffVersions{Table: fmt.Sprint(to.ID), From: int64(from.Version), To: int64(to.Version)}, nil
}

func (s *service) snapshot(ctx context.Context, name string, at expr.At) (*catalog.Snapshot, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return view.Snapshot(name, at)
}

func (s *service) getTable(ctx context.Context, req wire.GetTable) (wire.TableInfo, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if v, ok := view.View(req.Name); ok && req.At.Table == "" {
		return s.describeView(ctx, v)
	}

	t, err := view.Snapshot(req.Name, req.At)
	if err != nil {
		return wire.TableInfo{}, err
	}
	return tableInfo(t), nil
}

// describeView returns a view with the columns that it has now.
func (s *service) describeView(ctx context.Context, v *wire.View) (wire.TableInfo, error) {
	info := viewInfo(v)
	found, err := s.viewSchema(ctx, v)
	if err != nil {
		return info, err
	}
	columns, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
	if err != nil {
		return info, err
	}
	info.Schema.Fields, err = statement.FieldsOf(columns)
	return info, err
}

func viewInfo(v *wire.View) wire.TableInfo {
	return wire.TableInfo{Name: v.Name, ID: v.ID, Committed: v.Created, View: v}
}

func (s *service) listTables(ctx context.Context, _ struct{}) (wire.TableList, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.TableList{}, err
	}
	var list wire.TableList
	for _, t := range view.Tables() {
		list.Tables = append(list.Tables, tableInfo(t))
	}
	for _, v := range view.Views() {
		list.Views = append(list.Views, viewInfo(v))
	}
	list.Schemas = view.Schemas()
	for _, d := range view.Dropped() {
		list.Dropped = append(list.Dropped, wire.DroppedTable{
			Name: d.Table.Name, ID: fmt.Sprint(d.Table.ID), Rows: d.Table.Commit.TotalRows, Bytes: d.Bytes, Time: d.Time, By: d.By, Until: d.Until,
		})
	}
	return list, nil
}

func tableInfo(t *catalog.Snapshot) wire.TableInfo {
	return wire.TableInfo{
		Name: t.Name, ID: fmt.Sprint(t.ID),
		Schema:      wire.SchemaInfo{ID: t.Schema.ID, Fields: t.Schema.Fields},
		PartitionBy: t.PartitionBy, SortBy: t.SortBy, Options: t.Options,
		Version: int64(t.Version), Committed: t.Commit.Time,
		Rows: t.Commit.TotalRows, Bytes: bytesOf(t), Segments: len(t.Segments()), Partitions: t.Partitions(),
	}
}

func (s *service) history(ctx context.Context, req wire.GetTable) (wire.History, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.History{}, err
	}

	commits, err := view.History(req.Name)
	if err != nil {
		return wire.History{}, err
	}

	h := wire.History{Commits: make([]wire.Commit, len(commits))}
	for i, c := range commits {
		h.Commits[i] = wire.Commit{
			Version: int64(c.Version), Time: c.Time, Operation: c.Operation, Detail: c.Detail,
			Rows: c.Rows, Deleted: c.Deleted, Bytes: c.Bytes, Segments: c.Segments, TotalRows: c.TotalRows, SchemaID: c.SchemaID, Key: c.Key, By: c.By,
		}
	}

	return h, nil
}

func (s *service) segments(ctx context.Context, req wire.GetTable) (wire.SegmentList, error) {
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.SegmentList{}, err
	}

	t, err := view.Snapshot(req.Name, req.At)
	if err != nil {
		return wire.SegmentList{}, err
	}

	commits, err := view.History(t.Name)
	if err != nil {
		return wire.SegmentList{}, err
	}

	list := wire.SegmentList{Version: int64(t.Version)}
	for _, seg := range t.Segments() {
		one := layout.Describe(t, seg)
		one.Committed = committed(commits, seg.Since())
		one.Path = s.n.engine.Shards.Path(view, seg.ID)
		list.Segments = append(list.Segments, one)
	}

	return list, nil
}

// committed returns the commit time of a version. For a version that has expired, it is
// that of the next one that is kept; before the first one it is zero.
func committed(history []catalog.Commit, v catalog.Version) (at time.Time) {
	if v < history[0].Version {
		return at
	}
	i, _ := slices.BinarySearchFunc(history, v, func(c catalog.Commit, v catalog.Version) int { return cmp.Compare(c.Version, v) })
	return history[i].Time
}

func (s *service) explain(ctx context.Context, q expr.Query) (wire.Explanation, error) {
	p, fixed, err := s.plan(ctx, &q, nil)
	if err != nil {
		return wire.Explanation{}, err
	}
	e, err := p.Explain(ctx, s.n.engine.Readers, s.n.exchange(ctx))
	e.Query = sql.Format(fixed)
	e.Version = fixed.At.Version
	return e, err
}
