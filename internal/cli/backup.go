package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/retry"
)

func backupCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "backup", Short: "Back up all tables, and restore them"})
	c.AddCommand(backupCreate(conn, out.terminal), backupList(conn, out), backupVerify(conn, out.terminal), backupPrune(conn, out.terminal), backupRestore(conn, out.terminal), backupFollow(conn, out.terminal), backupPromote(conn, out.terminal))
	return group(c)
}

func backupCreate(conn *connection, term *terminal) *cobra.Command {
	req := wire.CreateBackup{}
	every := ""
	c := &cobra.Command{
		Use:   "create VAULT",
		Short: "Back up all tables",
		Long: `Back up all tables, as they are at one moment. The cluster goes on working.

VAULT is the name of a vault (tarn vault add), or its place: a directory of the node at
--addr, such as a removable disk, or s3://BUCKET/FOLDER. Each backup copies only the
segments that the vault does not have yet. Its volumes are plain tar archives.

The first backup in an empty directory needs --new, because the directory may be
the place of a disk that is not mounted.`,
		Example: "  tarn backup create /mnt/shelf --new\n  tarn backup create tape\n  tarn backup create cloud --every 1m",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().BoolVar(&req.New, "new", false, "the directory may be empty")
	c.Flags().StringVar(&every, "every", "", "`TIME` after which the next one follows, until the command is ended")
	c.RunE = func(c *cobra.Command, args []string) error {
		req.Vault = args[0]
		return repeat(c.Context(), conn, term, every, func(ctx context.Context, n *client.Client) error {
			b, err := client.Call(ctx, n, wire.ActionCreateBackup, req)
			if err == nil {
				fmt.Fprintf(term.stdout, "backup %s has %s in %s; %s were copied\n", b.Name, fault.Count(b.Rows, "row"), fault.Count(len(b.Tables), "table"), health.Bytes(b.CopiedBytes))
				printArchived(term, b.Archived, req.Vault)
			}
			return err
		})
	}
	return c
}

// printArchived says which rows are neither on the disks nor in the vault of a backup.
func printArchived(term *terminal, elsewhere wire.ArchivedElsewhere, vault string) {
	if others := slices.DeleteFunc(elsewhere.Vaults, func(name string) bool { return name == vault }); len(others) > 0 {
		fmt.Fprintf(term.stdout, "%s are archived: keep the vaults %s, too\n", fault.Count(elsewhere.Rows, "row"), strings.Join(others, " and "))
	}
}

// repeat calls f once, or again and again if every is not empty. Then errors that may pass are only reported.
func repeat(ctx context.Context, conn *connection, term *terminal, every string, f func(context.Context, *client.Client) error) error {
	if every == "" {
		return conn.withProgress(ctx, f)
	}
	pause, err := parseSpan(every)
	if err != nil {
		return err
	}
	for {
		err := conn.withProgress(ctx, f)
		if err != nil && !fault.FromError(err).Retryable() {
			return err
		}
		if err != nil {
			term.printError(err)
		}
		if retry.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

func backupFollow(conn *connection, term *terminal) *cobra.Command {
	every := ""
	c := &cobra.Command{
		Use:   "follow VAULT",
		Short: "Keep an empty cluster up to date with another one, by its backups",
		Long: `Keep an empty cluster up to date with another one, by its backups: a second site that
can take over. The tables can be read here, and changed only there, until
"tarn backup promote". The command copies what has changed since the last time, and
looks again after --every.

On the other cluster, run "tarn backup create VAULT --every 1m" for the same vault.`,
		Example: "  tarn backup follow 's3://lake/backups?region=eu-central-1' --every 1m",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&every, "every", "", "`TIME` between two looks for a new backup, until the command is ended (default: look once)")
	c.RunE = func(c *cobra.Command, args []string) error {
		last := ""
		return repeat(c.Context(), conn, term, every, func(ctx context.Context, n *client.Client) error {
			f, err := client.Call(ctx, n, wire.ActionFollow, wire.VaultName{Vault: args[0]})
			if err == nil && f.Backup != last {
				fmt.Fprintf(term.stdout, "as in backup %s: %s changed, %s were copied\n", f.Backup, fault.Count(f.Tables, "table"), health.Bytes(f.Bytes))
				last = f.Backup
			}
			return err
		})
	}
	return c
}

func backupPromote(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "promote",
		Short:   "Make the tables of a second site writable, because the other cluster is lost",
		Example: "  tarn backup promote",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return conn.withProgress(c.Context(), func(ctx context.Context, n *client.Client) error {
				p, err := client.Call(ctx, n, wire.ActionPromote, wire.None{})
				if err != nil {
					return err
				}
				fmt.Fprintf(term.stdout, "the tables are writable, as in backup %s\nmissing: commits of the last %.0f seconds, since %s\n", p.Backup, p.Missing.Seconds(), p.Time.Format(time.DateTime))
				if p.Problem != "" {
					fmt.Fprintf(term.stderr, "no newer backup was found: %s\n", p.Problem)
				}
				return nil
			})
		},
	}
}

func backupList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list VAULT",
		Short:   "List the backups in a vault, the newest first",
		Example: "  tarn backup list /mnt/shelf",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *client.Client, args []string) error {
			list, err := client.Call(ctx, n, wire.ActionBackups, wire.VaultName{Vault: args[0]})
			if err != nil {
				return err
			}
			s := list.Backups
			return out.printList(
				texts("backup", s, func(b wire.Backup) string { return b.Name }),
				texts("tables", s, func(b wire.Backup) string { return strings.Join(b.Tables, ", ") }),
				numbers("rows", s, func(b wire.Backup) int64 { return b.Rows }),
				numbers("bytes", s, func(b wire.Backup) int64 { return b.Bytes }),
				texts("problem", s, func(b wire.Backup) string { return b.Problem }),
			)
		}),
	})
}

