package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/listappend"
)

// lists is the workload of package listappend, on a table with a primary key and on one without.
type lists struct {
	*isolationTest
	name         string
	keyed, plain string
	levels       []rpc.Isolation
	begun        atomic.Int64
	transactions []*listappend.Transaction // guarded by mu
}

func newLists(w *isolationTest, name string, levels ...rpc.Isolation) *lists {
	l := &lists{isolationTest: w, name: name, keyed: name + "_keyed", plain: name + "_plain", levels: levels}
	w.addWorkload(name,
		l.keyed+" (id BIGINT PRIMARY KEY, pair BIGINT, list VARCHAR)",
		l.plain+" (id BIGINT, pair BIGINT, list VARCHAR)")
	return l
}

// contendedID draws from a few ids, which advance with the number of transactions. So rows keep being inserted, and
// their last state stays for the final check.
func contendedID(begun int64) int64 { return begun/6 + rand.Int64N(8) }

// listTransaction is a transaction under way.
type listTransaction struct {
	listappend.Transaction
	lists   *lists
	session session
	level   rpc.Isolation
	began   time.Time
}

func (l *lists) transact(ctx context.Context, s session) (err error) {
	t := &listTransaction{lists: l, session: s, level: pick(l.levels...), began: time.Now()}
	t.Name = fmt.Sprintf("T%d (%s, %T)", l.begun.Add(1), t.level, s)
	t.Outcome, err = l.isolationTest.transact(ctx, s, l.name, t.level, func() error { return t.body(ctx) })
	t.Ended = time.Now()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.transactions = append(l.transactions, &t.Transaction)
	return err
}

func (t *listTransaction) body(ctx context.Context) error {
	if t.level == autocommit {
		return t.step(ctx)
	}
	for range 2 + rand.N(3) {
		if err := pick(t.step, t.step, t.step, t.stepInSavepoint)(ctx); err != nil {
			return err
		}
	}
	return nil
}

// stepInSavepoint keeps the reads of a step that it undoes, because the client has seen them.
func (t *listTransaction) stepInSavepoint(ctx context.Context) error {
	accesses, values := len(t.Accesses), len(t.Values)
	isUndone, err := t.lists.inSavepoint(ctx, t.session, func() error { return t.step(ctx) })
	if isUndone {
		t.Values = t.Values[:values]
		for i := accesses; i < len(t.Accesses); i++ {
			t.Accesses[i].Appended = 0
		}
	}
	return err
}

// step reads some rows, appends to them, or inserts one.
func (t *listTransaction) step(ctx context.Context) error {
	table := pick(t.lists.keyed, t.lists.plain)
	id := contendedID(t.lists.begun.Load())
	switch rand.N(4) {
	case 0:
		return t.insert(ctx, table, id)
	case 1:
		condition, ids := conditionNear(id)
		value := t.newValue()
		const update = "UPDATE %s SET list = list || ' %d' WHERE %s RETURNING id, list"
		_, err := t.access(ctx, table, fmt.Sprintf(update, table, value, condition), value, ids...)
		return err
	}
	condition, ids := conditionNear(id)
	_, err := t.access(ctx, table, "SELECT id, list FROM "+table+" WHERE "+condition, 0, ids...)
	return err
}

// conditionNear returns a random condition, and the ids that match it whether or not they have a row.
func conditionNear(id int64) (condition string, ids []int64) {
	switch rand.N(5) {
	case 0:
		return fmt.Sprintf("id BETWEEN %d AND %d", id, id+2), []int64{id, id + 1, id + 2}
	case 1:
		return fmt.Sprint("pair = ", id/2), []int64{id &^ 1, id | 1}
	case 2:
		return fmt.Sprintf("id + 1 IN (%d, %d)", id+1, id+4), []int64{id, id + 3}
	}
	return fmt.Sprint("id = ", id), []int64{id}
}

