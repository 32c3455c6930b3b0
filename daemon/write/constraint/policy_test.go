package constraint

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestPolicyChecksCanBeCanceled evaluates a condition that would take minutes.
func TestPolicyChecksCanBeCanceled(t *testing.T) {
	s := &schema.Schema{Fields: []schema.Field{{ID: 1, Name: "s", Type: arrow.BinaryTypes.String}}}
	values := array.NewStringBuilder(memory.DefaultAllocator)
	values.Append(strings.Repeat("a", 8<<20))
	cols := []arrow.Array{values.NewArray()}
	slow := expr.New(expr.Like, expr.Col("s"), expr.Str("%"+strings.Repeat("a_", 10_000)+"b%"))

	for name, verify := range map[string]func(context.Context) error{
		"VerifyPolicy": func(ctx context.Context) error { return VerifyPolicy(ctx, "t", s, slow, time.Time{}, cols) },
		"Holds": func(ctx context.Context) error {
			_, err := Holds(ctx, s, slow, time.Time{}, cols)
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if err := verify(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %.200v; want the error of the context", name, err)
		}
		cancel()
	}
}
