package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
)

// GetTable handles wire.ActionGetTable.
func (s *Planner) GetTable(ctx context.Context, sess session.Session, req wire.GetTable) (wire.TableInfo, error) {
	if naming.IsURL(req.Name) && req.At == (expr.At{}) {
		return s.services.DescribeFiles(ctx, sess, req)
	}
	view, at, err := s.engine.Catalog.ReadAt(ctx, req.Name, req.At)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if v, ok := access.View(ctx, view, req.Name); ok && req.At.Table == "" {
		return s.describeView(ctx, sess, view, v)
	}

	t, err := access.Resolve(ctx, view, req.Name, at, access.Describe)
	if err != nil {
		return wire.TableInfo{}, err
	}
	info := InfoFor(ctx, view, t)
	if req.At == (expr.At{}) {
		info = withColumnHistory(s.currentInfo(ctx, view, t), view, t)
	}
	info.Since = at.Since
	return info, nil
}

// withColumnHistory adds what a loader must know about the past of a table's columns.
func withColumnHistory(info wire.TableInfo, view *catalog.State, t *catalog.Snapshot) wire.TableInfo {
	if !info.Restricted {
		info.EmptyColumns = view.EmptyColumns(t.Name)
	}
	if len(t.Schemas) < 2 {
		return info
	}

	info.AddedColumns = t.AddedColumns()
	info.FormerNames = t.FormerColumnNames()
	maps.DeleteFunc(info.FormerNames, func(former, current string) bool {
		return current == "" || t.Schema.Index(former) >= 0
	})
	return info
}

// describeView describes a view with its current result columns.
func (s *Planner) describeView(
	ctx context.Context, sess session.Session, view *catalog.State, v *wire.View,
) (wire.TableInfo, error) {
	info := viewInfo(ctx, view, v)
	if info.View.IsBarrier {
		b, err := s.openBarrier(ctx, sess, view, v, wire.Statement{})
		if err == nil {
			info.Schema = wire.SchemaInfo{ID: b.columns.ID, Fields: b.columns.Fields}
		}
		return info, err
	}
	found, err := s.ViewSchema(ctx, sess, info.View, false)
	if err != nil {
		return info, err
	}
	columns, err := flight.DeserializeSchema(found, memory.DefaultAllocator)
	if err != nil {
		return info, err
	}
	info.Schema.Fields, err = resultset.FieldsOf(columns)
	return info, err
}

func viewInfo(ctx context.Context, state *catalog.State, v *wire.View) wire.TableInfo {
	current := sql.CurrentView(v)
	current.IsBarrier = access.RunsAsOwner(ctx, state, v)
	return wire.TableInfo{Name: v.Name, ID: v.ID, Committed: v.Created, View: current}
}

func (s *Planner) listTables(ctx context.Context, _ wire.None) (wire.TableList, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.TableList{}, err
	}
	var list wire.TableList
	for _, t := range access.Listed(ctx, view, access.Describe) {
		list.Tables = append(list.Tables, s.currentInfo(ctx, view, t))
	}
	for _, v := range access.Views(ctx, view) {
		list.Views = append(list.Views, viewInfo(ctx, view, v))
	}
	list.Schemas = access.Schemas(ctx, view)
	for _, name := range list.Schemas {
		if catalog.IsBucketSchema(view, name) {
			list.BucketSchemas = append(list.BucketSchemas, name)
		}
	}
	for _, d := range access.Dropped(ctx, view) {
		list.Dropped = append(list.Dropped, wire.DroppedTable{
			Name:  d.Table.Name,
			ID:    fmt.Sprint(d.Table.ID),
			Rows:  d.Table.Commit.TotalRows,
			Bytes: d.Bytes,
			Time:  d.Time,
			By:    d.By,
			Until: d.Until,
		})
	}
	list.Sequences, err = s.describeSequences(ctx, view, access.Sequences(ctx, view))
	return list, err
}

// listSizes handles wire.ActionTableSizes. Columns are most of a listing's bytes and decoding time.
func (s *Planner) listSizes(ctx context.Context, _ wire.None) (wire.TableList, error) {
	list, err := s.listTables(ctx, wire.None{})
	for i := range list.Tables {
		t := &list.Tables[i]
		t.Schema = wire.SchemaInfo{}
		t.PartitionBy = nil
		t.SortBy = nil
		t.Options = wire.TableOptions{}
	}
	return list, err
}

// InfoFor describes a table as the caller sees it.
func InfoFor(ctx context.Context, view *catalog.State, t *catalog.Snapshot) wire.TableInfo {
	a := access.Of(ctx, view, t)
	if a.ReadsAll() {
		return withDeclarations(view, TableInfo(t))
	}
	info := withDeclarations(view, RestrictedInfo(t))
	info.Schema.Fields = slices.Clone(info.Schema.Fields)
	for i, f := range info.Schema.Fields {
		info.Schema.Fields[i].Nullable = f.Nullable || a.IsMasked(f.ID)
	}
	return info
}

// RewriteFor returns the progress of the rewrite of a table's newest version, or nil. Its counts and its error, which
// may quote a row, are only for a caller who may read all rows.
func RewriteFor(ctx context.Context, view *catalog.State, t *catalog.Snapshot) *wire.Rewrite {
	r := view.TableStore.RewriteProgress(t)
	if r == nil || access.Of(ctx, view, t).ReadsAll() {
		return r
	}
	hidden := &wire.Rewrite{Change: r.Change}
	if r.Error != "" {
		hidden.Error = "the cause is hidden, because you may not read all of the table"
	}
	return hidden
}