func backupVerify(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "verify VAULT [BACKUP]",
		Short:   "Read the files of backups back, and compare their checksums",
		Example: "  tarn backup verify /mnt/shelf\n  tarn backup verify /mnt/shelf 2026-12-24",
		Args:    args(cobra.RangeArgs(1, 2)),
		RunE: func(c *cobra.Command, args []string) error {
			return verifyVault(c, conn, term, args[0], strings.Join(args[1:], ""))
		},
	}
}

func verifyVault(c *cobra.Command, conn *connection, term *terminal, vault, backup string) error {
	return conn.withProgress(c.Context(), func(ctx context.Context, n *client.Client) error {
		r, err := client.Call(ctx, n, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault, Backup: backup})
		if err != nil {
			return err
		}
		for _, p := range r.Problems {
			fmt.Fprintln(term.stdout, p)
		}
		if len(r.Problems) > 0 {
			return fault.Errorf(fault.Corrupt, "%s", fault.Count(len(r.Problems), "problem")).WithHint("tarn backup create %s copies files of backups again; archived rows are copied from another vault that is connected", vault)
		}
		fmt.Fprintf(term.stdout, "%s with %s are intact\n", fault.Count(r.Files, "file"), health.Bytes(r.Bytes))
		return nil
	})
}

func backupPrune(conn *connection, term *terminal) *cobra.Command {
	keep := ""
	req := wire.PruneBackups{}
	c := &cobra.Command{
		Use:     "prune VAULT --keep AGE",
		Short:   "Remove old backups, but never the newest one",
		Example: "  tarn backup prune /mnt/shelf --keep 30d",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&keep, "keep", "", "`AGE` up to which backups are kept, such as 30d")
	c.Flags().BoolVar(&req.Archives, "archives", false, "also remove archived rows that no table needs any more; make sure that no backup in another vault does")
	_ = c.MarkFlagRequired("keep")
	c.RunE = func(c *cobra.Command, args []string) error {
		age, err := parseSpan(keep)
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			req.Vault = args[0]
			req.Keep = age
			p, err := client.Call(c.Context(), n, wire.ActionPruneBackups, req)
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
		Short: "Bring back all tables of a backup, or one",
		Long: `Bring back all tables and views of a backup, or one table. Tables that exist are
never changed: a table that is still there needs another name.`,
		Example: "  tarn backup restore /mnt/shelf\n  tarn backup restore /mnt/shelf --backup 2026-12-24 --table orders --as orders_before",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&req.Backup, "backup", "", "`BACKUP` or the beginning of its name (default: the newest one)")
	c.Flags().StringVar(&req.Table, "table", "", "`TABLE` restore only this table")
	c.Flags().StringVar(&req.As, "as", "", "`NAME` new name of the table")
	c.RunE = func(c *cobra.Command, args []string) error {
		req.Vault = args[0]
		return conn.withProgress(c.Context(), func(ctx context.Context, n *client.Client) error {
			done, err := client.Call(ctx, n, wire.ActionRestoreBackup, req)
			for _, t := range done.Tables {
				fmt.Fprintf(term.stdout, "%s: %s\n", t.Name, fault.Count(t.Rows, "row"))
			}
			printArchived(term, done.Archived, req.Vault)
			return err
		})
	}
	return c
}
