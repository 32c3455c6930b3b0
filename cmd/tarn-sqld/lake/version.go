package lake

import (
	"context"
	"fmt"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// addVersion registers the table version that a time travel clause selects, and returns the name of its relation.
func (r *relations) addVersion(ctx context.Context, ref reference) (string, error) {
	if view := ref.info.View; view != nil {
		return "", fault.Errorf(fault.Unsupported, "%q is a view, and has no versions", view.Name).
			WithHint("read old versions of its tables: %s", view.Query)
	}
	at, err := versionOf(ref.TimeTravel, r.parameters, r.zone)
	if err != nil {
		return "", err
	}
	info, err := r.engine.node.Table(ctx, ref.info.Name, at)
	if err != nil {
		return "", err
	}

	info.Name = ref.info.Name
	return r.addReference(ctx, versionName(info), info)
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
func versionOf(clause *syntax.TimeTravel, parameters wire.Parameters, zone string) (at expr.At, err error) {
	const hint = "AS OF VERSION 42, or AS OF TIMESTAMP '2006-01-02 15:04:05'"
	value := clause.Value
	switch {
	case len(value.Tokens) == 2 && value.Word(0) != "":
		value = value.From(1)
	case len(value.Tokens) == 3 && value.IsSymbol(1, "::") && !value.Is(2, "date"):
		value = value.Until(1)
	case len(value.Tokens) != 1 && !(len(value.Tokens) == 2 && value.IsSymbol(0, "-")):
		return at, fault.Errorf(fault.InvalidArgument,
			"a table version must be a number or a timestamp, not an expression").
			WithHint(hint)
	}

	text := constantText(value.Tokens[0], parameters)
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
		return at, fault.Errorf(fault.InvalidArgument, "%s is not a valid table version", clause.Value).WithHint(hint)
	}
	return at, nil
}

// constantText returns the value of a literal or parameter as text.
func constantText(t syntax.Token, parameters wire.Parameters) string {
	value := at(parameters, t.Index()-1)
	if value == nil || value.IsNull(0) || schema.TextOf(value) == nil {
		return t.Value()
	}
	return string(schema.TextOf(value)(nil, 0))
}
