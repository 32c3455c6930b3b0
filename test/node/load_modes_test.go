package node_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// keyedRow is a row of the tables of these tests: id, part, value.
type keyedRow struct{ id, part, value int64 }

var keyedSchema = arrow.NewSchema([]arrow.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Int64},
	{Name: "part", Type: arrow.PrimitiveTypes.Int64},
	{Name: "value", Type: arrow.PrimitiveTypes.Int64},
}, nil)

func keyedBatch(rows []keyedRow) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, keyedSchema)
	defer b.Release()
	for _, r := range rows {
		for i, v := range []int64{r.id, r.part, r.value} {
			b.Field(i).(*array.Int64Builder).Append(v)
		}
	}
	return b.NewRecordBatch()
}

// inBatches yields rows in several batches.
func inBatches(rows []keyedRow) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for some := range slices.Chunk(rows, 1+len(rows)/3) {
			if !yield(keyedBatch(some), nil) {
				return
			}
		}
	}
}

// TestLoadModes changes a table in all modes, with random rows of which many have the same keys, and compares it with a
// map after each change.
func TestLoadModes(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for n, create := range []string{
		"CREATE TABLE t%d (id BIGINT PRIMARY KEY, part BIGINT, value BIGINT)",
		"CREATE TABLE t%d (id BIGINT PRIMARY KEY, part BIGINT, value BIGINT) WITH (partition_by = 'part', " +
			"sort_by = 'value desc')",
		"CREATE TABLE t%d (id BIGINT, part BIGINT, value BIGINT, PRIMARY KEY (part, id)) WITH (partition_by = 'part')",
	} {
		m := &keyedModel{
			t:      t,
			c:      c,
			table:  fmt.Sprint("t", n),
			rng:    rand.New(rand.NewPCG(1, uint64(n))),
			rows:   map[string]keyedRow{},
			inPart: strings.Contains(create, "(part, id)"),
		}
		t.Run(m.table, func(t *testing.T) {
			mustSQL(t, c, fmt.Sprintf(create, n))
			for range 40 {
				m.change(t)
				m.compare(t)
			}
		})
	}
}

// keyedModel is a table with a primary key, and a map with the rows that it must have.
type keyedModel struct {
	t      *testing.T
	c      *rpc.Client
	table  string
	rng    *rand.Rand
	rows   map[string]keyedRow // by key
	inPart bool                // part is in the key
	last   string              // change
}

func (m *keyedModel) key(r keyedRow) string {
	if m.inPart {
		return fmt.Sprint(r.part, " ", r.id)
	}
	return fmt.Sprint(r.id)
}

// change makes one random change.
func (m *keyedModel) change(t *testing.T) {
	var rows []keyedRow
	for range 1 + m.rng.IntN(30) {
		rows = append(rows, keyedRow{m.rng.Int64N(50), m.rng.Int64N(3), m.rng.Int64N(1000)})
	}
	load := func(mode string) (wire.Receipt, error) {
		return m.c.LoadChanges(t.Context(), m.table, rpc.Changes{Mode: mode}, inBatches(rows))
	}

	var got wire.Receipt
	var err error
	before := len(m.rows)
	n := m.rng.IntN(7)
	m.last = fmt.Sprintf("change %d with %v", n, rows)
	switch n {
	case 0, 1:
		if n == 0 {
			got, err = m.c.Upsert(t.Context(), m.table, keyedBatch(rows))
		} else {
			got, err = load(wire.ModeUpsert)
		}
		keys := map[string]bool{}
		for _, r := range rows {
			keys[m.key(r)] = true
			m.rows[m.key(r)] = r
		}
		added := len(m.rows) - before
		if err == nil && (int(got.Rows) != len(keys) || int(got.Replaced) != len(keys)-added) {
			t.Errorf("%s: receipt %+v; want %d rows, %d of them new", m.last, got, len(keys), added)
		}
	case 2, 3:
		if n == 2 {
			got, err = m.c.Delete(t.Context(), m.table, keyedBatch(rows))
		} else {
			got, err = load(wire.ModeDelete)
		}
		for _, r := range rows {
			delete(m.rows, m.key(r))
		}
		if err == nil && int(got.Deleted) != before-len(m.rows) {
			t.Errorf("%s: receipt %+v; want %d deleted", m.last, got, before-len(m.rows))
		}
	case 4, 5:
		next := maps.Clone(m.rows)
		for _, r := range rows {
			next[m.key(r)] = r
		}
		if n == 4 {
			_, err = m.c.Append(t.Context(), m.table, keyedBatch(rows))
		} else {
			_, err = load("")
		}
		if len(next) == before+len(rows) {
			m.rows = next
		} else if !fault.IsCode(err, fault.KeyExists) {
			t.Errorf("%s: %v; want KEY_EXISTS", m.last, err)
		} else {
			err = nil
		}
	case 6:
		m.replace(t, rows, load)
	}
	if err != nil {
		t.Fatalf("%s: %v", m.last, err)
	}
}

