package rpc

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
)

// objectCall is a call with transport.ObjectHeader.
type objectCall struct {
	stream flight.FlightService_DoExchangeClient
	ctx    context.Context // of the caller
	cancel context.CancelFunc
}

func (c *Client) callObjects(ctx context.Context) (*objectCall, error) {
	call, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, transport.ObjectHeader, "1"))
	stream, err := c.flight.DoExchange(call)
	if err != nil {
		cancel()
		return nil, ended(ctx, fault.FromError(err))
	}
	return &objectCall{stream, ctx, cancel}, nil
}

// send sends a message. If the node has ended the call, it returns the node's error.
func (o *objectCall) send(request any, content ...mem.Buffer) error {
	m, err := transport.ObjectMessage(request, content...)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	if err := o.stream.SendMsg(m); err == nil {
		return nil
	}
	err = o.receive(new(flight.FlightData))
	if err == nil {
		err = fault.Errorf(fault.Internal, "the node has answered before the end of the request")
	}
	return err
}

// receive receives a message into a flight.FlightData or a transport.Piece.
func (o *objectCall) receive(m any) error {
	switch err := o.stream.RecvMsg(m); err {
	case nil:
		return nil
	case io.EOF:
		return fault.Errorf(fault.Internal, "the node has ended the call without an answer")
	default:
		return ended(o.ctx, fault.FromError(err))
	}
}

// results receives a response with n results.
func (o *objectCall) results(n int) (r transport.ObjectResults, content []byte, _ error) {
	var m flight.FlightData
	if err := o.receive(&m); err != nil {
		return r, nil, err
	}
	if err := json.Unmarshal(m.AppMetadata, &r); err != nil || len(r.Results) != n {
		return r, nil, fault.Errorf(fault.Internal, "the node sent an invalid response")
	}
	if r.IsComplete {
		_, _ = o.stream.Recv() // ends the call without a reset
	}
	return r, m.DataBody, nil
}

// commit sends the last message of a write. A failure of the connection from then on leaves the outcome unknown.
func (o *objectCall) commit(call transport.ObjectCall, content []byte) ([]wire.ObjectResult, error) {
	if err := o.send(call, mem.SliceBuffer(content)); err != nil {
		return nil, err
	}
	r, _, err := o.results(len(call.Changes))
	if err != nil && (lost(err) || o.ctx.Err() != nil || fault.IsCode(err, fault.Canceled)) {
		return nil, fault.Errorf(fault.OutcomeUnknown,
			"the write to bucket %q received no response, and may still be committed: %w", call.Bucket, err)
	}
	return r.Results, err
}

// ChangeObjects applies up to wire.MaxObjectChanges changes without content, and returns a result for each. Each change
// is atomic, but after an error some of them may be committed. The error is fault.TableNotFound for a missing bucket.
func (c *Client) ChangeObjects(
	ctx context.Context, bucket string, changes ...wire.ObjectChange,
) ([]wire.ObjectResult, error) {
	return c.writeObjects(ctx, transport.ObjectCall{Bucket: bucket, Changes: changes}, nil)
}

// writeObjects sends a write of one message. It fails over only if a node has answered that it cannot commit.
func (c *Client) writeObjects(
	ctx context.Context, call transport.ObjectCall, content []byte,
) (results []wire.ObjectResult, _ error) {
	err := c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		o, err := c.callObjects(ctx)
		if err != nil {
			return true, err
		}
		defer o.cancel()
		results, err = o.commit(call, content)
		return unable(err), err
	})
	return results, err
}

// PutObject writes an object or a part, whose content is all of body:
//
//	change := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "cats/1.jpg", Size: size}}
//	r, err := c.PutObject(ctx, "photos", change, file, nil)
//
// change.Object.Size is the length of body, or 0 if it is unknown. At the end of body, PutObject sets Size, and ETag to
// the MD5, and calls finish unless it is nil. finish may add a checksum. An error of body or finish is returned
// unchanged, and leaves nothing in the bucket. After fault.OutcomeUnknown the write may be committed. Check the
// result's Refusal, too.
func (c *Client) PutObject(
	ctx context.Context, bucket string, change wire.ObjectChange, body io.Reader, finish func(*wire.Object) error,
) (wire.ObjectResult, error) {
	u := &upload{c: c, body: body, call: transport.ObjectCall{Bucket: bucket, Changes: []wire.ObjectChange{change}}}
	defer u.close()
	last, err := u.sendChunks(ctx, &u.call.Changes[0].Object)
	if err == nil && finish != nil {
		err = finish(&u.call.Changes[0].Object)
	}
	if err != nil {
		return wire.ObjectResult{}, err
	}

	var results []wire.ObjectResult
	if u.stream == nil {
		results, err = c.writeObjects(ctx, u.call, last)
	} else {
		results, err = u.stream.commit(u.call, last)
	}
	if err != nil {
		return wire.ObjectResult{}, err
	}
	return results[0], nil
}

// upload is one call of PutObject.
type upload struct {
	c      *Client
	body   io.Reader
	call   transport.ObjectCall
	stream *objectCall // nil: the content fits one message so far
}

func (u *upload) close() {
	if u.stream != nil {
		u.stream.cancel()
	}
}

// sendChunks sends all full chunks, sets the size and ETag of o, and returns the remaining bytes.
func (u *upload) sendChunks(ctx context.Context, o *wire.Object) (last []byte, _ error) {
	hash := md5.New()
	for sent := int64(0); ; sent += wire.ChunkBytes {
		chunk, isLast, err := readChunk(u.body, o.Size-sent)
		if err != nil {
			return nil, err
		}
		hash.Write(*chunk)
		if isLast {
			o.Size = sent + int64(len(*chunk))
			o.ETag = hex.EncodeToString(hash.Sum(nil))
			return *chunk, nil
		}
		if err := u.sendChunk(ctx, mem.NewBuffer(chunk, transport.Buffers())); err != nil {
			return nil, err
		}
	}
}

func (u *upload) sendChunk(ctx context.Context, chunk mem.Buffer) (err error) {
	if u.stream != nil {
		return u.stream.send(nil, chunk)
	}
	u.stream, err = u.c.callObjects(ctx)
	if err != nil {
		return err
	}
	first := u.call
	first.HasMore = true
	return u.stream.send(first, chunk)
}

// readChunk reads a full chunk, or the rest of the body. expected is the likely size of that rest.
func readChunk(body io.Reader, expected int64) (chunk *[]byte, isLast bool, err error) {
	if expected < wire.ChunkBytes {
		chunk = new(make([]byte, max(expected, 0)+1))
	} else {
		chunk = transport.Buffers().Get(wire.ChunkBytes)
	}

	for n := 0; n < wire.ChunkBytes; {
		if n == len(*chunk) {
			longer := transport.Buffers().Get(min(max(4*n, 4<<10), wire.ChunkBytes))
			copy(*longer, *chunk)
			chunk = longer
		}
		read, err := body.Read((*chunk)[n:])
		n += read
		if err != nil && (err != io.EOF || n < wire.ChunkBytes) {
			*chunk = (*chunk)[:n]
			return chunk, true, ignoreEOF(err)
		}
	}
	return chunk, false, nil
}

// ignoreEOF returns nil only for io.EOF itself. An error that wraps it, like io.ErrUnexpectedEOF, means that a body was
// cut off.
func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}
