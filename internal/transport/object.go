package transport

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"google.golang.org/grpc/mem"
)

// ObjectHeader marks a DoExchange call that reads or writes objects. Each message has JSON as application metadata,
// content as its body, or both:
//
//	write   client: ObjectCall with Changes                          node: ObjectResults
//	upload  client: ObjectCall with one change and HasMore, and a chunk; further chunks;
//	                ObjectCall with the final change, and the last chunk   node: ObjectResults
//	read    client: ObjectCall with Open                             node: ObjectResults, and content if IsComplete
//	        client: ByteRange, any number of times                   node: the bytes, in several messages
const ObjectHeader = "tarn-object"

// ObjectCall is a request in a call with ObjectHeader.
type ObjectCall struct {
	Bucket string `json:"bucket"`

	Open        *wire.ObjectVersion `json:"open,omitempty"`
	WithContent bool                `json:"with_content,omitempty"`
	At          BucketSnapshot      `json:"at,omitzero"` // where Open looks for the version; zero: the newest state

	Changes []wire.ObjectChange `json:"changes,omitempty"` // a change with content must be alone
	HasMore bool                `json:"has_more,omitempty"`
}

// ObjectResults answers an ObjectCall, with one result for each change, or for Open.
type ObjectResults struct {
	Results []wire.ObjectResult `json:"results"`
	// the call ends, and the message has all content that was asked for
	IsComplete bool `json:"is_complete,omitempty"`

	Snapshot BucketSnapshot `json:"snapshot,omitzero"` // the state that Open has read
}

// BucketSnapshot identifies a state of a bucket's current objects. A lease on both versions keeps it readable.
type BucketSnapshot struct {
	Objects wire.TableVersion `json:"objects"`
	Chunks  wire.TableVersion `json:"chunks"`
}

// ByteRange requests a part of an open object.
type ByteRange struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}

// ObjectMessage returns a message of a call with ObjectHeader. metadata may be nil. gRPC frees the content once it is
// sent.
func ObjectMessage(metadata any, content ...mem.Buffer) (Encoded, error) {
	var head []byte
	if metadata != nil {
		text, err := json.Marshal(metadata)
		if err != nil {
			return Encoded{}, err
		}
		head = appendField(head, fieldMetadata, text)
	}
	if size := mem.BufferSlice(content).Len(); size > 0 {
		head = appendLength(head, fieldBody, size)
	}
	return Encoded{Data: append(mem.BufferSlice{mem.SliceBuffer(head)}, content...)}, nil
}

// Piece receives a message of a call with ObjectHeader, with Codec. It reuses the memory of Content.
type Piece struct{ Metadata, Content []byte }

func (p *Piece) read(data mem.BufferSlice) (err error) {
	r := data.Reader()
	defer r.Close()
	p.Metadata = nil
	p.Content = p.Content[:0]
	for r.Remaining() > 0 && err == nil {
		tag, _ := binary.ReadUvarint(r)
		switch size, invalid := binary.ReadUvarint(r); {
		case invalid != nil || size > uint64(r.Remaining()) || (tag != fieldMetadata<<3|2 && tag != fieldBody<<3|2):
			return errors.New("the message is not a piece of content")
		case tag == fieldMetadata<<3|2:
			p.Metadata, err = take(r, int(size))
		default:
			p.Content = slices.Grow(p.Content[:0], int(size))[:size]
			_, err = io.ReadFull(r, p.Content)
		}
	}
	return err
}
