package cli

import "github.com/spf13/cobra"

func syncCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "sync", Short: "Replicate a PostgreSQL or MySQL database"})
	c.AddCommand(syncStatus(conn, out), syncDetach(conn, out.terminal))
	return group(c)
}
