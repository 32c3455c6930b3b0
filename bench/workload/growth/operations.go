package growth

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// operation is a small request whose cost should not depend on the size of the lake.
type operation struct {
	name  string
	pause time.Duration // between runs
	run   func(context.Context, *lake) error
}

// Pauses between runs. They are long enough for background work to show.
const (
	readPause  = 10 * time.Millisecond
	writePause = 100 * time.Millisecond
	mountPause = 600 * time.Millisecond // longer than the mount caches a listing
)

var (
	idle      = operation{"idle node, per second", time.Second, func(context.Context, *lake) error { return nil }}
	idleMount = operation{"idle node and mount, per second", time.Second, ensureMounted}
	upsert    = withRandomKey("INSERT OR REPLACE INTO big VALUES (%[1]d, %[2]d, " + otherValues + ")")
	appendRow = operation{
		"append to a small table", writePause, statement("INSERT INTO t0 VALUES (1, 1, " + otherValues + ")"),
	}
)

var segmentOperations = []operation{
	idle,
	{"point query", readPause, withRandomKey("SELECT * FROM big WHERE id = %[1]d")},
	{"newest ten rows", readPause, statement("SELECT * FROM big ORDER BY id DESC LIMIT 10")},
	{"count(*)", readPause, statement("SELECT count(*) FROM big")},
	{"upsert", writePause, upsert},
	{"UPDATE", writePause, withRandomKey("UPDATE big SET qty = qty + 1 WHERE id = %[1]d")},
	{
		"MERGE of one row", writePause,
		withRandomKey("MERGE INTO big USING (VALUES (%[1]d)) AS s(id) USING (id) WHEN MATCHED THEN UPDATE SET qty = 1"),
	},
	appendRow,
	{"upsert, then Iceberg metadata", writePause, sequence(upsert, loadIceberg)},
	{"upsert, then ls of a partition", mountPause, sequence(upsert, list("big/part_part=_1"))},
	idleMount,
}

var tableOperations = []operation{
	idle,
	{"small join", readPause, statement("SELECT a.name, b.qty FROM t1 AS a JOIN t0 AS b ON a.id = b.id LIMIT 1")},
	appendRow,
	{
		"small join in tarn-sqld", readPause,
		statement("SELECT a.name, rank() OVER (ORDER BY b.qty) FROM t1 AS a FULL JOIN t1 AS b ON a.id = b.id"),
	},
	{"PostgreSQL connection", readPause, connectPostgres},
	{"append, then ls of the table", mountPause, sequence(appendRow.run, list("t0"))},
	idleMount,
}

func sequence(first, second func(context.Context, *lake) error) func(context.Context, *lake) error {
	return func(ctx context.Context, l *lake) error { return errors.Join(first(ctx, l), second(ctx, l)) }
}

func statement(sql string) func(context.Context, *lake) error {
	return func(ctx context.Context, l *lake) error { return l.Drain(ctx, sql) }
}

// withRandomKey returns a statement that is formatted with an id of the table big, and its partition.
func withRandomKey(format string) func(context.Context, *lake) error {
	return func(ctx context.Context, l *lake) error {
		id := rand.IntN(l.size * segmentRows)
		return l.execute(ctx, format, id, id/segmentRows)
	}
}
