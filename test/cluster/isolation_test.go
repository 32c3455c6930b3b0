package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/bank"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestRandomTransactions runs random transactions for the duration TARN_ISOLATION_FOR, while nodes fail. See
// docs/internals/testing.md#isolation.
func TestRandomTransactions(t *testing.T) {
	if os.Getenv("TARN_ISOLATION_FOR") == "" {
		t.Skip("runs in make integration SUITE=isolation")
	}
	span := kit.Must(time.ParseDuration(os.Getenv("TARN_ISOLATION_FOR")))
	netns.Require(t)
	c := &cluster{t: t, disks: 1, merge: smallMerges, postgres: true}
	c.form(3)

	w := newIsolationTest(c)
	strictLevel := rpc.Isolation(cmp.Or(os.Getenv("TARN_ISOLATION_LEVEL"), string(rpc.Serializable)))
	strict := newLists(w, "strict", strictLevel)
	mixed := newLists(w, "mixed", allLevels...)
	related := newFamilies(w)
	defer w.report()

	stop := w.start(w.clients(strict.transact), w.clients(strict.transact), w.clients(mixed.transact),
		w.clients(related.transact), []job{{w.anyFlight, time.Second, related.auditRecent}})
	faults := []func(*testproc.Node) (mend func()){w.kill, w.freeze, w.partition, w.unplug}
	w.awaitCommits()
	for i, began := rand.N(len(faults)), time.Now(); time.Since(began) < span && !t.Failed(); i++ {
		mend := faults[i%len(faults)](c.Nodes[rand.N(len(c.Nodes))])
		w.count("faults")
		w.awaitCommits()
		if rand.N(3) == 0 { // clients give up their calls to the node, whose outcomes are then unknown
			time.Sleep(callTimeout)
		}
		mend()
		w.awaitCommits()
		w.untilWhole()
	}
	stop()

	s := c.sessionAt(c.leader())
	if cycle := strict.check(s).Cycle(); cycle != "" {
		t.Errorf("the transactions at %s have a cycle: %s", strictLevel, cycle)
	}
	mixed.check(s)
	w.must(related.audit(t.Context(), s, 0))
}

// autocommit stands for one statement outside a transaction.
const autocommit rpc.Isolation = "autocommit"

var allLevels = []rpc.Isolation{autocommit, rpc.ReadCommitted, "repeatable read", rpc.Serializable}

// isolationTest has the clients, counters and faults of a bank, but not its tables.
type isolationTest struct {
	*bankTest
	workloads []string
	values    atomic.Int64 // the last unique value
}

func newIsolationTest(c *cluster) *isolationTest {
	b := &bankTest{cluster: c, history: bank.NewHistory(0), counts: map[string]int{}}
	secret, err := rpc.Call(c.t.Context(), c.dial(), wire.ActionCreateToken, wire.CreateToken{
		Name: "teller",
		Role: "writer",
	})
	b.must(err)
	b.token = secret.Text
	return &isolationTest{bankTest: b}
}

// addWorkload creates the tables of a workload.
func (w *isolationTest) addWorkload(name string, tables ...string) {
	w.workloads = append(w.workloads, name)
	admin := w.dial()
	for _, table := range tables {
		_, err := admin.SQL(w.t.Context(), "CREATE TABLE "+table)
		w.must(err)
	}
}

// clients returns a client of each protocol.
func (w *isolationTest) clients(call func(context.Context, session) error) []job {
	return []job{{w.anyFlight, 20 * time.Millisecond, call}, {w.anyPostgres, 20 * time.Millisecond, call}}
}

func (w *isolationTest) awaitCommits() {
	var counters []string
	for _, name := range w.workloads {
		counters = append(counters, name+" committed")
	}
	w.more(5+rand.N(20), counters...)
}

