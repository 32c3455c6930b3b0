package tarntest

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"os/exec"

	"github.com/tarnlake/tarn/daemon"
)

func startServer(ctx context.Context, dir string, logger *slog.Logger) (_ io.Closer, addr string, _ error) {
	installed, _ := exec.LookPath("tarn-sqld") // the node reports it when a statement needs the program
	node, err := daemon.Start(ctx, daemon.Config{
		Dir:    dir,
		Listen: "127.0.0.1:0",
		SQLD:   cmp.Or(os.Getenv("TARN_SQLD_BIN"), installed, "tarn-sqld"),
		Logger: logger,
	})
	if err != nil {
		return nil, "", err
	}
	return node, node.Addr(), nil
}
