package cli

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func remoteCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{
		Use:   "remote",
		Short: "Manage the S3 servers that SQL may read and write (remotes)",
	})
	c.AddCommand(remoteCreate(conn, out.terminal), remoteList(conn, out), remoteDrop(conn))
	return group(c)
}

func remoteCreate(conn *connection, term *terminal) *cobra.Command {
	req := wire.Remote{}
	secretFile := ""
	c := &cobra.Command{
		Use:   "create NAME ENDPOINT",
		Short: "Register an S3 server as a remote, or replace its definition",
		Long: `Register an S3 server as a remote, or replace its whole definition. COPY and SELECT
then name its objects as 's3://BUCKET@NAME/KEY'.

Administrators, and the roles in --readers and --writers, reach all buckets that the
credentials allow. Without credentials, requests are anonymous. No command shows the
secret key, and only backups in an encrypted vault contain it.`,
		Example: `  tarn remote create old https://minio.example.com:9000 \
      --access-key-id tarn --secret-key-file secret.txt --readers etl
  tarn remote create aws https://s3.amazonaws.com --region eu-central-1 --readers public`,
		Args: args(cobra.ExactArgs(2)),
	}
	c.Flags().StringVar(&req.Region, "region", "", "`REGION` of the buckets (default: discovered)")
	c.Flags().StringVar(&req.KeyID, "access-key-id", "", "`ID` of the access key")
	c.Flags().StringVar(&secretFile, "secret-key-file", "", "`FILE` with the secret key, or - for standard input")
	c.Flags().StringSliceVar(&req.Readers, "readers", nil, "`ROLE,…` that may read objects")
	c.Flags().StringSliceVar(&req.Writers, "writers", nil, "`ROLE,…` that may create and overwrite objects")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		req.Name = args[0]
		req.Endpoint = args[1]
		req.Secret, err = readSecretKey(secretFile, term.stdin)
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			return rpc.Do(c.Context(), n, wire.ActionSetRemote, req)
		})
	}
	return c
}

func readSecretKey(path string, stdin io.Reader) (_ string, err error) {
	var text []byte
	switch path {
	case "":
	case "-":
		text, err = io.ReadAll(stdin)
	default:
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return "", fault.Errorf(fault.BadInput, "--secret-key-file: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

func remoteList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the remotes, and the roles that may use them",
		Example: "  tarn remote list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionRemotes, wire.None{})
			if err != nil {
				return err
			}
			type row = wire.Remote
			s := list.Remotes
			return out.printList(
				texts("remote", s, func(r row) string { return r.Name }),
				texts("endpoint", s, func(r row) string { return r.Endpoint }),
				texts("region", s, func(r row) string { return r.Region }),
				texts("access_key_id", s, func(r row) string { return r.KeyID }),
				texts("readers", s, func(r row) string { return strings.Join(r.Readers, ", ") }),
				texts("writers", s, func(r row) string { return strings.Join(r.Writers, ", ") }),
			)
		}),
	})
}

func remoteDrop(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:     "drop NAME",
		Short:   "Unregister a remote; its objects are kept",
		Example: "  tarn remote drop old",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			return rpc.Do(ctx, n, wire.ActionRemoveRemote, wire.RemoteName{Name: args[0]})
		}),
	}
}
