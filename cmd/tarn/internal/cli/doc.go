// Package cli implements the tarn command line. It parses flags, calls the client, loader, daemon, mount or gateway,
// and prints the results. Each command group has its own file, in which its subcommands are declared and registered. A
// command is a function of the parts that it needs: terminal, output and connection.
//
// Most commands call one action of a node; see docs/internals/protocol.md#actions.
//
// # Invariants
//
//   - Commands return errors, and the function run turns them into a message and an exit status.
//   - Only the files *_linux.go import the node or the mount, so the other commands run on every system; see host.go.
//   - A credential from the environment is never a flag's default, because the help would print it.
//   - Each command has a summary, and an example unless it is only a group. A test compares docs/reference/cli.md with
//     these texts.
//
// # Files to read first
//
//   - root.go: the tree of commands, and exit statuses.
//   - connect.go, terminal.go and output.go: the parts that commands share.
//   - disk.go: a typical command group.
//   - server_linux.go: the flags of a node.
package cli
