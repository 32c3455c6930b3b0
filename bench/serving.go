package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/test/kit/pgserver"
	"golang.org/x/sys/unix"
)

// The serving workloads repeat a prepared statement in one session of the PostgreSQL protocol.

const (
	servedRows     = 1_000_000
	servedPerRound = 1000 // executions
)

// servedTables have the same definition in Tarn and PostgreSQL. accounts is pgbench's table.
var servedTables = fmt.Sprintf(`
	CREATE TABLE accounts (id integer PRIMARY KEY, branch integer, balance integer, filler text);
	INSERT INTO accounts SELECT i, i %% 10, 0, repeat(' ', 84) FROM generate_series(1, %[1]d) AS s(i);
	CREATE TABLE customers (id integer PRIMARY KEY, name text, email text, country text, born date, joined timestamp,
		balance numeric(12, 2), score double precision, orders bigint, active boolean);
	INSERT INTO customers SELECT i, 'Customer ' || i, md5(i::text) || '@example.com', 'C' || i %% 40, DATE '1950-01-01' + (i %% 20000)::integer,
		TIMESTAMP '2020-01-01' + i * INTERVAL '61 seconds', i::bigint * 7919 %% 1000003 * 0.01, i::bigint * 104729 %% 999983 * 0.25, i %% 97, i %% 3 = 0
		FROM generate_series(1, %[1]d) AS s(i)`, servedRows)

// served is a statement of the serving workloads. Its parameter, if any, is a random key.
type served struct {
	name   string
	sql    string
	cached bool // Tarn's result cache is on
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
	for statement := range strings.SplitSeq(servedTables, ";") {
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

func servePostgreSQL(ctx context.Context) (*pgSession, error) {
	server, err := pgserver.Start()
	if errors.Is(err, pgserver.ErrNotInstalled) {
		return nil, &unavailable{err}
	}
	if err != nil {
		return nil, err
	}
	s := &pgSession{pid: server.PID(), stop: server.Stop}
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
func (b *bench) serveTarn(ctx context.Context, flags ...string) (*pgSession, error) {
	addr, err := freeAddress()
	if err != nil {
		return nil, err
	}
	lake, err := os.MkdirTemp(b.cache, "serving")
	if err != nil {
		return nil, err
	}
	if engine.HasFlag(b.bin, "--result-cache") {
		flags = append(flags, "--result-cache", "64MiB")
	}
	n, err := engine.StartNode(ctx, b.bin, lake, b.threads, append(flags, "--postgres", addr)...)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(lake))
	}
	s := &pgSession{pid: n.PID(), stop: func() {
		n.Close()
		os.RemoveAll(lake)
	}}
	awaitPort(addr)
	return s, s.connect(ctx, "postgres://ana@"+addr+"/lake?sslmode=disable")
}

// awaitPort waits for up to a minute, because a node opens its PostgreSQL port after it is ready.
func awaitPort(addr string) {
	for range 600 {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// measure returns the CPU time of the client and the server in µs per execution, and the rows. The round selects the
// keys.
func (s *pgSession) measure(ctx context.Context, q served, round int) (measured, error) {
	if s.hasResultCache {
		if err := s.exec(ctx, fmt.Sprint("SET result_cache = ", q.cached)); err != nil {
			return measured{}, err
		}
	}
	prepared, err := s.conn.Prepare(ctx, q.name, q.sql, nil)
	if err != nil {
		return measured{}, err
	}
	defer s.conn.Deallocate(ctx, q.name)

	keys := rand.New(rand.NewPCG(1, uint64(round)))
	var rows engine.Answer
	before, err := s.cpu()
	for i := 0; i < servedPerRound && err == nil; i++ {
		key := [][]byte{strconv.AppendInt(nil, 1+keys.Int64N(servedRows), 10)}
		// watching ctx would cost CPU time
		r := s.conn.ExecPrepared(context.Background(), q.name, key[:len(prepared.ParamOIDs)], nil, nil).Read()
		rows = appendTextRows(rows, r.Rows)
		err = r.Err
	}
	after, cpuErr := s.cpu()
	return measured{
		value:   1000 * millis(after-before) / servedPerRound,
		answers: []engine.Answer{rows},
	}, errors.Join(err, cpuErr)
}

func (s *pgSession) cpu() (time.Duration, error) {
	server, err := engine.TreeCPU(s.pid)
	return server + usedCPU(unix.RUSAGE_SELF), err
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

func sameRows(a, b measured) error { return engine.Same(a.answers[0], b.answers[0], true, -1) }

// trial compares the statement's CPU time between two commits.
func (q served) trial(ctx context.Context, s *side) (*trial, error) {
	if !engine.HasFlag(s.bin, "--postgres") {
		return nil, &unavailable{errors.New("tarn server has no --postgres")}
	}
	sqld, err := s.sqld()
	if err != nil {
		return nil, err
	}
	session, err := s.serveTarn(ctx, "--sqld", sqld)
	if err != nil {
		return nil, err
	}
	once := func(round int) (measured, error) { return session.measure(ctx, q, round) }
	return &trial{unit: "µs", once: once, same: sameRows, close: session.close}, nil
}

// serving returns the workload that compares statements with PostgreSQL. The first is a lookup, and the others must not
// cost more.
func serving(name, title string, statements ...served) work {
	run := func(ctx context.Context, b *bench, _ work) (*result.Work, error) {
		return b.compareServing(ctx, statements)
	}
	return work{name, title, run, statements[0].trial}
}

func (b *bench) compareServing(ctx context.Context, statements []served) (*result.Work, error) {
	peer, err := servePostgreSQL(ctx)
	if err != nil {
		return nil, err
	}
	defer peer.close()
	b.run.Versions["postgresql"], _, _ = strings.Cut(peer.conn.ParameterStatus("server_version"), " ")
	ours, err := b.serveTarn(ctx)
	if err != nil {
		return nil, err
	}
	defer ours.close()

	w := &result.Work{
		Data:     "generated",
		Rows:     servedRows,
		Unit:     "µs of CPU time",
		SQL:      statements[0].sql,
		Overview: true,
	}
	for i, q := range statements {
		tarn, postgres, err := q.medians(ctx, ours, peer, b.runs)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", q.name, err)
		}
		w.Notes = append(
			w.Notes, fmt.Sprintf("%s: %.0f µs, %.1f times the CPU time of PostgreSQL", q.name, tarn, tarn/postgres),
		)
		if i == 0 {
			w.Ours = result.Figure{Engine: string(engine.Tarn), Median: tarn}
			w.Peers = []result.Figure{{Engine: "postgresql", Median: postgres}}
		} else {
			w.Targets = append(w.Targets, result.Against("a lookup: "+q.name, w.Ours.Median/tarn, 1, 0))
		}
	}
	w.Compare()
	return w, nil
}

// medians returns the CPU time per execution in both servers, which take turns. The first round warms them up.
func (q served) medians(ctx context.Context, ours, peer *pgSession, runs int) (tarn, postgres float64, err error) {
	var oursUsed, peerUsed []float64
	for round := range 1 + runs {
		a, oursErr := ours.measure(ctx, q, round)
		b, peerErr := peer.measure(ctx, q, round)
		if err := errors.Join(oursErr, peerErr); err != nil {
			return 0, 0, err
		}
		if err := sameRows(a, b); err != nil {
			return 0, 0, fmt.Errorf("Tarn and PostgreSQL answer differently: %w", err)
		}
		oursUsed = append(oursUsed, a.value)
		peerUsed = append(peerUsed, b.value)
	}
	return result.Median(oursUsed[1:]), result.Median(peerUsed[1:]), nil
}
