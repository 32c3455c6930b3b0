package flight

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/daemon/service/iceberg"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/mem"
)

// maxInlineBytes is the size up to which an object's content is sent with its metadata, which saves a round trip.
const maxInlineBytes = 128 << 10

type objectStream = flight.FlightService_DoExchangeServer

// objects serves the calls that read and write the objects of buckets.
type objects struct {
	*bucket.Service
	writes  *writes
	uploads *iceberg.Service
}

// exchange serves a call with transport.ObjectHeader.
func (s *objects) exchange(stream objectStream) error {
	ctx := auth.ForGatewayWrite(stream.Context())
	if err := action.CheckNoTransaction(sessionOf(ctx)); err != nil {
		return err
	}
	m, err := stream.Recv()
	if err != nil {
		return err
	}
	var call transport.ObjectCall
	if err := action.Decode(m.AppMetadata, &call); err != nil {
		return err
	}
	if caller, _ := auth.PrincipalOf(ctx); caller.IsPublicReader() {
		if call.Open == nil {
			return auth.ErrOnlyPublicReads
		}
		return s.read(ctx, stream, &call)
	}
	ctx, err = s.redirect(ctx, &call)
	if err != nil {
		return err
	}
	if call.Open != nil {
		return s.read(ctx, stream, &call)
	}

	end, err := s.writes.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	var results []wire.ObjectResult
	if call.HasMore {
		results, err = s.upload(ctx, stream, &call, m.DataBody)
	} else {
		results, err = s.Change(ctx, call.Bucket, call.Changes, m.DataBody)
	}
	if err != nil {
		return err
	}
	if setsLock(call.Changes, results) {
		action.Checkpoint(ctx, s.Engine, false /* wakesIdleDisks */)
	}
	return sendObjectMessage(stream, transport.ObjectResults{Results: results, IsComplete: true})
}

// setsLock reports whether a change has set the retention or legal hold of an existing version. A recovery would
// otherwise return that version without its lock. A new version is recovered with its lock, as a later row.
func setsLock(changes []wire.ObjectChange, results []wire.ObjectResult) bool {
	for i, r := range results {
		if op := changes[i].Op; r.Refusal == "" && (op == wire.SetRetention || op == wire.SetLegalHold) {
			return true
		}
	}
	return false
}

func sendObjectMessage(stream objectStream, metadata any, content ...mem.Buffer) error {
	m, err := transport.ObjectMessage(metadata, content...)
	if err != nil {
		return err
	}
	return stream.SendMsg(m)
}

var errOneChange = fault.Errorf(fault.InvalidArgument, "an upload has exactly one change")

// upload receives the chunks after the first, and commits them.
func (s *objects) upload(
	ctx context.Context, stream objectStream, call *transport.ObjectCall, first []byte,
) ([]wire.ObjectResult, error) {
	if len(call.Changes) != 1 {
		return nil, errOneChange
	}
	u, err := s.BeginUpload(ctx, call.Bucket, call.Changes[0])
	if err != nil {
		return nil, err
	}
	held := s.writes.memory.Keep(ctx)
	defer held.Close()
	var last wire.ObjectChange
	err = contain.Call("an upload", func() (err error) {
		last, err = receiveChunks(ctx, stream, u, first, held.Add(wire.ChunkBytes))
		return err
	})
	if err != nil {
		u.Abort()
		return nil, err
	}
	if call.Bucket == naming.UploadsBucket { // the first key was authorized and redirected
		last.Object.Key = call.Changes[0].Object.Key
	}
	return u.Commit(ctx, last)
}

