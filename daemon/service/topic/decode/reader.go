package decode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

// writer receives the JSON form of a key or value.
type writer = transcode.Writer

// reader decodes keys or values. A datum is valid until the reader's next call.
type reader struct {
	schemas     *schemaCache
	keepWrapper bool // schema and payload are columns, not Kafka Connect's wrapper
	in, out     source.Document
	w           writer

	// The last Kafka Connect schema, and the record's text before the payload. The schema is most of such a record.
	lastType   *connectType
	lastPrefix []byte
}

// prefixBytes is the length of Confluent's prefix: a zero byte, and the schema id in big-endian order.
const prefixBytes = 5

// textLimit returns the most bytes of JSON that a key or value may expand to.
func textLimit(dataBytes, schemaBytes int) int {
	return 4<<10 + 4*schemaBytes + min(512*dataBytes, 4<<20+8*dataBytes)
}

func hasPrefix(data []byte) bool { return len(data) >= prefixBytes && data[0] == 0 }

func (r *reader) readValue(data []byte) (datum, error) {
	switch format := r.schemas.format; {
	case hasPrefix(data):
		return r.readPrefixed(data, true)
	case format == Avro || format == Protobuf:
		return datum{}, errors.New("the value is not in the Confluent wire format, which begins with a schema id")
	}
	return r.readJSON(data)
}

// readKey reads the key for the given primary key columns. A null key gives the zero datum.
func (r *reader) readKey(data []byte, columns []schema.Field) (datum, error) {
	if data == nil {
		return datum{}, nil
	}
	id := columns[0].Type.ID()
	isBinary := len(columns) == 1 && (id == arrow.BINARY || id == arrow.FIXED_SIZE_BINARY)
	if hasPrefix(data) {
		if key, err := r.readPrefixed(data, false); err == nil || !isBinary {
			return key, err
		}
	}

	key, err := r.readJSON(data)
	isJSON := err == nil && (key.IsObject() || key.declared != nil || (key.IsString() && !isBinary))
	if isJSON || len(columns) > 1 || (err != nil && !isBinary && bytes.HasPrefix(data, []byte(`{"`))) {
		return key, err
	}

	r.w.Reset(textLimit(len(data), 0))
	if isBinary {
		r.w.Hex(data)
		return r.parseOutput(columns[0].Type)
	}
	if err := r.w.Text(data); err != nil {
		return datum{}, err
	}
	return r.parseOutput(arrow.BinaryTypes.String)
}

func (r *reader) readPrefixed(data []byte, isValue bool) (value datum, err error) {
	id := int32(binary.BigEndian.Uint32(data[1:]))
	s, err := r.schemas.get(id)
	if err == nil && isValue {
		err = r.schemas.checkFormat(s)
	}
	if err == nil {
		value, err = r.readWith(s, data[prefixBytes:])
	}
	if err != nil {
		return datum{}, fmt.Errorf("schema id %d: %w", id, err)
	}
	return value, nil
}

func (r *reader) readWith(s *compiled, data []byte) (datum, error) {
	if s.transcode == nil {
		return r.readJSON(data)
	}
	r.w.Reset(textLimit(len(data), s.textBytes))
	declared, err := s.transcode(&r.w, data)
	if err != nil {
		return datum{}, err
	}
	return r.parseOutput(declared)
}

func (r *reader) parseOutput(declared arrow.DataType) (datum, error) {
	n, err := r.out.Parse(r.w.Buf)
	return datum{n, declared}, err
}

// readJSON reads plain JSON, or Kafka Connect's {"schema": …, "payload": …}.
func (r *reader) readJSON(data []byte) (datum, error) {
	if r.lastType != nil && bytes.HasPrefix(data, r.lastPrefix) && data[len(data)-1] == '}' {
		if payload, err := r.in.Parse(data[len(r.lastPrefix) : len(data)-1]); err == nil {
			return r.readPayload(r.lastType, payload, len(data))
		}
	}

	n, err := r.in.Parse(data)
	if err != nil || r.keepWrapper || !isWrapper(n) {
		return datum{Node: n}, err
	}
	described := n.Get("schema")
	if described.IsNull() {
		return datum{Node: n.Get("payload")}, nil
	}

	t, err := r.schemas.connectType(described)
	if err != nil {
		return datum{}, fmt.Errorf("the Kafka Connect schema: %w", err)
	}
	r.lastType = t
	r.lastPrefix = fmt.Appendf(r.lastPrefix[:0], `{"schema":%s,"payload":`, described.Raw())
	return r.readPayload(t, n.Get("payload"), len(data))
}

func isWrapper(n source.Node) bool {
	members := 0
	for name := range n.Members {
		if string(name) != "schema" && string(name) != "payload" {
			return false
		}
		members++
	}
	if members != 2 {
		return false
	}
	described := n.Get("schema")
	return described.Exists() && n.Get("payload").Exists() && (described.IsNull() || described.Get("type").IsString())
}

func (r *reader) readPayload(t *connectType, payload source.Node, recordBytes int) (datum, error) {
	r.w.Reset(textLimit(recordBytes, 0))
	if err := t.write(&r.w, payload); err != nil {
		return datum{}, err
	}
	return r.parseOutput(t.Declared)
}
