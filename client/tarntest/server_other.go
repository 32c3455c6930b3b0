//go:build !linux

package tarntest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
)

func startServer(context.Context, string, *slog.Logger) (_ io.Closer, addr string, _ error) {
	return nil, "", fmt.Errorf("a Tarn node needs Linux; run the test in a container: %w", errors.ErrUnsupported)
}
