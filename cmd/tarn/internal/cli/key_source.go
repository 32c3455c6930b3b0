package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/crypt"
)

// masterKeyFlag adds --master-key to a command that reads the files of a lake without a node.
func masterKeyFlag(c *cobra.Command) *cobra.Command {
	c.Flags().String("master-key", "", "`SOURCE` master key of an encrypted lake, as for tarn server (TARN_MASTER_KEY)")
	return c
}

// masterKey returns the source in a command's --master-key, or in the environment; nil: none.
func (t *terminal) masterKey(c *cobra.Command) (crypt.Master, error) {
	given, _ := c.Flags().GetString("master-key")
	if err := checkNotEmpty(c); err != nil {
		return nil, err
	}
	return crypt.ParseMaster(cmp.Or(given, t.getenv("TARN_MASTER_KEY")), t.getenv)
}

// checkNotEmpty rejects an empty --master-key, as from an unset shell variable, which would create a lake without
// encryption.
func checkNotEmpty(c *cobra.Command) error {
	if flag := c.Flags().Lookup("master-key"); flag != nil && flag.Changed && flag.Value.String() == "" {
		return fault.Errorf(fault.InvalidArgument, "--master-key is empty").WithHint("specify %s", crypt.SourceSyntax)
	}
	return nil
}

// decryptFile returns the content of a file of a lake, which may be encrypted. It looks for the key ring in the
// directories above the file.
func decryptFile(
	ctx context.Context, master crypt.Master, path string, file io.ReaderAt, size int64,
) (*io.SectionReader, error) {
	id, isEncrypted := crypt.KeyOf(file)
	if !isEncrypted {
		return io.NewSectionReader(file, 0, size), nil
	}
	if master == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is encrypted", path).
			WithHint("set TARN_MASTER_KEY to the master key of the lake: %s", crypt.SourceSyntax)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	ring := crypt.RingAbove(path, id)
	if ring.IsZero() {
		return nil, fault.Errorf(fault.InvalidArgument,
			"could not find a key ring with lake key %s in the parent directories of %s", id, path).
			WithHint("copy the directory %q from a node directory, a disk or a vault into the file's directory",
				crypt.RingFolder)
	}
	secrets, err := ring.Unwrap(ctx, master)
	if err != nil {
		return nil, err
	}
	keys := crypt.NewKeyring(nil)
	keys.Add(secrets)
	return keys.NewReader(file, size, 0)
}

// decryptCertificate decrypts the node.pem of an encrypted lake, with which an operator on the node's machine can
// regain access.
func (t *terminal) decryptCertificate(ctx context.Context, path string, stored []byte) ([]byte, error) {
	master, err := crypt.ParseMaster(t.getenv("TARN_MASTER_KEY"), t.getenv)
	if err != nil {
		return nil, err
	}
	content, err := decryptFile(ctx, master, path, bytes.NewReader(stored), int64(len(stored)))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(content)
}
