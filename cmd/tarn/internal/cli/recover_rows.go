package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

const uncommittedWarning = "later rows may include rows that were never committed, or were deleted afterwards"

func recoverRows(conn *connection, out *output) *cobra.Command {
	var table string
	var load, discard, yes bool
	var req wire.LoadLaterRows
	c := out.formatFlag(conn.addFlags(&cobra.Command{
		Use:   "rows",
		Short: "List, load or discard the rows that are newer than a recovered catalog",
		Long: `List the later rows by table: rows that a recovery found on the disks, and that are
newer than the recovered state. The node must be running. Files do not record
whether they were committed, so later rows may include uncommitted rows and parts of
transactions.

--load creates the missing tables and buckets with their contents. It adds nothing to an
existing table or bucket, because deleted rows could come back. The missing objects of
an existing bucket go to a new bucket, whose name it prints.
--as copies the later rows of any table to a new table, where you can inspect them,
and from which you can insert the rows that you need.

The files of later rows are kept until --discard.`,
		Example: "  tarn recover rows\n  tarn recover rows --table orders --as orders_later\n" +
			"  tarn recover rows --load\n  tarn recover rows --discard",
		Args: args(cobra.NoArgs),
	}))
	c.Flags().StringVar(&table, "table", "", "`TABLE` restrict the command to this table")
	c.Flags().BoolVar(&load, "load", false, "recover the missing tables and objects")
	c.Flags().StringVar(&req.As, "as", "", "`NAME` with --table: copy the later rows to a new table")
	c.Flags().BoolVar(&discard, "discard", false,
		"release the files of all later rows, including files on disks that the recovery did not scan")
	c.Flags().BoolVar(&yes, "yes", false, "with --discard: do not ask for confirmation")
	c.MarkFlagsMutuallyExclusive("discard", "load")
	c.MarkFlagsMutuallyExclusive("discard", "table")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
		if req.As != "" && table == "" {
			return fault.Errorf(fault.InvalidArgument, "--as requires --table")
		}

		tables, err := laterRowsOf(ctx, n, table)
		if err != nil {
			return err
		}
		if discard {
			return discardLaterRows(ctx, n, out, tables, yes)
		}
		if load || req.As != "" {
			return loadLaterRows(ctx, n, out.stdout, tables, req)
		}
		return listLaterRows(out, tables)
	})
	return c
}

// laterRowsOf returns the later rows of a table, or of all tables if the name is "".
func laterRowsOf(ctx context.Context, n *rpc.Client, table string) ([]wire.LaterRows, error) {
	list, err := rpc.Call(ctx, n, wire.ActionLaterRows, wire.None{})
	if err != nil || table == "" {
		return list.Tables, err
	}
	named := slices.DeleteFunc(list.Tables, func(t wire.LaterRows) bool {
		return t.Table != table && wire.DefaultSchema+"."+t.Table != table
	})
	if len(named) == 0 {
		return nil, fault.Errorf(fault.TableNotFound, "table %q has no later rows", table).WithHint("tarn recover rows")
	}
	return named, nil
}

func listLaterRows(out *output, s []wire.LaterRows) error {
	type row = wire.LaterRows
	err := out.printList(
		texts("table", s, func(r row) string { return r.Table }),
		flags("new", s, func(r row) bool { return r.New }),
		numbers("inserted", s, func(r row) int64 { return r.Inserted }),
		numbers("updated", s, func(r row) int64 { return r.Updated }),
		numbers("deleted", s, func(r row) int64 { return r.Deleted }),
		flags("incomplete", s, func(r row) bool { return r.Incomplete }),
		flags("loaded", s, func(r row) bool { return r.Loaded }),
	)
	if err == nil && len(s) > 0 {
		fmt.Fprintf(out.stderr, "%s\nnext: tarn recover rows --load, --table TABLE --as NAME, or --discard\n",
			uncommittedWarning)
	}
	return err
}

