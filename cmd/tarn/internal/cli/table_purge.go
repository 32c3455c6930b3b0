package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/retry"
)

func tablePurge(conn *connection, out *output) *cobra.Command {
	var req wire.Purge
	var file string
	var dryRun, yes, noWait bool
	c := &cobra.Command{
		Use:   "purge TABLE --column NAME --values FILE",
		Short: "Erase rows from all versions, files and vaults",
		Long: `Erase the rows in which a column has any of the given values, as for a request under
the GDPR. They are removed from all versions of the table, its clones, dropped tables,
change feed, topic and materialized views, and the files of all nodes and vaults.
Time travel keeps working. For objects, purge BUCKET.objects with --column key.

This cannot be undone, and needs the admin role. A legal hold or an object lock stops it.
The purge continues if the command is interrupted. Its receipt lists the open steps, such
as a vault that is offline; "tarn table receipts" shows it again. Tarn keeps only keyed
hashes of the values.`,
		Example: "  tarn table purge customers --column email --values emails.txt --dry-run\n" +
			"  tarn table purge customers --column email --values emails.txt",
		Args: args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&req.Column, "column", "", "`NAME` column to compare with the values")
	c.Flags().StringVar(&file, "values", "", "`FILE` file with one value per line; - reads standard input")
	c.Flags().BoolVar(&req.DiscardUploads, "discard-uploads", false,
		"also erase the uploads of Iceberg writers, whose pending commits then fail")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "count the stored rows, and erase nothing")
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&noWait, "no-wait", false, "return when the purge has started")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) (err error) {
		req.Table = args[0]
		if req.Column == "" || file == "" {
			return fault.Errorf(fault.InvalidArgument, "a purge needs --column and --values").
				WithHint("tarn table purge %s --column email --values emails.txt", fault.ShellWord(req.Table))
		}
		req.Values, err = readValues(file, c.InOrStdin())
		action := wire.ActionPurge
		if dryRun {
			action = wire.ActionCountPurge
		} else if err == nil && !yes {
			err = confirmDeletion(out.terminal, "the rows that match "+fault.Count(len(req.Values), "value")+
				" from all versions and backups of "+req.Table)
		}
		if err != nil {
			return err
		}

		receipt, err := rpc.Call(ctx, n, action, req)
		if err == nil && !noWait {
			receipt, err = awaitPurge(ctx, n, receipt)
		}
		if err != nil {
			return err
		}
		return printReceipt(out, receipt)
	})
	return out.formatFlag(c)
}

// readValues returns the non-empty lines of a file. Spaces are part of a value.
func readValues(file string, stdin io.Reader) ([]string, error) {
	read := func() ([]byte, error) { return os.ReadFile(file) }
	if file == "-" {
		read = func() ([]byte, error) { return io.ReadAll(stdin) }
	}
	text, err := read()
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "--values: %w", err)
	}
	if !utf8.Valid(text) {
		return nil, fault.Errorf(fault.InvalidArgument, "--values: %s is not UTF-8 text", file)
	}
	return strings.FieldsFunc(strings.TrimPrefix(string(text), "\ufeff"), func(r rune) bool {
		return r == '\n' || r == '\r'
	}), nil
}

// awaitPurge returns the receipt of a purge when it no longer runs.
func awaitPurge(ctx context.Context, n *rpc.Client, r wire.PurgeReceipt) (wire.PurgeReceipt, error) {
	for id := r.ID; r.State == wire.PurgeRunning; {
		err := retry.Sleep(ctx, 200*time.Millisecond)
		if err == nil {
			r, err = receiptOf(ctx, n, id)
		}
		if err != nil {
			return r, fault.Errorf(fault.FromError(err).Code, "purge %d continues in the background: %w", id, err).
				WithHint("tarn table receipts %d", id)
		}
	}
	return r, nil
}

func receiptNamed(ctx context.Context, n *rpc.Client, number string) (wire.PurgeReceipt, error) {
	id, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return wire.PurgeReceipt{}, fault.Errorf(fault.InvalidArgument, "%q is not the number of a purge", number).
			WithHint("tarn table receipts")
	}
	return receiptOf(ctx, n, id)
}

func receiptOf(ctx context.Context, n *rpc.Client, id int64) (wire.PurgeReceipt, error) {
	list, err := rpc.Call(ctx, n, wire.ActionReceipts, wire.None{})
	if i := slices.IndexFunc(list.Receipts, func(r wire.PurgeReceipt) bool { return r.ID == id }); i >= 0 {
		return list.Receipts[i], nil
	}
	return wire.PurgeReceipt{}, cmp.Or[error](
		err, fault.Errorf(fault.InvalidArgument, "there is no purge %d", id).WithHint("tarn table receipts"),
	)
}

