package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// completionTimeout limits how long shell completion waits for the node. Tests raise it.
var completionTimeout = 500 * time.Millisecond

// suggest returns the completions that f fetches from the node, or nil if the node does not answer in time.
func (conn *connection) suggest(ctx context.Context, f func(context.Context, *rpc.Client) []string) []string {
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	c, err := conn.dial(ctx, rpc.WithDialTimeout(completionTimeout))
	if err != nil {
		return nil
	}
	defer c.Close()
	return f(ctx, c)
}

// completeTables completes the first argument with table names and, if files is set, later arguments with file names.
func (conn *connection) completeTables(files bool) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			if files {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return conn.suggest(c.Context(), tableNames), cobra.ShellCompDirectiveNoFileComp
	}
}

func tableNames(ctx context.Context, c *rpc.Client) []string {
	tables, err := c.Tables(ctx)
	if err != nil {
		return nil
	}
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.Name
	}
	return names
}

// completeColumns completes a list of expressions with the columns of the
// table that the first argument names.
func (conn *connection) completeColumns(
	c *cobra.Command, args []string, word string,
) ([]string, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	before := word[:strings.LastIndexAny(word, ", (")+1]
	return conn.suggest(c.Context(), func(ctx context.Context, n *rpc.Client) []string {
		info, err := n.Table(ctx, args[0], expr.At{})
		if err != nil {
			return nil
		}
		var words []string
		for _, f := range info.Schema.Fields {
			words = append(words, before+expr.Col(f.Name).String())
		}
		return words
	}), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// oneOf returns a shell completion function that offers a fixed list of words.
func oneOf(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}

func completeDirs(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveFilterDirs
}
