package constraint

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// VerifyPolicy returns fault.PermissionDenied unless the condition of a row policy is true for all new rows. cols has
// one array for each column of s. The error quotes no value, because an UPDATE carries over values that its caller may
// not see.
func VerifyPolicy(
	ctx context.Context, table string, s *schema.Schema, condition *expr.Expr, now time.Time, cols []arrow.Array,
) error {
	holds := &expr.Expr{Op: expr.Call, Name: "coalesce", Args: []*expr.Expr{condition, expr.Lit(expr.Bool, "false")}}
	bound, err := bind(ctx, s, wire.Check{Condition: holds}, now)
	if err == nil {
		err = (&Checks{table: table, schema: s, all: []check{bound}, ctx: ctx}).Verify(cols)
	}
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fault.Errorf(fault.PermissionDenied, "new row violates row-level security policy for table %q", table).
			WithHint("SHOW POLICIES ON %s", naming.SQLName(table))
	}
	return nil
}

// Holds returns the rows for which the condition of a row policy is true. cols has one array for each column of s.
func Holds(
	ctx context.Context, s *schema.Schema, condition *expr.Expr, now time.Time, cols []arrow.Array,
) (eval.Bits, error) {
	bound, err := bind(ctx, s, wire.Check{Condition: expr.New(expr.Not, condition)}, now)
	if err != nil {
		return nil, err
	}
	result, err := bound.violated.Eval(eval.BatchOf(ctx, cols), nil)
	if err != nil {
		return nil, err
	}
	return result.Truth(), nil
}
