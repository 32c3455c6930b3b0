package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/pki"
)

func tokenCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "token", Short: "Create, list and revoke access tokens"})
	c.AddCommand(tokenCreate(conn, out.terminal), tokenKey(conn, out.terminal), tokenList(conn, out), tokenRevoke(conn))
	return group(c)
}

func tokenCreate(conn *connection, term *terminal) *cobra.Command {
	var role, span string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create and print an access token",
		Long: `Create and print an access token. The token cannot be shown again, because the cluster
does not store it. Clients use it with --token and --ca: see "tarn cluster ca".`,
		Example: "  tarn token create dashboard --role reader --for 90d > dashboard.token",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			life, err := optionalSpan("for", span)
			if err != nil {
				return err
			}
			if _, err := credential.ParseClientRole(role); err != nil {
				return about("--role", err)
			}
			return conn.withClient(c.Context(), func(n *rpc.Client) error {
				secret, err := rpc.Call(c.Context(), n, wire.ActionCreateToken, wire.CreateToken{
					Name: args[0],
					Role: role,
					For:  life,
				})
				if err != nil {
					return err
				}
				return printSecret(term, secret)
			})
		},
	}
	c.Flags().StringVar(&span, "for", "", "`TIME` token lifetime, such as 90d (default: unlimited)")
	return withRole(c, &role)
}

func tokenKey(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "key [NAME]",
		Short: "Print the S3 credentials of an access token",
		Long: `Print the S3 access key of an access token, as environment variables. The key has the
token's role and expires with the token. NAME defaults to the token that this command
authenticates with. Other tokens' keys require the admin role.`,
		Example: "  export $(tarn token key dashboard)",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			key, err := rpc.Call(ctx, n, wire.ActionAccessKey, wire.GetAccessKey{Token: strings.Join(args, "")})
			if err != nil {
				return err
			}
			return term.printLine("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s", key.ID, key.Secret)
		}),
	}
}

// printSecret prints only the token on standard output, so that it can be redirected to a file. Its id and expiry go to
// standard error.
func printSecret(term *terminal, s wire.Secret) error {
	until := "forever"
	if !s.Expires.IsZero() {
		until = "until " + pki.Stamp(s.Expires)
	}
	term.note("token %s, valid %s; it cannot be shown again", s.ID, until)
	return term.printLine("%s", s.Text)
}

func tokenList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the access tokens",
		Example: "  tarn token list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionListTokens, wire.None{})
			if err != nil {
				return err
			}
			s := list.Tokens
			type row = wire.Token
			return out.printList(
				texts("name", s, func(r row) string { return r.Name }),
				texts("role", s, func(r row) string { return r.Role }),
				times("created", s, func(r row) time.Time { return r.Created }),
				times("expires", s, func(r row) time.Time { return r.Expires }),
				texts("id", s, func(r row) string { return r.ID }),
			)
		}),
	})
}

func tokenRevoke(conn *connection) *cobra.Command {
	return forceFlag(conn,
		nameCommand(conn, "revoke NAME", "Revoke an access token, by name or id", "  tarn token revoke dashboard",
			func(ctx context.Context, n *rpc.Client, name string) error {
				return rpc.Do(ctx, n, wire.ActionRevokeToken, wire.Revoke{Name: name})
			}), noAdmin,
		func(ctx context.Context, n *rpc.Client, name string) error {
			return rpc.Do(ctx, n, wire.ActionRevokeToken, wire.Revoke{Name: name, Force: true})
		})
}