// transact runs body in a transaction, and counts its outcome. It returns an error if the session must be replaced.
func (w *isolationTest) transact(
	ctx context.Context, s session, workload string, level rpc.Isolation, body func() error,
) (outcome bank.Outcome, err error) {
	if level != autocommit {
		_, err = execute(ctx, s, beginAt+string(level))
	}
	if err == nil {
		err = body()
	}
	mayHaveCommitted := level == autocommit || err == nil
	if level != autocommit && err == nil {
		_, err = s.run(ctx, "COMMIT")
	}

	switch {
	case err == nil:
		outcome = bank.Committed
	case mayHaveCommitted && s.isUnknown(err):
		outcome = bank.Unknown
	default:
		outcome = bank.Failed
		rollBack(s)
	}
	w.count(workload + " " + string(outcome))
	if err == nil || w.isRefusal(err) {
		return outcome, nil
	}
	return outcome, err
}

// isRefusal reports whether an error is a conflict or a violated constraint. It fails the test for an error that no
// fault explains.
func (w *isolationTest) isRefusal(err error) bool {
	code := "connection"
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = e.Code
	} else if e, ok := errors.AsType[*fault.Error](err); ok {
		code = string(e.Code)
	}
	w.count("error " + code)

	hasPrefix := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(code, prefix) })
	}
	if hasPrefix("40001", "23", "CONFLICT", "KEY_EXISTS", "CHECK_VIOLATION") {
		return true
	}
	if !hasPrefix("connection", "08", "57", "UNAVAILABLE", "OUTCOME_UNKNOWN", "CANCELED", "DEADLINE_EXCEEDED") {
		w.t.Errorf("unexpected error %s: %v", code, err)
	}
	return false
}

// inSavepoint runs body after a savepoint, and rolls back to it if body is refused, or by chance.
func (w *isolationTest) inSavepoint(ctx context.Context, s session, body func() error) (isUndone bool, _ error) {
	if _, err := execute(ctx, s, "SAVEPOINT p"); err != nil {
		return false, err
	}
	err := body()
	if err == nil && rand.N(2) == 0 {
		return false, nil
	}
	if err != nil && !w.isRefusal(err) {
		return false, err
	}
	_, err = execute(ctx, s, "ROLLBACK TO p")
	return true, err
}

const beginAt = "BEGIN ISOLATION LEVEL "

// execute is like session.run, but also knows isolation levels and a savepoint, and returns any rows as text.
func execute(ctx context.Context, s session, statement string) (rows [][]string, err error) {
	if flight, ok := s.(*flightSession); ok {
		rows, err = flight.execute(ctx, statement)
	} else {
		rows, err = s.(postgresSession).execute(ctx, statement)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", statement, err)
	}
	return rows, nil
}

func (s postgresSession) execute(ctx context.Context, statement string) (rows [][]string, _ error) {
	result := s.conn.ExecParams(ctx, statement, nil, nil, nil, nil).Read()
	for _, values := range result.Rows {
		var row []string
		for _, value := range values {
			row = append(row, string(value))
		}
		rows = append(rows, row)
	}
	return rows, result.Err
}

func (s *flightSession) execute(ctx context.Context, statement string) (rows [][]string, _ error) {
	level, isBegin := strings.CutPrefix(statement, beginAt)
	switch {
	case isBegin:
		tx, err := s.client.BeginAt(ctx, rpc.Isolation(level), false /* isReadOnly */)
		if err == nil {
			s.tx = tx
		}
		return nil, err
	case statement == "SAVEPOINT p":
		return nil, s.tx.Save(ctx, "p")
	case statement == "ROLLBACK TO p":
		return nil, s.tx.RollbackTo(ctx, "p")
	case s.tx != nil:
		ctx = s.tx.In(ctx)
	}

	result, err := s.client.SQL(ctx, statement)
	if err != nil {
		return nil, err
	}
	for b, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(b.NumRows()) {
			var row []string
			for _, column := range b.Columns() {
				row = append(row, strings.Clone(column.ValueStr(i)))
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func pick[T any](choices ...T) T { return choices[rand.N(len(choices))] }
