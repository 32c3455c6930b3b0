package cli

import (
	"context"
	"fmt"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func backupResume(conn *connection, term *terminal) *cobra.Command {
	var req wire.ResumeRestored
	c := &cobra.Command{
		Use:   "resume [KIND [NAME]]",
		Short: "Resume the schedules, tasks, copy jobs and webhooks of a restored cluster",
		Long: `Resume the backup schedules, tasks, copy jobs and webhooks that a restore or a
promotion has suspended. First make sure that the backed-up cluster has stopped.

A vault takes the backups of only one cluster. So a schedule continues in a new
vault, in a folder of its old vault.`,
		Example: `  tarn backup resume --dry-run
  tarn backup resume task nightly
  tarn backup resume`,
		Args: args(cobra.MaximumNArgs(2)),
	}
	c.Flags().StringVar(&req.Table, "table", "", "`TABLE` resume only the copy jobs and webhooks of this table")
	c.Flags().BoolVar(&req.DryRun, "dry-run", false, "only list the suspended objects")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		if len(args) > 0 {
			req.Kind = args[0]
			req.Name = strings.Join(args[1:], "")
		}
		done, err := rpc.Call(ctx, n, wire.ActionResumeRestored, req)
		if err != nil {
			return err
		}

		for _, o := range done.Resumed {
			fmt.Fprintln(term.stdout, "resumed", describeObject(o))
		}
		if len(done.Resumed)+len(done.Left) == 0 {
			fmt.Fprintln(term.stdout, "no restored object is suspended")
		}
		printNotRestored(term, done.Left)
		if len(done.Left) > 0 && !req.DryRun {
			return fault.Errorf(fault.Conflict, "%s could not be resumed", fault.Count(len(done.Left), "object")).
				WithHint("run the commands above")
		}
		return nil
	})
	return c
}

// printNotRestored lists objects and their next commands below their reasons.
func printNotRestored(term *terminal, objects []wire.NotRestored) {
	last := ""
	for _, o := range objects {
		heading := "not restored, because " + o.Reason
		if o.IsSuspended {
			heading = "suspended, because " + o.Reason
		}
		if heading != last {
			fmt.Fprintf(term.stderr, "%s:\n", onlyPrintable(heading))
			last = heading
		}
		fmt.Fprintf(term.stderr, "  %s\n    next: %s\n", describeObject(o.ObjectSummary), onlyPrintable(o.Next))
	}
}

func describeObject(o wire.ObjectSummary) string {
	text := fmt.Sprintf("%s %q", onlyPrintable(o.Kind), o.Name)
	if o.Table != "" {
		text += fmt.Sprintf(" of table %q", o.Table)
	}
	if o.Detail != "" {
		text += fmt.Sprintf(": %.200q", o.Detail)
	}
	return text
}

// onlyPrintable replaces control characters, because a vault is not trusted.
func onlyPrintable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
