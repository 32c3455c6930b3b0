package cli

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func webhookCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "webhook", Short: "Manage webhooks"})
	c.AddCommand(
		webhookCreate(conn, out.terminal), webhookList(conn, out),
		webhookChange(conn, out.terminal, wire.ActionSkipWebhook, "skip",
			"Skip the failing batch of a webhook, or the gap that has stopped it", "resumed"),
		webhookChange(conn, out.terminal, wire.ActionDropWebhook, "drop", "Drop a webhook", "dropped"),
	)
	return group(c)
}

func webhookCreate(conn *connection, term *terminal) *cobra.Command {
	var req wire.CreateWebhook
	var secretFile string
	c := &cobra.Command{
		Use:     "create TABLE NAME --url URL",
		Short:   "Send the future changes of a table to a URL, and print the secret that signs them",
		Example: "  tarn webhook create orders large --url https://example.com/hooks/orders --where 'total > 1000'",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			req.WebhookName = wire.WebhookName{Table: args[0], Name: args[1]}
			if secretFile != "" {
				secret, err := os.ReadFile(secretFile)
				req.Secret = strings.TrimSpace(string(secret))
				if err != nil || req.Secret == "" {
					return fault.Errorf(fault.BadInput, "--secret-file %s is empty or cannot be read", secretFile)
				}
			}
			created, err := rpc.Call(ctx, n, wire.ActionCreateWebhook, req)
			if err == nil && secretFile == "" {
				fmt.Fprintf(term.stderr, "created webhook %s; its secret is shown only once:\n", req.Name)
				fmt.Fprintln(term.stdout, created.Secret)
			} else if err == nil {
				fmt.Fprintf(term.stderr, "created webhook %s\n", req.Name)
			}
			return err
		}),
	}
	c.Flags().StringVar(&req.URL, "url", "", "`URL` target of the POST requests")
	c.Flags().StringVar(&req.Where, "where", "", "`CONDITION` send only the changes whose old or new row matches")
	c.Flags().StringVar(&req.User, "as", "", "`USER` apply this user's grants, row policies and masks (default: admin)")
	c.Flags().StringVar(&secretFile, "secret-file", "",
		"`FILE` read the signing secret (whsec_…) from this file instead of generating it")
	return c
}

func webhookList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the webhooks with their lag and errors",
		Example: "  tarn webhook list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionWebhooks, wire.None{})
			if err != nil {
				return err
			}
			type row = wire.WebhookInfo
			s := list.Webhooks
			return out.printList(
				texts("table", s, func(r row) string { return r.Table }),
				texts("webhook", s, func(r row) string { return r.Name }),
				texts("target", s, func(r row) string { return r.URL }),
				texts("where", s, func(r row) string { return r.Where }),
				texts("user", s, func(r row) string { return r.User }),
				texts("state", s, func(r row) string { return r.State }),
				texts("lag", s, func(r row) string { return strconv.FormatInt(r.Lag, 10) }),
				times("updated", s, func(r row) time.Time { return r.Updated }),
				texts("error", s, func(r row) string { return r.Error }),
			)
		}),
	})
}

func webhookChange(
	conn *connection, term *terminal, action wire.Action[wire.WebhookName, wire.None], verb, help, done string,
) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " TABLE NAME",
		Short:   help,
		Example: "  tarn webhook " + verb + " orders large",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			err := rpc.Do(ctx, n, action, wire.WebhookName{Table: args[0], Name: args[1]})
			if err == nil {
				fmt.Fprintf(term.stdout, "%s webhook %s\n", done, args[1])
			}
			return err
		}),
	}
}
