package shards

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// StripeWriter writes one stripe with parity:
//
//	for each segment: Create, Write…, Commit    // data shards, one after the other
//	Seal                                        // parity shards, then verification
//
// Shard i goes to the placement group's disk i, on any node. Parity is computed from the bytes on the disks, not from
// the bytes that were sent, and every shard is read back twice before Seal succeeds: by the node that has it and by
// this node. A StripeWriter is not safe for concurrent use. It ends with Seal or Abort.
type StripeWriter struct {
	store   *Store
	index   uint64 // catalog index at which the group was chosen
	group   topology.Group
	purpose tiering.Purpose
	file    NewShard       // the current data shard; nil between shards
	content io.WriteCloser // encrypts, and calls writeStored
	id      catalog.SegmentID
	sent    *xxh3.Hasher // checksum of the bytes written to file
	size    int64        // bytes written to file
	made    topology.NewStripe
}

// BeginStripe begins a stripe in a placement group of the storage class in which all
// disks accept shards. Stripes are distributed over such groups by a hash of their ids,
// and so that the disks get equal shares of the table.
// The error is fault.Unavailable if there is no such group.
func (s *Store) BeginStripe(
	view *catalog.State, home StorageClass, table catalog.TableID, id catalog.SegmentID,
) (*StripeWriter, error) {
	groups := s.stripeGroups(view, home)
	if len(groups) == 0 {
		return nil, fault.Errorf(fault.Unavailable, "no placement group of %s on tier %s has all of its disks",
			home.Scheme, home.Tier).
			WithHint("tarn disk list")
	}

	slow := func(g topology.Group) bool {
		return slices.ContainsFunc(g.Slots, func(slot topology.Slot) bool { return s.isSlow(slot.Disk) })
	}
	if fast := slices.DeleteFunc(slices.Clone(groups), slow); len(fast) > 0 {
		groups = fast
	}
	g := s.spread.choose(groups, table, id)

	made := topology.NewStripe{Stripe: topology.Stripe{Group: g.ID}, Placed: make([]string, g.Scheme.Width())}
	return &StripeWriter{store: s, index: view.Index(), group: g, purpose: home.Purpose, made: made}, nil
}

// stripeGroups returns the placement groups with a given tier and scheme whose disks all accept merged segments.
func (s *Store) stripeGroups(view *catalog.State, home StorageClass) []topology.Group {
	return slices.DeleteFunc(view.Topology.Groups(), func(g topology.Group) bool {
		return !s.acceptsStripes(view, g, home)
	})
}

func (s *Store) acceptsStripes(view *catalog.State, g topology.Group, home StorageClass) bool {
	if g.Tier != home.Tier || g.Scheme != home.Scheme {
		return false
	}
	for _, slot := range g.Slots {
		if s.avoids(slot.Disk, home.fillLimit()) || !s.acceptsShards(view, slot.Disk, home.fillLimit()) {
			return false
		}
	}
	return true
}

// CanStripe reports whether an erasure-coded stripe can be written now: a placement group with this tier and scheme has
// all its disks writable.
func (s *Store) CanStripe(view *catalog.State, home StorageClass) bool {
	accepts := func(g topology.Group) bool { return s.acceptsStripes(view, g, home) }
	return !home.Scheme.Copies() && slices.ContainsFunc(view.Topology.Groups(), accepts)
}

// Create begins the next data shard, after the previous shard's Commit. It panics if the stripe is full.
func (s *StripeWriter) Create(table catalog.TableID, id catalog.SegmentID) (err error) {
	if s.file != nil || len(s.made.Data) == s.group.Scheme.Data {
		panic("BUG: shards: too many data shards for the stripe")
	}
	s.id = id
	s.content = encrypt(s.store.Keys, s.writeStored, table, id)
	s.sent = xxh3.New()
	s.size = 0
	s.file, err = s.create(len(s.made.Data), topology.SegmentFile(id))
	return err
}

// create starts writing a shard file on the placement group's disk at position slot.
func (s *StripeWriter) create(slot int, file topology.ShardFile) (NewShard, error) {
	disk, err := s.store.Disk(s.group.Slots[slot].Disk)
	if err != nil {
		return nil, err
	}
	return disk.Create(context.Background(), file, s.purpose)
}

// Write appends to the current data shard.
func (s *StripeWriter) Write(p []byte) (int, error) { return s.content.Write(p) }

