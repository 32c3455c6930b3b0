package statement

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/internal/sql"
)

// upsert runs INSERT … ON CONFLICT, INSERT OR REPLACE and INSERT OR IGNORE. They are a MERGE on the primary key.
func (n *Node) upsert(ctx context.Context, i *sql.Insert, sent wire.Sent) (*wire.Receipt, error) {
	return n.untilCommitted(ctx, i.Table, sent, func(load *ingest.Load) (int64, error) {
		if err := i.CheckKey(load.Table().Options.PrimaryKey); err != nil {
			return 0, err
		}
		if i.Rows == nil {
			return n.upsertQuery(ctx, load, i)
		}
		return n.upsertValues(ctx, load, i)
	})
}

// upsertValues runs INSERT … VALUES … ON CONFLICT. The values are first converted to the column types.
func (n *Node) upsertValues(ctx context.Context, load *ingest.Load, i *sql.Insert) (int64, error) {
	t := load.Table()
	to, err := newTarget(t, i.Columns, len(i.Rows[0]))
	if err != nil {
		return 0, err
	}
	rows, err := to.literals(i.Rows)
	if err != nil {
		return 0, err
	}

	given := namesOf(rows.Schema())
	if i.KeepsNothing(t.Options.PrimaryKey, given, t.Schema.Names()) {
		return n.replaceRows(ctx, load, i, rows)
	}
	n.given, err = encode(rows)
	if err != nil {
		return 0, err
	}
	m, err := i.Upsert(t.Options.PrimaryKey, given, expr.Col(sql.ReturnedRows).String())
	if err != nil {
		return 0, err
	}
	return n.mergeInto(ctx, load, m)
}

// upsertQuery runs INSERT … SELECT … ON CONFLICT.
func (n *Node) upsertQuery(ctx context.Context, load *ingest.Load, i *sql.Insert) (int64, error) {
	none, err := n.run(ctx, "SELECT * FROM ("+i.Query+") WHERE false", i.Refusal) // for its columns
	if err != nil {
		return 0, withoutPlace(err)
	}
	defer none.close()

	columns := i.Columns
	if i.ByName {
		columns = namesOf(none.Schema())
	}
	to, err := newTarget(load.Table(), columns, none.Schema().NumFields())
	if err != nil {
		return 0, err
	}
	m, err := i.Upsert(load.Table().Options.PrimaryKey, namesOf(to.schema()), "("+i.Query+")")
	if err != nil {
		return 0, err
	}
	return n.mergeInto(ctx, load, m)
}

// replaceRows inserts rows, replacing or skipping those whose primary key already exists. This upsert needs no tarn-sqld,
// because it keeps no old column values.
func (n *Node) replaceRows(ctx context.Context, load *ingest.Load, i *sql.Insert, rows arrow.RecordBatch) (int64, error) {
	ids, again, err := load.FindKeys(ctx, rows)
	if err != nil {
		return 0, err
	}

	var old []int64
	var added []int32
	for row, id := range ids {
		if i.Conflict.Ignores() && (id >= 0 || again[row]) {
			continue
		}
		if id >= 0 {
			old = append(old, id)
		}
		added = append(added, int32(row))
	}

	if err := load.Delete(old); err != nil {
		return 0, err
	}
	rows, err = takeRows(rows, added)
	if err == nil {
		err = n.beginAnswer(ctx, load.Table().Schema.Fields)
	}
	if err == nil {
		err = n.answerInsert(ctx, load.Table(), rows)
	}
	if err != nil {
		return 0, err
	}
	return rows.NumRows(), load.Write(ctx, rows, 0)
}
