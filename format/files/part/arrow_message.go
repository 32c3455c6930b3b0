package part

import "encoding/binary"

// The metadata of an Arrow file are FlatBuffers. The two kinds here always have the same fields, so they are laid out
// by hand, and their size does not depend on their values. A table begins with the distance back to its vtable, which
// holds the vtable size, the table size and each field's offset. Sources: Message.fbs and File.fbs of Apache Arrow;
// FlatBuffers, "Internals".

const (
	prefixBytes     = 8  // before each message
	blockBytes      = 24 // for each record batch in the footer
	metadataVersion = 4  // V5
	recordBatchType = 3  // the header type of a message with a record batch
)

var le = binary.LittleEndian

func messagePrefix(b []byte, length int) []byte {
	return le.AppendUint32(le.AppendUint32(b, 0xffffffff), uint32(length))
}

func append16(b []byte, values ...uint16) []byte {
	for _, v := range values {
		b = le.AppendUint16(b, v)
	}
	return b
}

func append32(b []byte, values ...int) []byte {
	for _, v := range values {
		b = le.AppendUint32(b, uint32(v))
	}
	return b
}

// appendPairs appends a FlatBuffers vector of int64 pairs, after four bytes of alignment padding.
func appendPairs(b []byte, pairs [][2]int64) []byte {
	b = append32(b, 0, len(pairs))
	for _, p := range pairs {
		b = le.AppendUint64(le.AppendUint64(b, uint64(p[0])), uint64(p[1]))
	}
	return b
}

// message returns the Arrow IPC message header for the record batch, with its length prefix.
func (w *arrowBody) message(rows, bodyBytes int) []byte {
	const nodesAt = 84
	buffersAt := nodesAt + 16*len(w.nodes) + 8

	b := messagePrefix(nil, 0)
	b = append32(b, 16)                  //  0: offset of the Message
	b = append16(b, 12, 24, 4, 6, 8, 16) //  4: its vtable: version, header type, header, body length
	b = append32(b, 12)                  // 16: Message
	b = append16(b, metadataVersion, recordBatchType)
	b = append32(b, 56-24, 0)                  // 24: offset of the RecordBatch
	b = le.AppendUint64(b, uint64(bodyBytes))  // 32
	b = append16(b, 10, 24, 8, 4, 16, 0, 0, 0) // 40: its vtable: length, nodes, buffers
	b = append32(b, 16, nodesAt-60)            // 56: RecordBatch
	b = le.AppendUint64(b, uint64(rows))       // 64
	b = append32(b, buffersAt-72, 0)           // 72
	b = appendPairs(b, w.nodes)
	b = appendPairs(b, w.buffers)
	b = pad(b)
	le.PutUint32(b[4:], uint32(len(b)-prefixBytes))
	return b
}

// footer returns the footer and the closing magic string of an Arrow IPC file with these record batches. The footer
// embeds a copy of the schema message.
func (a *arrowFiles) footer(batches []filePiece) []byte {
	messageAt := 48 + blockBytes*len(batches)

	b := append32(nil, 16)                                  //  0: offset of the Footer
	b = append16(b, 12, 20, 4, 8, 12, 16)                   //  4: its vtable: version, schema, dictionaries, batches
	b = append32(b, 12, metadataVersion)                    // 16: Footer
	b = append32(b, messageAt+headerOf(a.schema)-24, 8, 12) // 24
	b = append32(b, 0, 0, len(batches))                     // 36: no dictionaries; 44: the record batches
	for _, p := range batches {
		b = le.AppendUint64(b, uint64(p.offset))
		b = le.AppendUint64(b, uint64(a.header))
		b = le.AppendUint64(b, uint64(p.size-a.header))
	}
	b = append(b, a.schema...)
	return append(append32(b, len(b)), arrowMagic...)
}

// headerOf returns the offset of an Arrow IPC Message's header, its third field.
func headerOf(message []byte) int {
	table := int(le.Uint32(message))
	vtable := table - int(int32(le.Uint32(message[table:])))
	field := table + int(le.Uint16(message[vtable+8:]))
	return field + int(le.Uint32(message[field:]))
}
