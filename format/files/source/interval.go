package source

import (
	"encoding/binary"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// packedInterval is the layout of Parquet's INTERVAL and Avro's duration: unsigned 32-bit months, days and
// milliseconds.
var packedInterval = &arrow.FixedSizeBinaryType{ByteWidth: 12}

func unpackIntervals(a arrow.Array) (arrow.Array, error) {
	return buildArray(a, schema.Interval, func(b array.Builder, i int) error {
		return appendPacked(b.(*array.MonthDayNanoIntervalBuilder), a.(*array.FixedSizeBinary).Value(i))
	})
}

func appendPacked(b *array.MonthDayNanoIntervalBuilder, v []byte) error {
	if len(v) != packedInterval.ByteWidth {
		return fmt.Errorf("an interval has %d bytes; expected %d", len(v), packedInterval.ByteWidth)
	}
	months := binary.LittleEndian.Uint32(v)
	days := binary.LittleEndian.Uint32(v[4:])
	millis := binary.LittleEndian.Uint32(v[8:])
	if int32(months|days) < 0 {
		return fmt.Errorf("%d months and %d days are out of range for INTERVAL", months, days)
	}
	b.Append(arrow.MonthDayNanoInterval{Months: int32(months), Days: int32(days), Nanoseconds: int64(millis) * 1e6})
	return nil
}
