package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
)

func keyCommand(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{Use: "key", Short: "Manage the keys for encryption at rest"}
	c.AddCommand(
		keyGenerate(out.terminal),
		conn.addFlags(keyConfirm(conn, out.terminal)),
		conn.addFlags(keyStatus(conn, out)),
		conn.addFlags(keyRotate(conn, out)),
	)
	return group(c)
}

func keyGenerate(term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "generate FILE",
		Short: "Write a new master key to a new file",
		Long: `Write a random master key to a new file that only you can read. A lake is encrypted at
rest if --master-key is specified when the lake is created. Keep the file on a
different device from the lake, readable for the user of the node. Save a copy: without
the key, neither disks nor backups can be read.`,
		Example: "  tarn key generate /etc/tarn/master.key\n" +
			"  tarn server --dir ./lake --master-key /etc/tarn/master.key",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			key := crypt.NewMasterKey()
			f, err := os.OpenFile(args[0], os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
			if errors.Is(err, fs.ErrExist) {
				return fault.Errorf(fault.InvalidArgument,
					"%s exists, and may be the key of a lake; it was left unchanged", args[0]).
					WithHint("name a new file")
			}
			if err != nil {
				return fault.Errorf(fault.InvalidArgument, "%w", err)
			}
			_, err = io.WriteString(f, key.Line())
			if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
				return errors.Join(err, os.Remove(args[0]))
			}
			return term.printLine("master key %s is in %s\nnext: save a copy outside the cluster; "+
				"when a node runs with the key: tarn key confirm COPY", crypt.Fingerprint(key.Proof()), args[0])
		},
	}
}

func keyConfirm(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "confirm COPY",
		Short: "Confirm that you have saved the master key",
		Long: `Confirm that you have a copy of the master key outside the cluster. COPY is that file,
or - to paste the key from a password manager. The key is not sent to the node.

Until then, "tarn status" warns, and backups, archiving and a change of the master key
are refused.`,
		Example: "  tarn key confirm /media/safe/master.key\n  pass show tarn/master | tarn key confirm -",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			key, err := readKeyCopy(ctx, term, n, args[0])
			if err == nil {
				err = rpc.Do(ctx, n, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: key.Proof()})
			}
			if err != nil {
				return err
			}
			return term.printLine("master key %s is confirmed as saved", crypt.Fingerprint(key.Proof()))
		}),
	}
}

// readKeyCopy returns the first key in a saved copy, which must not be the node's own key file.
func readKeyCopy(ctx context.Context, term *terminal, n *rpc.Client, path string) (key crypt.MasterKey, err error) {
	text, err := readCopy(ctx, term, n, path)
	if err != nil {
		return key, err
	}
	keys, err := crypt.ParseMasterKeys(string(text))
	if err != nil {
		return key, fault.Errorf(fault.InvalidArgument, "the copy of the master key is invalid: %w", err).
			WithHint("save the node's key file again")
	}
	return keys[0], nil
}

func readCopy(ctx context.Context, term *terminal, n *rpc.Client, path string) ([]byte, error) {
	if path == "-" {
		return io.ReadAll(io.LimitReader(term.stdin, maxSecret))
	}
	if err := checkIsCopy(ctx, n, path); err != nil {
		return nil, err
	}
	return term.readSecret(ctx, "COPY", path)
}

// lakeAbove returns the directory of an encrypted node, disk or vault that contains a file, or "".
func lakeAbove(file string) string {
	dir, _ := filepath.Abs(file) // reading the file reports the error
	for dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		if rings, _ := filepath.Glob(filepath.Join(dir, crypt.RingFolder, "ring*.json")); rings != nil {
			return dir
		}
	}
	return ""
}

func checkIsCopy(ctx context.Context, n *rpc.Client, path string) error {
	if dir := lakeAbove(path); dir != "" {
		return fault.Errorf(fault.InvalidArgument, "%s is in %s, beside the data that the key protects", path, dir).
			WithHint("move the copy out of the cluster")
	}
	status, err := rpc.Call(ctx, n, wire.ActionKeyStatus, wire.None{})
	given, _ := os.Stat(path) // reading the file reports the error
	for _, file := range status.KeyFiles {
		if own, err := os.Stat(file); err == nil && os.SameFile(own, given) {
			return fault.Errorf(fault.InvalidArgument, "%s is the node's own key file, not a copy", path).
				WithHint("save a copy outside the cluster, and give that copy")
		}
	}
	return err
}

func keyStatus(conn *connection, out *output) *cobra.Command {
	return out.reportFlag(&cobra.Command{
		Use:   "status",
		Short: "Show the state of encryption at rest",
		Long: `Show the master key and the lake keys, without secrets. After a rotation, lines marked
"outdated" list the nodes and backup vaults that still need the previous master key.`,
		Example: "  tarn key status",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			status, err := rpc.Call(ctx, n, wire.ActionKeyStatus, wire.None{})
			if err != nil {
				return err
			}
			return printKeys(out, status)
		}),
	})
}

func keyRotate(conn *connection, out *output) *cobra.Command {
	return out.reportFlag(&cobra.Command{
		Use:   "rotate",
		Short: "Rotate the encryption keys",
		Long: `Create a new lake key, which gives all tables new keys for new files, and encrypt all
lake keys with the current master key. Reads and writes continue. Existing files keep
their keys until a merge rewrites them.

To replace the master key too, first insert a new key as the first line of the key file
on every node, and confirm its copy; or rotate the transit key in HashiCorp Vault.
Standby clusters need the new key first. Remove the previous master key from the nodes
when "tarn key status" lists nothing as outdated, but keep its copy for older copies of
backup vaults.`,
		Example: "  tarn key rotate",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			status, err := rpc.Call(ctx, n, wire.ActionKeyRotate, wire.None{})
			if err != nil {
				return err
			}
			return printKeys(out, status)
		}),
	})
}

func printKeys(out *output, s wire.KeyStatus) error {
	return out.printMessage(s, func() error {
		if !s.Encrypted {
			return out.printPairs([]pair{{"encryption", "off"}})
		}
		saved := "yes"
		if !s.Saved {
			saved = "no; save a copy outside the cluster, then run: tarn key confirm COPY"
		}
		pairs := []pair{
			{"encryption", "AES-256-GCM"}, {"master key", s.MasterKey}, {"saved", saved},
			{"key ring", fmt.Sprintf("revision %d of %s UTC", s.Revision, s.Changed.UTC().Format(time.DateTime))},
			{"lake keys", strconv.Itoa(s.LakeKeys)}, {"active key", s.ActiveKey},
		}
		if s.NextKey != "" {
			pairs = append(pairs, pair{"next key", s.NextKey + ", when all nodes that are up have stored it"})
		}
		for _, old := range s.Outdated {
			pairs = append(pairs, pair{"outdated", old.Place + ": " + old.Reason})
		}
		return out.printPairs(pairs)
	})
}
