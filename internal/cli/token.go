package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
)

func (a *app) tokenCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "token", Short: "Create, list and revoke access tokens"})
	c.AddCommand(a.tokenCreate(), a.tokenKey(), a.tokenList(), a.tokenRevoke())
	return group(c)
}

func (a *app) tokenCreate() *cobra.Command {
	var role, span string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create and print an access token",
		Long: `Create and print an access token. It cannot be shown again, because the cluster
keeps no copy. Clients use it with --token and --ca: see "tarn cluster ca".`,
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
			return a.withClient(c.Context(), func(n *client.Client) error {
				return a.printSecret(n.CreateToken(c.Context(), wire.CreateToken{Name: args[0], Role: role, For: life}))
			})
		},
	}
	c.Flags().StringVar(&span, "for", "", "`TIME` lifetime of the token, such as 90d (default: unlimited)")
	return withRole(c, &role)
}

func (a *app) tokenKey() *cobra.Command {
	return &cobra.Command{
		Use:   "key [NAME]",
		Short: "Print the S3 key of an access token",
		Long: `Print the S3 key of an access token, as variables of the environment. The key has
the role of the token, and ends with it. Without NAME, it is the key of the token
of this call. The keys of other tokens need the role admin.`,
		Example: "  export $(tarn token key dashboard)",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error {
				key, err := n.AccessKey(c.Context(), strings.Join(args, ""))
				if err != nil {
					return err
				}
				return a.printLine("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s", key.ID, key.Secret)
			})
		},
	}
}

// withRole adds the flag --role to a command.
func withRole(c *cobra.Command, role *string) *cobra.Command {
	c.Flags().StringVar(role, "role", string(credential.Reader), "`ROLE` reader, writer, admin or gateway")
	roles := []cobra.Completion{string(credential.Reader), string(credential.Writer), string(credential.Admin), string(credential.Gateway)}
	_ = c.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp)) // the flag is there
	return c
}

// printSecret prints only the secret on standard output, so that it can go into a
// file. The rest is a note on the terminal.
func (a *app) printSecret(s wire.Secret, err error) error {
	if err != nil {
		return err
	}
	until := "forever"
	if !s.Expires.IsZero() {
		until = "until " + credential.Stamp(s.Expires)
	}
	a.note("token %s, valid %s; it cannot be shown again", s.ID, until)
	return a.printLine("%s", s.Text)
}

func (a *app) tokenList() *cobra.Command {
	return a.outputFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the access tokens",
		Example: "  tarn token list",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error { return a.listTokens(c.Context(), n) })
		},
	})
}

func (a *app) listTokens(ctx context.Context, n *client.Client) error {
	s, err := n.Tokens(ctx)
	if err != nil {
		return err
	}
	type row = wire.Token
	return a.printList(
		texts("name", s, func(r row) string { return r.Name }),
		texts("role", s, func(r row) string { return r.Role }),
		times("created", s, func(r row) time.Time { return r.Created }),
		times("expires", s, func(r row) time.Time { return r.Expires }),
		texts("id", s, func(r row) string { return r.ID }),
	)
}

func (a *app) tokenRevoke() *cobra.Command {
	return a.forceFlag(a.nameCommand("revoke NAME", "Revoke an access token, by name or id", "  tarn token revoke dashboard",
		func(ctx context.Context, n *client.Client, name string) error { return n.RevokeToken(ctx, name) }), noAdmin,
		func(ctx context.Context, n *client.Client, name string) error { return n.RevokeTokenAnyway(ctx, name) })
}

// nameCommand returns a command whose only argument is the name of what it changes.
func (a *app) nameCommand(use, short, example string, do func(context.Context, *client.Client, string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: example,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error { return do(c.Context(), n, args[0]) })
		},
	}
}
