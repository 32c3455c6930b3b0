package shards

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// decodedCopy returns a copy of a data shard that is computed from the other shards of
// its stripe, only for the ranges that are read.
func (s *Store) decodedCopy(at topology.Location, report Report) *segmentCopy {
	open := func() (File, error) {
		st := s.OpenStripe(context.Background(), at)
		d, err := st.Decoder(report)
		if err != nil {
			return nil, errors.Join(err, st.Close())
		}
		return decodedShard{d.Shard(context.Background(), at.DataIndex()), st}, nil
	}
	return &segmentCopy{
		name:       "the rest of its stripe",
		decoded:    true,
		rank:       rankDecoded,
		open:       open,
		group:      "group " + strconv.FormatInt(int64(at.Group.ID), 10),
		dataShards: len(at.Data),
	}
}

// decodedShard is a missing shard that is reconstructed from the rest of its stripe while it is read.
type decodedShard struct {
	tiering.Source
	st *Stripe
}

// ReadAt reconstructs a byte range of the missing shard. If that fails while other shards are unreachable, the error
// wraps ErrUnreachable, because nothing is lost yet.
func (d decodedShard) ReadAt(p []byte, off int64) (int, error) {
	n, err := d.Source.ReadAt(p, off)
	if err != nil && !errors.Is(err, io.EOF) {
		err = errors.Join(err, d.st.Unreachable())
	}
	return n, err
}

func (d decodedShard) Close() error { return d.st.Close() }
