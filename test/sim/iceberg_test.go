package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/copy"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/naming"
)

func (l *process) icebergWrites() *iceberg.Service {
	return &iceberg.Service{
		Service:     &copy.Service{Lake: l.lake(), Buckets: l.buckets, Limits: scanOptions},
		Transaction: l.atomically,
	}
}

// runEngine acts as an Iceberg engine. It appends batches, and deletes half of them by position. Merges and faults come
// between the planning, the upload and the commit, and each step goes to any node. The model checks the rows as for
// other writers (I1 to I4).
func (w *work) runEngine(rng *rand.Rand) {
	for seq := int64(1); !w.ended(); seq++ {
		b := batchID{tables[rng.IntN(len(tables))], "engine", seq}
		w.c.check.sent(b)
		if !w.commitSnapshot(rng, b, planAppend) {
			return
		}
		w.c.check.acked(b, 0)
		pause(rng, 6*time.Second)
		if rng.IntN(2) == 0 {
			continue
		}

		w.c.check.erasing(b)
		if !w.commitSnapshot(rng, b, planDelete) {
			return
		}
		w.c.check.erased(b)
	}
}

// planner returns the kind and the rows of the file that an engine writes for a batch.
type planner func(
	ctx context.Context, l *process, t *catalog.Snapshot, b batchID,
) (content int, _ arrow.RecordBatch, _ error)

// commitSnapshot repeats a commit until its outcome is known. After a rejection it plans the change again, as an
// engine's user would.
func (w *work) commitSnapshot(rng *rand.Rand, b batchID, plan planner) bool {
	for {
		var change wire.IcebergChange
		isRejected := false
		if !w.until(rng, func(ctx context.Context, l *process) (err error) {
			change, err = upload(ctx, l, b, plan, 1<<40+rng.Int64N(1<<60))
			return err
		}) {
			return false
		}
		pause(rng, 3*time.Second)
		if !w.until(rng, func(ctx context.Context, l *process) error {
			commit := wire.IcebergCommit{Tables: []wire.IcebergChange{change}}
			_, err := l.icebergWrites().Commit(ctx, session.Default(ctx), commit)
			isRejected = change.Writes[0].IsOrdered &&
				(fault.IsCode(err, fault.Conflict) || fault.IsCode(err, fault.Archived))
			if isRejected {
				return nil
			}
			return err
		}) {
			return false
		}
		if !isRejected {
			w.c.check.note("Iceberg commits")
			return true
		}
	}
}

// upload writes the file of a new snapshot, and returns its commit.
func upload(ctx context.Context, l *process, b batchID, plan planner, snapshot int64) (c wire.IcebergChange, _ error) {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return c, err
	}
	t, err := view.Table(b.table)
	if err != nil {
		return c, err
	}
	content, rows, err := plan(ctx, l, t, b)
	if err != nil {
		return c, err
	}
	var file bytes.Buffer
	err = pqarrow.WriteTable(
		array.NewTableFromRecords(rows.Schema(), []arrow.RecordBatch{rows}),
		&file,
		100,
		nil,
		pqarrow.DefaultWriterProps(),
	)
	if err != nil {
		return c, err
	}

	key := fmt.Sprintf("%s%d/data/%d.parquet", naming.IcebergRoot, t.ID, snapshot)
	write := &wire.IcebergWrite{
		Snapshot: wire.IcebergSnapshot{ID: snapshot}, Parent: int64(t.Version), IsOrdered: content != wire.IcebergData,
		Files: []wire.IcebergFile{{
			URL:     "s3://" + naming.TablesBucket + "/" + key,
			Content: content,
			Format:  "PARQUET",
			Rows:    rows.NumRows(),
			Bytes:   int64(file.Len()),
		}},
		Columns: map[int32]string{}, SegmentSuffixes: []string{""},
	}
	for _, f := range t.Schema.Fields {
		write.Columns[f.ID] = f.Name
	}
	ctx, err = l.icebergWrites().Redirect(ctx, true, &key)
	if err == nil {
		_, err = l.buckets.Change(
			ctx,
			naming.UploadsBucket,
			[]wire.ObjectChange{{Op: wire.PutObject, Object: wire.Object{Key: key, Size: int64(file.Len())}}},
			file.Bytes(),
		)
	}
	return wire.IcebergChange{Name: t.Name, Table: fmt.Sprint(t.ID), Writes: []wire.IcebergWrite{*write}}, err
}

func planAppend(_ context.Context, _ *process, t *catalog.Snapshot, b batchID) (int, arrow.RecordBatch, error) {
	return wire.IcebergData, array.NewRecordBatch(t.Schema.Arrow(), b.record().Columns(), b.rows()), nil
}

func planDelete(ctx context.Context, l *process, t *catalog.Snapshot, b batchID) (int, arrow.RecordBatch, error) {
	positions := array.NewRecordBuilder(memory.DefaultAllocator, icebergfile.PositionColumns.Arrow())
	for batch, err := range l.rows(ctx, b.rowIDs(t)) {
		if err != nil {
			return 0, nil, l.restore(ctx, err)
		}
		for _, id := range batch.Column(0).(*array.Int64).Int64Values() {
			segment, row := deletion.PlaceOf(id)
			positions.Field(0).(*array.StringBuilder).Append(t.SegmentAt(segment).ID.String())
			positions.Field(1).(*array.Int64Builder).Append(int64(row))
		}
	}
	return wire.IcebergPositionDeletes, positions.NewRecordBatch(), nil
}
