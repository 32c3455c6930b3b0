package cli

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parseColumns parses "id BIGINT NOT NULL, name VARCHAR, ts TIMESTAMP".
func parseColumns(text string) ([]schema.Field, error) {
	var fields []schema.Field
	for _, part := range sql.SplitList(text) {
		f, err := parseColumn(part)
		if err != nil {
			return nil, err
		}
		fields = append(fields, f)
	}
	return fields, nil
}

// parseColumn parses one column: a name, in double quotes if it has a space, a type,
// and optionally "not null".
func parseColumn(text string) (schema.Field, error) {
	name, rest, err := columnName(text)
	if err != nil {
		return schema.Field{}, err
	}
	rest, isNotNull := syntax.CutKeywords(rest, "not", "null")
	if !isNotNull {
		rest, _ = syntax.CutKeywords(rest, "null")
	}
	f := schema.Field{Name: name, Nullable: !isNotNull}
	f.Type, err = schema.ParseType(strings.TrimSpace(rest))
	if err != nil {
		return f, fault.Errorf(fault.InvalidArgument, "column %q: %w", name, err).
			WithHint(`define each column as NAME TYPE, such as "id BIGINT NOT NULL, price DECIMAL(10,2), at TIMESTAMP"`)
	}
	return f, nil
}

func columnName(text string) (name, rest string, err error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, `"`) {
		name, rest, ok := syntax.CutQuotedName(text)
		if !ok {
			return "", "", fault.Errorf(fault.InvalidArgument, "column %s: the closing quote is missing", text)
		}
		return name, rest, nil
	}
	name, rest, ok := strings.Cut(text, " ")
	if !ok || name == "" {
		return "", "", fault.Errorf(fault.InvalidArgument, "column %q has no type", text).
			WithHint(`define each column as NAME TYPE, such as "id BIGINT NOT NULL, price DECIMAL(10,2), at TIMESTAMP"`)
	}
	return name, rest, nil
}