func (s *StripeWriter) writeStored(p []byte) (int, error) {
	s.sent.Write(p)
	s.size += int64(len(p))
	return s.file.Write(p)
}

// Commit makes the current data shard durable. It fails if the disk received anything
// other than the bytes that were sent.
func (s *StripeWriter) Commit() (topology.Shard, error) {
	if err := s.content.Close(); err != nil {
		return topology.Shard{}, err
	}
	r, err := s.file.Commit()
	s.file = nil
	if err != nil {
		return topology.Shard{}, err
	}

	// The shard is recorded before it is checked, so that Abort discards a wrong one, too.
	m := topology.Shard{Segment: s.id, Bytes: r.Size, Hash: r.Hash}
	s.markPlaced(len(s.made.Data))
	s.made.Data = append(s.made.Data, m)
	if len(s.made.Data) == 1 {
		s.made.ID = s.id
	}

	sent := tiering.Receipt{Size: s.size, Hash: hashText(s.sent)}
	if r != sent && !failpoint.On(failpoint.TrustReceipt) {
		return m, fault.Errorf(fault.Corrupt,
			"segment %s: its disk received %d bytes with hash %s; %d bytes with hash %s were sent",
			s.id, r.Size, r.Hash, sent.Size, sent.Hash)
	}
	return m, nil
}

func (s *StripeWriter) markPlaced(slot int) { s.made.Placed[slot] = s.group.Slots[slot].Disk }

// Seal writes the parity of at least two data shards, verifies all shards on their disks
// and returns the stripe for the catalog commit. After an error the stripe is discarded.
func (s *StripeWriter) Seal(ctx context.Context) (topology.NewStripe, error) {
	if len(s.made.Data) < 2 {
		panic("BUG: shards: a stripe of fewer than two segments")
	}
	if err := s.encode(ctx); err != nil {
		return topology.NewStripe{}, errors.Join(err, s.Abort())
	}
	if failpoint.On(failpoint.SealBlind) {
		return s.made, nil
	}
	if err := s.readBack(ctx); err != nil {
		return topology.NewStripe{}, errors.Join(err, s.Abort())
	}
	return s.made, nil
}

// scheme returns the scheme of the stripe, which may have fewer data shards than its placement group allows.
func (s *StripeWriter) scheme() tiering.Scheme {
	return tiering.Scheme{Data: len(s.made.Data), Parity: s.group.Scheme.Parity}
}

// description returns names, sizes and hashes of the data shards for the erasure code.
func (s *StripeWriter) description() (*tiering.Stripe, error) {
	return describeData(s.made.ID, s.scheme(), s.made.Data)
}

func describeData(id catalog.SegmentID, scheme tiering.Scheme, shards []topology.Shard) (*tiering.Stripe, error) {
	var data []tiering.Shard
	for _, m := range shards {
		data = append(data, tiering.Shard{Name: topology.SegmentFile(m.Segment).String(), Size: m.Bytes, Hash: m.Hash})
	}
	return tiering.NewStripe(id.String(), scheme, data)
}

// encode writes the parity of the data shards, which it reads from the disks.
func (s *StripeWriter) encode(ctx context.Context) error {
	described, err := s.description()
	if err != nil {
		return err
	}

	data := s.open(ctx)
	defer data.Close()
	files, writers, err := s.createParity()
	if err != nil {
		return errors.Join(err, abortAll(files))
	}
	_, sent, err := described.Encode(ctx, data.sources()[:len(s.made.Data)], writers)
	if err != nil {
		return errors.Join(err, abortAll(files))
	}
	return s.commitParity(files, sent)
}

func (s *StripeWriter) createParity() (files []NewShard, writers []io.Writer, err error) {
	for n := range s.group.Scheme.Parity {
		f, err := s.create(s.group.Scheme.Data+n, topology.ShardFile{ID: s.made.ID, Parity: n})
		if err != nil {
			return files, nil, err
		}
		files = append(files, f)
		writers = append(writers, f)
	}
	return files, writers, nil
}

// commitParity makes the parity shards durable and compares the receipts of their disks
// with what was sent.
func (s *StripeWriter) commitParity(files []NewShard, sent []tiering.Receipt) error {
	for n, f := range files {
		r, err := f.Commit()
		if err != nil {
			return errors.Join(err, abortAll(files[n+1:]))
		}
		s.markPlaced(s.group.Scheme.Data + n)
		if r != sent[n] {
			err := fault.Errorf(fault.Corrupt, "parity %d of stripe %s: the disk received %v; %v was sent",
				n, s.made.ID, r, sent[n])
			return errors.Join(err, abortAll(files[n+1:]))
		}
		s.made.Parity = append(s.made.Parity, topology.Shard{Bytes: r.Size, Hash: r.Hash})
	}
	return nil
}

