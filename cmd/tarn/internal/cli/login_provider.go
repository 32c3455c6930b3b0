package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
)

func providerCommand(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{Use: "provider", Short: "Set, show and drop the identity provider"}
	c.AddCommand(providerSet(conn), providerShow(conn, out), &cobra.Command{
		Use:     "drop",
		Short:   "Drop the identity provider, and revoke all login tokens",
		Example: "  tarn login provider drop",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			return rpc.Do(ctx, n, wire.ActionSetProvider, wire.SetProvider{})
		}),
	})
	return group(c)
}

func providerSet(conn *connection) *cobra.Command {
	var p wire.Provider
	var lifetime, scopes string
	var attributes []string
	c := &cobra.Command{
		Use:   "set ISSUER",
		Short: "Set the cluster's OpenID Connect provider",
		Long: `Set the cluster's OpenID Connect provider, replacing all earlier settings. Register Tarn
there as a public client with the device authorization grant. A login gets the existing
roles that are named like its groups. Another issuer or client id revokes all login tokens.`,
		Example: "  tarn login provider set https://id.example.com/realms/corp --client-id tarn --attribute country",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) (err error) {
			p.Issuer = args[0]
			p.Scopes = strings.Fields(strings.ReplaceAll(scopes, ",", " "))
			p.Attributes = map[string]string{}
			for _, a := range attributes {
				name, claim, _ := strings.Cut(a, "=")
				p.Attributes[name] = cmp.Or(claim, name)
			}
			p.Lifetime, err = optionalSpan("lifetime", lifetime)
			if err != nil {
				return err
			}
			return rpc.Do(ctx, n, wire.ActionSetProvider, wire.SetProvider{Provider: &p})
		}),
	}
	f := c.Flags()
	f.StringVar(&p.ClientID, "client-id", "tarn", "`ID` client id at the provider, and the audience of ID tokens")
	f.StringVar(&scopes, "scopes", "profile,offline_access", "`SCOPE,…` scopes to request besides openid")
	f.StringVar(&p.UserClaim, "user-claim", "preferred_username", "`CLAIM` claim with the name of a new user")
	f.StringVar(&p.GroupsClaim, "groups-claim", "groups", "`CLAIM` claim with the user's groups")
	f.StringArrayVar(&attributes, "attribute", nil,
		"`NAME[=CLAIM]` user attribute to set from a claim; can be repeated")
	f.StringVar(&lifetime, "lifetime", "1h", "`TIME` lifetime of a login token after its last renewal")
	return c
}

func providerShow(conn *connection, out *output) *cobra.Command {
	return out.reportFlag(&cobra.Command{
		Use:     "show",
		Short:   "Show the settings of the identity provider",
		Example: "  tarn login provider show",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			p, err := rpc.Call(ctx, n, wire.ActionProvider, wire.None{})
			if err != nil {
				return err
			}
			pairs := []pair{
				{"issuer", p.Issuer}, {"client id", p.ClientID}, {"scopes", strings.Join(p.Scopes, ", ")},
				{"user claim", p.UserClaim}, {"groups claim", p.GroupsClaim}, {"lifetime", span.Text(p.Lifetime)},
			}
			pairs = append(pairs, section(
				"attributes",
				slices.Sorted(maps.Keys(p.Attributes)),
				func(name string) string { return name + "=" + p.Attributes[name] },
			)...)
			return out.printMessage(p, func() error { return out.printPairs(pairs) })
		}),
	})
}
