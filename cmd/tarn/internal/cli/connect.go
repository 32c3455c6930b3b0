package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"path/filepath"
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
	cert, token, ca := conn.cert, conn.token, cmp.Or(conn.ca, conn.term.getenv("TARN_CA"))
	if cert == "" && token == "" {
		cert = conn.term.getenv("TARN_CERT")
		token = conn.term.getenv("TARN_TOKEN")
	}
	for _, path := range []string{cert, ca} {
		if absolute, err := filepath.Abs(path); err == nil && path != "" { // a mount leaves its working directory
			c.Files = append(c.Files, absolute)
		}
	}
	switch _, isLoggedIn := login.Find(conn.term.getenv, conn.addr); {
	case cert != "" && token != "":
		err = fault.Errorf(fault.InvalidArgument, "both a certificate and a token are set; only one can be used").
			WithHint("use either --cert, or --token and --ca")
	case cert != "":
		c.Certificate, err = conn.readCertificate(ctx, cert, ca)
	case token != "":
		c.Token, c.CA, err = conn.readToken(ctx, token, ca)
	case isLoggedIn:
		c.Saved = new(login.Cluster)
		*c.Saved, err = conn.savedLogin(ctx)
	case conn.ca != "":
		err = fault.Errorf(fault.InvalidArgument, "--ca verifies the cluster, but does not authenticate the client").
			WithHint("add --token, or use --cert, or run tarn login")
	}
	return c, err
}

func (conn *connection) readCertificate(ctx context.Context, cert, ca string) ([]byte, error) {
	pem, err := conn.term.readSecret(ctx, "--cert", cert)
	if err == nil && crypt.IsEncrypted(bytes.NewReader(pem)) {
		pem, err = conn.term.decryptCertificate(ctx, cert, pem)
	}
	if err != nil || ca == "" {
		return pem, err
	}
	more, err := conn.term.readSecret(ctx, "--ca", ca)
	return append(append(pem, '\n'), more...), err
}

func (conn *connection) readToken(ctx context.Context, token, ca string) (text string, pem []byte, err error) {
	if ca == "" {
		return "", nil, fault.Errorf(fault.InvalidArgument,
			"a token needs --ca, so that it is never sent to an unverified server").
			WithHint("--ca FILE, or TARN_CA: the output of \"tarn cluster ca\"")
	}
	pem, err = conn.term.readSecret(ctx, "--ca", ca)
	if err == nil {
		text, err = conn.term.tokenText(ctx, token)
	}
	return text, pem, err
}

// tokenText returns a token that is given as text or as @FILE.
func (t *terminal) tokenText(ctx context.Context, given string) (string, error) {
	path, isFile := strings.CutPrefix(given, "@")
	if !isFile {
		return given, nil
	}
	text, err := t.readSecret(ctx, "--token", path)
	return strings.TrimSpace(string(text)), err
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
