package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
)

// newKeyedTable returns a table (id, seq) with the ids 0 to 4 in one segment.
func newKeyedTable(t *testing.T) (*group, *catalog.Snapshot, *testwrite.Node) {
	g, node := newQueue(t)
	create := wire.CreateTable{
		Name: "keyed",
		Fields: []schema.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "seq", Type: arrow.PrimitiveTypes.Int64},
		},
		Options: wire.TableOptions{PrimaryKey: []string{"id"}, SequenceBy: "seq"},
	}
	created := node.Change(&catalog.CreateTable{CreateTable: create}).Table
	_, _, err := g.Commit(t.Context(), created, &Request{Batch: keyedRows(created, 5, 0, 1, 2, 3, 4)})
	kit.NoError(t, err)
	return &group{g: g, table: created.ID}, node.Table("keyed"), node
}

func keyedRows(t *catalog.Snapshot, seq int64, ids ...int64) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, t.Schema.Arrow())
	b.Field(0).(*array.Int64Builder).AppendValues(ids, nil)
	b.Field(1).(*array.Int64Builder).AppendValues(slices.Repeat([]int64{seq}, len(ids)), nil)
	return b.NewRecordBatch()
}

// flushAll commits requests together, and returns the table's newest version.
func flushAll(gr *group, all []*Request) *catalog.Snapshot {
	for _, r := range all {
		r.callers.Store(1)
	}
	flushAsTheyAre(gr, all)
	t, _ := gr.g.catalog.View().TableByID(gr.table)
	return t
}

func flushAsTheyAre(gr *group, all []*Request) {
	for _, r := range all {
		r.Ticket = pipeline.NewTicket(0, r.urgency(), nil)
	}
	for rest := slices.Clone(all); len(rest) > 0; {
		rest = gr.flush(rest)
	}
}

func TestStatementsShareACommit(t *testing.T) {
	gr, table, _ := newKeyedTable(t)
	cases := []struct {
		row  uint32
		id   int64 // of the new row
		want fault.Code
	}{
		{0, 0, ""},
		{0, 9, fault.Conflict},
		{1, 2, fault.KeyExists},
		{2, 1, fault.KeyExists}, // the failed statement has not freed its key
		{1, 7, ""},              // nor taken its row
		{3, 7, fault.KeyExists},
	}
	var all []*Request
	for i, c := range cases {
		s := &Statement{
			SchemaID:  table.Schema.ID,
			Deleted:   map[catalog.SegmentID]*roaring.Bitmap{table.SegmentAt(0).ID: roaring.BitmapOf(c.row)},
			Operation: "update",
			Affected:  1,
		}
		all = append(all, &Request{
			Batch:     keyedRows(table, 5, c.id),
			ID:        wire.BatchID{Producer: fmt.Sprint(i), Seq: 1},
			Statement: s,
		})
	}

	now := flushAll(gr, all)
	if now.Version != table.Version+1 || now.Commit.Deleted != 2 || now.Commit.TotalRows != 5 {
		t.Errorf("got %+v; want one version that replaces two rows", now.Commit)
	}
	for i, c := range cases {
		if err := all[i].Err(); (err != nil || c.want != "") && !fault.IsCode(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
	affected := gr.g.catalog.View().TableStore.Affected(table.ID, all[0].ID.Producer)
	kit.WantEqual(t, "the row count for a retry", affected, 1)
}

func TestSequencedUpsertsShareACommit(t *testing.T) {
	gr, table, _ := newKeyedTable(t)
	all := []*Request{
		{Mode: wire.ModeUpsert, Batch: keyedRows(table, 7, 0)},
		{Mode: wire.ModeUpsert, Batch: keyedRows(table, 7, 8)},
		{Mode: wire.ModeUpsert, Batch: keyedRows(table, 6, 0, 1, 8)}, // only id 1 is newer
		{Mode: wire.ModeUpsert, Batch: keyedRows(table, 4, 2, 9)},    // id 2 is older than the table's row
	}
	now := flushAll(gr, all)
	if now.Version != table.Version+1 || now.Commit.Deleted != 2 || now.Commit.TotalRows != 7 {
		t.Errorf("got %+v; want one version that replaces two rows and adds two", now.Commit)
	}
	for i, r := range all {
		if r.Err() != nil || r.receipt.Rows != 1 {
			t.Errorf("request %d: got %+v, %v; want one row", i, r.receipt, r.Err())
		}
	}
}

// TestAppendsHaveTheirOwnCommit: Iceberg's incremental scans would skip appended rows in the commit of an upsert or
// delete.
func TestAppendsHaveTheirOwnCommit(t *testing.T) {
	gr, table, _ := newKeyedTable(t)
	now := flushAll(gr, []*Request{
		{Batch: keyedRows(table, 6, 8)},
		{Mode: wire.ModeUpsert, Batch: keyedRows(table, 6, 0)},
		{Batch: keyedRows(table, 6, 9)},
		{Mode: wire.ModeDelete, Batch: keyedRows(table, 6, 1)},
	})
	if now.Version != table.Version+2 || now.Commit.Operation != "append" || now.Commit.Rows != 2 {
		t.Errorf("got %+v; want two versions, of which the second appends two rows", now.Commit)
	}
}

// TestAbandonedStatementCausesNoConflict: the client of the first statement has left, so the second statement may
// change its row.
func TestAbandonedStatementCausesNoConflict(t *testing.T) {
	gr, table, _ := newKeyedTable(t)
	var all []*Request
	for callers := range int32(2) {
		r := &Request{
			Batch: keyedRows(table, 6, 0),
			Statement: &Statement{
				SchemaID:  table.Schema.ID,
				Operation: "update",
				Deleted:   map[catalog.SegmentID]*roaring.Bitmap{table.Segments()[0].ID: roaring.BitmapOf(0)},
			},
		}
		r.callers.Store(callers)
		all = append(all, r)
	}
	flushAsTheyAre(gr, all)
	if all[0].Err() != errGone || all[1].Err() != nil {
		t.Errorf("the statements ended with %v and %v; want only the first to fail", all[0].Err(), all[1].Err())
	}
}
