package serving

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/bench/harness"
)

const (
	keyedTableRows = 10_000
	keyedRows      = 4000 // of parameters
)

// keyedWrites are the statements with which scripts and ORMs write. The first is the floor of the others. Of their
// parameters, $1 is a key that the table has, and $2 is a key that it lacks.
var keyedWrites = []served{
	keyedWrite("plain insert", "INSERT INTO wallets VALUES ($2, $3, $4)"),
	keyedWrite("upsert", "INSERT INTO wallets VALUES ($1, $3, $4) ON CONFLICT (id) DO UPDATE SET bal = excluded.bal"),
	keyedWrite("update", "UPDATE wallets SET bal = $4 WHERE id = $1"),
	keyedWrite("update with an expression", "UPDATE wallets SET bal = bal + $4 WHERE id = $1"),
	keyedWrite("delete", "DELETE FROM wallets WHERE id = $1"),
	keyedWrite("insert with RETURNING", "INSERT INTO wallets VALUES ($2, $3, $4) RETURNING id"),
	keyedWrite("insert with an expression", "INSERT INTO wallets VALUES ($2, lower($3), 1)"),
}

func keyedWrite(name, sql string) served {
	return served{name: name, custom: func(ctx context.Context, s *pgSession) (harness.Sample, error) {
		return measureKeyed(ctx, s, sql)
	}}
}

// measureKeyed measures a transaction with one pipeline, as psycopg 3 sends it, per row and with its commit.
func measureKeyed(ctx context.Context, s *pgSession, sql string) (harness.Sample, error) {
	err := s.exec(ctx, fmt.Sprintf(`DROP TABLE IF EXISTS wallets;
CREATE TABLE wallets (id integer PRIMARY KEY, owner text, bal bigint);
INSERT INTO wallets SELECT i + i, 'owner ' || i, i FROM generate_series(1, %d) AS s(i)`, keyedTableRows))
	if err != nil {
		return harness.Sample{}, err
	}
	types := []uint32{pgtype.Int4OID, pgtype.Int4OID, pgtype.TextOID, pgtype.Int8OID}
	if _, err := s.conn.Prepare(ctx, "write", sql, types); err != nil {
		return harness.Sample{}, err
	}
	defer s.conn.Deallocate(ctx, "write")

	var batch pgconn.Batch
	for i := range keyedRows {
		key := 2 * (1 + i*7919%keyedTableRows)
		row := [][]byte{fmt.Append(nil, key), fmt.Append(nil, key+1), fmt.Append(nil, "Name ", i), fmt.Append(nil, i)}
		batch.ExecPrepared("write", row, nil, nil)
	}
	return s.serverCost(ctx, keyedRows, func() error {
		if err := s.exec(ctx, "BEGIN"); err != nil {
			return err
		}
		if err := s.conn.ExecBatch(ctx, &batch).Close(); err != nil {
			return err
		}
		return s.exec(ctx, "COMMIT")
	}, "SELECT * FROM wallets ORDER BY id")
}
