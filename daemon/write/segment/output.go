package segment

import (
	"context"
	"io"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
)

// Output stores segments one after the other, each as copies or as a data shard of a stripe with parity:
//
//	BeginStripe                                 // optional
//	for each segment: Create, write, Commit
//	Seal
//
// The caller owns the finished Stripes. After an error, call Abort. It is not safe for concurrent use.
type Output struct {
	Stripes []topology.NewStripe

	writer       *Writer
	createCopies CreateFunc
	copies       *shards.Writer       // of the current segment, outside a stripe
	stripe       *shards.StripeWriter // nil between stripes
}

// CreateFunc chooses the disks for the copies of a segment, and creates its files.
type CreateFunc func(catalog.TableID, catalog.SegmentID) (*shards.Writer, error)

// NewOutput returns an empty Output.
func (w *Writer) NewOutput(createCopies CreateFunc) *Output {
	return &Output{writer: w, createCopies: createCopies}
}

// BeginStripe makes the segments until Seal the data shards of one stripe. The hash of id chooses its placement group.
// After an error, the Output stays usable for copies.
func (o *Output) BeginStripe(class shards.StorageClass, table catalog.TableID, id catalog.SegmentID) (err error) {
	o.stripe, err = o.writer.Shards.BeginStripe(o.writer.Catalog.View(), class, table, id)
	return err
}

// InStripe reports whether a stripe is unfinished.
func (o *Output) InStripe() bool { return o.stripe != nil }

// Create begins the file of the next segment.
func (o *Output) Create(table catalog.TableID, id catalog.SegmentID) (_ io.Writer, err error) {
	if o.InStripe() {
		return o.stripe, o.stripe.Create(table, id)
	}
	o.copies, err = o.createCopies(table, id)
	return o.copies, err
}

// Commit makes the current segment durable. In a stripe, it has no protection until Seal.
func (o *Output) Commit() (topology.Shard, error) {
	if o.InStripe() {
		return o.stripe.Commit()
	}
	st, err := o.copies.Commit()
	if err != nil {
		return topology.Shard{}, err
	}
	o.copies = nil
	o.Stripes = append(o.Stripes, st)
	return st.Data[0], nil
}

// Seal writes the parity of the unfinished stripe, if there is one.
func (o *Output) Seal(ctx context.Context) error {
	if !o.InStripe() {
		return nil
	}
	st, err := o.stripe.Seal(ctx)
	o.stripe = nil
	if err != nil {
		return err
	}
	o.Stripes = append(o.Stripes, st)
	return nil
}

// Abort discards the unfinished segment and stripe, if any.
func (o *Output) Abort() (err error) {
	if o.copies != nil {
		err = o.copies.Abort()
	} else if o.InStripe() {
		err = o.stripe.Abort()
	}
	o.copies = nil
	o.stripe = nil
	return err
}
