package serving

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
)

// serverCost returns the server's CPU time for work in µs per unit, and the rows of a query after it.
func (s *pgSession) serverCost(
	ctx context.Context, units int, work func() error, query string,
) (harness.Sample, error) {
	before, err := engine.TreeCPU(s.pid)
	if err != nil {
		return harness.Sample{}, err
	}
	if err := work(); err != nil {
		return harness.Sample{}, err
	}
	after, err := engine.TreeCPU(s.pid)
	r := s.conn.ExecParams(ctx, query, nil, nil, nil, nil).Read()
	return harness.Sample{
		Value:   1000 * harness.Millis(after-before) / float64(units),
		Answers: []engine.Answer{appendTextRows(nil, r.Rows)},
	}, errors.Join(err, r.Err)
}

var listColumns = served{name: "the columns of a table", custom: measureColumns}

func measureColumns(ctx context.Context, s *pgSession) (harness.Sample, error) {
	const executions = 10
	const query = `SELECT column_name, data_type, is_nullable FROM information_schema.columns
WHERE table_schema = 'public' AND table_name = 'customers' ORDER BY ordinal_position`
	if err := s.exec(ctx, query); err != nil {
		return harness.Sample{}, err
	}
	return s.serverCost(ctx, executions, func() error {
		for range executions {
			if err := s.exec(ctx, query); err != nil {
				return err
			}
		}
		return nil
	}, query)
}

// sendRows inserts rows of four texts into the table events.
type sendRows func(ctx context.Context, c *pgconn.PgConn, rows [][][]byte) error

// executeMany measures a transaction with one INSERT for each row, per row and with its commit.
func executeMany(send sendRows) []served {
	into := func(name, key string) served {
		return served{name: name, custom: func(ctx context.Context, s *pgSession) (harness.Sample, error) {
			return measureInserts(ctx, s, key, send)
		}}
	}
	return []served{into("a row with a primary key", "PRIMARY KEY"), into("a row without a key", "")}
}

// measureInserts adds keys in random order between the 10,000 that the table has.
func measureInserts(ctx context.Context, s *pgSession, key string, send sendRows) (harness.Sample, error) {
	err := s.exec(ctx, `DROP TABLE IF EXISTS events;
CREATE TABLE events (id integer `+key+`, name text, amount numeric(10, 2), seen timestamp);
INSERT INTO events (id) SELECT i + i FROM generate_series(1, 10000) AS s(i)`)
	if err != nil {
		return harness.Sample{}, err
	}
	var rows [][][]byte
	for i := range servedPerRound {
		rows = append(rows, [][]byte{
			fmt.Append(nil, i*7919%10000*2+1), fmt.Append(nil, "event ", i), fmt.Append(nil, i, ".25"),
			fmt.Appendf(nil, "2024-05-06T07:08:09.%06d", i),
		})
	}

	return s.serverCost(ctx, len(rows), func() error {
		if err := s.exec(ctx, "BEGIN"); err != nil {
			return err
		}
		if err := send(ctx, s.conn, rows); err != nil {
			return err
		}
		return s.exec(ctx, "COMMIT")
	}, "SELECT * FROM events WHERE name IS NOT NULL ORDER BY id")
}

// sendLiterals waits for each statement, whose text has the values.
func sendLiterals(ctx context.Context, c *pgconn.PgConn, rows [][][]byte) error {
	for _, row := range rows {
		text := fmt.Sprintf("INSERT INTO events VALUES (%s, '%s', %s, '%s'::timestamp)", row[0], row[1], row[2], row[3])
		if err := c.Exec(ctx, text).Close(); err != nil {
			return err
		}
	}
	return nil
}

// sendPipeline sends one Sync, and no type for the string.
func sendPipeline(ctx context.Context, c *pgconn.PgConn, rows [][][]byte) error {
	return sendPrepared(ctx, c, rows, len(rows), pgtype.Int2OID, 0, pgtype.NumericOID, pgtype.TimestampOID)
}

// sendBatches sends Sync after every 256 rows, and no type for the timestamp.
func sendBatches(ctx context.Context, c *pgconn.PgConn, rows [][][]byte) error {
	return sendPrepared(ctx, c, rows, 256, pgtype.Int4OID, pgtype.VarcharOID, pgtype.NumericOID, 0)
}

func sendPrepared(ctx context.Context, c *pgconn.PgConn, rows [][][]byte, perSync int, types ...uint32) error {
	if _, err := c.Prepare(ctx, "insert", "INSERT INTO events VALUES ($1, $2, $3, $4)", types); err != nil {
		return err
	}
	for some := range slices.Chunk(rows, perSync) {
		var batch pgconn.Batch
		for _, row := range some {
			batch.ExecPrepared("insert", row, nil, nil)
		}
		if err := c.ExecBatch(ctx, &batch).Close(); err != nil {
			return err
		}
	}
	return c.Deallocate(ctx, "insert")
}