// discardLaterRows releases the files of all later rows. It needs a confirmation if any of them were not loaded.
func discardLaterRows(ctx context.Context, n *rpc.Client, out *output, tables []wire.LaterRows, yes bool) error {
	var unloaded []string
	for _, t := range tables {
		if !t.Loaded && t.Inserted+t.Updated > 0 {
			unloaded = append(unloaded, t.Table)
		}
	}
	if len(unloaded) > 0 && !yes {
		err := confirmDeletion(out.terminal, "the unloaded later rows of "+strings.Join(unloaded, ", "))
		if err != nil {
			return err
		}
	}

	if err := rpc.Do(ctx, n, wire.ActionDiscardLaterRows, wire.None{}); err != nil {
		return err
	}
	return out.printLine("the files of the later rows were released")
}

// loadLaterRows loads each table's later rows. If one table fails, it continues with the rest.
func loadLaterRows(
	ctx context.Context, n *rpc.Client, w io.Writer, tables []wire.LaterRows, req wire.LoadLaterRows,
) error {
	var errs []error
	for _, t := range tables {
		req.ID = t.ID
		done, err := rpc.Call(ctx, n, wire.ActionLoadLaterRows, req)
		if err != nil && req.As != "" {
			return err
		}
		if err != nil {
			fmt.Fprintf(w,
				"table %s: failed: %s\n  to copy its later rows instead: tarn recover rows --table %[1]s --as NAME\n",
				fault.ShellWord(t.Table), fault.FromError(err).Message)
			errs = append(errs, err)
			continue
		}
		printLoaded(w, t, done, req.As != "")
	}

	if len(tables) == 0 {
		fmt.Fprintln(w, "there are no later rows")
	} else if len(errs) == 0 {
		fmt.Fprintf(w, "%s\nwhen you no longer need their files: tarn recover rows --discard\n", uncommittedWarning)
	}
	return errors.Join(errs...)
}

func printLoaded(w io.Writer, t wire.LaterRows, done wire.LoadedRows, copied bool) {
	if done.Duplicate {
		fmt.Fprintf(w, "table %s: already loaded\n", t.Table)
		return
	}
	if done.Exists {
		fmt.Fprintf(w, "table %s: not loaded, because the table exists\n", t.Table)
		if t.Inserted+t.Updated > 0 {
			fmt.Fprintf(w, "  to copy its later rows: tarn recover rows --table %s --as NAME\n",
				fault.ShellWord(t.Table))
		}
		return
	}
	if done.IsBucket {
		fmt.Fprintf(w, "bucket %s: %s loaded, %d skipped because of incomplete content\n",
			naming.BucketOf(done.Table), fault.Count(done.Rows, "object version"), done.Skipped)
	} else {
		fmt.Fprintf(w, "table %s: %s loaded\n", done.Table, fault.Count(done.Rows, "row"))
	}
	if done.Origin != "" {
		fmt.Fprintf(w, "  they are missing from bucket %s, and may have been deleted there; to copy one back: "+
			"aws s3 cp s3://%s/KEY s3://%[1]s/KEY\n", done.Origin, naming.BucketOf(done.Table))
	}
	if done.Skipped > 0 && !done.IsBucket {
		fmt.Fprintf(w,
			"  %s skipped, because the table has no primary key; to see them: tarn recover rows --table %s --as NAME\n",
			fault.Count(done.Skipped, "updated row"), fault.ShellWord(t.Table))
	}
	if done.Superseded > 0 {
		fmt.Fprintf(w, "  %s superseded by sequence value, possibly including committed SQL changes; "+
			"to see all rows: tarn recover rows --table %s --as NAME\n",
			fault.Count(done.Superseded, "row"), fault.ShellWord(t.Table))
	}
	for _, key := range done.Keys {
		fmt.Fprintf(w, "  includes rows of the load with key %q, which may be incomplete; "+
			"repeating that load would write them again\n", key)
	}
	if t.Deleted > 0 && !copied {
		fmt.Fprintln(w, "  later deletes were not repeated")
	}
}
