package cli

import (
	"context"
	"fmt"
	"net"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func consoleCommand(conn *connection) *cobra.Command {
	return conn.addFlags(&cobra.Command{
		Use:   "console",
		Short: "Print a login link for the web console",
		Long: `Print a link that logs a browser in to the node's web console, with your rights.
The link works once, and expires after ten minutes. It needs no quorum.

The console is on the node's --http port. Beyond loopback, the node needs --http-cert.`,
		Example: "  tarn console\n  xdg-open \"$(tarn console)\"",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			link, err := rpc.Call(ctx, n, wire.ActionConsoleLink, wire.None{})
			if err != nil {
				return err
			}
			conn.term.note("this link works once, and expires after ten minutes%s", tunnelAdvice(ctx, n, link.URL))
			return conn.term.printLine("%s", link.URL)
		}),
	})
}

// tunnelAdvice says how to open a loopback link of a node on another machine, or returns "".
func tunnelAdvice(ctx context.Context, n *rpc.Client, link string) string {
	console, err := url.Parse(link)
	if err != nil || console.Scheme != "http" {
		return ""
	}
	status, _ := n.Status(ctx) // after an error, no node is found
	node, _ := knownNode(ctx, n, status.Node)
	host, _, _ := net.SplitHostPort(node.Address)
	if host == "" || net.ParseIP(host).IsLoopback() {
		return ""
	}
	return fmt.Sprintf("; open it on node %s, or first run: ssh -L %s:%s %s",
		node.Name, console.Port(), console.Host, host)
}
