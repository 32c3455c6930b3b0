package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// EncodeResponse returns the response to an action in JSON. The objects of an ObjectList follow that line of JSON as an
// Arrow IPC stream, because JSON would double the cost of a listing. That stream has no columns for
// ListObjects.WithMetadata, so such a listing stays in JSON.
func EncodeResponse(response any) ([]byte, error) {
	list, isList := response.(ObjectList)
	hasMetadata := slices.ContainsFunc(list.Objects, func(o Object) bool { return o.Content != 0 })
	if !isList || len(list.Objects) == 0 || hasMetadata {
		return json.Marshal(response)
	}
	stream, err := EncodeBatch(listedBatch(list.Objects))
	list.Objects = nil
	text, _ := json.Marshal(list) // it has only numbers and strings
	return bytes.Join([][]byte{text, stream}, []byte{'\n'}), err
}

// DecodeResponse is the inverse of EncodeResponse. response is a pointer. It does not retain body.
func DecodeResponse(body []byte, response any) error {
	list, isList := response.(*ObjectList)
	if !isList {
		return json.Unmarshal(body, response)
	}
	text, stream, hasObjects := bytes.Cut(body, []byte{'\n'})
	if err := json.Unmarshal(text, list); err != nil || !hasObjects {
		return err
	}
	batch, err := DecodeBatch(stream, new(int64(maxListedBytes)))
	if err != nil {
		return err
	}
	if !batch.Schema().Equal(listedSchema) {
		return errors.New("the listing has unexpected columns")
	}
	list.Objects = listedObjects(batch)
	return nil
}

// maxListedBytes is more than the keys, ETags and checksum names of a page can take.
const maxListedBytes = 64 << 20

var listedSchema = arrow.NewSchema([]arrow.Field{
	{Name: "key", Type: arrow.BinaryTypes.String},
	{Name: "etag", Type: arrow.BinaryTypes.String},
	{Name: "checksum_algorithm", Type: arrow.BinaryTypes.String},
	{Name: "checksum_type", Type: arrow.BinaryTypes.String},
	{Name: "storage_class", Type: arrow.BinaryTypes.String},
	{Name: "size", Type: arrow.PrimitiveTypes.Int64},
	{Name: "version_id", Type: arrow.PrimitiveTypes.Int64},
	{Name: "sequence", Type: arrow.PrimitiveTypes.Int64},
	{Name: "last_modified", Type: arrow.FixedWidthTypes.Timestamp_us},
	{Name: "is_delete_marker", Type: arrow.FixedWidthTypes.Boolean},
	{Name: "is_latest", Type: arrow.FixedWidthTypes.Boolean},
}, nil)

// listedFields returns pointers to the fields of o, in the order of listedSchema.
func listedFields(o *Object) [11]any {
	return [...]any{
		&o.Key, &o.ETag, &o.Checksum.Algorithm, &o.Checksum.Type, &o.StorageClass, &o.Size, &o.Version, &o.Sequence,
		&o.Modified, &o.IsDeleteMarker, &o.IsLatest,
	}
}

func listedBatch(objects []Object) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, listedSchema)
	b.Reserve(len(objects))
	for row := range objects {
		for i, field := range listedFields(&objects[row]) {
			switch value := field.(type) {
			case *string:
				b.Field(i).(*array.StringBuilder).Append(*value)
			case *int64:
				b.Field(i).(*array.Int64Builder).Append(*value)
			case *time.Time:
				b.Field(i).(*array.TimestampBuilder).Append(arrow.Timestamp(value.UnixMicro()))
			case *bool:
				b.Field(i).(*array.BooleanBuilder).Append(*value)
			}
		}
	}
	return b.NewRecordBatch()
}

func listedObjects(batch arrow.RecordBatch) []Object {
	objects := make([]Object, batch.NumRows())
	columns := batch.Columns()
	for row := range objects {
		for i, field := range listedFields(&objects[row]) {
			switch value := field.(type) {
			case *string:
				*value = columns[i].(*array.String).Value(row)
			case *int64:
				*value = columns[i].(*array.Int64).Value(row)
			case *time.Time:
				*value = time.UnixMicro(int64(columns[i].(*array.Timestamp).Value(row))).UTC()
			case *bool:
				*value = columns[i].(*array.Boolean).Value(row)
			}
		}
	}
	return objects
}
