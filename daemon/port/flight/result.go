package flight

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// resultStream turns the result of a statement into the messages of a DoGet call. It implements exec.Output.
type resultStream struct {
	stream grpc.ServerStream
	sess   session.Session
	limits sendLimits
	end    context.CancelCauseFunc // ends the statement if the client receives nothing

	entry  *resultcache.Entry // records the messages; nil: none
	sender *sender
	query  *activity.Query
	writer *transport.BatchWriter // nil for a result of tarn-sqld
}

// Pages implements resultset.Sink.
func (r *resultStream) Pages() format.Features {
	header := metadata.ValueFromIncomingContext(r.stream.Context(), transport.PagesHeader)
	return format.Features(transport.ParsePagesAccepted(header))
}

// SetReads answers transport.ReadsHeader, if the client has sent it.
func (r *resultStream) SetReads(reads func() []wire.Read) error {
	if headerOf(r.stream.Context(), transport.ReadsHeader) == "" {
		return nil
	}
	text, err := json.Marshal(wire.ReadList{Reads: reads()})
	if err != nil {
		return err
	}
	return r.stream.SetHeader(metadata.Pairs(transport.ReadsHeader, string(text)))
}

// SetDiagnostic implements exec.Output.
func (r *resultStream) SetDiagnostic() { r.sess.IsDiagnostic = true }

// Record copies the result to a cache entry while it is sent.
func (r *resultStream) Record(entry *resultcache.Entry) { r.entry = entry }

// Replay sends a result from the cache.
func (r *resultStream) Replay(ctx context.Context, entry *resultcache.Entry) error {
	if err := r.begin(ctx, entry.Version); err != nil {
		return err
	}
	for _, m := range entry.Messages {
		if err := r.SendMsg(transport.Encoded{Data: mem.BufferSlice{mem.SliceBuffer(m)}}); err != nil {
			return err
		}
	}
	return nil
}

// Begin implements resultset.Sink.
func (r *resultStream) Begin(ctx context.Context, version int64, columns *arrow.Schema) error {
	if columns != nil {
		r.writer = transport.NewBatchWriter(r, columns, true /* keep */)
	}
	return r.begin(ctx, strconv.FormatInt(version, 10))
}

func (r *resultStream) begin(ctx context.Context, version string) error {
	r.sender = r.limits.newSender(ctx, r.sess, r.end)
	r.query = activity.Of(ctx)
	if r.entry != nil {
		r.entry.Version = version
	}
	return r.stream.SetHeader(metadata.Pairs(transport.VersionHeader, version))
}

// Write implements resultset.Sink. Stored pages are sent as they are.
func (r *resultStream) Write(part scan.Part) error {
	if part.Batch == nil {
		return r.writer.WriteBlock(transport.Block{
			Rows:         part.Rows,
			Pages:        part.Pages,
			Mask:         part.Mask,
			Dictionaries: part.Dictionaries,
		})
	}
	limit := int64(resultset.MaxBatchBytes)
	if wide := transport.WideLimit(part.Batch, limit); wide > limit && r.Pages() != 0 {
		limit = wide // only Tarn's client accepts pages, and it has room for large messages
	}
	for batch := range transport.Slices(part.Batch, limit) {
		if err := r.writer.Write(batch, nil); err != nil {
			return err
		}
	}
	return nil
}

// Forward implements resultset.Sink.
func (r *resultStream) Forward(m *flight.FlightData) error {
	if r.entry != nil {
		return r.SendMsg(m)
	}
	r.query.AddResult(0, int64(len(m.DataHeader)+len(m.DataBody)))
	return r.sender.send(proto.Size(m), func() error { return r.stream.SendMsg(m) })
}

// End implements resultset.Sink.
func (r *resultStream) End() error {
	if r.writer == nil {
		return nil
	}
	return r.writer.Close() // sends the schema if there was no batch
}

// SendMsg encodes, records, counts and sends a message.
func (r *resultStream) SendMsg(m any) error {
	encoded, err := transport.Encode(m)
	if err != nil {
		return err
	}
	if r.entry != nil {
		r.entry.Append(encoded.Data)
	}

	bytes := encoded.Data.Len()
	r.query.AddResult(0, int64(bytes))
	return r.sender.send(bytes, func() error { return transport.Send(r.stream, encoded) })
}
