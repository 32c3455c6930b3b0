package statement

import (
	"context"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

func (n *Node) insert(ctx context.Context, sess session.Session, i *sql.Insert, sent wire.Sent) (*wire.Receipt, error) {
	if err := n.Tables.CheckSpace(); err != nil {
		return nil, err
	}
	need := insertNeed(i)
	switch {
	case i.Conflict != nil:
		return n.untilCommitted(ctx, i.Table, sent, need, func(load *ingest.Load) (int64, error) {
			return n.upsert(ctx, sess, load, i)
		})
	case i.Overwrite:
		return n.untilCommitted(ctx, i.Table, sent, need, func(load *ingest.Load) (int64, error) {
			return n.overwrite(ctx, sess, load, i)
		})
	case i.Rows != nil:
		return n.insertValues(ctx, sess, i, sent)
	}

	return n.insertAlone(ctx, sess, i, sent)
}

// insertNeed returns what an INSERT needs of its caller. INSERT OVERWRITE refuses a caller with a row policy or mask.
func insertNeed(i *sql.Insert) access.Need {
	switch {
	case i.Overwrite:
		return access.Changing(wire.Insert | wire.Delete)
	case i.Conflict == nil:
		return access.Changing(wire.Insert).WithPolicies().WithColumns()
	case i.Conflict.Set == nil && !i.Conflict.Replace:
		return access.Changing(wire.Insert).WithPolicies()
	}
	return access.Changing(wire.Select | wire.Insert | wire.Update).WithPolicies()
}

// insertAlone runs INSERT as a load. It restarts after a write conflict, because its query may read the table.
func (n *Node) insertAlone(
	ctx context.Context, sess session.Session, i *sql.Insert, sent wire.Sent,
) (receipt *wire.Receipt, _ error) {
	contender := conflict.NewContender(conflict.Statement, n.Ingester.Leases)
	err := contender.Retry(ctx, func(ctx context.Context) error {
		load, before, err := n.newLoad(ctx, i.Table, sent, insertNeed(i))
		if err != nil || before != nil {
			receipt = before
			return err
		}
		defer load.Abort()
		defer n.Transactions.Keep(load.Table())()
		contender.AddTable(load.Table().ID)
		load.Restarts.Reset()
		n.constantBytes = 0
		receipt, err = n.commit(ctx, load, n.insertInto(ctx, sess, load, i))
		return err
	})
	return receipt, err
}

// insertValues runs INSERT … VALUES as an append, so that concurrent statements share a commit.
func (n *Node) insertValues(
	ctx context.Context, sess session.Session, i *sql.Insert, sent wire.Sent,
) (*wire.Receipt, error) {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := access.Resolve(ctx, view, i.Table, expr.At{}, insertNeed(i))
	if err != nil {
		return nil, err
	}
	n.access = access.Of(ctx, view, t)
	isLarge := int64(len(i.Rows))*schema.OmittedBytes(t.Schema.Fields) > 2*maxAddedBytes
	if !n.access.Has(wire.Insert) || n.access.IsRestricted() || isLarge {
		return n.insertAlone(ctx, sess, i, sent)
	}
	if err := n.beginAnswer(ctx, sess, t.Schema.Fields); err != nil {
		return nil, err
	}

	rows, err := n.values(ctx, sess, t, i)
	if err == nil {
		rows, err = n.inserted(ctx, sess, t, rows)
	}
	if err != nil {
		return nil, err
	}

	r, err := n.Ingester.AppendRetry(ctx, i.Table, conform.Bind(t.Schema, rows), sent.BatchID, sent.Waited)
	if fault.IsCode(err, fault.Conflict) && n.returning == nil && n.wasConverted(t) {
		return n.insertAlone(ctx, sess, i, sent)
	}
	r.Rows = rows.NumRows() // also of a duplicate
	n.repeatable = r.Duplicate && isRepeatable(t, i)
	return &r, err
}

// wasConverted reports whether a rewrite has converted a column since version t.
func (n *Node) wasConverted(t *catalog.Snapshot) bool {
	now, err := n.Ingester.Catalog.View().TableByID(t.ID)
	isNew := func(f schema.Field) bool { return now.IsUnconvertible(t.Schema.ID, f.ID) }
	return err == nil && now.Schemas[t.Schema.ID] != nil && slices.ContainsFunc(now.Schema.Fields, isNew)
}

// isRepeatable reports whether each run of INSERT … VALUES has the same rows, because its values are constants that do
// not depend on the time, and so are the defaults that it may use.
func isRepeatable(t *catalog.Snapshot, i *sql.Insert) bool {
	varies := func(f schema.Field) bool { return f.HasDefault() && f.Default.Value == "" }
	usesDefaults := len(i.Rows[0]) < len(t.Schema.Fields) || i.Overriding != ""
	if usesDefaults && slices.ContainsFunc(t.Schema.Fields, varies) {
		return false
	}
	for _, e := range slices.Concat(i.Rows...) {
		early, ok := sql.ConstantOf(e, time.Time{})
		late, _ := sql.ConstantOf(e, time.Time{}.Add(25*time.Hour))
		if !ok || early != late {
			return false
		}
	}
	return true
}

// overwrite adds the rows of INSERT OVERWRITE to a load, and returns their number.
func (n *Node) overwrite(ctx context.Context, sess session.Session, load *ingest.Load, i *sql.Insert) (int64, error) {
	readsTable := mayRead(ctx, n.Ingester.Catalog.ViewIn(ctx), load.Table().Name, i.Mentions)
	load.Overwrite(readsTable)
	if readsTable {
		n.markLoads(ctx, load, catalog.CopiedLoads)
	}
	err := n.insertInto(ctx, sess, load, i)
	return load.Rows(), err
}

// insertInto adds the rows of an INSERT to a load.
func (n *Node) insertInto(ctx context.Context, sess session.Session, load *ingest.Load, i *sql.Insert) error {
	if err := n.beginAnswer(ctx, sess, load.Table().Schema.Fields); err != nil {
		return err
	}
	return n.eachProposed(ctx, sess, load.Table(), i, func(rows arrow.RecordBatch) error {
		rows, err := n.inserted(ctx, sess, load.Table(), rows)
		if err != nil {
			return err
		}
		return load.Write(ctx, rows, 0)
	})
}

// eachProposed calls f with the rows of an INSERT's VALUES or query, assigned to its target columns.
func (n *Node) eachProposed(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, i *sql.Insert, f func(arrow.RecordBatch) error,
) error {
	if err := n.expectGrowth(schema.OmittedBytes(t.Schema.Fields)); err != nil {
		return err
	}
	if i.Rows != nil {
		rows, err := n.values(ctx, sess, t, i)
		if err == nil {
			err = n.checkInserted(t, resultset.ColumnNames(rows.Schema()))
		}
		if err != nil {
			return err
		}
		return n.inSlices(ctx, f)(rows)
	}

	result, err := n.run(ctx, sess, n.generated(i.SourceQuery()))
	if err != nil {
		return n.withoutGenerated(err)
	}
	defer result.Close()

	names := i.Columns
	if i.ByName {
		names = resultset.ColumnNames(result.Schema())
	}
	fields, err := n.insertedColumns(t, names, result.Schema().NumFields())
	if err == nil {
		err = n.checkInserted(t, (&schema.Schema{Fields: fields}).Names())
	}
	if err != nil {
		return err
	}
	generated, err := n.generatedColumns(ctx, i, fields)
	if err != nil {
		return err
	}
	return n.withoutGenerated(result.Each(n.inSlices(ctx, func(batch arrow.RecordBatch) error {
		rows, err := n.assignRows(t, fields, batch)
		if err != nil {
			return err
		}
		rows, err = n.withGenerated(ctx, generated, rows)
		if err != nil {
			return err
		}
		return f(rows)
	})))
}

// inserted completes new rows, and evaluates RETURNING for them. Omitted columns without a default are added only for
// RETURNING.
func (n *Node) inserted(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, rows arrow.RecordBatch,
) (arrow.RecordBatch, error) {
	rows, err := n.withDefaults(ctx, t, rows, n.answer != nil)
	if err != nil {
		return nil, err
	}
	return rows, n.answer.add(ctx, sess, rows)
}

// withDefaults returns rows in the table's column order, with the defaults of omitted columns. nulls is whether to add
// the columns without a default.
func (n *Node) withDefaults(
	ctx context.Context, t *catalog.Snapshot, rows arrow.RecordBatch, nulls bool,
) (arrow.RecordBatch, error) {
	var fields []schema.Field
	var columns []arrow.Array
	for _, f := range t.Schema.Fields {
		switch given := rows.Schema().FieldIndices(f.Name); {
		case len(given) > 0:
			columns = append(columns, rows.Column(given[0]))
		case nulls || f.HasDefault():
			defaults, err := n.defaults(ctx, f, int(rows.NumRows()))
			if err != nil {
				return nil, err
			}
			columns = append(columns, defaults)
		default:
			continue
		}
		fields = append(fields, f)
	}
	return batchOf(fields, columns, int(rows.NumRows())), nil
}
