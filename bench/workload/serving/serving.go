// Package serving repeats a prepared statement in one session of the PostgreSQL protocol, on Tarn and on PostgreSQL.
package serving

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/test/kit/pgserver"
	"golang.org/x/sys/unix"
)

// Workloads are lookups by key, statements that should cost no more, and small statements that tools repeat.
var Workloads = []harness.Workload{
	workload("serving-wide", "Lookup by key, ten columns", wideLookup),
	workload("serving-narrow", "Lookup by key, pgbench's table", narrowLookup, selectOne, cachedResult),
	workload("executemany-simple", "executemany as psycopg2 sends it", executeMany(sendLiterals)...),
	workload("executemany-pipeline", "executemany as psycopg 3 sends it", executeMany(sendPipeline)...),
	workload("executemany-batch", "executeBatch as JDBC sends it", executeMany(sendBatches)...),
	workload("keyed-executemany", "executemany of 4,000 changes by key", keyedWrites...),
	workload("serving-columns", "A query of information_schema.columns", listColumns),
}

const servedPerRound = 1000 // executions

// rows returns the size of servedTables.
func (q served) rows(b *harness.Bench) int64 {
	if q.custom != nil {
		return 1
	}
	return harness.Size[int64](b, 10_000, 1_000_000)
}

// servedTables have the same definition in Tarn and PostgreSQL. accounts is pgbench's table.
const servedTables = `
	CREATE TABLE accounts (id integer PRIMARY KEY, branch integer, balance integer, filler text);
	INSERT INTO accounts SELECT i, i %% 10, 0, repeat(' ', 84) FROM generate_series(1, %[1]d) AS s(i);
	CREATE TABLE customers (id integer PRIMARY KEY, name text, email text, country text, born date, joined timestamp,
		balance numeric(12, 2), score double precision, orders bigint, active boolean);
	INSERT INTO customers SELECT i, 'Customer ' || i, md5(i::text) || '@example.com', 'C' || i %% 40,
		DATE '1950-01-01' + (i %% 20000)::integer, TIMESTAMP '2020-01-01' + i * INTERVAL '61 seconds',
		i::bigint * 7919 %% 1000003 * 0.01, i::bigint * 104729 %% 999983 * 0.25, i %% 97, i %% 3 = 0
		FROM generate_series(1, %[1]d) AS s(i)`

// served is a statement of the serving workloads. Its parameter, if any, is a random key.
type served struct {
	name   string
	sql    string
	cached bool // Tarn's result cache is on

	// custom replaces the executions of sql, and needs no rows in servedTables. It may be nil.
	custom func(ctx context.Context, s *pgSession) (harness.Sample, error)
}

var (
	wideLookup   = served{name: "lookup, ten columns of mixed types", sql: "SELECT * FROM customers WHERE id = $1"}
	narrowLookup = served{name: "lookup, pgbench's table", sql: "SELECT * FROM accounts WHERE id = $1"}
	selectOne    = served{name: "SELECT 1", sql: "SELECT 1"}
	cachedResult = served{
		name:   "cached result of ten rows",
		sql:    "SELECT branch, count(*) FROM accounts WHERE id <= 100 GROUP BY 1 ORDER BY 1",
		cached: true,
	}
)

// pgSession is a connection to a server that has servedTables.
type pgSession struct {
	conn           *pgconn.PgConn
	pid            int // of the server's first process
	rows           int64
	hasResultCache bool
	stop           func()
}

// connect opens the session, and creates the tables.
func (s *pgSession) connect(ctx context.Context, connString string) (err error) {
	s.conn, err = pgconn.Connect(ctx, connString)
	if err != nil {
		s.stop()
		return err
	}
	s.hasResultCache = s.exec(ctx, "SHOW result_cache") == nil
	for statement := range strings.SplitSeq(fmt.Sprintf(servedTables, s.rows), ";") {
		if err := s.exec(ctx, statement); err != nil {
			s.close()
			return err
		}
	}
	return nil
}

func (s *pgSession) exec(ctx context.Context, sql string) error { return s.conn.Exec(ctx, sql).Close() }

func (s *pgSession) close() error {
	defer s.stop()
	return s.conn.Close(context.Background())
}

func servePostgreSQL(ctx context.Context, rows int64) (*pgSession, error) {
	server, err := pgserver.Start()
	if err != nil {
		return nil, err
	}
	s := &pgSession{rows: rows, pid: server.PID(), stop: server.Stop}
	if err := s.connect(ctx, server.ConnString()); err != nil {
		return nil, err
	}
	for _, statement := range []string{"VACUUM ANALYZE", "CHECKPOINT"} { // or they run during the measurement
		if err := s.exec(ctx, statement); err != nil {
			return nil, errors.Join(err, s.close())
		}
	}
	return s, nil
}

