package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/test/kit"
)

const anomalyTables = `DROP TABLE IF EXISTS t, child, parent;
	CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 10), (2, 20);
	CREATE TABLE parent (id INT PRIMARY KEY, name INT UNIQUE, v INT); INSERT INTO parent VALUES (1, 1, 0);
	CREATE TABLE child (parent INT REFERENCES parent (id) ON DELETE CASCADE)`

var finalReads = []string{"x SELECT * FROM t", "x SELECT * FROM parent", "x SELECT * FROM child"}

// anomalies are the scenarios of Martin Kleppmann's Hermitage, and then races on constraints. A step starts with its
// session: a, b and c each have one transaction, and x has none.
var anomalies = map[string][]string{
	"G0, write cycle": {
		"a UPDATE t SET v = 11 WHERE id = 1", "b UPDATE t SET v = 12 WHERE id = 1",
		"a UPDATE t SET v = 21 WHERE id = 2", "a COMMIT", "x SELECT * FROM t",
		"b UPDATE t SET v = 22 WHERE id = 2", "b COMMIT",
	},
	"G1a, aborted read": {
		"a UPDATE t SET v = 101 WHERE id = 1", "b SELECT * FROM t", "a ROLLBACK", "b SELECT * FROM t", "b COMMIT",
	},
	"G1b, intermediate read": {
		"a UPDATE t SET v = 101 WHERE id = 1", "b SELECT * FROM t",
		"a UPDATE t SET v = 11 WHERE id = 1", "a COMMIT", "b SELECT * FROM t", "b COMMIT",
	},
	"G1c, circular information flow": {
		"a UPDATE t SET v = 11 WHERE id = 1", "b UPDATE t SET v = 22 WHERE id = 2",
		"a SELECT * FROM t WHERE id = 2", "b SELECT * FROM t WHERE id = 1", "a COMMIT", "b COMMIT",
	},
	"OTV, observed transaction vanishes": {
		"a UPDATE t SET v = 11 WHERE id = 1", "a UPDATE t SET v = 19 WHERE id = 2",
		"b UPDATE t SET v = 12 WHERE id = 1", "a COMMIT", "c SELECT * FROM t WHERE id = 1",
		"b UPDATE t SET v = 18 WHERE id = 2", "c SELECT * FROM t WHERE id = 2", "b COMMIT",
		"c SELECT * FROM t WHERE id = 2", "c SELECT * FROM t WHERE id = 1", "c COMMIT",
	},
	"PMP, predicate with many preceders": {
		"a SELECT * FROM t WHERE v = 30", "b INSERT INTO t VALUES (3, 30)", "b COMMIT",
		"a SELECT * FROM t WHERE v % 3 = 0", "a COMMIT",
	},
	"PMP in a write": {
		"a UPDATE t SET v = v + 10", "b DELETE FROM t WHERE v = 20", "a COMMIT",
		"b SELECT * FROM t WHERE v = 20", "b COMMIT",
	},
	"P4, lost update": {
		"a SELECT * FROM t WHERE id = 1", "b SELECT * FROM t WHERE id = 1",
		"a UPDATE t SET v = 11 WHERE id = 1", "b UPDATE t SET v = 11 WHERE id = 1", "a COMMIT", "b COMMIT",
	},
	"G-single, read skew": {
		"a SELECT * FROM t WHERE id = 1", "b SELECT * FROM t WHERE id = 1", "b SELECT * FROM t WHERE id = 2",
		"b UPDATE t SET v = 12 WHERE id = 1", "b UPDATE t SET v = 18 WHERE id = 2", "b COMMIT",
		"a SELECT * FROM t WHERE id = 2", "a COMMIT",
	},
	"G-single with a predicate": {
		"a SELECT * FROM t WHERE v % 5 = 0", "b UPDATE t SET v = 12 WHERE v = 10", "b COMMIT",
		"a SELECT * FROM t WHERE v % 3 = 0", "a COMMIT",
	},
	"G-single in a write": {
		"a SELECT * FROM t WHERE id = 1", "b SELECT * FROM t",
		"b UPDATE t SET v = 12 WHERE id = 1", "b UPDATE t SET v = 18 WHERE id = 2", "b COMMIT",
		"a DELETE FROM t WHERE v = 20", "a COMMIT",
	},
	"G2-item, write skew": {
		"a SELECT * FROM t WHERE id IN (1, 2)", "b SELECT * FROM t WHERE id IN (1, 2)",
		"a UPDATE t SET v = 11 WHERE id = 1", "b UPDATE t SET v = 21 WHERE id = 2", "a COMMIT", "b COMMIT",
	},
	"G2, write skew by phantoms": {
		"a SELECT * FROM t WHERE v % 3 = 0", "b SELECT * FROM t WHERE v % 3 = 0",
		"a INSERT INTO t VALUES (3, 30)", "b INSERT INTO t VALUES (4, 42)", "a COMMIT", "b COMMIT",
	},
	"G2 with Fekete's read-only transaction": {
		"a SELECT * FROM t", "b UPDATE t SET v = v + 5 WHERE id = 2", "b COMMIT",
		"c SELECT * FROM t", "c COMMIT", "a UPDATE t SET v = 0 WHERE id = 1", "a COMMIT",
	},

	"one unique value twice": {
		"a INSERT INTO parent VALUES (2, 7)", "b INSERT INTO parent VALUES (3, 7)", "a COMMIT", "b COMMIT",
	},
	"a unique value after a rollback": {
		"a INSERT INTO parent VALUES (2, 7)", "b INSERT INTO parent VALUES (3, 7)", "a ROLLBACK", "b COMMIT",
	},
	"ON CONFLICT DO NOTHING twice": {
		"a INSERT INTO parent VALUES (2, 7) ON CONFLICT DO NOTHING",
		"b INSERT INTO parent VALUES (3, 7) ON CONFLICT DO NOTHING", "a COMMIT", "b COMMIT",
	},
	"ON CONFLICT DO UPDATE twice": {
		"a INSERT INTO parent VALUES (2, 7) ON CONFLICT (name) DO UPDATE SET v = 1",
		"b INSERT INTO parent VALUES (3, 7) ON CONFLICT (name) DO UPDATE SET v = 2", "a COMMIT", "b COMMIT",
	},
	"two children of one parent": {
		"a INSERT INTO child VALUES (1)", "b INSERT INTO child VALUES (1)", "a COMMIT", "b COMMIT",
	},
	"a child beside an update of its parent": {
		"a INSERT INTO child VALUES (1)", "b UPDATE parent SET v = 1", "b COMMIT", "a COMMIT",
	},
	"a child before the deletion of its parent": {
		"a INSERT INTO child VALUES (1)", "b DELETE FROM parent", "a COMMIT", "b COMMIT",
	},
	"a child after the deletion of its parent": {
		"a DELETE FROM parent", "b INSERT INTO child VALUES (1)", "a COMMIT", "b COMMIT",
	},
}

