package transport

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// EncodeTicket returns the Ticket for a query. The rows of its small sides may have megabytes, so they follow the JSON
// and a zero byte: in the order of their names, each after its length as 4 bytes in little-endian order.
func EncodeTicket(q expr.Query) ([]byte, error) {
	sides := q.Joins
	q.Joins = maps.Clone(sides)
	for name, side := range sides {
		side.Rows = nil
		q.Joins[name] = side
	}
	ticket, err := json.Marshal(Ticket{Query: q})
	if err != nil || len(sides) == 0 {
		return ticket, err
	}

	ticket = append(ticket, 0)
	for _, name := range slices.Sorted(maps.Keys(sides)) {
		ticket = binary.LittleEndian.AppendUint32(ticket, uint32(len(sides[name].Rows)))
		ticket = append(ticket, sides[name].Rows...)
	}
	return ticket, nil
}

// DecodeSides gives a query, which may be nil, the rows that follow the zero byte of its ticket.
func DecodeSides(q *expr.Query, rows []byte) error {
	const lengthBytes = 4
	errMismatch := fault.Errorf(fault.InvalidArgument, "the bytes after the query are not the rows of its small sides")
	if q == nil {
		return errMismatch
	}
	for _, name := range slices.Sorted(maps.Keys(q.Joins)) {
		if len(rows) < lengthBytes || int64(binary.LittleEndian.Uint32(rows)) > int64(len(rows)-lengthBytes) {
			return errMismatch
		}
		end := lengthBytes + int(binary.LittleEndian.Uint32(rows))
		side := q.Joins[name]
		side.Rows = rows[lengthBytes:end:end]
		q.Joins[name] = side
		rows = rows[end:]
	}
	if len(rows) > 0 {
		return errMismatch
	}
	return nil
}