// serveTarn starts a node with a PostgreSQL port, on a temporary lake.
func serveTarn(ctx context.Context, b *harness.Bench, rows int64, flags ...string) (*pgSession, error) {
	addr := harness.FreeAddress()
	lake, err := os.MkdirTemp(b.Dir, "serving")
	if err != nil {
		return nil, err
	}
	if engine.HasFlag(b.Tarn, "--result-cache") {
		flags = append(flags, "--result-cache", "64MiB")
	}
	n, err := b.StartNode(ctx, lake, append(flags, "--postgres", addr)...)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(lake))
	}
	s := &pgSession{rows: rows, pid: n.PID(), stop: func() {
		n.Close()
		os.RemoveAll(lake)
	}}
	if err := harness.AwaitPort(addr); err != nil { // it opens after the node is ready
		s.stop()
		return nil, err
	}
	return s, s.connect(ctx, "postgres://ana@"+addr+"/lake?sslmode=disable")
}

// measure returns the CPU time of the client and the server in µs per execution, and the rows. The round selects the
// keys.
func (s *pgSession) measure(ctx context.Context, q served, round int) (harness.Sample, error) {
	if s.hasResultCache {
		if err := s.exec(ctx, fmt.Sprint("SET result_cache = ", q.cached)); err != nil {
			return harness.Sample{}, err
		}
	}
	if q.custom != nil {
		return q.custom(ctx, s)
	}
	prepared, err := s.conn.Prepare(ctx, q.name, q.sql, nil)
	if err != nil {
		return harness.Sample{}, err
	}
	defer s.conn.Deallocate(ctx, q.name)

	keys := rand.New(rand.NewPCG(1, uint64(round)))
	var rows engine.Answer
	before, err := s.cpu()
	for i := 0; i < servedPerRound && err == nil; i++ {
		key := [][]byte{strconv.AppendInt(nil, 1+keys.Int64N(s.rows), 10)}
		// watching ctx would cost CPU time
		r := s.conn.ExecPrepared(context.Background(), q.name, key[:len(prepared.ParamOIDs)], nil, nil).Read()
		rows = appendTextRows(rows, r.Rows)
		err = r.Err
	}
	after, cpuErr := s.cpu()
	return harness.Sample{
		Value:   1000 * harness.Millis(after-before) / servedPerRound,
		Answers: []engine.Answer{rows},
	}, errors.Join(err, cpuErr)
}

func (s *pgSession) cpu() (time.Duration, error) {
	server, err := engine.TreeCPU(s.pid)
	return server + harness.UsedCPU(unix.RUSAGE_SELF), err
}

func appendTextRows(to engine.Answer, rows [][][]byte) engine.Answer {
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = string(cell)
		}
		to = append(to, cells)
	}
	return to
}

func sameRows(a, b harness.Sample) error { return engine.Same(a.Answers[0], b.Answers[0], true, -1) }

// trial compares the statement's CPU time between two commits.
func (q served) trial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	if !engine.HasFlag(b.Tarn, "--postgres") {
		return nil, harness.Unavailable(errors.New("tarn server has no --postgres"))
	}
	session, err := serveTarn(ctx, b, q.rows(b), "--sqld", b.SQLD)
	if err != nil {
		return nil, err
	}
	once := func(round int) (harness.Sample, error) { return session.measure(ctx, q, round) }
	trial := &harness.Trial{Unit: "µs", Once: once, Same: sameRows, Close: session.close}
	if q.custom != nil {
		trial.Rounds = 1 // it is long, and warms itself up
	}
	return trial, nil
}

// workload compares statements with PostgreSQL. If the first is a lookup, it is also the baseline of the others.
func workload(name, title string, statements ...served) harness.Workload {
	run := func(ctx context.Context, b *harness.Bench) error { return compareServing(ctx, b, statements) }
	return harness.Workload{Name: name, Title: title, Needs: []string{"postgres"}, Run: run, Trial: statements[0].trial}
}

func compareServing(ctx context.Context, b *harness.Bench, statements []served) error {
	rows := statements[0].rows(b)
	peer, err := servePostgreSQL(ctx, rows)
	if err != nil {
		return err
	}
	defer peer.close()
	b.Origin.Versions["postgresql"], _, _ = strings.Cut(peer.conn.ParameterStatus("server_version"), " ")
	ours, err := serveTarn(ctx, b, rows)
	if err != nil {
		return err
	}
	defer ours.close()

	isLookup := statements[0].custom == nil
	if isLookup {
		b.Note("%d rows", rows)
	}
	for i, q := range statements {
		if err := q.record(ctx, b, ours, peer); err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		if i > 0 && isLookup {
			b.Record(q.name, "cpu-µs", "a lookup", b.Cases[0].Value(result.Tarn))
		}
	}
	return nil
}

// record measures a statement on both servers, which take turns. The first round warms them up.
func (q served) record(ctx context.Context, b *harness.Bench, ours, peer *pgSession) error {
	for round := range 1 + b.Runs {
		tarn, err := ours.measure(ctx, q, round)
		if err != nil {
			return err
		}
		postgres, err := peer.measure(ctx, q, round)
		if err != nil {
			return err
		}
		if err := sameRows(tarn, postgres); err != nil {
			return fmt.Errorf("Tarn and PostgreSQL answer differently: %w", err)
		}
		if round > 0 {
			b.Record(q.name, "cpu-µs", result.Tarn, tarn.Value)
			b.Record(q.name, "cpu-µs", "postgresql", postgres.Value)
		}
	}
	return nil
}
