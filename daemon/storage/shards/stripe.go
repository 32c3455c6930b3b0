package shards

import (
	"context"
	"errors"
	"fmt"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// Stripe is a stripe open for reading, with its reachable shards. Close it when done. Shard positions follow the
// stripe's own scheme, which may be narrower than its placement group's; see StripeSlot.
type Stripe struct {
	at     topology.Location
	scheme tiering.Scheme // may have fewer data shards than the scheme of the group
	slots  []shardSource  // the source of each slot of scheme
}

// shardSource is the file from which a shard is read.
type shardSource struct {
	file File // nil if it cannot be read
	at   topology.ShardAt
	err  error // why file is nil
}

// OpenStripe opens the shards of a stripe, on all disks at the same time. It leaves out
// shards that cannot be opened or do not have the size that the catalog says.
func (s *Store) OpenStripe(ctx context.Context, at topology.Location) *Stripe {
	st := &Stripe{at: at, scheme: tiering.Scheme{Data: len(at.Data), Parity: at.Group.Scheme.Parity}}
	st.slots = make([]shardSource, st.scheme.Width())
	var opens contain.WaitGroup
	for slot := range at.Group.Slots {
		if _, used := at.Shard(at.Group.Scheme, slot); used {
			opens.Go(func() { st.slots[st.StripeSlot(slot)] = s.openShard(ctx, at, slot) })
		}
	}
	opens.Wait()
	return st
}

// openShard opens a stripe's shard at position slot, on the first disk that has it.
func (s *Store) openShard(ctx context.Context, at topology.Location, slot int) shardSource {
	m, _ := at.Shard(at.Group.Scheme, slot)
	var errs []error
	for _, disk := range at.DisksOf(slot) {
		f, err := s.OpenOn(ctx, disk, at.FileOf(at.Group.Scheme, slot), m.Bytes)
		if err == nil {
			return shardSource{file: f, at: topology.ShardAt{Stripe: at.ID, Slot: slot, Disk: disk}}
		}
		errs = append(errs, fmt.Errorf("disk %s: %w", disk, err))
	}
	return shardSource{err: errors.Join(errs...)}
}

// StripeSlot converts a shard's position in the placement group to its position in the stripe. They differ if the
// stripe has fewer data shards than the group allows: parity follows the last data shard.
func (st *Stripe) StripeSlot(slot int) int {
	if st.at.Group.Scheme.Copies() || slot < len(st.at.Data) {
		return slot
	}
	return slot - st.at.Group.Scheme.Data + len(st.at.Data)
}

// Unreachable returns the errors of shards that may exist on disks that cannot be
// accessed now; nil if there are none.
func (st *Stripe) Unreachable() error {
	var errs []error
	for _, src := range st.slots {
		if errors.Is(src.err, ErrUnreachable) {
			errs = append(errs, src.err)
		}
	}
	return errors.Join(errs...)
}

// describe returns names, sizes and hashes of the stripe: from the catalog for copies,
// and otherwise from the trailer of a parity shard.
func (st *Stripe) describe(sources []tiering.Source) (*tiering.Stripe, error) {
	if st.scheme.Copies() {
		return describeData(st.at.ID, st.scheme, st.at.Data)
	}
	return tiering.FindStripe(st.at.ID.String(), st.scheme, sources)
}

// Decoder returns a decoder that reconstructs the stripe's lost shards, numbered as by StripeSlot. report may be nil.
// Errors wrap ErrUnreachable if an unreachable shard could have helped.
func (st *Stripe) Decoder(report Report) (*tiering.Decoder, error) {
	sources := st.sources()
	tell := func(d tiering.Damage) {
		if report != nil && sources[d.Slot] != nil && !errors.Is(d.Err, ErrUnreachable) {
			report(st.slots[d.Slot].at, d.Err)
		}
	}

	described, err := st.describe(sources)
	if err == nil {
		return tiering.NewDecoder(described, sources, tell), nil
	}
	if bad := new(tiering.StripeError); errors.As(err, &bad) {
		for _, d := range bad.Damage {
			tell(d)
		}
	}
	return nil, errors.Join(err, st.Unreachable())
}

// sources returns the stripe's open shard files in shard order; nil for shards that cannot be read.
func (st *Stripe) sources() []tiering.Source {
	all := make([]tiering.Source, len(st.slots))
	for slot, src := range st.slots {
		if src.file != nil {
			all[slot] = src.file
		}
	}
	return all
}

// Close closes all files of the stripe.
func (st *Stripe) Close() error {
	var errs []error
	for _, src := range st.slots {
		if src.file != nil {
			errs = append(errs, src.file.Close())
		}
	}
	return errors.Join(errs...)
}
