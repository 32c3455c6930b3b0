package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
)

func backupCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "backup", Short: "Back up and restore tables, and run a standby cluster"})
	c.AddCommand(
		backupCreate(conn, out.terminal),
		backupList(conn, out),
		backupVerify(conn, out.terminal),
		backupPrune(conn, out.terminal),
		backupRestore(conn, out.terminal),
		backupResume(conn, out.terminal),
		backupProgress(conn, out),
		backupAbandon(conn, out.terminal),
		backupFollow(conn, out.terminal),
		backupPromote(conn, out.terminal),
		backupSchedule(conn, out),
	)
	return group(c)
}

func backupCreate(conn *connection, term *terminal) *cobra.Command {
	req := wire.CreateBackup{}
	var every, keep, budget string
	c := &cobra.Command{
		Use:   "create VAULT",
		Short: "Back up all tables",
		Long: `Create a consistent, incremental backup of all tables while the cluster is running.

VAULT is a vault name (see "tarn vault create"), a directory on the node at --addr, or
s3://BUCKET/FOLDER. Only segments that are not yet in the vault are copied. Backups
are stored as plain tar archives.

The first backup into an empty directory requires --new. This prevents a backup
into the mount point of an unmounted disk.

With --every, the cluster runs the backup on a schedule: see "tarn backup schedule".
The leader runs it, so every node must reach the vault. A schedule also reads its
vault back about once a week, and archive vaults more slowly. A cloud bills these
bytes, and --verify-budget limits them.`,
		Example: "  tarn backup create /mnt/shelf --new\n  tarn backup create tape\n" +
			"  tarn backup create cloud --every 1h --keep 30d",
		Args: args(cobra.ExactArgs(1)),
	}
	c.Flags().BoolVar(&req.New, "new", false, "allow the first backup into an empty directory")
	c.Flags().StringVar(&every, "every", "", "`TIME` also store a schedule with this interval (default: back up once)")
	c.Flags().StringVar(&keep, "keep", "",
		"`AGE` with --every: prune older backups after each scheduled backup (default: keep all)")
	c.Flags().StringVar(&budget, "verify-budget", "",
		"`SIZE` with --every: the most that verification reads in 30 days (default: no limit)")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		req.Vault = args[0]
		schedule, err := parseSchedule(req.Vault, every, keep, budget)
		if err != nil {
			return err
		}

		b, err := callWithProgress(ctx, n, term, wire.ActionCreateBackup, req)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.stdout, "backup %s has %s in %s; %s copied\n",
			b.Name, fault.Count(b.Rows, "row"), fault.Count(len(b.Tables), "table"), bytesize.Format(b.CopiedBytes))
		printArchived(term, b.Archived, req.Vault)
		return scheduleBackups(ctx, n, term, schedule)
	})
	return c
}

// printArchived names the other vaults that hold archived rows of a backup.
func printArchived(term *terminal, elsewhere wire.ArchivedElsewhere, vault string) {
	if others := slices.DeleteFunc(elsewhere.Vaults, func(name string) bool { return name == vault }); len(others) > 0 {
		fmt.Fprintf(term.stdout, "also keep the vaults %s, for %s\n",
			strings.Join(others, " and "), fault.Count(elsewhere.Rows, "archived row"))
	}
}

func backupFollow(conn *connection, term *terminal) *cobra.Command {
	every := ""
	c := &cobra.Command{
		Use:   "follow VAULT",
		Short: "Replicate another cluster's backups into a standby cluster",
		Long: `Replicate another cluster's backups into this cluster, for disaster recovery. This
cluster must be empty at first. It becomes a standby: its tables are read-only until
"tarn backup promote". Each run copies only the changes since the previous run, and
commits them at once. New vaults, storage policies and legal holds require
confirmation.

With --every, the cluster follows on a schedule until it is promoted. It pauses at
a backup that requires confirmation, unless --yes was given.

On the primary cluster, run "tarn backup create VAULT --every 1m" with the same vault.`,
		Example: "  tarn backup follow 's3://lake/backups?region=eu-central-1' --every 1m",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&every, "every", "", "`TIME` also store a schedule with this interval (default: check once)")
	settings := confirmationFlags(c, term)
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		schedule, err := parseSchedule(args[0], every, "", "")
		if err != nil {
			return err
		}
		schedule.Follow = true
		schedule.AcceptSettings = settings.yes

		review := wire.ReviewBackup{RestoreBackup: wire.RestoreBackup{Vault: args[0]}, Follow: true}
		f, err := confirmed(ctx, n, settings, review, func(digest string) (wire.Followed, error) {
			return callWithProgress(ctx, n, term, wire.ActionFollow, wire.FollowBackups{
				Vault:   args[0],
				Confirm: digest,
			})
		})
		if err != nil {
			return err
		}
		fmt.Fprintf(term.stdout, "applied backup %s: %s changed, %s copied\n",
			f.Backup, fault.Count(f.Tables, "table"), bytesize.Format(f.Bytes))
		return storeSchedule(ctx, n, term, schedule)
	})
	return c
}

func backupPromote(conn *connection, term *terminal) *cobra.Command {
	var req wire.Promote
	c := &cobra.Command{
		Use:     "promote",
		Short:   "Fail over to this standby cluster and make its tables writable",
		Example: "  tarn backup promote",
		Args:    args(cobra.NoArgs),
	}
	c.Flags().BoolVar(&req.AsIs, "as-is", false, "do not apply the newest backup first")
	settings := confirmationFlags(c, term)
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
		p, err := confirmed(ctx, n, settings, wire.ReviewBackup{Follow: true},
			func(digest string) (wire.Promoted, error) {
				req.Confirm = digest
				return callWithProgress(ctx, n, term, wire.ActionPromote, req)
			})
		if err != nil {
			return err
		}
		fmt.Fprintf(term.stdout,
			"the tables are writable, as of backup %s\nmissing: commits of the last %.0f seconds, since %s\n",
			p.Backup, p.Missing.Seconds(), p.Time.Format(time.DateTime))
		if p.Problem != "" {
			fmt.Fprintf(term.stderr, "no newer backup was applied: %s\n", p.Problem)
		}
		printNotRestored(term, p.NotRestored)
		return nil
	})
	return c
}

