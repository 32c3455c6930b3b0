package rpc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// Load adds all batches to a table in one commit. When it returns, all rows are durable and
// visible. If it fails, none are. The batches must have the same schema. Their number is not
// limited, because neither side keeps them in memory. Without any batch, there is no new
// version.
//
// If no node can tell the outcome of the commit, the error is fault.OutcomeUnknown: either all
// rows were added, or none. To repeat such a load safely, use a key. A second Load with the
// same key adds nothing, and its receipt has Duplicate set.
func (c *Client) Load(
	ctx context.Context, table, key string, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	return c.LoadOnce(ctx, table, Once{Key: key}, batches)
}

// Once has the idempotency key and content hash of a bulk load, so that a repeated load adds its rows only once.
type Once struct {
	Key string // idempotency key; empty: a second load adds the rows again

	// Hash returns a hash of the source of the rows, such as a file. It is called after the
	// last batch, or when the key turns out to be used. nil: no hash is stored.
	Hash func() (string, error)

	// Noncanonical returns the integer columns that the source wrote in a non-canonical form, such as 17850.0; see
	// source.Source. It is called after the last batch; nil means none.
	Noncanonical func() []string
}

// ErrOtherContent is wrapped by the error of LoadOnce if the key was used before for a
// source with another hash. Nothing was added.
var ErrOtherContent = errors.New("other content was loaded with this key")

// ErrUndone is wrapped by the error of a load whose key was used by a load that was rolled back since. Nothing was
// added.
var ErrUndone = errors.New("the load with this key was rolled back")

// LoadOnce is Load with a hash of the content, which the table stores with the key. A second
// load with the same key adds nothing. It fails with ErrOtherContent if both loads have a
// hash and the hashes differ.
func (c *Client) LoadOnce(
	ctx context.Context, table string, once Once, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	return c.LoadChanges(ctx, table, Changes{Once: once}, batches)
}

// Changes sets whether a bulk load inserts, upserts, deletes or replaces rows.
type Changes struct {
	Once

	// Mode is wire.ModeUpsert, ModeDelete or ModeReplace. By default all rows are added, and a primary key that exists
	// is an error.
	Mode string

	// Where is a SQL condition for wire.ModeReplace, and SequenceBy a column for the other modes; see transport.Put.
	Where      string
	SequenceBy string

	// Files, if not nil, makes the table's load history record each file that a FileEnd among the batches names.
	Files *transport.PutFiles

	// Immutable promises that the memory of the batches is garbage-collected and never changes, even after they are
	// released. They are then sent without a copy.
	Immutable bool
}

// FileEnd is a batch without rows that follows the rows of a file.
type FileEnd struct {
	arrow.RecordBatch
	file transport.LoadedFile
}

// NewFileEnd returns the end of a file whose batches have a schema.
func NewFileEnd(columns *arrow.Schema, file transport.LoadedFile) FileEnd {
	return FileEnd{emptyBatch(columns), file}
}

// LoadChanges is LoadOnce for rows that replace or delete existing rows, in one commit.
func (c *Client) LoadChanges(
	ctx context.Context, table string, how Changes, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	once := how.Once
	call, cancel := context.WithCancel(ctx) // canceling before CloseSend commits nothing
	defer cancel()
	at := c.dialer.address()
	r, err := c.load(call, table, how, batches)
	if unable(err) {
		c.dialer.skip(at) // the next attempt uses another address
	}
	if err == nil && r.Duplicate {
		err = once.compare(r)
	}
	return r, ended(ctx, err)
}

// Loaded returns the receipt of an earlier load with this key, if there is one. It sends no
// rows. Like LoadOnce, it fails with ErrOtherContent if the hashes differ.
func (c *Client) Loaded(ctx context.Context, table string, once Once) (before wire.Receipt, known bool, err error) {
	none := emptyBatch(arrow.NewSchema(nil, nil))
	before, err = c.Load(ctx, table, once.Key, func(yield func(arrow.RecordBatch, error) bool) { yield(none, nil) })
	if !before.Duplicate {
		return wire.Receipt{}, false, err
	}
	return before, true, once.compare(before)
}

// compare returns ErrOtherContent if an idempotency key is reused with a different content hash, and ErrUndone if its
// load was rolled back. A missing hash matches any hash.
func (o Once) compare(before wire.Receipt) error {
	if before.Undone {
		return fault.Errorf(fault.BadInput, "key %q, version %d: %w", o.Key, before.Version, ErrUndone).
			WithHint("use a new key to load the rows again")
	}
	if o.Hash == nil || before.Content == "" {
		return nil
	}
	hash, err := o.Hash()
	if err != nil || hash == before.Content {
		return err
	}
	return fault.Errorf(fault.BadInput, "key %q, version %d: %w", o.Key, before.Version, ErrOtherContent)
}

func (c *Client) load(
	ctx context.Context, table string, how Changes, batches iter.Seq2[arrow.RecordBatch, error],
) (wire.Receipt, error) {
	l := &load{
		c: c,
		put: transport.Put{
			Table:      table,
			Mode:       cmp.Or(how.Mode, wire.ModeLoad),
			Key:        how.Key,
			Where:      how.Where,
			SequenceBy: how.SequenceBy,
			Files:      how.Files,
		},
		once:     how.Once,
		restarts: transport.RestartLogOf(ctx),
	}
	l.keep = how.Immutable
	l.put.ID = transport.NewID(time.Now())
	ctx, cancel := context.WithCancel(ctx)
	defer l.stop(cancel)
	for batch, err := range batches {
		if err == nil {
			err = l.write(ctx, batch)
		}
		if errors.Is(err, errAnswered) {
			return l.answer()
		}
		if err != nil {
			return wire.Receipt{}, err
		}
	}
	if l.stream == nil && (how.Mode == wire.ModeReplace || how.Where != "") {
		// even without input rows, the node deletes the rows that match Where, or refuses
		if err := l.write(ctx, emptyBatch(arrow.NewSchema(nil, nil))); err != nil {
			return wire.Receipt{}, err
		}
	}
	if l.stream == nil {
		return wire.Receipt{}, nil
	}
	err := l.sender.end()
	l.sender = nil
	if errors.Is(err, errAnswered) {
		return l.answer()
	}
	if err != nil {
		return wire.Receipt{}, err
	}
	return l.commit(ctx)
}

