package cli

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql"
)

// splitLists splits each comma-separated value of a repeated flag, and returns all items.
func splitLists(texts []string) []string {
	var parts []string
	for _, t := range texts {
		parts = append(parts, sql.SplitList(t)...)
	}
	return parts
}

func atFlag(c *cobra.Command, at *string) {
	c.Flags().StringVar(at, "at", "", "`SNAPSHOT` table version to read: "+
		"a version number (42) or name, a UTC time ('2024-05-06 07:08:09') or a duration ago (2h)")
}

// parseAt parses the value of a flag such as --at: a version number (42) or name, a time (2024-05-06) or a duration
// before now (2h). An empty text means the newest snapshot.
func parseAt(flag, text string, now time.Time) (expr.At, error) {
	if text == "" {
		return expr.At{}, nil
	}
	if version, err := strconv.ParseInt(text, 10, 64); err == nil {
		if version < 1 {
			return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %s: the first version is 1", flag, text)
		}
		return expr.At{Version: version}, nil
	}
	if expr.IsVersionName(text) {
		return expr.At{Name: text}, nil
	}
	length, isNegative := strings.CutPrefix(text, "-")
	if ago, err := span.ParseOrZero(length); err == nil {
		if isNegative {
			return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %s is in the future", flag, text).
				WithHint("%s %s means %[2]s ago", flag, ago)
		}
		return expr.At{Time: now.Add(-ago).UTC()}, nil
	}
	t, err := sql.ParseTime(text)
	if err != nil {
		return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %q is not a version, time or duration", flag, text).
			WithHint("%s 42, %[1]s 2006-01-02, %[1]s '2006-01-02 15:04:05' (UTC unless a zone is given) or %[1]s 2h "+
				"(two hours ago)", flag)
	}
	return expr.At{Time: t}, nil
}

// archivedFlag adds --archived to a command that reads tables.
func archivedFlag(c *cobra.Command) *cobra.Command {
	mode := ""
	c.Flags().StringVar(&mode, "archived", wire.ArchivedFail, "`MODE` handling of archived rows: fail, skip or restore")
	_ = c.RegisterFlagCompletionFunc("archived", oneOf(wire.ArchivedFail, wire.ArchivedSkip, wire.ArchivedRestore))
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx, err := rpc.WithArchived(c.Context(), mode)
		if err != nil {
			return err
		}
		c.SetContext(ctx)
		return run(c, args)
	}
	return c
}

// withRole adds the flag --role to a command.
func withRole(c *cobra.Command, role *string) *cobra.Command {
	c.Flags().StringVar(role, "role", string(credential.Reader),
		"`ROLE` reader, writer, admin, gateway, write-gateway, or a user of CREATE USER")
	roles := []cobra.Completion{
		string(credential.Reader), string(credential.Writer), string(credential.Admin), string(credential.Gateway),
		string(credential.WriteGateway),
	}
	// fails only for an unknown flag
	_ = c.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
	return c
}

const rowsLost = "rows are lost"

const noAdmin = "no admin remains"

// forceFlag adds the flag --force, which runs force instead of the command's own action. consequence completes the help
// text "proceed even if …".
func forceFlag(
	conn *connection, c *cobra.Command, consequence string, force func(context.Context, *rpc.Client, string) error,
) *cobra.Command {
	forced := c.Flags().Bool("force", false, "proceed even if "+consequence)
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !*forced {
			return run(c, args)
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error { return force(c.Context(), n, args[0]) })
	}
	return c
}

// optionalSpan parses the value of a duration flag, such as 2h or 7d. An empty value is 0, which selects the default.
func optionalSpan(flag, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := span.Parse(text)
	if err != nil {
		return 0, about("--"+flag, err)
	}
	return d, nil
}

// checkAddr checks that an address has the form HOST:PORT.
func checkAddr(flag, addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err == nil && port != "" {
		return nil
	}

	example := cmp.Or(exampleAddrs[flag], rpc.DefaultAddr)
	if _, err := strconv.ParseUint(addr, 10, 16); err == nil { // only a port
		example = example[:strings.IndexByte(example, ':')+1] + addr
	}
	return fault.Errorf(fault.InvalidArgument, "%s %q is not an address of the form HOST:PORT", flag, addr).
		WithHint("%s %s", flag, example)
}

// exampleAddrs has a typical value for each address flag that is not about the node's own port.
var exampleAddrs = map[string]string{
	"--postgres":   ":5432",
	"--flight-sql": ":7464",
	"--http":       "127.0.0.1:7461",
	"--s3":         ":9000",
}

// about prefixes an error's message with the name of a flag or configuration key.
func about(what string, err error) error {
	e := *fault.FromError(err)
	e.Message = what + ": " + e.Message
	return &e
}