// anomalyDifferences has the reason for each case that breaks the rule of TestAnomalies.
var anomalyDifferences = map[string]string{}

// TestAnomalies runs each scenario at each level. Tarn must give PostgreSQL's results, but may fail a transaction with
// 40001 that PostgreSQL has blocked or failed. The others must then have the results that PostgreSQL gives without it.
func TestAnomalies(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	postgres, tarn := startPostgreSQL(t), startPostgresPort(t)
	for name, steps := range anomalies {
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			name := name + " at " + level
			t.Run(name, func(t *testing.T) {
				err := compareInterleavings(t, postgres, tarn, level, slices.Concat(steps, finalReads))
				switch reason, isKnown := anomalyDifferences[name]; {
				case isKnown && err == nil:
					t.Errorf("the listed difference is gone: %s", reason)
				case !isKnown && err != nil:
					t.Error(err)
				}
			})
		}
	}
}

func compareInterleavings(t *testing.T, postgres, tarn, level string, steps []string) error {
	got := interleave(t, tarn, level, steps, false /* canBlock */)
	want := interleave(t, postgres, level, steps, true /* canBlock */)

	for _, failure := range slices.Clone(got) {
		if failure.answer != "error 40001" {
			continue
		}
		t.Log(failure)
		isSameSession := func(r *stepResult) bool { return r.step[0] == failure.step[0] }
		excuse := slices.IndexFunc(want, func(r *stepResult) bool {
			return isSameSession(r) && (r.hasWaited || strings.HasPrefix(r.answer, "error"))
		})
		if excuse < 0 {
			return fmt.Errorf("%v, but PostgreSQL neither blocks nor fails that transaction", failure)
		}
		if err := compareSteps(got[:min(excuse, slices.Index(got, failure))], want); err != nil {
			return err
		}

		got = slices.DeleteFunc(got, isSameSession)
		steps = slices.DeleteFunc(steps, func(step string) bool { return step[0] == failure.step[0] })
		want = interleave(t, postgres, level, steps, true /* canBlock */)
	}
	return compareSteps(got, want)
}

func compareSteps(got, want []*stepResult) error {
	for i, r := range got {
		if r.answer != want[i].answer {
			return fmt.Errorf("%v; want %s", r, want[i].answer)
		}
	}
	return nil
}

type stepResult struct {
	step      string
	answer    string // valid once done is closed
	hasWaited bool   // for a lock
	done      chan struct{}
}

func (r *stepResult) String() string { return r.step + ": " + r.answer }

// interleave runs steps in order, and continues with the next one if a step waits for a lock.
func interleave(t *testing.T, server, level string, steps []string, canBlock bool) (results []*stepResult) {
	sessions := map[byte]*pgx.Conn{'x': connectTo(t, server, anomalyTables)}
	last := map[byte]*stepResult{}
	for _, step := range steps {
		name := step[0]
		if sessions[name] == nil {
			sessions[name] = connectTo(t, server, "BEGIN ISOLATION LEVEL "+level)
		}
		if last[name] != nil {
			<-last[name].done
		}

		session := sessions[name].PgConn()
		r := &stepResult{step: step, done: make(chan struct{})}
		last[name] = r
		results = append(results, r)
		go func() {
			defer close(r.done)
			r.answer = sortedAnswer(session.ExecParams(t.Context(), step[2:], nil, nil, nil, nil).Read())
		}()
		if canBlock && name != 'x' {
			r.awaitOrBlock(t, sessions['x'], session.PID())
		} else {
			<-r.done
		}
	}
	return results
}

// awaitOrBlock returns when the step is done, or waits for a lock.
func (r *stepResult) awaitOrBlock(t *testing.T, observer *pgx.Conn, pid uint32) {
	for !r.hasWaited {
		select {
		case <-r.done:
			return
		default:
			r.hasWaited = textAnswer(t, observer, fmt.Sprintf("SELECT pg_blocking_pids(%d) <> '{}'", pid)) == "t"
		}
	}
}

func sortedAnswer(result *pgconn.Result) string {
	if e, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		return "error " + e.Code
	}
	var rows []string
	for _, row := range result.Rows {
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	slices.Sort(rows)
	return fmt.Sprint(result.CommandTag, rows, result.Err)
}