func abortAll(files []NewShard) error {
	var errs []error
	for _, f := range files {
		errs = append(errs, f.Abort())
	}
	return errors.Join(errs...)
}

// EncodeParity recomputes parity shard n of a stripe from its data shards, which must all be readable. It is for
// stripes that have lost all parity, and with it the trailer that a Decoder needs. After an error, discard the output.
func (st *Stripe) EncodeParity(ctx context.Context, n int, to io.Writer) error {
	described, err := describeData(st.at.ID, st.scheme, st.at.Data)
	if err != nil {
		return err
	}

	writers := make([]io.Writer, st.scheme.Parity)
	for i := range writers {
		writers[i] = io.Discard
	}
	writers[n] = to
	_, made, err := described.Encode(ctx, st.sources()[:st.scheme.Data], writers)
	if err != nil {
		return err
	}
	if want := st.at.Parity[n]; made[n].Hash != want.Hash {
		return fault.Errorf(fault.Corrupt, "parity %d of stripe %s was recomputed with hash %s; the catalog says %s",
			n, st.at.ID, made[n].Hash, want.Hash)
	}
	return nil
}

// readBack verifies all shards on their disks. The expected checksums come from the
// parity trailers on the disks and from the hashes that the commit will contain, not from
// the encoder.
func (s *StripeWriter) readBack(ctx context.Context) error {
	if err := s.hashOnDisks(ctx); err != nil {
		return err
	}

	all := s.open(ctx)
	defer all.Close()
	found, err := all.describe(all.sources())
	if err != nil {
		return err
	}
	want, err := s.description()
	if err != nil {
		return err
	}
	if !slices.Equal(found.Data, want.Data) {
		return fault.Errorf(fault.Corrupt, "stripe %s: its parity describes the shards %v; want %v",
			s.made.ID, found.Data, want.Data)
	}
	return found.Verify(ctx, all.sources())
}

// hashOnDisks makes every node hash the shards on its own disks, bypassing its caches.
func (s *StripeWriter) hashOnDisks(ctx context.Context) error {
	at := s.location()
	errs := make([]error, len(s.group.Slots))
	var asked contain.WaitGroup
	for slot := range s.group.Slots {
		if want, used := at.Shard(s.group.Scheme, slot); used {
			asked.Go(func() { errs[slot] = s.hashOnDisk(ctx, slot, want) })
		}
	}
	asked.Wait()
	return errors.Join(errs...)
}

func (s *StripeWriter) hashOnDisk(ctx context.Context, slot int, want topology.Shard) error {
	at := s.location()
	disk, err := s.store.Disk(s.group.Slots[slot].Disk)
	if err != nil {
		return err
	}
	file := at.FileOf(s.group.Scheme, slot)
	got, err := disk.Hash(ctx, file)
	if err != nil {
		return err
	}
	if got.Size != want.Bytes || got.Hash != want.Hash {
		return fault.Errorf(fault.Corrupt,
			"%s was read back as %d bytes with hash %s; %d bytes with hash %s were written",
			file, got.Size, got.Hash, want.Bytes, want.Hash)
	}
	return nil
}

// open opens the new stripe's shards that have been written so far, for reading.
func (s *StripeWriter) open(ctx context.Context) *Stripe {
	return s.store.OpenStripe(ctx, s.location())
}

func (s *StripeWriter) location() topology.Location {
	made := s.withParity()
	return topology.Location{Stripe: &made.Stripe, Group: s.group}
}

// withParity returns the new stripe's catalog entry, with placeholders for parity shards that are not written yet.
func (s *StripeWriter) withParity() topology.NewStripe {
	st := s.made
	st.Parity = make([]topology.Shard, s.group.Scheme.Parity)
	copy(st.Parity, s.made.Parity)
	return st
}

// Abort discards the new stripe, even if it is complete: its shards go to the trash. It may be called repeatedly.
func (s *StripeWriter) Abort() error {
	var errs []error
	if s.file != nil {
		errs = append(errs, s.file.Abort())
		s.file = nil
	}
	if len(s.made.Data) > 0 {
		errs = append(errs, s.store.Discard(s.index, s.withParity()))
		clear(s.made.Placed)
	}
	return errors.Join(errs...)
}
