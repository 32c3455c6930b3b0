// Package constraint evaluates a table's CHECK constraints over new or existing rows:
//
//	checks, err := constraint.Bind(ctx, "orders", s, options.Checks)
//	err = checks.Verify(columns)
//
// The node's engine computes the conditions in UTC, so that a result never depends on a session. A row violates a
// constraint if its condition is false; null passes.
package constraint

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
)

// Checks are compiled check constraints. They are safe for concurrent use.
type Checks struct {
	table  string
	schema *schema.Schema
	all    []check
	ctx    context.Context
}

type check struct {
	wire.Check
	violated eval.Node
	columns  []int // positions in the schema
}

// Bind compiles check constraints for rows with the columns of s. It fails if the engine does not support a condition.
// The compilation and all evaluations fail when ctx ends.
func Bind(ctx context.Context, table string, s *schema.Schema, checks []wire.Check) (*Checks, error) {
	bound := &Checks{table: table, schema: s, ctx: ctx}
	for _, c := range checks {
		next, err := bind(ctx, s, c, time.Time{})
		if err != nil {
			return nil, fault.Errorf(fault.FromError(err).Code, "table %q: CHECK (%s): %w", table, c.Condition, err).
				WithHint("%s", fault.FromError(err).Hint)
		}
		bound.all = append(bound.all, next)
	}
	return bound, nil
}

func bind(ctx context.Context, s *schema.Schema, c wire.Check, now time.Time) (bound check, err error) {
	bound.Check = c
	binder := &eval.Binder{Ctx: ctx, Now: now, Column: func(name string) (*eval.ColNode, error) {
		i := s.Index(name)
		if i < 0 {
			return nil, fault.Errorf(fault.ColumnNotFound, "no column %q", name)
		}
		if !slices.Contains(bound.columns, i) {
			bound.columns = append(bound.columns, i)
		}
		return &eval.ColNode{T: s.Fields[i].Type, Slot: i, Field: s.Fields[i].ID}, nil
	}}
	bound.violated, err = binder.Condition(expr.New(expr.Not, c.Condition))
	return bound, err
}

// Verify returns fault.CheckViolation if any row violates a constraint. cols has one array for each column of the
// schema.
func (c *Checks) Verify(cols []arrow.Array) error {
	return c.checkViolations(cols, func(_ int, reason string) error {
		return fault.Errorf(fault.CheckViolation, "a row of table %q %s", c.table, reason)
	})
}

// Violations calls found for each invalid vector, each text that is too long, and each row and constraint that it
// violates. It stops at the first error.
func (c *Checks) Violations(cols []arrow.Array, found func(row int, reason string) error) error {
	for i, f := range c.schema.Fields {
		for row, problem := range schema.InvalidVectors(cols[i], f.Type) {
			if err := found(row, fmt.Sprintf("has an invalid vector in column %q: %v", f.Name, problem)); err != nil {
				return err
			}
		}
		if err := findMisfits(f, cols[i], found); err != nil {
			return err
		}
	}
	return c.checkViolations(cols, found)
}

// findMisfits calls found for each value that does not fit the declared type of its column.
func findMisfits(f schema.Field, values arrow.Array, found func(row int, reason string) error) error {
	if _, err := convert.Fit(memory.DefaultAllocator, values, f.Declared); err == nil {
		return nil
	}
	for row := range int64(values.Len()) {
		_, misfit := convert.Fit(memory.DefaultAllocator, array.NewSlice(values, row, row+1), f.Declared)
		if misfit == nil {
			continue
		}
		if err := found(int(row), fmt.Sprintf("does not fit column %q: %v", f.Name, misfit)); err != nil {
			return err
		}
	}
	return nil
}

func (c *Checks) checkViolations(cols []arrow.Array, found func(row int, reason string) error) error {
	if len(c.all) == 0 || cols[0].Len() == 0 {
		return nil
	}
	batch := eval.BatchOf(c.ctx, cols)
	for _, check := range c.all {
		result, err := check.violated.Eval(batch, nil)
		if err != nil {
			return fault.Errorf(fault.FromError(err).Code, "table %q: check constraint %q: %w",
				c.table, check.Name, err)
		}
		violated := result.Truth()
		for row := range batch.N {
			if !violated.Has(row) {
				continue
			}
			if err := found(row, c.reason(check, cols, row)); err != nil {
				return err
			}
		}
	}
	return nil
}

// reason describes a violation: violates check constraint "orders_price_check" (price > 0): price = -1.
func (c *Checks) reason(check check, cols []arrow.Array, row int) string {
	var values []string
	for _, i := range check.columns {
		value := "NULL"
		if cols[i].IsValid(row) {
			value = string(schema.CellOf(cols[i])(nil, row))
		}
		values = append(values, fmt.Sprintf("%s = %.100s", c.schema.Fields[i].Name, value))
	}
	return strings.TrimSuffix(
		fmt.Sprintf("violates check constraint %q (%s): %s", check.Name, check.Condition, strings.Join(values, ", ")),
		": ",
	)
}
