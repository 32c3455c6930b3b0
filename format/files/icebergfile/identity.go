package icebergfile

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// inPartition returns the columns with a partition's identity values as their defaults, because the files of a Hive
// table lack its partition columns. Source: the Iceberg Table Spec, "Column Projection".
func (c Columns) inPartition(spec Spec, values []any) (Columns, error) {
	if len(values) != len(spec.Fields) {
		return c, fmt.Errorf("an entry has %d partition values, but its spec has %d", len(values), len(spec.Fields))
	}
	for i, p := range spec.Fields {
		at := c.Want.ByID(p.Source)
		if p.Transform != "identity" || at < 0 {
			continue
		}
		value, err := partitionDefault(c.Want.Fields[at].Type, values[i])
		if err != nil {
			return c, fmt.Errorf("partition field %q: %w", p.Name, err)
		}
		c.Want = &schema.Schema{Fields: slices.Clone(c.Want.Fields)}
		c.Want.Fields[at].Default = value
	}
	return c, nil
}

// partitionDefault converts a raw Avro value. The column's type may have been widened since.
func partitionDefault(t arrow.DataType, v any) (schema.Default, error) {
	if v == nil {
		return schema.Default{}, nil
	}
	if schema.IsUUID(t) {
		t = schema.UUID.Storage
	}
	b := array.NewBuilder(memory.DefaultAllocator, t)
	switch v := v.(type) {
	case bool:
		appendIf(b, v)
	case int32:
		appendIf(b, v)
		appendIf(b, int64(v))
		appendIf(b, arrow.Date32(v))
	case int64:
		appendIf(b, v)
		appendIf(b, arrow.Time64(v))
		appendIf(b, arrow.Timestamp(v))
	case float32:
		appendIf(b, v)
		appendIf(b, float64(v))
	case float64:
		appendIf(b, v)
	case string:
		appendIf(b, v)
	case []byte:
		appendBytes(b, v)
	}
	if b.Len() != 1 {
		return schema.Default{}, fmt.Errorf("%.80q is not of type %s", fmt.Sprint(v), schema.TypeText(t))
	}
	return schema.ConstantDefault("the partition value", b.NewArray())
}

// appendIf appends a value if the builder is for its type.
func appendIf[T any](b array.Builder, v T) {
	if typed, fits := b.(interface{ Append(T) }); fits {
		typed.Append(v)
	}
}

func appendBytes(b array.Builder, v []byte) {
	switch t := b.Type().(type) {
	case *arrow.BinaryType:
		appendIf(b, v)
	case *arrow.FixedSizeBinaryType:
		if len(v) == t.ByteWidth {
			appendIf(b, v)
		}
	case *arrow.Decimal128Type: // big-endian two's complement
		n := new(big.Int).SetBytes(v)
		if len(v) > 0 && v[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v))))
		}
		if n.BitLen() < 128 {
			appendIf(b, decimal128.FromBigInt(n))
		}
	}
}
