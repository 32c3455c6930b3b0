package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
)

// Levels of a finding.
const (
	findingOK      = "ok"
	findingWarning = "warning"
	findingError   = "error" // the node cannot start or work
)

// finding is the result of one check of tarn doctor.
type finding struct {
	Check string `json:"check"`
	Level string `json:"level"`
	Text  string `json:"text"`
	Next  string `json:"next,omitempty"` // the command that fixes or explains it
}

func doctorCommand(out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check this machine's disks, clock, limits, ports and certificates",
		Long: `Check whether this machine can run a node: disks, fsync, clock, limits, ports and
certificates. It reads the same configuration as "tarn server", and works before the
first start and beside a running node. Run it as the node's user.

It writes one temporary file to each disk. It fails if a check finds an error.`,
		Example: "  tarn doctor --dir ./lake\n  sudo -u tarn tarn doctor --config /etc/tarn/tarn.toml",
		Args:    args(cobra.NoArgs),
	}
	server := serverCommand(out.terminal)
	for _, name := range []string{
		"config", "dir", "disk", "listen", "gossip", "http", "http-cert", "http-key", "master-key",
	} {
		c.Flags().AddFlag(server.Flags().Lookup(name))
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		server.SetContext(c.Context())
		cfg, err := serverConfig(server, out.terminal)
		if err != nil {
			return err
		}
		return printFindings(out, checkMachine(cfg))
	}
	return out.reportFlag(c)
}

func printFindings(out *output, all []finding) error {
	var pairs []pair
	for _, f := range all {
		pairs = append(pairs, pair{f.Level, fmt.Sprintf("%s: %s", f.Check, f.Text)})
		if f.Next != "" {
			pairs = append(pairs, pair{"", "next: " + f.Next})
		}
	}
	if err := out.printMessage(all, func() error { return out.printPairs(pairs) }); err != nil {
		return err
	}

	if i := slices.IndexFunc(all, func(f finding) bool { return f.Level == findingError }); i >= 0 {
		return fault.Errorf(fault.Conflict, "this machine cannot run the node: %s", all[i].Text).
			WithHint("%s", all[i].Next)
	}
	return nil
}
