package cli

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
)

// identity is how a command proves to a node who calls. Each flag has an environment
// variable, which is not the default of the flag, because the help shows defaults
// and must not show a token.
type identity struct{ cert, token, ca string }

// connectFlags adds the flags of a connection to a node.
func (a *app) connectFlags(c *cobra.Command) *cobra.Command {
	f := c.PersistentFlags()
	f.StringVar(&a.addr, "addr", cmp.Or(a.getenv("TARN_ADDR"), client.DefaultAddr), "`HOST:PORT` address of a node, or several addresses separated by commas: the first one that answers is used (TARN_ADDR)")
	f.StringVar(&a.identity.cert, "cert", "", "`FILE` your private key, your certificate and the certificate of the cluster's authority (TARN_CERT)")
	f.StringVar(&a.identity.token, "token", "", "`TOKEN` access token, or @FILE that contains it; needs --ca (TARN_TOKEN)")
	f.StringVar(&a.identity.ca, "ca", "", "`FILE` certificate of the cluster's authority (TARN_CA)")
	return c
}

// withClient runs f with a connection to a node.
func (a *app) withClient(ctx context.Context, f func(*client.Client) error) error {
	c, err := a.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

func (a *app) dial(ctx context.Context, options ...client.Option) (*client.Client, error) {
	for addr := range strings.SplitSeq(a.addr, ",") {
		if err := checkAddr("--addr", strings.TrimSpace(addr)); err != nil {
			return nil, err
		}
	}
	secrets, err := a.credentials(ctx)
	if err != nil {
		return nil, err
	}
	return client.Dial(ctx, a.addr, append(options, secrets...)...)
}

// credentials reads the certificate or the token. If either flag is given, the
// environment is ignored.
func (a *app) credentials(ctx context.Context) ([]client.Option, error) {
	cert, token, ca := a.identity.cert, a.identity.token, cmp.Or(a.identity.ca, a.getenv("TARN_CA"))
	if cert == "" && token == "" {
		cert = a.getenv("TARN_CERT")
		token = a.getenv("TARN_TOKEN")
	}
	switch {
	case cert != "" && token != "":
		return nil, fault.Errorf(fault.InvalidArgument, "both a certificate and a token are given; a call uses only one").WithHint("give --cert, or --token and --ca")
	case cert != "":
		return a.showCertificate(ctx, cert, ca)
	case token != "":
		return a.showToken(ctx, token, ca)
	case a.identity.ca != "":
		return nil, fault.Errorf(fault.InvalidArgument, "--ca identifies the cluster, not who calls").WithHint("give --token with it, or --cert")
	}
	return nil, nil
}

func (a *app) showCertificate(ctx context.Context, cert, ca string) ([]client.Option, error) {
	pem, err := a.readSecret(ctx, "--cert", cert)
	if err != nil {
		return nil, err
	}
	if ca != "" {
		more, err := a.readSecret(ctx, "--ca", ca)
		if err != nil {
			return nil, err
		}
		pem = append(append(pem, '\n'), more...)
	}
	return []client.Option{client.WithCertificate(pem)}, nil
}

func (a *app) showToken(ctx context.Context, token, ca string) ([]client.Option, error) {
	if ca == "" {
		return nil, fault.Errorf(fault.InvalidArgument, "a token needs --ca: without it, the token could be sent to a node of another cluster").
			WithHint("--ca FILE, or TARN_CA: the output of \"tarn cluster ca\"")
	}
	pem, err := a.readSecret(ctx, "--ca", ca)
	if err != nil {
		return nil, err
	}
	text, err := a.tokenText(ctx, token)
	return []client.Option{client.WithToken(text, pem)}, err
}

// tokenText returns a token that is given as text or as @FILE.
func (a *app) tokenText(ctx context.Context, given string) (string, error) {
	path, isFile := strings.CutPrefix(given, "@")
	if !isFile {
		return given, nil
	}
	text, err := a.readSecret(ctx, "--token", path)
	return strings.TrimSpace(string(text)), err
}

// maxSecret is more than any certificate or token has, in bytes.
const maxSecret = 128 << 10

func (a *app) readSecret(ctx context.Context, flag, path string) ([]byte, error) {
	f, err := a.openInput(ctx, path)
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
