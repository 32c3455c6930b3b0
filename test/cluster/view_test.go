package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// modelViews are views of each kind over the tables {t} and {d}.
var modelViews = []struct{ name, mode, query string }{
	{
		"hourly", wire.Additive,
		"SELECT date_trunc('hour', at) AS h, k, count(*) AS n, sum(x) AS s, avg(p) AS a, " +
			"count_if(x > 5) AS big FROM {t} GROUP BY 1, 2",
	},
	{
		"extremes", wire.Additive,
		"SELECT k, min(x) AS lo, max(at) AS hi, sum(f) AS s, " +
			"bool_and(x > 0) AS positive FROM {t} WHERE id % 7 <> 0 GROUP BY k",
	},
	{"total", wire.Additive, "SELECT count(*) AS n, sum(p) AS s FROM {t}"},
	{"hidden_keys", wire.Additive, "SELECT count(*) AS n FROM {t} GROUP BY x % 3, upper(k) HAVING sum(x) > 0"},
	{"kinds", wire.Additive, "SELECT DISTINCT k, x > 5 AS big FROM {t}"},
	{"prices", wire.Additive, "SELECT p, count(*) AS n FROM {t} WHERE id % 5 = 0 GROUP BY p"},
	{"filtered", wire.Additive, "SELECT k, x + 1 AS y, f FROM {t} WHERE x < 4"},
	{"on_view", wire.Additive, "SELECT k, sum(n) AS n FROM {hourly} GROUP BY k"},
	{
		"visitors", wire.ByGroup,
		"SELECT CAST(at AS DATE) AS day, k, count(DISTINCT x) AS n, median(x) AS m FROM {t} GROUP BY 1, " +
			"2 HAVING count(*) > 1",
	},
	{"joined", wire.ByGroup, "SELECT d.region, sum(t.x) AS s FROM {t} t JOIN {d} d ON t.k = d.k GROUP BY 1"},
	{"enriched", wire.ByGroup, "SELECT t.x, d.region FROM {t} t LEFT JOIN {d} d ON t.k = d.k WHERE t.id % 3 <> 0"},
	{"joined_total", wire.ByGroup, "SELECT sum(t.x) AS s, count(region) AS n FROM {t} t JOIN {d} d ON t.k = d.k"},
	{"top", wire.Full, "SELECT id, x FROM {t} ORDER BY x DESC, id LIMIT 3"},
}

// modelQueries can be answered from the views. Each ? becomes a random time.
var modelQueries = []string{
	"SELECT date_trunc('day', at), count(*), sum(x) FROM t GROUP BY 1",
	"SELECT k, avg(p), count_if(x > 5) FROM t WHERE at >= ? GROUP BY 1 ORDER BY 1",
	"SELECT month(at), count(*) FROM t WHERE at BETWEEN ? AND ? AND k <> 'b' GROUP BY 1",
	"SELECT sum(x) // 2, count(x) FROM t WHERE ? > at AND hour(at) < 20",
	"SELECT * FROM (SELECT upper(k) AS u, count(*) AS n FROM t WHERE at > ? GROUP BY u) WHERE n > 2",
	"SELECT min(x), max(at), avg(f) FROM t WHERE id % 7 <> 0 AND k IS NOT NULL",
}

// viewModel changes the sources of views at random. Its oracle is the same query without views.
type viewModel struct {
	*cluster
	rng    *rand.Rand
	lake   *rpc.Client
	nextID int
	extra  bool           // the table has the column extra
	down   *testproc.Node // killed, and not restarted yet

	scale int                   // of the column p
	sinks map[string]*keyedSink // of the views that have a key

	checks, rewrites, storedChecks int
}

// TestViewsEqualTheirQueries makes TARN_VIEW_CHANGES random changes, with seeds from TARN_VIEW_SEED. Each seed has its
// own cluster.
func TestViewsEqualTheirQueries(t *testing.T) {
	t.Parallel()
	const perSeed = 1000
	changes := kit.Must(strconv.Atoi(cmp.Or(os.Getenv("TARN_VIEW_CHANGES"), "60")))
	seed := kit.Must(strconv.Atoi(cmp.Or(os.Getenv("TARN_VIEW_SEED"), "1")))
	for i := 0; i*perSeed < changes; i++ {
		t.Run(fmt.Sprint("seed ", seed+i), func(t *testing.T) {
			checkViewModel(t, uint64(seed+i), min(perSeed, changes-i*perSeed))
		})
	}
}

