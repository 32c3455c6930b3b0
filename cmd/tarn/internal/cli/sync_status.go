package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

// syncStatusQuery has the most important columns first, because a narrow terminal hides columns from the right.
const syncStatusQuery = `SELECT table_name, state, lag_seconds, stale_since,
	held_bytes, source_table, heartbeat_at, log_position, source, schema_name, error
	FROM system.replication WHERE $1 = '' OR schema_name = $1 ORDER BY schema_name, table_name`

func syncStatus(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "status [SCHEMA]",
		Short:   "Show the state and the lag of replicated tables",
		Long:    "Show the state and the lag of replicated tables, from system.replication.",
		Example: "  tarn sync status\n  tarn sync status shop --output json",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			schema := ""
			if len(args) > 0 {
				schema = args[0]
			}
			columns, err := queryColumns(ctx, n, syncStatusQuery, schema)
			if err != nil {
				return err
			}
			if schema != "" && columns[0].values.Len() == 0 {
				return fault.Errorf(fault.TableNotFound, "schema %q has no replicated tables", schema).
					WithHint("tarn sync status")
			}
			return out.printReplicas(columns)
		}),
	})
}

// printReplicas prints the result of syncStatusQuery. Errors follow a table, which would cut off their remedies.
func (o *output) printReplicas(columns []column) error {
	if o.format != "table" {
		return o.printList(columns...)
	}
	last := len(columns) - 1
	if err := o.printList(columns[:last]...); err != nil {
		return err
	}

	names, failures := columns[0].values, columns[last].values
	var pairs []pair
	for i := range failures.Len() {
		if failures.IsValid(i) {
			pairs = append(pairs, pair{names.ValueStr(i), failures.ValueStr(i)})
		}
	}
	return o.printPairs(pairs)
}

// queryColumns returns a query's whole result, for printList.
func queryColumns(ctx context.Context, n *rpc.Client, query string, values ...any) (columns []column, _ error) {
	result, err := n.SQL(ctx, query, values...)
	if err != nil {
		return nil, err
	}
	var batches []arrow.RecordBatch
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		batch.Retain()
		batches = append(batches, batch)
	}

	for i, field := range result.Schema().Fields() {
		parts := []arrow.Array{array.MakeArrayOfNull(memory.DefaultAllocator, field.Type, 0)}
		for _, batch := range batches {
			parts = append(parts, batch.Column(i))
		}
		whole, err := array.Concatenate(parts, memory.DefaultAllocator)
		if err != nil {
			return nil, err
		}
		columns = append(columns, column{name: field.Name, values: whole})
	}
	return columns, nil
}

func syncDetach(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "detach TABLE...",
		Short: "Turn replicated tables into ordinary tables",
		Long: `Turn replicated tables into ordinary tables. They keep their rows, stop following
their source, and accept all writes. The tables are detached atomically.`,
		Example: "  tarn sync detach shop.orders",
		Args:    args(cobra.MinimumNArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			tables := slices.Compact(slices.Sorted(slices.Values(args)))
			if err := detachReplicas(ctx, n, tables); err != nil {
				return err
			}
			for _, table := range tables {
				fmt.Fprintf(term.stdout, "detached %s\n", table)
			}
			return nil
		}),
	}
}

// detachReplicas uses one transaction, so that the tables stop at the same state of their source.
func detachReplicas(ctx context.Context, n *rpc.Client, tables []string) error {
	tx, err := n.Begin(ctx)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if err := dropSyncLock(tx.In(ctx), n, table); err != nil {
			_ = tx.Rollback(ctx) // the node also ends an idle transaction
			return err
		}
	}
	return tx.Commit(ctx)
}

func dropSyncLock(ctx context.Context, n *rpc.Client, table string) error {
	all, err := n.Positions(ctx, table)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(p wire.Position) bool { return p.Name == naming.SyncLock })
	if i < 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q is not a replica", table).WithHint("tarn sync status")
	}
	return n.MovePosition(ctx, wire.MovePosition{Table: table, Name: naming.SyncLock, From: all[i].Value})
}
