package tables

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// rewriteLake is a node with the table e of requestLog, which each measurement clones as t.
type rewriteLake struct {
	bench *harness.Bench
	node  *engine.Node
	files []string
	vault string
}

// rewrites measures the CPU time of changes to all rows of a table, each beside its floor.
func rewrites(ctx context.Context, b *harness.Bench) error {
	files, err := writeSortedFiles(b)
	if err != nil {
		return err
	}
	n, err := b.StartNode(ctx, filepath.Join(b.Dir, "lake"), "--merge", "on", "--vault-roots", b.Dir)
	if err != nil {
		return err
	}
	defer n.Close()
	noteInput(b, requestLog.name, b.Rows)

	l := &rewriteLake{bench: b, node: n, files: files, vault: filepath.Join(b.Dir, "vault")}
	if err := os.Mkdir(l.vault, 0o755); err != nil {
		return err
	}
	err = l.run(ctx,
		l.ingest("e", "--sort-by", "ts"),
		sqlCommand("OPTIMIZE TABLE e"),
		[]string{"backup", "create", l.vault, "--new"},
	)
	if err != nil {
		return err
	}
	if err := l.compareLayouts(ctx); err != nil {
		return err
	}
	return l.compareColumns(ctx)
}

func (l *rewriteLake) compareLayouts(ctx context.Context) error {
	for _, layout := range []struct {
		name, change string
		flags        []string
	}{
		{"sort key", "SET SORTED BY (item)", []string{"--sort-by", "item"}},
		{"partition key", "SET PARTITIONED BY (status)", []string{"--sort-by", "ts", "--partition-by", "status"}},
		{"index", "SET (lookup = 'trace')", []string{"--sort-by", "ts", "--lookup", "trace"}},
	} {
		optimize := sqlCommand("OPTIMIZE TABLE t")
		changing := l.variant(ctx, result.Tarn, cloneTable, sqlCommand("ALTER TABLE t "+layout.change), optimize)
		loading := l.variant(ctx, "a load into that layout", dropTable, l.ingest("t", layout.flags...), optimize)
		if err := inTurn(l.bench, layout.name, "cpu-s", changing, loading); err != nil {
			return err
		}
	}
	return nil
}

func (l *rewriteLake) compareColumns(ctx context.Context) error {
	adding := l.variant(ctx, result.Tarn, cloneTable, sqlCommand("ALTER TABLE t ADD flag INT DEFAULT 0"))
	restoring := l.variant(ctx, "a restore", dropTable,
		[]string{"backup", "restore", l.vault, "--table", "e", "--as", "t"})
	if err := inTurn(l.bench, "add column", "cpu-s", adding, restoring); err != nil {
		return err
	}

	db, err := engine.OpenDuckDB(filepath.Join(l.bench.Dir, "duck.db"), l.bench.Threads)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.Exec(fmt.Sprintf("CREATE TABLE t AS FROM '%s/e-*.parquet'; CHECKPOINT", l.bench.Dir)); err != nil {
		return err
	}
	const update = "UPDATE t SET item = item + 1"
	duck := &variant{engine: string(engine.DuckDB), once: func() (time.Duration, error) {
		before := harness.UsedCPU(syscall.RUSAGE_SELF)
		err := db.Exec(update + "; CHECKPOINT")
		return harness.UsedCPU(syscall.RUSAGE_SELF) - before, err
	}}
	return inTurn(l.bench, "update", "cpu-s", l.variant(ctx, result.Tarn, cloneTable, sqlCommand(update)), duck)
}

var (
	dropTable  = sqlCommand("DROP TABLE IF EXISTS t")
	cloneTable = sqlCommand("CREATE TABLE t CLONE e")
)

func sqlCommand(statement string) []string { return []string{"query", statement} }

func (l *rewriteLake) ingest(table string, flags ...string) []string {
	return append(append([]string{"ingest", table, "--create", "--atomic"}, flags...), l.files...)
}

// variant measures the CPU time that the node and the command line need for some commands, after a first one.
func (l *rewriteLake) variant(ctx context.Context, name string, prepare []string, commands ...[]string) *variant {
	used := func() time.Duration {
		return l.bench.ServerCPU(l.node.PID()) + harness.UsedCPU(syscall.RUSAGE_CHILDREN)
	}
	return &variant{engine: name, once: func() (time.Duration, error) {
		if err := l.run(ctx, dropTable, prepare); err != nil {
			return 0, err
		}
		before := used()
		err := l.run(ctx, commands...)
		return used() - before, err
	}}
}

func (l *rewriteLake) run(ctx context.Context, commands ...[]string) error {
	for _, args := range commands {
		if _, err := l.node.Run(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}