// maxChangesWithTestTuning separates short runs from long ones. The test tuning takes a Raft snapshot after every 16
// entries, which suits 60 changes and is too slow for 1,000. A long run ages its lake with the production values,
// because a change writes more than 20 entries.
const maxChangesWithTestTuning = 250

func checkViewModel(t *testing.T, seed uint64, changes int) {
	t.Parallel()
	isLong := changes > maxChangesWithTestTuning
	m := &viewModel{
		cluster: &cluster{t: t, disks: 1, small: "256m", cache: "16MiB", production: isLong},
		rng:     rand.New(rand.NewPCG(seed, 0)),
		scale:   2,
	}
	m.form(3)
	m.lake = m.dial()
	const history = " WITH (retain_versions = 1000)" // checkStored reads the versions that views have read
	m.run("CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP, k TEXT, x SMALLINT, p DECIMAL(9,2), f DOUBLE)" + history)
	m.run("CREATE TABLE d (k TEXT, region TEXT)" + history)
	m.run("INSERT INTO d VALUES ('a', 'north'), ('b', 'north'), ('c', NULL)")
	m.run(m.insert(50))
	for _, v := range modelViews {
		result := kit.Must(m.lake.SQL(t.Context(), createView(v.name, v.query)))
		if !strings.Contains(result.Notice(), strconv.Quote(v.mode)) {
			t.Fatalf("%s; want the mode %s", result.Notice(), v.mode)
		}
	}
	m.startSinks()

	for step := 0; step < changes && !t.Failed(); step++ {
		switch step % 200 {
		case 30:
			m.killDuringChanges()
		case 45:
			testproc.Restart(m.down)
		case 50:
			m.raiseScale()
		}
		m.change()
		if m.rng.IntN(changesPerCheck) == 0 {
			m.check()
		}
	}
	m.checkSinks()
	for range modelViews { // these checks do not depend on the progress of the automatic refresh
		m.check()
	}
	t.Logf("in %d checks, %d queries have used a view, and %d stored versions were compared",
		m.checks, m.rewrites, m.storedChecks)
	if min(m.rewrites, m.storedChecks) <= m.checks/4 {
		t.Error("too few comparisons")
	}
}

func createView(name, query string) string {
	return "CREATE OR REPLACE MATERIALIZED VIEW " + name + " WITH (changes = '1 day') AS " + withSources(query, "")
}

// changesPerCheck is the average length of a series of changes. A check costs several times as much as a change.
const changesPerCheck = 5

// check compares the stored rows of a view, the current rows of a view and a rewritten query with plain queries.
func (m *viewModel) check() {
	m.checks++
	v := modelViews[m.rng.IntN(len(modelViews))]
	if m.rng.IntN(2) == 0 {
		m.run("REFRESH MATERIALIZED VIEW " + v.name)
	}
	m.checkStored(v.name, v.query)
	v = modelViews[m.rng.IntN(len(modelViews))]
	if v.mode == wire.Additive {
		m.compare("SELECT * FROM "+v.name, withSources(v.query, ""))
	}
	m.checkRewrite()
}

var sourceName = regexp.MustCompile(`\{\w+\}`)

// withSources names the sources of a query, at the versions in a text such as "t@7, d@2".
func withSources(query, versions string) string {
	return sourceName.ReplaceAllStringFunc(query, func(name string) string {
		name = strings.Trim(name, "{}")
		for source := range strings.SplitSeq(versions, ", ") {
			if version, found := strings.CutPrefix(source, name+"@"); found {
				return name + " AS OF VERSION " + version
			}
		}
		return name
	})
}

func (m *viewModel) time() string {
	at := time.Date(2026, 1, 30, 0, 0, 0, 0, time.UTC).Add(time.Duration(m.rng.IntN(200)) * 20 * time.Minute)
	return "TIMESTAMP '" + at.Format(time.DateTime) + "'"
}

func (m *viewModel) insert(rows int) string {
	orNull := func(value any) any {
		if m.rng.IntN(8) == 0 {
			return "NULL"
		}
		return value
	}
	var values []string
	for range rows {
		m.nextID++
		values = append(values, fmt.Sprintf("(%d, %v, %v, %v, %v, %v)",
			m.nextID, orNull(m.time()), orNull("'"+string(rune('a'+m.rng.IntN(4)))+"'"),
			orNull(m.rng.IntN(12)-2), orNull(float64(m.rng.IntN(999))/100), orNull(float64(m.rng.IntN(1000))/7)))
	}
	return "INSERT INTO t (id, at, k, x, p, f) VALUES " + strings.Join(values, ", ")
}

