package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
)

// confirmation has the flags that confirm the vaults, storage policies and legal holds in a backup.
type confirmation struct {
	term   *terminal
	digest string
	yes    bool
}

func confirmationFlags(c *cobra.Command, term *terminal) *confirmation {
	f := &confirmation{term: term}
	c.Flags().StringVar(&f.digest, "confirm", "",
		"`DIGEST` install the vaults, storage policies and legal holds that an earlier run listed")
	c.Flags().BoolVar(&f.yes, "yes", false,
		"install any vaults, storage policies and legal holds in the backup without asking")
	return f
}

// confirmed calls apply. If the node requires a confirmation, it shows the settings and calls apply again with their
// digest, so the node installs only what was shown.
func confirmed[T any](
	ctx context.Context, n *rpc.Client, f *confirmation, req wire.ReviewBackup, apply func(digest string) (T, error),
) (T, error) {
	done, err := apply(f.digest)
	if !fault.IsCode(err, fault.InvalidArgument) {
		return done, err
	}
	r, failed := rpc.Call(ctx, n, wire.ActionReviewBackup, req)
	if failed != nil || r.Digest == "" || r.Digest == f.digest { // the error has another cause
		return done, err
	}

	if err := f.ask(r); err != nil {
		return done, err
	}
	return apply(r.Digest)
}

func (f *confirmation) ask(r wire.BackupReview) error {
	fmt.Fprintf(f.term.stderr, "backup %s installs:\n  %s\n", r.Backup, strings.Join(r.Settings, "\n  "))
	if f.yes {
		return nil
	}

	if f.term.inTerminal && f.term.prompt("Type yes to proceed: ") == "yes" {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "the settings of backup %s require confirmation; nothing was changed",
		r.Backup).
		WithHint("to install exactly these settings, add --confirm %s; to install any settings, add --yes", r.Digest)
}

// callWithProgress calls an action and shows its progress meanwhile.
func callWithProgress[Request, Response any](
	ctx context.Context, n *rpc.Client, term *terminal, a wire.Action[Request, Response], req Request,
) (Response, error) {
	ctx, stop := shell.ShowProgress(ctx, n, term.progressWriter())
	defer stop()
	return rpc.Call(ctx, n, a, req)
}