// replace replaces the partitions of some rows.
func (m *keyedModel) replace(t *testing.T, rows []keyedRow, load func(mode string) (wire.Receipt, error)) {
	next := map[string]keyedRow{}
	covered := map[int64]bool{}
	for _, r := range rows {
		next[m.key(r)] = r
		covered[r.part] = true
	}
	exists := false
	for key, r := range m.rows {
		if covered[r.part] || m.table == "t0" { // which has no partitions
			continue
		}
		if _, both := next[key]; both {
			exists = true
		}
		next[key] = r
	}
	_, err := load(wire.ModeReplace)
	if exists != fault.IsCode(err, fault.KeyExists) || (!exists && err != nil) {
		t.Fatalf("%s: %v; want KEY_EXISTS: %v", m.last, err, exists)
	}
	if !exists {
		m.rows = next
	}
}

func (m *keyedModel) compare(t *testing.T) {
	var want []string
	for _, r := range m.rows {
		want = append(want, fmt.Sprint(r.id, r.part, r.value))
	}
	slices.Sort(want)
	got := strings.Split(mustSQL(t, m.c, "SELECT id, part, value FROM "+m.table), "\n")
	slices.Sort(got)
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Fatalf("%s\ngot  %v\nwant %v", m.last, got, want)
	}
}

// TestReplaceWhere replaces the rows that match a condition, in a table without a primary key.
func TestReplaceWhere(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT, part BIGINT, value BIGINT)")
	mustSQL(t, c, "INSERT INTO t VALUES (1, 1, 1), (2, 1, 2), (3, 2, 3), (4, 3, 4)")
	load := func(where string, rows ...keyedRow) (wire.Receipt, error) {
		return c.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeReplace, Where: where}, inBatches(rows))
	}
	if _, err := load("part <= 1", keyedRow{5, 1, 5}, keyedRow{6, 2, 6}); !fault.IsCode(err, fault.BadInput) {
		t.Errorf("a row outside of the condition: %v; want BAD_INPUT", err)
	}
	if _, err := load("parts <= 1", keyedRow{5, 1, 5}); !fault.IsCode(err, fault.ColumnNotFound) {
		t.Errorf("a condition on an unknown column: %v; want COLUMN_NOT_FOUND", err)
	}
	got, err := load("part <= 2 AND id > 1", keyedRow{7, 1, 7})
	if err != nil || got.Rows != 1 || got.Deleted != 2 {
		t.Errorf("receipt %+v, %v; want one row instead of two", got, err)
	}
	if got := mustSQL(t, c, "SELECT id FROM t ORDER BY id"); got != "1\n4\n7" {
		t.Errorf("ids %q; want 1, 4 and 7", got)
	}
}