// killDuringChanges kills a node, often the leader or the owner of a view, while the client changes the source and
// refreshes the views.
func (m *viewModel) killDuringChanges() {
	m.down = m.Nodes[m.rng.IntN(len(m.Nodes))]
	m.lake.Close()
	m.lake = m.dial(m.Nodes[m.rng.IntN(len(m.Nodes))])
	killed := make(chan struct{})
	moment := time.Duration(m.rng.IntN(200)) * time.Millisecond
	time.AfterFunc(moment, func() {
		m.down.Kill()
		close(killed)
	})
	defer func() { <-killed }()
	for _, v := range modelViews {
		m.run(m.insert(3))
		m.run("REFRESH MATERIALIZED VIEW " + v.name)
	}
}

func (m *viewModel) change() {
	some := fmt.Sprintf("id %% 11 = %d", m.rng.IntN(11))
	switch n := m.rng.IntN(100); {
	case n < 45:
		m.run(m.insert(1 + m.rng.IntN(20)))
	case n < 60:
		m.run("DELETE FROM t WHERE " + some)
	case n < 80:
		m.run(fmt.Sprintf("UPDATE t SET x = %d, k = 'd' WHERE %s AND x < 3", m.rng.IntN(9), some))
	case n < 85:
		m.run(fmt.Sprintf("UPDATE d SET region = 'r%d' WHERE k = 'b'", m.rng.IntN(3)))
	case n < 92:
		_, err := m.rowsOrRefusal(
			m.t.Context(), fmt.Sprint("RESTORE TABLE t TO VERSION AS OF ", max(2, m.version("t")-1-m.rng.Int64N(5))),
		)
		if err != nil && !strings.Contains(err.Error(), "part of a transaction") {
			m.t.Fatal(err)
		}
	case n < 93:
		m.run("DELETE FROM t WHERE id > 0")
		m.run(m.insert(10))
	case n < 95:
		m.refreshInTransaction()
	default:
		m.alter()
	}
}

// alter changes columns that the views do not read, renames a column that they read, or changes the types of their
// results.
func (m *viewModel) alter() {
	switch m.rng.IntN(3) {
	case 0:
		m.run(map[bool]string{false: "ALTER TABLE t ADD extra INT FIRST", true: "ALTER TABLE t DROP extra"}[m.extra])
		m.extra = !m.extra
	case 1:
		m.run("ALTER TABLE t RENAME f TO former, ADD f DOUBLE, DROP f, RENAME former TO f")
	default:
		if m.rng.IntN(2) == 0 {
			m.run("ALTER TABLE t ALTER x TYPE INT")
			return
		}
		m.checkSinks() // their feeds end
		m.run("ALTER TABLE t DROP x CASCADE, ADD x SMALLINT")
		for _, v := range modelViews {
			m.run(createView(v.name, v.query))
		}
		m.startSinks()
	}
}

// raiseScale changes the text of the keys of the view prices.
func (m *viewModel) raiseScale() {
	m.scale++
	m.run(fmt.Sprintf("ALTER TABLE t ALTER p TYPE DECIMAL(%d,%d)", 7+m.scale, m.scale))
}

// refreshInTransaction changes the source and refreshes a view in a transaction, while another session refreshes that
// view too.
func (m *viewModel) refreshInTransaction() {
	refresh := "REFRESH MATERIALIZED VIEW " + modelViews[m.rng.IntN(len(modelViews))].name
	m.run(refresh) // a concurrent change of the view's types would be a conflict
	own := m.insert(3)
	m.retry("a transaction with "+refresh, func() error {
		tx, err := m.lake.Begin(m.t.Context())
		if err != nil {
			return err
		}
		m.run(m.insert(3))
		m.run(refresh)
		for _, statement := range []string{own, refresh} {
			if _, err := m.tryRows(tx.In(m.t.Context()), statement); err != nil {
				return cmp.Or(tx.Rollback(m.t.Context()), err)
			}
		}
		return tx.Commit(m.t.Context())
	})
}

// retry repeats work while the cluster is unavailable. A statement can fail because its node is killed, or during an
// election.
func (m *viewModel) retry(what string, work func() error) {
	m.t.Helper()
	m.until(what, func(context.Context) bool {
		err := work()
		if err != nil && !fault.IsCode(err, fault.Unavailable) {
			m.t.Fatalf("%s: %v", what, err)
		}
		return err == nil
	})
}