func printReceipt(out *output, r wire.PurgeReceipt) error {
	if r.State == wire.PurgeRefused {
		return fault.Errorf(fault.Held, "purge %d was refused, and nothing was erased: %s", r.ID, r.Steps[0].Problem)
	}
	return out.printMessage(r, func() error {
		type row = wire.PurgeStep
		var erased int64
		for _, s := range r.Steps {
			erased += s.Rows
		}
		columns := []column{
			texts("place", r.Steps, func(s row) string { return s.Place }),
			numbers("table_rows", r.Steps, func(s row) int64 { return s.Rows }),
			times("done", r.Steps, func(s row) time.Time { return s.Done }),
			texts("problem", r.Steps, func(s row) string { return s.Problem }),
		}
		subject := fmt.Sprintf("%s.%s, %s, %s in %s",
			r.Table, r.Column, fault.Count(r.Values, "value"), fault.Count(int(erased), "stored row"),
			fault.Count(r.Stripes, "stripe"))
		if slices.ContainsFunc(r.Steps, func(s row) bool { return acknowledgmentText(s) != "" }) {
			columns = append(columns, texts("acknowledged", r.Steps, acknowledgmentText))
		}
		summary := fmt.Sprintf("purge %d is %s: %s", r.ID, r.State, subject)
		switch r.State {
		case wire.PurgeDryRun:
			columns = slices.Delete(columns, 2, 3)
			summary = "dry run: " + subject
		case wire.PurgeOpen:
			summary += fmt.Sprintf("\nresolve the problems above; to close a place that you have checked, run: "+
				"tarn table acknowledge %d --place PLACE --reason TEXT", r.ID)
		}
		for _, o := range r.Orphans {
			summary += "\n" + orphansText(o)
		}

		if err := out.printList(columns...); err != nil {
			return err
		}
		return out.printDone("a purge does not cover:\n  %s\n%s", strings.Join(r.Exempt, "\n  "), summary)
	})
}

func orphansText(o wire.PurgeOrphans) string {
	rows := fault.Count(o.Rows, "row")
	if o.Rows < 0 {
		rows = "an unknown number of rows"
	}
	return fmt.Sprintf("it leaves %s of table %s without a parent, so foreign key %s becomes NOT VALID",
		rows, o.Table, o.Constraint)
}

func acknowledgmentText(s wire.PurgeStep) string {
	if s.Acknowledged.By == "" {
		return s.Acknowledged.Reason
	}
	return s.Acknowledged.By + ": " + s.Acknowledged.Reason
}

func tableAcknowledge(conn *connection, out *output) *cobra.Command {
	var req wire.AcknowledgePurge
	var all bool
	c := &cobra.Command{
		Use:   "acknowledge ID --reason TEXT",
		Short: "Close the steps that a purge could not do",
		Long: `Record that you have checked places that a purge could not search or erase. This erases
nothing. When no step is open, the receipt says "acknowledged", never "done", and lists
these places. It needs the admin role, and is recorded in the audit log.`,
		Example: "  tarn table acknowledge 3 --place 'table logs' --reason 'it has only sensor readings'",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringArrayVar(&req.Places, "place", nil, "`PLACE` open place, as the receipt names it; may be repeated")
	c.Flags().BoolVar(&all, "all", false, "acknowledge all open places")
	c.Flags().StringVar(&req.Reason, "reason", "", "`TEXT` why the places need no further action")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		r, err := receiptNamed(ctx, n, args[0])
		if err != nil {
			return err
		}
		if req.Reason == "" || all == (req.Places != nil) {
			return fault.Errorf(fault.InvalidArgument, "an acknowledgment needs --reason, and either --place or --all").
				WithHint("tarn table receipts %d", r.ID)
		}

		req.ID = r.ID
		for _, step := range r.Steps {
			if all && step.IsOpen() && step.Problem != "" {
				req.Places = append(req.Places, step.Place)
			}
		}
		r, err = rpc.Call(ctx, n, wire.ActionAcknowledgePurge, req)
		if err != nil {
			return err
		}
		return printReceipt(out, r)
	})
	return out.formatFlag(c)
}

func tableReceipts(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "receipts [ID]",
		Short: "List purges, or show the receipt of a purge",
		Long: `List all purges, or show the completed and open steps of a purge. The state "open"
means that the remaining steps wait for a node, a vault or an operator. The table
system.purges has the steps of all purges.`,
		Example: "  tarn table receipts\n  tarn table receipts 3 --output json > receipt.json",
		Args:    args(cobra.MaximumNArgs(1)),
	}
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		if len(args) == 0 {
			return listReceipts(ctx, out, n)
		}
		r, err := receiptNamed(ctx, n, args[0])
		if err != nil {
			return err
		}
		return printReceipt(out, r)
	})
	return out.formatFlag(c)
}

func listReceipts(ctx context.Context, out *output, n *rpc.Client) error {
	list, err := rpc.Call(ctx, n, wire.ActionReceipts, wire.None{})
	if err != nil {
		return err
	}
	all := slices.Concat(list.Restored, list.Receipts)
	type row = wire.PurgeReceipt
	return out.printList(
		numbers("id", all, func(r row) int64 { return r.ID }),
		texts("table", all, func(r row) string { return r.Table }),
		texts("column", all, func(r row) string { return r.Column }),
		numbers("values", all, func(r row) int64 { return int64(r.Values) }),
		times("requested", all, func(r row) time.Time { return r.Requested }),
		texts("by", all, func(r row) string { return r.By }),
		texts("restored_from", all, func(r row) string { return r.RestoredFrom }),
		texts("state", all, func(r row) string { return r.State }),
	)
}
