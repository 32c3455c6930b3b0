package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/pki"
)

func certCommand(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{Use: "cert", Short: "Create, list and revoke client certificates"}
	c.AddCommand(certCreate(conn), certList(conn, out),
		forceFlag(conn,
			nameCommand(conn, "revoke NAME", "Revoke client certificates, by client name or serial number",
				"  tarn cluster cert revoke etl",
				func(ctx context.Context, n *rpc.Client, name string) error {
					return rpc.Do(ctx, n, wire.ActionRevokeCert, wire.Revoke{Name: name})
				}), noAdmin,
			func(ctx context.Context, n *rpc.Client, name string) error {
				return rpc.Do(ctx, n, wire.ActionRevokeCert, wire.Revoke{Name: name, Force: true})
			}))
	return group(c)
}

func certCreate(conn *connection) *cobra.Command {
	var role, span, path string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Issue a client certificate",
		Long: `Issue a client certificate. The output file works with --cert: it contains the private
key, the client certificate and the cluster's CA certificate. Only the file's owner can
read it. The private key is generated locally and is never sent to the cluster.`,
		Example: "  tarn cluster cert create etl --role writer --out etl.pem",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			life, err := optionalSpan("for", span)
			if err != nil {
				return err
			}
			if _, err := credential.ParseClientRole(role); err != nil {
				return about("--role", err)
			}
			if path == "" {
				return fault.Errorf(fault.InvalidArgument, "--out is missing").WithHint("--out %s.pem", args[0])
			}
			return conn.withClient(c.Context(), func(n *rpc.Client) error {
				return issueInto(c.Context(), n, path, args[0], role, life)
			})
		},
	}
	c.Flags().StringVar(&path, "out", "", "`FILE` output file; must not exist")
	c.Flags().StringVar(&span, "for", "", "`TIME` certificate lifetime, such as 90d (default 365d)")
	return withRole(c, &role)
}

// issueInto writes a new certificate to path. It creates the file first, so that no certificate is issued that cannot
// be saved.
func issueInto(ctx context.Context, n *rpc.Client, path, name, role string, life time.Duration) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fault.Errorf(fault.InvalidArgument, "--out: %s exists already, and may hold a key in use", path).
			WithHint("choose another file name")
	}
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "--out: %w", err)
	}
	if err := errors.Join(writeIssued(ctx, n, f, name, role, life), f.Close()); err != nil {
		os.Remove(path)
		return err
	}
	return nil
}

func writeIssued(ctx context.Context, n *rpc.Client, f *os.File, name, role string, life time.Duration) error {
	cert, err := n.IssueCertificate(ctx, name, role, life)
	if err != nil {
		return err
	}
	pem, err := pki.MarshalPEM(cert)
	if err != nil {
		return err
	}
	if _, err := f.Write(pem); err != nil {
		return err
	}
	return f.Sync()
}

func certList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the client certificates",
		Example: "  tarn cluster cert list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionListCerts, wire.None{})
			if err != nil {
				return err
			}
			s := list.Certificates
			type row = wire.Certificate
			return out.printList(
				texts("name", s, func(r row) string { return r.Name }),
				texts("role", s, func(r row) string { return r.Role }),
				times("created", s, func(r row) time.Time { return r.Created }),
				times("expires", s, func(r row) time.Time { return r.Expires }),
				texts("revoked", s, func(r row) string {
					if r.Revoked {
						return "revoked"
					}
					return ""
				}),
				texts("serial", s, func(r row) string { return r.Serial }),
			)
		}),
	})
}