func (m *viewModel) run(statement string) {
	m.t.Helper()
	m.rows(m.t.Context(), statement)
}

func (m *viewModel) rows(ctx context.Context, statement string) []string {
	m.t.Helper()
	rows, err := m.rowsOrRefusal(ctx, statement)
	if err != nil {
		m.t.Fatalf("%s: %v", statement, err)
	}
	return rows
}

// rowsOrRefusal is rows for a statement that may fail for another reason than an unavailable cluster.
func (m *viewModel) rowsOrRefusal(ctx context.Context, statement string) (rows []string, err error) {
	m.t.Helper()
	m.until(statement, func(context.Context) bool {
		rows, err = m.tryRows(ctx, statement)
		return !fault.IsCode(err, fault.Unavailable)
	})
	return rows, err
}

func (m *viewModel) version(table string) (version int64) {
	m.t.Helper()
	m.retry("the version of "+table, func() error {
		info, err := m.lake.Table(m.t.Context(), table, expr.At{})
		version = info.Version
		return err
	})
	return version
}

// tryRows returns the sorted rows of a statement, with rounded floats.
func (m *viewModel) tryRows(ctx context.Context, statement string) (rows []string, _ error) {
	result, err := m.lake.Execute(ctx, wire.Statement{SQL: statement, NoResultCache: m.rng.IntN(2) == 0})
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			rows = append(rows, roundedRow(batch.Columns(), i))
		}
	}
	slices.Sort(rows)
	return rows, nil
}

func roundedRow(columns []arrow.Array, i int) (row string) {
	for _, column := range columns {
		if floats, is := column.(*array.Float64); is && column.IsValid(i) {
			row += fmt.Sprintf("%.7g ", floats.Value(i)*1.000000137) // off the ties of rounding
		} else {
			row += column.ValueStr(i) + " "
		}
	}
	return row
}

// withoutViews returns a context whose queries are not rewritten.
func (m *viewModel) withoutViews() context.Context {
	return kit.Must(rpc.WithArchived(m.t.Context(), wire.ArchivedSkip))
}

// compare runs a query, and another query without rewriting.
func (m *viewModel) compare(query, plain string) {
	m.t.Helper()
	got := m.rows(m.t.Context(), query)
	if want := m.rows(m.withoutViews(), plain); !slices.Equal(got, want) {
		m.t.Errorf("%s\nreturns %q, but\n%s\nreturns %q", query, got, plain, want)
	}
}

// checkStored compares the stored rows of a view with its query at the versions that it names. It does nothing if the
// view is refreshed concurrently, or if one of the versions is gone with a replaced view.
func (m *viewModel) checkStored(name, query string) {
	progress := "SELECT coalesce(source_versions, ''), refreshed_at FROM system.materialized_views WHERE name = '" +
		name + "'"
	before := m.rows(m.t.Context(), progress)
	version := m.version(name)
	sources := sourceVersions.FindString(before[0])
	if sources == "" || !slices.Equal(before, m.rows(m.t.Context(), progress)) {
		return
	}

	plain := withSources(query, sources)
	if strings.Contains(query, "{d}") { // the node's engine joins only current versions
		m.run("CREATE TABLE t0 CLONE " + withSources("{t}", sources))
		m.run("CREATE TABLE d0 CLONE " + withSources("{d}", sources))
		defer m.run("DROP TABLE t0, d0")
		plain = strings.NewReplacer("{t}", "t0", "{d}", "d0").Replace(query)
	}
	got, err := m.rowsOrRefusal(m.t.Context(), fmt.Sprintf("SELECT * FROM %s AS OF VERSION %d", name, version))
	want, plainErr := m.rowsOrRefusal(m.withoutViews(), plain)
	switch err := cmp.Or(err, plainErr); {
	case fault.IsCode(err, fault.VersionNotFound):
	case err != nil || !slices.Equal(got, want):
		m.t.Errorf("version %d of %s has %q, but\n%s\nreturns %q; error: %v", version, name, got, plain, want, err)
	default:
		m.storedChecks++
	}
}

var sourceVersions = regexp.MustCompile(`^\w+@\d+(, \w+@\d+)*`)

func (m *viewModel) checkRewrite() {
	query := modelQueries[m.rng.IntN(len(modelQueries))]
	for strings.Contains(query, "?") {
		query = strings.Replace(query, "?", m.time(), 1)
	}
	m.compare(query, query)
	if strings.Contains(fmt.Sprint(m.rows(m.t.Context(), "EXPLAIN "+query)), "materialized view") {
		m.rewrites++
	}
}