// insert adds a row in one of the ways that must not double it.
func (t *listTransaction) insert(ctx context.Context, table string, id int64) error {
	value := t.newValue()
	row := fmt.Sprintf("%d, %d, '%d'", id, id/2, value)
	query := fmt.Sprintf("SELECT id, list FROM %s WHERE id = %d", table, id)
	source := "VALUES (" + row + ")"
	switch isKeyed := table == t.lists.keyed; {
	case isKeyed && rand.N(2) == 0:
		source += fmt.Sprintf(" ON CONFLICT (id) DO UPDATE SET list = %s.list || ' %d'", table, value)
	case len(t.lists.levels) == 1 && t.level == rpc.Serializable && rand.N(2) == 0:
		if found, err := t.access(ctx, table, query, 0, id); err != nil || found > 0 {
			return err
		}
	case isKeyed:
		source += pick("", " ON CONFLICT DO NOTHING")
	default:
		source = "SELECT " + row + " WHERE NOT EXISTS (" + query + ")"
	}
	_, err := t.access(ctx, table, "INSERT INTO "+table+" "+source+" RETURNING id, list", value)
	return err
}

func (t *listTransaction) newValue() int64 {
	value := t.lists.values.Add(1)
	t.Values = append(t.Values, value)
	return value
}

// access runs a statement that returns rows, and records them. The statement has appended value to each, unless that
// is 0. Those of ids that it does not return are recorded as missing.
func (t *listTransaction) access(
	ctx context.Context, table, statement string, value int64, ids ...int64,
) (found int, _ error) {
	since := t.began
	if t.level == rpc.ReadCommitted {
		since = time.Now()
	}
	rows, doubled, err := t.lists.query(ctx, t.session, table, statement)
	if err != nil {
		return 0, err
	}

	for key, list := range rows {
		if slices.Contains(doubled, key) {
			t.checkDoubled(key, statement)
			continue
		}
		if value != 0 {
			list = list[:len(list)-1]
		}
		t.Accesses = append(t.Accesses, listappend.Access{Key: key, Saw: list, Appended: value, Since: since})
	}
	for _, id := range ids {
		if key := (listappend.Key{Table: table, ID: id}); rows[key] == nil {
			t.Accesses = append(t.Accesses, listappend.Access{Key: key, Since: since})
		}
	}
	return len(rows), nil
}

// checkDoubled fails the test unless the transaction may see an id twice. As in PostgreSQL, one at READ COMMITTED sees
// its own row beside one that was committed later. It must not commit then, which the final check shows.
func (t *listTransaction) checkDoubled(key listappend.Key, statement string) {
	hasWritten := slices.ContainsFunc(t.Accesses, func(a listappend.Access) bool {
		return a.Key == key && a.Appended != 0
	})
	if !hasWritten || t.level != rpc.ReadCommitted || key.Table != t.lists.plain {
		t.lists.t.Errorf("%s: %s: %v is doubled", t.Name, statement, key)
	}
}

// query runs a statement that returns ids and lists.
func (l *lists) query(
	ctx context.Context, s session, table, statement string,
) (found map[listappend.Key][]int64, doubled []listappend.Key, _ error) {
	rows, err := execute(ctx, s, statement)
	found = map[listappend.Key][]int64{}
	for _, row := range rows {
		key := listappend.Key{Table: table, ID: kit.Must(strconv.ParseInt(row[0], 10, 64))}
		if found[key] != nil {
			doubled = append(doubled, key)
			continue
		}
		for value := range strings.FieldsSeq(row[1]) {
			found[key] = append(found[key], kit.Must(strconv.ParseInt(value, 10, 64)))
		}
	}
	return found, doubled, err
}

// check compares the history with the tables. The clients must have stopped.
func (l *lists) check(s session) *listappend.Graph {
	ctx := l.t.Context()
	_, err := s.run(ctx, "BEGIN")
	l.must(err)
	defer rollBack(s)

	final := map[listappend.Key][]int64{}
	for _, table := range []string{l.keyed, l.plain} {
		rows, doubled, err := l.query(ctx, s, table, "SELECT id, list FROM "+table)
		l.must(err)
		if doubled != nil {
			l.t.Errorf("these rows are doubled: %v", doubled)
		}
		maps.Copy(final, rows)
	}
	graph, err := listappend.Check(l.transactions, final)
	l.must(err)
	return graph
}
