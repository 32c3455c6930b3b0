package cli

import (
	"regexp"
	"strings"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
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

var notNull = regexp.MustCompile(`(?i)\s+(not\s+)?null$`)

// parseColumn parses one column: a name, in double quotes if it has a space, a type,
// and optionally "not null".
func parseColumn(text string) (schema.Field, error) {
	name, rest, err := columnName(text)
	if err != nil {
		return schema.Field{}, err
	}
	f := schema.Field{Name: name, Nullable: true}
	if m := notNull.FindStringSubmatch(rest); m != nil {
		f.Nullable = m[1] == ""
		rest = strings.TrimSuffix(rest, m[0])
	}
	f.Type, err = schema.ParseType(strings.TrimSpace(rest))
	if err != nil {
		return f, fault.Errorf(fault.InvalidArgument, "column %q: %w", name, err).
			WithHint(`define each column as NAME TYPE, such as "id BIGINT NOT NULL, price DECIMAL(10,2), at TIMESTAMP"`)
	}
	return f, nil
}

// quotedName matches a quoted SQL identifier, in which double quotes are doubled.
var quotedName = regexp.MustCompile(`^"(?:[^"]|"")*"`)

func columnName(text string) (name, rest string, err error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, `"`) {
		m := quotedName.FindString(text)
		if m == "" || strings.HasPrefix(text[len(m):], `"`) {
			return "", "", fault.Errorf(fault.InvalidArgument, "column %s: the closing quote is missing", text)
		}
		return strings.ReplaceAll(m[1:len(m)-1], `""`, `"`), text[len(m):], nil
	}
	name, rest, ok := strings.Cut(text, " ")
	if !ok || name == "" {
		return "", "", fault.Errorf(fault.InvalidArgument, "column %q has no type", text).
			WithHint(`define each column as NAME TYPE, such as "id BIGINT NOT NULL, price DECIMAL(10,2), at TIMESTAMP"`)
	}
	return name, rest, nil
}
