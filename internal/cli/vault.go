package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

func (a *app) vaultCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "vault", Short: "Name disks, tapes and buckets outside of the cluster"})
	c.AddCommand(a.vaultAdd(), a.vaultList(), a.vaultVerify(), a.vaultRemove())
	return group(c)
}

func (a *app) vaultAdd() *cobra.Command {
	req := wire.AddVault{}
	keyFile := ""
	c := &cobra.Command{
		Use:   "add NAME PLACE",
		Short: "Make a directory or a bucket a vault",
		Long: `Make a directory or a bucket a vault, for backups and for the rows that storage
policies archive.

PLACE is a directory of the node at --addr: a removable disk, a tape with a file
system, or a directory of another machine. Or it is a bucket: s3://BUCKET/PREFIX, with
?endpoint=https://HOST if it is not on AWS. The node takes the access key from
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from ~/.aws/credentials.

--encrypt prints the key of the vault. Keep it outside of the building.`,
		Example: `  tarn vault add shelf /mnt/shelf
  tarn vault add tape /mnt/ltfs --encrypt
  tarn vault add cloud 's3://lake/archive?region=eu-central-1' --durable`,
		Args: args(cobra.ExactArgs(2)),
	}
	c.Flags().BoolVar(&req.Durable, "durable", false, "rows may be in this vault alone, because it has several copies itself")
	c.Flags().BoolVar(&req.Encrypt, "encrypt", false, "encrypt everything in the vault")
	c.Flags().StringVar(&keyFile, "key-file", "", "`FILE` with the key of a vault that is encrypted already")
	c.RunE = func(c *cobra.Command, args []string) error {
		req.Name = args[0]
		req.Place = args[1]
		if keyFile != "" {
			text, err := os.ReadFile(keyFile)
			if err != nil {
				return fault.Errorf(fault.BadInput, "%w", err)
			}
			req.Key = strings.TrimSpace(string(text))
		}
		return a.withClient(c.Context(), func(n *client.Client) error {
			added, err := n.AddVault(c.Context(), req)
			if err != nil {
				return err
			}
			fmt.Fprintf(a.err, "vault %s is at %s\n", req.Name, req.Place)
			if added.Foreign {
				fmt.Fprintln(a.err, "it belongs to another cluster, so this one only reads it: tarn backup restore "+req.Name)
			}
			if added.Key != "" && keyFile == "" {
				fmt.Fprintln(a.err, "keep this key outside of the building, because nobody can read the vault without it:")
				fmt.Fprintln(a.out, added.Key)
			}
			return nil
		})
	}
	return c
}

func (a *app) vaultList() *cobra.Command {
	return a.outputFlag(&cobra.Command{
		Use:     "list",
		Short:   "List vaults, and what is in them",
		Example: "  tarn vault list",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error {
				list, err := n.Vaults(c.Context())
				if err != nil {
					return err
				}
				type row = wire.Vault
				return a.printList(
					texts("vault", list, func(v row) string { return v.Name }),
					texts("place", list, func(v row) string { return v.Place }),
					texts("state", list, stateOfVault),
					numbers("rows", list, func(v row) int64 { return v.Rows }),
					numbers("bytes", list, func(v row) int64 { return v.Bytes }),
					numbers("waiting", list, func(v row) int64 { return v.Waiting }),
					numbers("restoring", list, func(v row) int64 { return v.Restoring }),
					texts("problem", list, func(v row) string { return v.Problem }),
				)
			})
		},
	})
}

func stateOfVault(v wire.Vault) string {
	state := "offline"
	if v.Connected {
		state = "connected"
	}
	if v.Encrypted {
		state += ", encrypted"
	}
	if v.Durable {
		state += ", durable"
	}
	return state
}

func (a *app) vaultVerify() *cobra.Command {
	return &cobra.Command{
		Use:     "verify NAME",
		Short:   "Read everything in a vault back, and compare its checksums",
		Example: "  tarn vault verify tape",
		Args:    args(cobra.ExactArgs(1)),
		RunE:    func(c *cobra.Command, args []string) error { return a.verifyVault(c, args[0], "") },
	}
}

func (a *app) vaultRemove() *cobra.Command {
	return &cobra.Command{
		Use:     "remove NAME",
		Short:   "Forget a vault that has no archived rows; its files stay",
		Example: "  tarn vault remove tape",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error { return n.RemoveVault(c.Context(), args[0]) })
		},
	}
}

// archivedFlag adds --archived to a command that reads tables.
func (a *app) archivedFlag(c *cobra.Command) *cobra.Command {
	what := ""
	c.Flags().StringVar(&what, "archived", wire.ArchivedFail, "`WHAT` becomes of archived rows: fail, skip or restore")
	_ = c.RegisterFlagCompletionFunc("archived", oneOf(wire.ArchivedFail, wire.ArchivedSkip, wire.ArchivedRestore))
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx, err := client.WithArchived(c.Context(), what)
		if err != nil {
			return err
		}
		c.SetContext(ctx)
		return run(c, args)
	}
	return c
}