// withDeclarations names the sequences in the defaults of a table, and marks its constraints that are not enforced.
func withDeclarations(view *catalog.State, info wire.TableInfo) wire.TableInfo {
	info.Schema.Fields = view.SequenceStore.DescribeDefaults(info.Schema.Fields)
	info.Options = view.AsDeclared(info.Options)
	return info
}

// RestrictedInfo describes a table without its counts and sizes.
func RestrictedInfo(t *catalog.Snapshot) wire.TableInfo {
	info := TableInfo(t.WithSegments(nil))
	info.Restricted = true
	info.Rows = 0
	info.Options.Noncanonical = nil
	return info
}

// TableInfo describes a table for a caller who may read all of it.
func TableInfo(t *catalog.Snapshot) wire.TableInfo {
	options := t.Options
	options.View = sql.CurrentMaterialized(options.View)
	return wire.TableInfo{
		Name: t.Name, ID: fmt.Sprint(t.ID),
		Kind:         t.Kind,
		Parent:       t.ParentText(),
		WithoutFiles: t.Kind != "" && !t.Traits().Allows(tablekind.ReadFiles),
		Schema:       wire.SchemaInfo{ID: t.Schema.ID, Fields: t.Schema.Fields},
		PartitionBy:  t.PartitionBy, SortBy: t.SortBy, Options: options,
		Version: int64(t.Version), LastPurge: int64(t.LastPurge), Created: t.Created, Committed: t.Commit.Time,
		Rows: t.Commit.TotalRows, Bytes: t.Bytes(), Segments: t.SegmentCount(), Partitions: t.Partitions(),
	}
}

func (s *Planner) history(ctx context.Context, req wire.GetTable) (wire.History, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.History{}, err
	}

	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Read)
	if err != nil {
		return wire.History{}, err
	}
	return historyOf(view, t)
}

func historyOf(view *catalog.State, t *catalog.Snapshot) (wire.History, error) {
	commits, err := view.History(t.Name)
	if err != nil {
		return wire.History{}, err
	}

	validity := view.TableStore.Validity(t.ID)
	h := wire.History{Commits: make([]wire.Commit, len(commits))}
	for i, c := range commits {
		h.Commits[i] = wire.Commit{
			Version:   int64(c.Version),
			Time:      c.Time,
			Operation: c.Operation,
			Detail:    c.Detail,
			Rows:      c.Rows,
			Deleted:   c.Deleted,
			Bytes:     c.Bytes,
			Segments:  c.Segments,
			TotalRows: c.TotalRows,
			SchemaID:  c.SchemaID,
			Key:       session.Unscoped(c.Key),
			By:        c.By,
			Snapshot:  c.Snapshot,
			Validity:  validity[i],
		}
		if c.Snapshot != nil {
			h.Commits[i].Detail = c.Snapshot.String()
		}
	}

	return h, nil
}

// diffVersions resolves the two table versions for a diff.
func (s *Planner) diffVersions(ctx context.Context, req wire.Diff) (wire.DiffVersions, error) {
	from, err := action.Resolve(ctx, s.engine.Catalog, req.Name, req.From, access.Select)
	if err != nil {
		return wire.DiffVersions{}, err
	}
	req.To.Table = fmt.Sprint(from.ID)
	to, err := action.Resolve(ctx, s.engine.Catalog, req.Name, req.To, access.Select)
	if err != nil {
		return wire.DiffVersions{}, err
	}
	return wire.DiffVersions{Table: fmt.Sprint(to.ID), From: int64(from.Version), To: int64(to.Version)}, nil
}

// describeSequences describes sequences of a state, with the cluster's current counters.
func (s *Planner) describeSequences(
	ctx context.Context, view *catalog.State, sequences []*sequences.Sequence,
) (all []wire.SequenceInfo, err error) {
	newest := view
	if len(sequences) > 0 && replica.TransactionOf(ctx) != nil {
		newest, err = s.engine.Catalog.Read(replica.OutsideTransaction(ctx))
		if err != nil {
			return nil, err
		}
	}
	for _, q := range sequences {
		all = append(all, access.DescribeSequence(ctx, view, newest, q))
	}
	return all, nil
}

// ColumnName returns the name of a column, or the last name of a dropped column.
func ColumnName(t *catalog.Snapshot, field int32) (name string) {
	if i := t.Schema.ByID(field); i >= 0 {
		return t.Schema.Fields[i].Name
	}
	newest := 0
	for id, s := range t.Schemas {
		if i := s.ByID(field); i >= 0 && id > newest {
			newest = id
			name = s.Fields[i].Name
		}
	}
	return name
}

// EachTable calls f for each table that the caller sees.
func (s *Planner) EachTable(ctx context.Context, f func(visible wire.TableInfo, columns *arrow.Schema) error) error {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	for _, t := range access.Listed(ctx, view, access.Describe) {
		if err := f(InfoFor(ctx, view, t), t.Schema.Arrow()); err != nil {
			return err
		}
	}
	return nil
}
