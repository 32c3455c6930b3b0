package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func changesCommand(conn *connection, term *terminal) *cobra.Command {
	var o rpc.ChangesOptions
	var positionFile string
	c := conn.addFlags(&cobra.Command{
		Use:   "changes TABLE",
		Short: "Print the change feed of a table as JSON lines",
		Long: "Print the change feed of a table as JSON lines, in commit order. " +
			"Without --since, the output begins with a snapshot of the table.\n" +
			"ALTER TABLE orders SET (changes = '7 days') creates a feed.",
		Example: "  tarn changes orders --follow\n  tarn changes orders --since 42\n" +
			"  tarn changes orders --position-file orders.position >> orders.ndjson",
		Args: args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			return printChanges(ctx, term, n, args[0], o, positionFile)
		}),
	})
	c.Flags().StringVar(&o.Since, "since", "", "`POSITION` start after a feed position, a table version, or now")
	c.Flags().BoolVarP(&o.Follow, "follow", "f", false, "wait for new changes")
	c.Flags().StringVar(&positionFile, "position-file", "",
		"`FILE` store the position in this file; if it exists, resume from it and ignore --since")
	return c
}

func printChanges(
	ctx context.Context, term *terminal, n *rpc.Client, table string, o rpc.ChangesOptions, positionFile string,
) (failed error) {
	if saved, err := os.ReadFile(positionFile); err == nil {
		o.Since = strings.TrimSpace(string(saved))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fault.Errorf(fault.BadInput, "--position-file: %w", err)
	} else if _, err := os.Stat(filepath.Dir(positionFile)); err != nil {
		return fault.Errorf(fault.BadInput, "--position-file: %w", err)
	}

	var last rpc.ChangeBatch
	defer func() {
		if last.Position != "" && !fault.IsCode(failed, fault.VersionNotFound) {
			fmt.Fprintf(term.stderr, "to continue: tarn changes %s --since %s (offset %d of topic %[1]s.changes)\n",
				fault.ShellWord(table), last.Position, last.Offset)
		}
	}()
	var lines []byte
	for batch, err := range n.Changes(ctx, table, o) {
		switch {
		case err != nil:
		case batch.Rows != nil:
			lines = sink.NewJSONLines(batch.Rows.Schema()).Append(lines[:0], batch.Rows)
			_, err = term.stdout.Write(lines)
		case batch.Position != last.Position:
			last = batch
			err = savePosition(positionFile, batch.Position)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// savePosition replaces a file atomically, unless its name is "".
func savePosition(file, position string) error {
	if file == "" {
		return nil
	}
	f, err := os.Create(file + ".tmp")
	if err != nil {
		return fault.Errorf(fault.BadInput, "--position-file: %w", err)
	}
	_, err = fmt.Fprintln(f, position)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

func topicCommand(conn *connection, term *terminal) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "topic", Short: "Manage typed topics"})
	var overwrite bool
	replay := &cobra.Command{
		Use:     "replay TOPIC",
		Short:   "Reprocess the rejected records of a topic",
		Example: "  tarn query 'SELECT reason FROM orders$rejects LIMIT 10'\n  tarn topic replay orders",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			r, err := rpc.Call(ctx, n, wire.ActionReplay, wire.Replay{Topic: args[0], Overwrite: overwrite})
			if err == nil {
				fmt.Fprintf(term.stdout, "applied %s; %d superseded by later records, %d still rejected\n",
					fault.Count(int(r.Applied), "record"), r.Superseded, r.Rejected)
			}
			return err
		}),
	}
	replay.Flags().BoolVar(&overwrite, "overwrite", false,
		"replay even if the table was changed directly after the rejections; records overwrite rows with the same key")
	c.AddCommand(replay)
	return group(c)
}