func backupList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list VAULT",
		Short:   "List the backups in a vault, newest first",
		Example: "  tarn backup list /mnt/shelf",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionBackups, wire.VaultName{Vault: args[0]})
			if err != nil {
				return err
			}
			s := list.Backups
			return out.printList(
				texts("backup", s, func(b wire.Backup) string { return b.Name }),
				texts("tables", s, func(b wire.Backup) string { return strings.Join(b.Tables, ", ") }),
				numbers("rows", s, func(b wire.Backup) int64 { return b.Rows }),
				sizes("bytes", s, func(b wire.Backup) int64 { return b.Bytes }),
				texts("problem", s, func(b wire.Backup) string { return b.Problem }),
			)
		}),
	})
}

func backupVerify(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "verify VAULT [BACKUP]",
		Short:   "Verify the checksums of backup files",
		Example: "  tarn backup verify /mnt/shelf\n  tarn backup verify /mnt/shelf 2026-12-24",
		Args:    args(cobra.RangeArgs(1, 2)),
		RunE: func(c *cobra.Command, args []string) error {
			return verifyVault(c, conn, term, args[0], strings.Join(args[1:], ""))
		},
	}
}

func verifyVault(c *cobra.Command, conn *connection, term *terminal, vault, backup string) error {
	return conn.withProgress(c.Context(), func(ctx context.Context, n *rpc.Client) error {
		r, err := rpc.Call(ctx, n, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault, Backup: backup})
		if err != nil {
			return err
		}
		for _, p := range r.Problems {
			fmt.Fprintln(term.stdout, p)
		}
		if len(r.Problems) > 0 {
			return fault.Errorf(fault.Corrupt, "%s", fault.Count(len(r.Problems), "problem")).
				WithHint("tarn backup create %s rewrites damaged backup files; "+
					"archived rows are copied from another connected vault", vault)
		}
		fmt.Fprintf(term.stdout, "%s with %s are intact\n", fault.Count(r.Files, "file"), bytesize.Format(r.Bytes))
		return nil
	})
}

func backupPrune(conn *connection, term *terminal) *cobra.Command {
	keep := ""
	req := wire.PruneBackups{}
	c := &cobra.Command{
		Use:     "prune VAULT --keep AGE",
		Short:   "Delete old backups, always keeping the newest backup",
		Example: "  tarn backup prune /mnt/shelf --keep 30d",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&keep, "keep", "", "`AGE` retention period for backups, such as 30d")
	c.Flags().BoolVar(&req.Archives, "archives", false, "also delete archived rows that no table references; "+
		"first check that no backup in another vault needs these rows")
	_ = c.MarkFlagRequired("keep")
	c.RunE = func(c *cobra.Command, args []string) error {
		age, err := span.Parse(keep)
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			req.Vault = args[0]
			req.Keep = age
			p, err := rpc.Call(c.Context(), n, wire.ActionPruneBackups, req)
			if err == nil {
				fmt.Fprintf(term.stdout, "%s removed\n", fault.Count(len(p.Backups), "backup"))
			}
			return err
		})
	}
	return c
}

func backupRestore(conn *connection, term *terminal) *cobra.Command {
	var req wire.RestoreBackup
	c := &cobra.Command{
		Use:   "restore VAULT",
		Short: "Restore all tables, or a single table, from a backup",
		Long: `Restore all tables and views, or a single table, from a backup. They become visible
at once, at the end. If the command is interrupted, repeat it on any node: it continues.

Existing tables are never overwritten: use --as to restore a table under another name.
Vaults, storage policies and legal holds in the backup require confirmation.`,
		Example: "  tarn backup restore /mnt/shelf\n  tarn backup restore /mnt/shelf --backup 2026-12-24 --table " +
			"orders --as orders_before",
		Args: args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&req.Backup, "backup", "", "`BACKUP` backup name or name prefix (default: the newest backup)")
	c.Flags().StringVar(&req.Table, "table", "", "`TABLE` restore only this table")
	c.Flags().StringVar(&req.As, "as", "", "`NAME` with --table: name for the restored table")
	c.Flags().StringArrayVar(&req.Exclude, "exclude", nil, "`NAME` omit this table or view; may be repeated")
	settings := confirmationFlags(c, term)
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		req.Vault = args[0]
		done, err := confirmed(ctx, n, settings, wire.ReviewBackup{RestoreBackup: req},
			func(digest string) (wire.RestoredBackup, error) {
				req.Confirm = digest
				return callWithProgress(ctx, n, term, wire.ActionRestoreBackup, req)
			})
		for _, t := range done.Tables {
			fmt.Fprintf(term.stdout, "%s: %s\n", t.Name, fault.Count(t.Rows, "row"))
		}
		for _, table := range done.Audit {
			fmt.Fprintf(term.stdout, "%s: the audit log of the backed-up cluster\n", table)
		}
		if err == nil && len(done.Tables) == 0 {
			fmt.Fprintf(term.stdout, "backup %s has no further tables to restore\n", done.Backup)
		}
		printArchived(term, done.Archived, req.Vault)
		printNotRestored(term, done.NotRestored)
		return err
	})
	return c
}
