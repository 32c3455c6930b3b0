package peer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc/status"
)

// encodeError gives a disk error a fault code, from which decodeError restores it on the calling node.
func encodeError(err error) error {
	if _, wired := err.(*fault.Error); wired || err == nil {
		return err
	}
	if _, isRelayed := err.(interface{ GRPCStatus() *status.Status }); isRelayed { // from tarn-sqld, with its own code
		return fault.FromError(err)
	}
	code := fault.Corrupt // any other error means that the disk cannot be read
	var wired *fault.Error
	var isStatus interface{ GRPCStatus() *status.Status }
	switch {
	case errors.As(err, &wired), errors.As(err, &isStatus):
		code = fault.FromError(err).Code
	case tiering.IsNotExist(err):
		code = fault.ShardNotFound
	case errors.Is(err, fs.ErrExist):
		code = fault.Conflict
	case errors.Is(err, tiering.ErrDiskFull):
		code = fault.DiskFull
	case errors.Is(err, tiering.ErrSuspect), errors.Is(err, shards.ErrUnreachable), shards.NoFilesLeft(err):
		code = fault.Unavailable
	case errors.Is(err, context.DeadlineExceeded):
		code = fault.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		code = fault.Canceled
	}
	return fault.Errorf(code, "%w", err)
}

// decodeError converts an RPC error to a shards.Disk error: the file does not exist, the disk is full, or the data is
// corrupt. All other errors wrap ErrUnreachable.
func decodeError(err error) error {
	if err == nil {
		return nil
	}
	e := fault.FromError(err)
	switch e.Code {
	case fault.ShardNotFound:
		return fmt.Errorf("%w: %w", fs.ErrNotExist, e)
	case fault.DiskFull:
		return fmt.Errorf("%w: %w", tiering.ErrDiskFull, e)
	case fault.Corrupt:
		return fmt.Errorf("%w: %w", tiering.ErrCorrupt, e)
	}
	return fmt.Errorf("%w: %w", shards.ErrUnreachable, e)
}