// receiveChunks writes chunks until the message with the final change, which it returns. keepsBuffer allows it to hold
// a chunk's memory between messages.
func receiveChunks(
	ctx context.Context, stream objectStream, u *bucket.Upload, first []byte, keepsBuffer bool,
) (wire.ObjectChange, error) {
	m := &transport.Piece{Content: first}
	for {
		if err := u.Write(ctx, m.Content); err != nil {
			return wire.ObjectChange{}, err
		}
		if len(m.Metadata) > 0 {
			break
		}
		if !keepsBuffer {
			m.Content = nil
		}
		err := stream.RecvMsg(m)
		if errors.Is(err, io.EOF) {
			err = fault.Errorf(fault.BadInput, "the upload has ended before its last message; nothing was committed")
		}
		if err != nil {
			return wire.ObjectChange{}, err
		}
	}

	var last transport.ObjectCall
	if err := action.Decode(m.Metadata, &last); err != nil || len(last.Changes) != 1 {
		return wire.ObjectChange{}, errOneChange
	}
	return last.Changes[0], nil
}

// read sends an object's metadata, and then the ranges that the client asks for.
func (s *objects) read(ctx context.Context, stream objectStream, call *transport.ObjectCall) error {
	s.writes.work.begin()
	o, err := s.OpenAt(ctx, call.Bucket, *call.Open, call.At)
	s.writes.work.end()
	if err != nil {
		return err
	}
	defer o.Close()

	answer := transport.ObjectResults{Results: []wire.ObjectResult{o.ObjectResult}, IsComplete: true}
	if o.Refusal == "" {
		answer.Snapshot = o.Snapshot()
	}
	var content []mem.Buffer
	switch {
	case !call.WithContent || o.Refusal != "":
	case o.Object.Size > maxInlineBytes || o.Object.IsArchived:
		answer.IsComplete = false
	default:
		err = s.eachPiece(ctx, o, transport.ByteRange{Length: o.Object.Size}, func(piece mem.Buffer) error {
			content = append(content, piece)
			return nil
		})
	}
	if err == nil {
		err = sendObjectMessage(stream, answer, content...)
	}
	for err == nil && !answer.IsComplete {
		err = s.sendRange(ctx, stream, o)
	}
	if errors.Is(err, io.EOF) || (ctx.Err() != nil && session.EndReason(ctx) == nil) {
		return nil // the client has closed the object
	}
	return err
}

func (s *objects) sendRange(ctx context.Context, stream objectStream, o *bucket.Object) error {
	m, err := stream.Recv()
	if err != nil {
		return err
	}
	var r transport.ByteRange
	if err := action.Decode(m.AppMetadata, &r); err != nil {
		return err
	}
	if r.Offset < 0 || r.Length < 0 || r.Length > o.Object.Size-r.Offset {
		return fault.Errorf(fault.InvalidArgument, "%d bytes at offset %d are not within the object",
			r.Length, r.Offset)
	}

	held := s.writes.memory.Keep(ctx)
	defer held.Close()
	if !held.Add(min(r.Length, wire.ChunkBytes)) {
		return fault.Errorf(fault.LimitExceeded, "the node has no memory for another download").
			WithHint("read fewer objects at once, or raise --memory-limit of the node")
	}
	return s.eachPiece(ctx, o, r, func(piece mem.Buffer) error { return sendObjectMessage(stream, nil, piece) })
}

func (s *objects) eachPiece(
	ctx context.Context,
	o *bucket.Object,
	r transport.ByteRange,
	f func(mem.Buffer) error,
) error {
	s.writes.work.begin()
	defer s.writes.work.end()
	for piece, err := range o.Range(ctx, r.Offset, r.Length) {
		if err == nil {
			err = f(piece)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// redirect turns a call on the objects of naming.TablesBucket into a call on the caller's Iceberg uploads.
func (s *objects) redirect(ctx context.Context, call *transport.ObjectCall) (context.Context, error) {
	if call.Bucket != naming.TablesBucket {
		return ctx, nil
	}
	call.Bucket = naming.UploadsBucket
	if call.Open != nil {
		return s.uploads.Redirect(ctx, false, &call.Open.Key)
	}
	var keys []*string
	for i := range call.Changes {
		if call.Changes[i].Op == wire.RenameObject {
			return nil, fault.Errorf(fault.Unsupported, "the files of bucket %q cannot be renamed", naming.TablesBucket)
		}
		keys = append(keys, &call.Changes[i].Object.Key)
	}
	return s.uploads.Redirect(ctx, true, keys...)
}
