package receive

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// maxFields limits the fields of a long message. Each empty element of a descriptor's path has two bytes, but needs 16
// when decoded.
const maxFields = 1000

// checkFields rejects a long message that would need much more memory than its size when it is decoded into v.
func checkFields(data mem.BufferSlice, v any) error {
	const descriptorField = 1 // of FlightData
	_, hasDescriptor := v.(*flight.FlightData)
	r := data.Reader()
	defer r.Close()
	for range maxFields {
		if r.Remaining() == 0 {
			return nil
		}
		tag, _ := binary.ReadUvarint(r)
		value, err := binary.ReadUvarint(r)
		field, kind := protowire.DecodeTag(tag)
		if err != nil ||
			(kind != protowire.VarintType && (kind != protowire.BytesType || value > uint64(r.Remaining()))) {
			return fault.Errorf(fault.BadInput, "the message is not a valid Flight message")
		}
		if kind == protowire.BytesType && (!hasDescriptor || field != descriptorField) {
			// the fields of a descriptor count, too
			_, _ = r.Discard(int(value)) // the bytes are there
		}
	}
	return fault.Errorf(fault.LimitExceeded, "the message has more than %d fields", maxFields)
}