// TestSequence changes keys in any order, and expects the row with the highest value of each: that of the last change,
// if they had come in order. A deleted key keeps its value.
func TestSequence(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT PRIMARY KEY, part BIGINT NOT NULL, "+
		"value BIGINT) WITH (sequence_by = 'value', partition_by = 'part')")
	rng := rand.New(rand.NewPCG(3, 4))
	newest := map[int64]int64{}
	rows := map[int64]keyedRow{}
	for range 60 {
		isDelete := rng.IntN(3) == 0
		var batch []keyedRow
		for range 1 + rng.IntN(20) {
			r := keyedRow{rng.Int64N(30), rng.Int64N(3), rng.Int64N(1000)}
			batch = append(batch, r)
			if r.value < newest[r.id] {
				continue
			}
			newest[r.id] = r.value
			rows[r.id] = r
			if isDelete {
				delete(rows, r.id)
			}
		}
		var err error
		switch {
		case rng.IntN(2) == 0 && isDelete:
			_, err = c.Delete(t.Context(), "t", keyedBatch(batch))
		case isDelete:
			_, err = c.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeDelete}, inBatches(batch))
		case rng.IntN(2) == 0:
			_, err = c.Upsert(t.Context(), "t", keyedBatch(batch))
		default:
			_, err = c.LoadChanges(t.Context(), "t", rpc.Changes{Mode: wire.ModeUpsert}, inBatches(batch))
		}
		if err != nil {
			t.Fatal(err)
		}
		m := &keyedModel{c: c, table: "t", rows: map[string]keyedRow{}, last: fmt.Sprint(batch)}
		for _, r := range rows {
			m.rows[m.key(r)] = r
		}
		m.compare(t)
	}

	// A version that was taken back does not count.
	mustSQL(t, c, "CREATE TABLE u (id BIGINT PRIMARY KEY, part BIGINT, value BIGINT) WITH (sequence_by = 'value')")
	for _, value := range []int64{5, 900} {
		if _, err := c.Upsert(t.Context(), "u", keyedBatch([]keyedRow{{1, 1, value}})); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.RollbackTable(t.Context(), "u", expr.At{Version: 2}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Upsert(t.Context(), "u", keyedBatch([]keyedRow{{1, 1, 6}, {2, 1, 1}})); err != nil {
		t.Fatal(err)
	}
	if got := mustSQL(t, c, "SELECT id, value FROM u ORDER BY id"); got != "1 6\n2 1" {
		t.Errorf("after a rollback: %q; want the new rows", got)
	}
}

// TestReplaceAtTheSameTime: of several clients that replace the same new partition, or the same range without rows, one
// comes last, and the table has only its rows.
func TestReplaceAtTheSameTime(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT, part BIGINT, value BIGINT) WITH (partition_by = 'part')")
	for part := range int64(10) {
		how := rpc.Changes{Mode: wire.ModeReplace}
		if part%2 == 1 {
			how.Where = fmt.Sprint("part = ", part)
		}
		var wg sync.WaitGroup
		for n := range int64(3) {
			wg.Go(func() {
				if _, err := c.LoadChanges(t.Context(), "t", how, inBatches([]keyedRow{{n, part, n}})); err != nil {
					t.Errorf("part %d: %v", part, err)
				}
			})
		}
		wg.Wait()
	}
	if got := answer(t.Context(), t, c, "SELECT count(*), count(DISTINCT part) FROM t"); got != "10|10" {
		t.Errorf("got %s; want one row in each partition", got)
	}
}

// TestReplaceByNothing deletes the rows of a range, because the load has none.
func TestReplaceByNothing(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT NOT NULL, part BIGINT)")
	mustSQL(t, c, "INSERT INTO t VALUES (1, 1), (2, 1), (3, 2)")
	r, err := c.LoadChanges(
		t.Context(),
		"t",
		rpc.Changes{Mode: wire.ModeReplace, Where: "part = 1"},
		func(func(arrow.RecordBatch, error) bool) {},
	)
	if err != nil || r.Deleted != 2 {
		t.Errorf("got %+v, %v; want 2 deleted rows", r, err)
	}
	if got := answer(t.Context(), t, c, "SELECT id FROM t"); got != "3" {
		t.Errorf("got %s; want 3", got)
	}
}
