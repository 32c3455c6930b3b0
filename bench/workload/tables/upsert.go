package tables

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// The data of the workloads that change rows: a table with a primary key, and files of 100,000 unordered rows, of which
// 90% have existing keys.
const (
	changedRows = 100_000
	customerRow = `i::BIGINT AS id, 'customer ' || hash(i) %% 1000000 AS name, ` +
		`(hash(i + %d) %% 1000000)::BIGINT AS balance, DATE '2020-01-01' + (hash(i) %% 1500)::INTEGER AS since`
	readCustomer = `SELECT CAST(sum(balance) + count(*) AS BIGINT) FROM customers`
)

// upsert times an upsert of 100,000 rows, plus the next query of the whole table.
func upsert(ctx context.Context, b *harness.Bench) error {
	files, err := writeCustomers(b, b.Dir)
	if err != nil {
		return err
	}

	c := &upsertTable{b, b.Dir, files, map[int]string{}}
	tarn, stop, err := c.upsertTarn(ctx)
	if err != nil {
		return err
	}
	defer stop()
	duck, stop, err := c.upsertDuck()
	if err != nil {
		return err
	}
	defer stop()
	click, stop, err := c.upsertClickHouse(ctx)
	if err != nil {
		return err
	}
	defer stop()
	return inTurn(b, "upsert and query", "s", tarn, duck, click)
}

// writeCustomers writes the table and the changes of each run as Parquet.
func writeCustomers(b *harness.Bench, dir string) (files []string, err error) {
	db, err := engine.OpenDuckDB("", b.Threads)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	noteInput(b, "customers", b.Rows)
	for run := range loadRuns + 1 {
		from := fmt.Sprintf("range(%d) t(i)", b.Rows)
		if run > 0 {
			from = fmt.Sprintf("(SELECT DISTINCT hash(i * %d) %% %d AS i FROM range(%d) t(i))",
				2*run+1, b.Rows*10/9, changedRows)
		}
		file := filepath.Join(dir, fmt.Sprintf("%d.parquet", run))
		files = append(files, file)
		if err := db.Exec(fmt.Sprintf("COPY (SELECT "+customerRow+" FROM %s) TO '%s'", run, from, file)); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// upsertTable is a table to which all engines apply the same upserts.
type upsertTable struct {
	bench   *harness.Bench
	dir     string
	files   []string
	answers map[int]string // of the query after each round
}

// inRounds returns a timed variant that upserts the next file in each round. Its answer must match the other engines'.
func (c *upsertTable) inRounds(
	name string, change func(file string) (took time.Duration, answer string, err error),
) *variant {
	round := 0
	return &variant{engine: name, once: func() (time.Duration, error) {
		round++
		took, answer, err := change(c.files[round])
		if c.answers[round] == "" {
			c.answers[round] = answer
		}
		if err == nil && answer != c.answers[round] {
			err = fmt.Errorf("round %d: the answer is %s; another engine says %s", round, answer, c.answers[round])
		}
		return took, err
	}}
}

// startCustomers starts a node that has the table customers.
func startCustomers(ctx context.Context, b *harness.Bench, dir, file string) (*engine.Node, error) {
	n, err := b.StartNode(ctx, filepath.Join(dir, "lake"))
	if err != nil {
		return nil, err
	}
	if err := loadCustomers(ctx, n, file, ""); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// loadCustomers loads a file into the table customers. Without a mode it creates the table.
func loadCustomers(ctx context.Context, n *engine.Node, file, mode string) error {
	src, err := source.Open(ctx, file, source.Options{})
	if err != nil {
		return err
	}
	defer src.Close()
	if mode == "" {
		_, err = n.Client.CreateTable(ctx, wire.CreateTable{
			Name:    "customers",
			Fields:  src.Schema().Fields,
			Options: wire.TableOptions{PrimaryKey: []string{"id"}},
		})
		if err != nil {
			return err
		}
	}
	_, err = n.Client.LoadChanges(ctx, "customers", rpc.Changes{Mode: mode}, src.Batches())
	return err
}

func (c *upsertTable) upsertTarn(ctx context.Context) (*variant, func(), error) {
	n, err := startCustomers(ctx, c.bench, c.dir, c.files[0])
	if err != nil {
		return nil, nil, err
	}

	return c.inRounds(string(engine.Tarn), func(file string) (took time.Duration, answer string, err error) {
		start := time.Now()
		if err := loadCustomers(ctx, n, file, wire.ModeUpsert); err != nil {
			return 0, "", err
		}
		answer, err = firstValue(ctx, n, readCustomer)
		return time.Since(start), answer, err
	}), func() { n.Close() }, nil
}

// firstValue runs a statement, and returns the first value of its result.
func firstValue(ctx context.Context, n *engine.Node, text string) (value string, err error) {
	rows, err := n.Client.SQL(ctx, text)
	if err != nil {
		return "", err
	}
	for batch, err := range rows.Batches() {
		if err != nil {
			return "", err
		}
		if value == "" {
			value = batch.Column(0).ValueStr(0)
		}
	}
	return value, nil
}

func (c *upsertTable) upsertDuck() (*variant, func(), error) {
	db, err := engine.OpenDuckDB(filepath.Join(c.dir, "duck.db"), c.bench.Threads)
	if err != nil {
		return nil, nil, err
	}
	stop := func() { db.Close() }
	for _, s := range []string{
		"CREATE TABLE customers (id BIGINT PRIMARY KEY, name VARCHAR, balance BIGINT, since DATE)",
		fmt.Sprintf("INSERT INTO customers FROM '%s'", c.files[0]), "CHECKPOINT",
	} {
		if err := db.Exec(s); err != nil {
			stop()
			return nil, nil, err
		}
	}
	return c.inRounds(string(engine.DuckDB), func(file string) (time.Duration, string, error) {
		start := time.Now()
		if err := db.Exec(fmt.Sprintf("INSERT OR REPLACE INTO customers FROM '%s'", file)); err != nil {
			return 0, "", err
		}
		answer, err := db.Integers(readCustomer)
		return time.Since(start), strings.Trim(fmt.Sprint(answer), "[]"), err
	}), stop, nil
}

func (c *upsertTable) upsertClickHouse(ctx context.Context) (*variant, func(), error) {
	click, err := startMergeTree(ctx, c.bench, c.dir)
	if err != nil {
		return nil, nil, err
	}
	stop := func() { click.Stop() }
	insert := "INSERT INTO customers SELECT * FROM file('%s', Parquet)"
	_, _, err = click.Ask(
		"CREATE TABLE customers (id Int64, name String, balance Int64, since Date32) ENGINE = ReplacingMergeTree "+
			"ORDER BY id SETTINGS fsync_after_insert = 1, fsync_part_directory = 1",
		fmt.Sprintf(insert, c.files[0]), "OPTIMIZE TABLE customers FINAL")
	if err != nil {
		stop()
		return nil, nil, err
	}
	return c.inRounds(string(engine.MergeTree), func(file string) (time.Duration, string, error) {
		took, answers, err := click.Ask(fmt.Sprintf(insert, file), readCustomer+" FINAL")
		if err != nil {
			return 0, "", err
		}
		return took, answers[1][0][0], nil
	}), stop, nil
}
