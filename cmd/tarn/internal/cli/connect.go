package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/login"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/crypt"
)

// connection is the address and the credentials with which a command connects to a node. The environment
// variables of the credentials are not flag defaults, because the help would print the token.
type connection struct {
	term            *terminal
	addr            string // one address, or several separated by commas
	cert, token, ca string
}

// addFlags adds --addr and the credential flags to a command and its subcommands.
func (conn *connection) addFlags(c *cobra.Command) *cobra.Command {
	f := c.PersistentFlags()
	f.StringVar(&conn.addr, "addr", cmp.Or(conn.term.getenv("TARN_ADDR"), rpc.DefaultAddr),
		"`HOST:PORT` node address, or a comma-separated list; the first reachable node is used (TARN_ADDR)")
	f.StringVar(&conn.cert, "cert", "",
		"`FILE` PEM file with the client key, the client certificate and the CA certificate (TARN_CERT)")
	f.StringVar(&conn.token, "token", "",
		"`TOKEN` access token, or @FILE to read it from a file; requires --ca (TARN_TOKEN)")
	f.StringVar(&conn.ca, "ca", "", "`FILE` CA certificate of the cluster (TARN_CA)")
	return c
}

// run returns a cobra RunE function that calls f with a connected client.
func (conn *connection) run(
	f func(ctx context.Context, n *rpc.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		return conn.withClient(c.Context(), func(n *rpc.Client) error { return f(c.Context(), n, args) })
	}
}

// withClient runs f with a connection to a node.
func (conn *connection) withClient(ctx context.Context, f func(*rpc.Client) error) error {
	ctx, stopRenewal := context.WithCancel(ctx)
	defer stopRenewal()
	c, err := conn.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

func (conn *connection) dial(ctx context.Context, options ...rpc.Option) (*rpc.Client, error) {
	credentials, err := conn.credentials(ctx)
	if err != nil {
		return nil, err
	}
	secrets, err := credentials.Options(ctx, conn.warnOfRenewal)
	if err != nil {
		return nil, err
	}
	options = append(options, rpc.WithLabel(conn.term.getenv("TARN_LABEL")))
	return rpc.Dial(ctx, conn.addr, slices.Concat(options, secrets, conn.term.dialOptions)...)
}

// credentials validates the address, and reads the certificate or the token, or else finds the saved login. If either
// flag is given, the environment is ignored.
func (conn *connection) credentials(ctx context.Context) (c login.Credentials, err error) {
	for addr := range strings.SplitSeq(conn.addr, ",") {
		if err := checkAddr("--addr", strings.TrimSpace(addr)); err != nil {
			return c, err
		}
	}
	sources := conn.term.credentialSources(ctx)
	sources.Addr = conn.addr
	sources.Cert = conn.cert
	sources.Token = conn.token
	sources.CA = conn.ca
	return sources.Credentials()
}

// credentialSources returns sources that read files, and ask for the passphrase of an encrypted certificate.
func (t *terminal) credentialSources(ctx context.Context) login.Sources {
	read := func(flag, path string) ([]byte, error) {
		content, err := t.readSecret(ctx, flag, path)
		if err == nil && flag == "--cert" && crypt.IsEncrypted(bytes.NewReader(content)) {
			return t.decryptCertificate(ctx, path, content)
		}
		return content, err
	}
	return login.Sources{Getenv: t.getenv, ReadFile: read}
}

// tokenText returns a token that is given as text or as @FILE.
func (t *terminal) tokenText(ctx context.Context, given string) (string, error) {
	return t.credentialSources(ctx).TokenText(given)
}

// maxSecret limits the size of a certificate or token file, in bytes.
const maxSecret = 128 << 10

func (t *terminal) readSecret(ctx context.Context, flag, path string) ([]byte, error) {
	f, err := t.openInput(ctx, path)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", flag, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSecret))
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", flag, err)
	}
	return b, nil
}

// withProgress is withClient for long calls. On a terminal it shows their progress.
func (conn *connection) withProgress(ctx context.Context, f func(context.Context, *rpc.Client) error) error {
	return conn.withClient(ctx, func(n *rpc.Client) error {
		ctx, stop := shell.ShowProgress(ctx, n, conn.term.progressWriter())
		defer stop()
		return f(ctx, n)
	})
}
