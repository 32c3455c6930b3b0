package sql

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

func TestParameterSize(t *testing.T) {
	text := array.NewStringBuilder(memory.DefaultAllocator)
	text.Append(strings.Repeat("a", 500_000))
	large := text.NewArray()
	nulls := func(n int32) arrow.Array {
		offsets := memory.NewBufferBytes(arrow.Int32Traits.CastToBytes([]int32{0, n}))
		return array.NewListData(array.NewData(arrow.ListOf(arrow.Null), 1, []*memory.Buffer{nil, offsets},
			[]arrow.ArrayData{array.NewNull(int(n)).Data()}, 0, 0))
	}

	for _, test := range []struct {
		statement string
		value     arrow.Array
		exceeds   bool
	}{
		{"SELECT 1 FROM t WHERE s IN ($1" + strings.Repeat(", $1", 10) + ")", large, false},
		{"SELECT 1 FROM t WHERE s IN ($1" + strings.Repeat(", $1", 2000) + ")", large, true},
		{"EXPLAIN SELECT [$1" + strings.Repeat(", $1", 2000) + "]", large, true},
		{"INSERT INTO t VALUES ($1)" + strings.Repeat(", ($1)", 2000), large, true},
		{"INSERT INTO t VALUES (?)", nulls(1_000_000), false},
		{"INSERT INTO t VALUES (?)", nulls(5_000_000), true},
	} {
		_, err := ParseStatement(wire.Statement{SQL: test.statement, Parameters: wire.Parameters{test.value}})
		if (test.exceeds && !fault.IsCode(err, fault.LimitExceeded)) || (!test.exceeds && err != nil) {
			t.Errorf("%.50s: %v", test.statement, err)
		}
	}
}
