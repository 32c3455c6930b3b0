package lake

import (
	"context"
	"fmt"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// addVersion registers the table version that a time travel clause selects, and returns the name of its relation.
func (r *relations) addVersion(ctx context.Context, ref reference) (string, error) {
	if view := ref.info.View; view != nil {
		return "", fault.Errorf(fault.Unsupported, "%q is a view, and has no versions", view.Name).
			WithHint("read old versions of its tables: %s", view.Query)
	}
	at, err := versionOf(ref.AsOf, r.parameters, r.zone)
	if err != nil {
		return "", err
	}
	info, err := r.engine.node.Table(ctx, ref.info.Name, at)
	if err != nil {
		return "", err
	}

	info.Name = ref.info.Name
	ref.info = info
	return r.addReference(ctx, versionName(info), ref)
}

func versionName(info wire.TableInfo) string {
	if info.Since != 0 {
		return fmt.Sprintf("%s since %d", info.Name, info.Since)
	}
	if info.Source != 0 {
		return fmt.Sprintf("%s @source %d", info.Name, info.Source)
	}
	return fmt.Sprintf("%s @%d", info.Name, info.Version)
}

// versionOf evaluates a time travel clause, whose value is a literal or a parameter, perhaps with a type.
func versionOf(clause *syntax.AsOf, parameters wire.Parameters, zone string) (at expr.At, err error) {
	const hint = "AS OF VERSION 42, or AS OF TIMESTAMP '2006-01-02 15:04:05'"
	value := clause.Value
	if c, ok := value.(*syntax.Cast); ok && (c.Style == syntax.CastPrefix || c.Type.Name != "date") {
		value = c.X
	}
	text, isConstant := constantText(value, parameters)
	if !isConstant {
		return at, fault.Errorf(fault.InvalidArgument,
			"a table version must be a number or a timestamp, not an expression").
			WithHint(hint)
	}

	switch {
	case clause.Unit == "VERSION" && expr.IsVersionName(text):
		at.Name = text
	case clause.Unit == "VERSION":
		at.Version, err = strconv.ParseInt(text, 10, 64)
	case clause.Unit == "SINCE":
		at.Since, err = strconv.ParseInt(text, 10, 64)
	default:
		at.Time, err = sql.ParseTimeIn(text, zone)
	}
	if err != nil || at == (expr.At{}) || at.Version < 0 || at.Since < 0 {
		return at, fault.Errorf(fault.InvalidArgument, "%s is not a valid table version", syntax.Format(clause.Value)).
			WithHint(hint)
	}
	return at, nil
}

// constantText returns the value of a literal, a signed literal, a parameter or a version's name as text.
func constantText(x syntax.Expr, parameters wire.Parameters) (text string, isConstant bool) {
	switch x := x.(type) {
	case *syntax.Literal:
		return x.Value, true
	case *syntax.ColumnRef:
		return x.Path.Last().Name, len(x.Path) == 1
	case *syntax.Unary:
		text, isConstant = constantText(x.X, parameters)
		return "-" + text, isConstant && x.Op == "-"
	case *syntax.Param:
		value := at(parameters, x.Index-1)
		if value == nil || value.IsNull(0) || schema.TextOf(value) == nil {
			return "", true
		}
		return string(schema.TextOf(value)(nil, 0)), true
	}
	return "", false
}