type load struct {
	c        *Client
	put      transport.Put
	stream   flight.FlightService_DoPutClient
	writer   *transport.BatchWriter
	sender   *sender // owns writer until it ends; nil: it has ended
	schema   *arrow.Schema
	rows     int64
	once     Once
	restarts *transport.RestartLog
	keep     bool // see Changes.Immutable
}

func (l *load) write(ctx context.Context, batch arrow.RecordBatch) error {
	if batch == nil {
		return errNoBatch
	}
	end, isFileEnd := batch.(FileEnd)
	batch, err := plainFloats(batch)
	if err != nil {
		return err
	}
	if l.stream == nil {
		if err := l.open(ctx, batch.Schema()); err != nil {
			return err
		}
	}
	if isFileEnd {
		return l.sender.send(NewFileEnd(l.schema, end.file))
	}
	l.rows += batch.NumRows()
	for part := range transport.Slices(batch, transport.WideLimit(batch, maxPutBytes)) {
		if err := l.sender.send(part); err != nil {
			return err
		}
	}
	return nil
}

func (l *load) open(ctx context.Context, s *arrow.Schema) (err error) {
	l.stream, err = l.c.flight.DoPut(ctx)
	if err != nil {
		return fault.FromError(err)
	}
	l.schema = s
	l.writer, err = newPutWriter(l.stream, s, l.put, l.keep)
	if err != nil {
		return err
	}
	l.sender = startSender(l.stream, l.writer)
	return nil
}

// stop aborts a bulk load, and waits until the goroutine that sends its batches has ended.
func (l *load) stop(cancel context.CancelFunc) {
	cancel()
	if l.sender != nil {
		_ = l.sender.end() // the caller has an error already
	}
}

// commit commits the load, and decides its outcome if there is no receipt.
func (l *load) commit(ctx context.Context) (wire.Receipt, error) {
	w := &write{id: wire.BatchID{Producer: l.put.ID, Seq: 1}, began: time.Now()}
	r, err := l.finish(w)
	if err == nil {
		return r, nil
	}
	outcome, err := l.c.resolve(ctx, w, err)
	if err != nil {
		return r, err
	}

	switch l.put.Mode {
	case wire.ModeDelete:
		return wire.Receipt{Version: outcome.Version, Deleted: outcome.Deleted}, nil
	case wire.ModeUpsert:
		return wire.Receipt{Version: outcome.Version, Rows: l.rows, Replaced: outcome.Deleted}, nil
	}
	return wire.Receipt{Version: outcome.Version, Rows: l.rows, Deleted: outcome.Deleted}, nil
}

// finish closes the stream for sending, which starts the commit, and waits for the receipt.
func (l *load) finish(w *write) (wire.Receipt, error) {
	var r wire.Receipt
	end, err := l.end()
	if err != nil {
		return r, err
	}
	empty := emptyBatch(l.schema)
	defer empty.Release()
	if err := l.writer.Write(empty, end); err != nil && !errors.Is(err, io.EOF) {
		return r, putError(err, l.stream)
	}
	if err := l.stream.CloseSend(); err != nil {
		return r, fault.FromError(err)
	}
	res, err := l.stream.Recv()
	if errors.Is(err, io.EOF) {
		err = fault.Errorf(fault.Unavailable, "the node sent no receipt: %w", err)
	}
	if err == nil {
		r, err = readReceipt(res)
	}
	if w.note(err) != nil {
		return r, fault.FromError(err)
	}
	return r, nil
}

// end returns the metadata of a bulk load's final message, with the row count and content hash (transport.LoadEnd).
func (l *load) end() ([]byte, error) {
	last := transport.LoadEnd{Rows: l.rows, Restarts: l.restarts.Restarts()}
	if l.once.Noncanonical != nil {
		last.Noncanonical = l.once.Noncanonical()
	}
	if l.once.Hash != nil {
		var err error
		last.Content, err = l.once.Hash()
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(last)
}

// answer returns the answer of a node that ended the stream early: the receipt of an earlier
// load with the key, or an error.
func (l *load) answer() (r wire.Receipt, err error) {
	res, err := l.stream.Recv()
	if errors.Is(err, io.EOF) {
		return r, fault.Errorf(fault.Unavailable, "the node has ended the load")
	}
	if err != nil {
		return r, fault.FromError(err)
	}
	return readReceipt(res)
}

func readReceipt(res *flight.PutResult) (r wire.Receipt, err error) {
	if err := json.Unmarshal(res.AppMetadata, &r); err != nil {
		return r, fault.Errorf(fault.Internal, "the node sent an invalid receipt: %w", err)
	}
	return r, nil
}

func emptyBatch(s *arrow.Schema) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	defer b.Release()
	return b.NewRecordBatch()
}

// maxPutBytes is the approximate message size for loads. Larger messages are no faster, and need more memory on both
// sides.
const maxPutBytes = 2 << 20
