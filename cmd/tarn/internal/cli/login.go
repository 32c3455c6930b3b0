package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/login"
)

func loginCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{
		Use:   "login",
		Short: "Log in with the cluster's identity provider",
		Long: `Log in with the cluster's OpenID Connect provider. Open the printed page in a browser
on any device. The first login needs --ca.

The login is saved in tarn/logins, below ~/.local/state or %LOCALAPPDATA%.
Commands, mounts and the Python
package use and renew it if they have the same address, and no certificate or token.`,
		Example: "  export TARN_ADDR=n1:7460,n2:7460\n  tarn login --ca ca.pem",
		Args:    args(cobra.NoArgs),
		RunE:    func(c *cobra.Command, _ []string) error { return conn.login(c.Context()) },
	})
	c.AddCommand(loginToken(conn), providerCommand(conn, out))
	return c
}

func (conn *connection) login(ctx context.Context) error {
	term := conn.term
	cluster, exists, err := conn.loginCluster(ctx)
	if err == nil && exists && cluster.CA == nil {
		cluster.CA, err = cluster.SavedAuthorities()
	}
	switch {
	case err != nil:
		return err
	case cluster.File == "":
		return fault.Errorf(fault.InvalidArgument, "there is no directory for the login").
			WithHint("set HOME or XDG_STATE_HOME")
	case cluster.CA == nil:
		return fault.Errorf(fault.InvalidArgument,
			"a login needs --ca, so that it is never sent to an unverified server").
			WithHint("--ca FILE, or TARN_CA: an administrator gets it from \"tarn cluster ca\"")
	}

	l, err := cluster.Start(ctx, func(page, code string) {
		fmt.Fprintf(term.stderr, "Open this page, and confirm the code %s:\n  %s\n", code, page)
	})
	if err != nil {
		return err
	}
	if term.getenv("TARN_CERT") != "" || term.getenv("TARN_TOKEN") != "" {
		fmt.Fprintln(term.stderr, "tarn: commands use this login only after: unset TARN_CERT TARN_TOKEN")
	}
	return term.printDone("logged in as %s", l.User)
}

func loginToken(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "token",
		Short: "Print the token of the saved login",
		Long: `Print the token of the saved login, and renew it first if that is due. The token is a
password for SQL clients. "tarn token key" prints its S3 key.`,
		Example: "  PGPASSWORD=$(tarn login token) psql -h n1 -U ana",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, err := conn.savedLogin(c.Context())
			if err != nil {
				return err
			}
			l, err := cluster.Valid(c.Context(), conn.warnOfRenewal)
			if err != nil {
				return err
			}
			return conn.term.printLine("%s", l.Token)
		},
	}
}

func logoutCommand(conn *connection) *cobra.Command {
	return conn.addFlags(&cobra.Command{
		Use:     "logout",
		Short:   "Delete the saved login, and revoke its tokens",
		Example: "  tarn logout",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, err := conn.savedLogin(c.Context())
			if err != nil {
				return err
			}
			return cluster.End(c.Context(), func(err error) {
				fmt.Fprintf(conn.term.stderr,
					"tarn: the refresh token was not revoked: %s; end the session at the identity provider\n",
					fault.FromError(err).Message)
			})
		},
	})
}

// loginCluster returns the cluster at --addr, and whether it has a saved login.
func (conn *connection) loginCluster(ctx context.Context) (c login.Cluster, exists bool, err error) {
	if conn.cert != "" || conn.token != "" {
		return c, false, fault.Errorf(fault.InvalidArgument, "a login uses neither --cert nor --token")
	}
	c.Addr = conn.addr
	c.File, exists = login.Find(conn.term.getenv, conn.addr)
	if ca := cmp.Or(conn.ca, conn.term.getenv("TARN_CA")); ca != "" {
		c.CA, err = conn.term.readSecret(ctx, "--ca", ca)
	}
	return c, exists, err
}

// savedLogin is like loginCluster, but fails without a saved login.
func (conn *connection) savedLogin(ctx context.Context) (login.Cluster, error) {
	c, exists, err := conn.loginCluster(ctx)
	if err == nil && !exists {
		err = fault.Errorf(fault.Unauthenticated, "you are not logged in at %s", conn.addr).WithHint("tarn login")
	}
	return c, err
}

func (conn *connection) warnOfRenewal(err error) {
	fmt.Fprintf(conn.term.stderr, "tarn: the login was not renewed: %s\n", fault.FromError(err).Message)
}
