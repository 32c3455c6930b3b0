package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
)

func backupSchedule(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{Use: "schedule", Short: "List and drop the schedules that --every has stored"}
	c.AddCommand(scheduleList(conn, out),
		nameCommand(conn, "drop VAULT", "Stop scheduled backups to a vault, or stop following it",
			"  tarn backup schedule drop cloud",
			func(ctx context.Context, n *rpc.Client, vault string) error {
				return rpc.Do(ctx, n, wire.ActionRemoveSchedule, wire.VaultName{Vault: vault})
			}))
	return group(c)
}

func scheduleList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the schedules, with the outcome of their last run",
		Example: "  tarn backup schedule list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionSchedules, wire.None{})
			if err != nil {
				return err
			}
			s := list.Schedules
			type row = wire.ScheduleState
			return out.printList(
				texts("vault", s, func(r row) string { return r.Vault }),
				texts("task", s, scheduleTask),
				texts("every", s, func(r row) string { return span.Text(r.Every) }),
				texts("keep", s, func(r row) string { return span.Text(r.Keep) }),
				texts("error", s, func(r row) string { return r.Error }),
				times("last_success", s, func(r row) time.Time { return r.LastSuccess }),
				times("next_run", s, row.NextRun),
				times("last_verified", s, func(r row) time.Time { return r.LastVerified }),
				texts("verify_budget", s, verifyBudget),
			)
		}),
	})
}

func scheduleTask(s wire.ScheduleState) string {
	if s.IsSuspended {
		return "suspended"
	}
	if s.Follow {
		return "follow"
	}
	return "backup"
}

func verifyBudget(s wire.ScheduleState) string {
	if s.VerifyBytes == 0 {
		return ""
	}
	return bytesize.Format(s.VerifyBytes)
}

// parseSchedule reads the flags --every, --keep and --verify-budget. Without --every, the interval is 0.
func parseSchedule(vault, every, keep, budget string) (s wire.Schedule, err error) {
	if every == "" && keep != "" {
		return s, fault.Errorf(fault.InvalidArgument, "--keep needs --every").
			WithHint("to prune once: tarn backup prune %s --keep %s", vault, keep)
	}
	if every == "" && budget != "" {
		return s, fault.Errorf(fault.InvalidArgument, "--verify-budget needs --every")
	}

	s.Vault = vault
	s.Every, err = optionalSpan("every", every)
	if err != nil {
		return s, err
	}
	s.Keep, err = optionalSpan("keep", keep)
	if err != nil || budget == "" {
		return s, err
	}
	s.VerifyBytes, err = bytesize.Parse(budget)
	return s, err
}

// storeSchedule stores a schedule in the cluster, if it has an interval.
func storeSchedule(ctx context.Context, n *rpc.Client, term *terminal, s wire.Schedule) error {
	if s.Every == 0 {
		return nil
	}
	if err := rpc.Do(ctx, n, wire.ActionSetSchedule, s); err != nil {
		return err
	}
	fmt.Fprintf(term.stdout, "the cluster repeats this every %s: tarn backup schedule list\n", span.Text(s.Every))
	return nil
}

// scheduleBackups calls storeSchedule, and then writes a backup that has the schedule. The schedule cannot precede the
// first backup, which creates the vault.
func scheduleBackups(ctx context.Context, n *rpc.Client, term *terminal, s wire.Schedule) error {
	if err := storeSchedule(ctx, n, term, s); err != nil || s.Every == 0 {
		return err
	}
	_, err := callWithProgress(ctx, n, term, wire.ActionCreateBackup, wire.CreateBackup{Vault: s.Vault})
	if fault.IsCode(err, fault.Conflict) { // the schedule is running already
		return nil
	}
	return err
}
