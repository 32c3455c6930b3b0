package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Parameters are the typed values of $1, $2 and so on, each an array with one element in garbage-collected memory. As
// in DuckDB, a string is coerced like a string literal, and all other values keep their types.
//
// In JSON they are an uncompressed Arrow IPC stream with one batch, in base64. Its values are read row by row. A few
// integers and short strings may also be an array, such as [{"int64": 7}, {"string": "DE"}].
type Parameters []arrow.Array

// MaxParameters is the maximum number of parameters in a statement, as in PostgreSQL.
const MaxParameters = 65535

// MaxParameterBytes limits the decoded size of a statement's parameters.
const MaxParameterBytes = 64 << 20

// MarshalJSON implements json.Marshaler.
func (p Parameters) MarshalJSON() ([]byte, error) {
	if values, ok := p.plain(); ok {
		return json.Marshal(values)
	}

	fields := make([]arrow.Field, len(p))
	for i, value := range p {
		fields[i] = arrow.Field{Name: strconv.Itoa(i + 1), Type: value.DataType(), Nullable: true}
	}
	stream, err := EncodeBatch(array.NewRecordBatch(arrow.NewSchema(fields, nil), p, 1))
	if err != nil {
		return nil, err
	}
	return json.Marshal(stream)
}

// UnmarshalJSON implements json.Unmarshaler. The input may be hostile. Values get Tarn's types; see schema.ResultType.
func (p *Parameters) UnmarshalJSON(text []byte) (err error) {
	if bytes.HasPrefix(text, []byte("[")) {
		*p, err = parsePlain(text)
		return err
	}

	var stream []byte
	if err := json.Unmarshal(text, &stream); err != nil || len(stream) == 0 {
		return err
	}
	defer func() {
		if v := recover(); v != nil { // Arrow's reader and Budget panic on malformed input
			err = fmt.Errorf("%v", v)
		}
		if err != nil && !fault.IsCode(err, fault.LimitExceeded) {
			err = fault.Errorf(fault.InvalidArgument, "invalid parameters: %w", err)
		}
	}()

	limit := DecodedLimit(int64(len(stream)))
	batch, err := onlyBatch(stream, limit)
	if err != nil {
		return err
	}
	*p, err = ParametersOf(batch, limit)
	return err
}

// DecodedLimit returns how many bytes parameters may take that were sent in size bytes. Servers account only for the
// size of a request, which compression and dictionaries would multiply.
func DecodedLimit(size int64) int64 { return min(MaxParameterBytes, 1<<20+8*size) }

// ParametersOf returns the values of a batch, which may be hostile, row by row. They may share the batch's memory, and
// take at most limit bytes.
func ParametersOf(batch arrow.RecordBatch, limit int64) (Parameters, error) {
	rows := batch.NumRows()
	if rows < 0 || rows > MaxParameters || rows*batch.NumCols() > MaxParameters {
		return nil, fmt.Errorf("more than %d values", MaxParameters)
	}

	values := make(Parameters, rows*batch.NumCols())
	left := limit
	for i, column := range batch.Columns() {
		column, err := plainColumn(column, rows, &left)
		if err != nil {
			return nil, fmt.Errorf("$%d: %w", i+1, err)
		}
		for row := range rows {
			values[row*batch.NumCols()+int64(i)] = array.NewSlice(column, row, row+1)
		}
	}
	return values, nil
}

// plainColumn validates a column and converts it to its result type. It subtracts the converted size from left.
func plainColumn(column arrow.Array, rows int64, left *int64) (arrow.Array, error) {
	column = schema.WithNullBuffers(column)
	if int64(column.Len()) != rows {
		return nil, fmt.Errorf("%d values in a batch of %d rows", column.Len(), rows)
	}
	if err := array.ValidateFull(column); err != nil {
		return nil, err
	}

	*left -= schema.PlainBytes(column, *left)
	switch {
	case *left < 0:
		return nil, fault.Errorf(fault.LimitExceeded,
			"the parameters have more than %d MiB, or expand too much when decoded", MaxParameterBytes>>20).
			WithHint("send them without compression and dictionaries, or load them into a table")
	case column.DataType().ID() == arrow.NULL: // an untyped NULL
		return column, nil
	}

	column, err := schema.ResultValues(memory.DefaultAllocator, column)
	if err != nil {
		return nil, err
	}
	return column, checkDecimals(column.Data())
}

// checkDecimals rejects a decimal, at any depth, that has more digits than its type. Arrow's validation accepts it.
func checkDecimals(data arrow.ArrayData) error {
	if t, ok := data.DataType().(*arrow.Decimal128Type); ok {
		values := array.NewDecimal128Data(data)
		for i, v := range values.Values() {
			if values.IsValid(i) && !schema.FitsPrecision(v, t.Precision) {
				// -2^127 has no absolute value
				return fmt.Errorf("a value has too many digits for its type %s", schema.TypeText(t))
			}
		}
	}
	for _, child := range data.Children() {
		if err := checkDecimals(child); err != nil {
			return err
		}
	}
	return nil
}

// onlyBatch decodes the first batch of an Arrow IPC stream.
func onlyBatch(stream []byte, limit int64) (arrow.RecordBatch, error) {
	if err := verifyStream(stream); err != nil {
		return nil, err
	}
	schema.RegisterTypes()
	r, err := ipc.NewReader(bytes.NewReader(stream), ipc.WithAllocator(NewBudget(limit)))
	if err != nil {
		return nil, err
	}
	if !r.Next() {
		return nil, errors.Join(errors.New("the stream has no batch"), r.Err())
	}
	return r.RecordBatch(), nil
}

// verifyStream checks the framing and metadata of each message in an Arrow IPC stream.
func verifyStream(stream []byte) error {
	const prefix = 8 // the continuation marker and the metadata length
	for len(stream) > prefix {
		size := int64(binary.LittleEndian.Uint32(stream[4:]))
		if binary.LittleEndian.Uint32(stream) != 0xffffffff || size > int64(len(stream)-prefix) {
			return errFlat
		}
		m, err := VerifyMessage(stream[prefix:][:size])
		if err != nil {
			return err
		}
		stream = stream[prefix+size:]
		if m.BodyBytes < 0 || m.BodyBytes > int64(len(stream)) {
			return errFlat
		}
		stream = stream[m.BodyBytes:]
	}
	if len(stream) > 0 && string(stream) != "\xff\xff\xff\xff\x00\x00\x00\x00" { // the end-of-stream marker
		return errFlat
	}
	return nil
}
