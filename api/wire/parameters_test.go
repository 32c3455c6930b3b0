package wire

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

func sampleParameters(t testing.TB) Parameters {
	values := Parameters{array.NewNull(1)}
	for _, sample := range []struct {
		typ  arrow.DataType
		json string
	}{
		{arrow.PrimitiveTypes.Uint64, `["18446744073709551615"]`},
		{arrow.BinaryTypes.String, `["it's"]`},
		{arrow.PrimitiveTypes.Float32, `[null]`},
		{arrow.ListOf(arrow.PrimitiveTypes.Int16), `[[1, null]]`},
		{arrow.FixedWidthTypes.Timestamp_ns, `[1]`},
	} {
		value, _, err := array.FromJSON(memory.DefaultAllocator, sample.typ, strings.NewReader(sample.json))
		if err != nil {
			t.Fatal(err)
		}
		values = append(values, value)
	}
	return values
}

func TestParametersRoundTrip(t *testing.T) {
	testRoundTrip(t, sampleParameters(t))

	var plain Parameters
	const text = `[{"int32":-1},{"int64":9223372036854775807},{"string":""},{"string":"ä"}]`
	if err := json.Unmarshal([]byte(text), &plain); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(plain); string(again) != text {
		t.Errorf("got %s, %v; want %s", again, err, text)
	}
	testRoundTrip(t, append(plain, array.NewNull(1)))
	for _, text := range []string{
		`[{}]`, `[1]`, `[{"int32":2147483648}]`, "[" + strings.Repeat(`{"int32":1},`, 1000) + `{"int32":1}]`,
	} {
		if err := json.Unmarshal([]byte(text), &plain); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%.40s: got %v; want a refusal", text, err)
		}
	}
}

func testRoundTrip(t *testing.T, want Parameters) {
	text, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var got Parameters
	if err := json.Unmarshal(text, &got); err != nil || len(got) != len(want) {
		t.Fatalf("got %v, %v; want %v", got, err, want)
	}
	for i := range want {
		if !array.Equal(got[i], want[i]) {
			t.Errorf("$%d is %v of type %s; want %v of type %s",
				i+1, got[i], got[i].DataType(), want[i], want[i].DataType())
		}
	}
}

// FuzzParameters: decoded parameters are safe to read, whatever the stream.
func FuzzParameters(f *testing.F) {
	text, _ := json.Marshal(sampleParameters(f))
	var stream []byte
	if err := json.Unmarshal(text, &stream); err != nil {
		f.Fatal(err)
	}
	for i := 0; i < len(stream); i += 4 {
		damaged := append([]byte(nil), stream...)
		damaged[i] ^= 0x81
		f.Add(damaged)
	}

	f.Fuzz(func(t *testing.T, stream []byte) {
		text, _ := json.Marshal(stream)
		var values Parameters
		if json.Unmarshal(text, &values) != nil {
			return
		}
		for _, v := range values {
			if v.Len() != 1 {
				t.Fatalf("a parameter has %d elements", v.Len())
			}
			if v.DataType().ID() != arrow.NULL && v.IsValid(0) {
				schema.JSONOf(v)(nil, 0)
			}
		}
	})
}

func TestInvalidParameters(t *testing.T) {
	decimals := array.NewListBuilder(memory.DefaultAllocator, &arrow.Decimal128Type{Precision: 3})
	decimals.Append(true)
	decimals.ValueBuilder().(*array.Decimal128Builder).Append(decimal128.FromI64(1000))
	offsets := memory.NewBufferBytes(arrow.Int32Traits.CastToBytes([]int32{0, 1 << 30}))
	nulls := array.NewData(arrow.ListOf(arrow.Null), 1, []*memory.Buffer{nil, offsets},
		[]arrow.ArrayData{array.NewNull(1 << 30).Data()}, 0, 0)

	for want, value := range map[fault.Code]arrow.Array{
		fault.InvalidArgument: decimals.NewArray(),
		fault.LimitExceeded:   array.NewListData(nulls),
	} {
		text, err := json.Marshal(Parameters{value})
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(text, new(Parameters)); !fault.IsCode(err, want) {
			t.Errorf("%s: got %v; want %s", value.DataType(), err, want)
		}
	}
}
