package wire

import (
	"encoding/hex"
	"fmt"
	"iter"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/fault"
)

// sqlParts matches the parameters ? and $1, and the tokens that can hide them: strings, quoted names, comments and words.
var sqlParts = regexp.MustCompile(`(?s)[eE]'(?:[^'\\]|''|\\.)*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|/\*.*?\*/|\$\$.*?\$\$|[\pL_][\pL_0-9$]*|\?|\$[0-9]+`)

// parts yields a SQL statement's words, strings, quoted names, parameters, brackets and commas. It skips comments.
func parts(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for text != "" {
			at := partsAndBrackets.FindStringIndex(text)
			if at == nil {
				return
			}
			part := text[at[0]:at[1]]
			text = text[at[1]:]
			if !strings.HasPrefix(part, "--") && !strings.HasPrefix(part, "/*") && !yield(part) {
				return
			}
		}
	}
}

var partsAndBrackets = regexp.MustCompile(sqlParts.String() + `|[(),]`)

// Bind replaces the parameters of a statement with values. Parameters are either ? or $1, $2 and so on:
//
//	Bind("SELECT * FROM t WHERE a = ? AND b < ?", "it's", 5)   // … a = 'it''s' AND b < 5
//
// A value is nil, a bool, a number, a string, a []byte or a time.Time. Each one must be used.
func Bind(statement string, values ...any) (string, error) {
	literals := make([]string, len(values))
	for i, v := range values {
		var err error
		literals[i], err = literalOf(v)
		if err != nil {
			return "", fault.Errorf(fault.InvalidArgument, "value %d: %w", i+1, err)
		}
	}

	used := make([]bool, len(values))
	next := 0
	missing := ""
	bound := sqlParts.ReplaceAllStringFunc(statement, func(part string) string {
		n := next
		switch {
		case part == "?":
			next++
		case part[0] == '$' && part != "$$" && part[1] != '$':
			n, _ = strconv.Atoi(part[1:])
			n--
		default:
			return part
		}
		if n < 0 || n >= len(values) {
			missing = part
			return part
		}
		used[n] = true
		return literals[n]
	})

	for i := range used {
		if !used[i] {
			return "", fault.Errorf(fault.InvalidArgument, "the statement has no parameter for value %d", i+1).WithHint("write ? or $%d in its place", i+1)
		}
	}
	if missing != "" {
		return "", fault.Errorf(fault.InvalidArgument, "parameter %s has no value: %s given", missing, fault.Count(len(values), "value"))
	}
	return bound, nil
}

// literalOf returns a value as SQL that means the same to Tarn's engine and to DuckDB. Negative numbers are
// in brackets, because a second minus before them would begin a comment.
func literalOf(v any) (string, error) {
	switch v := v.(type) {
	case nil:
		return "NULL", nil
	case bool:
		return strings.ToUpper(strconv.FormatBool(v)), nil
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return bracketed(fmt.Sprint(v)), nil
	case float32:
		return floatLiteral(float64(v), 32), nil
	case float64:
		return floatLiteral(v, 64), nil
	case string:
		return "'" + strings.ReplaceAll(v, "'", "''") + "'", nil
	case []byte:
		return "from_hex('" + hex.EncodeToString(v) + "')", nil
	case time.Time:
		return "TIMESTAMP '" + v.UTC().Format("2006-01-02 15:04:05.999999999") + "'", nil
	}
	return "", fmt.Errorf("a %T cannot be a parameter; convert it to a number, a string, a []byte or a time.Time", v)
}

func bracketed(number string) string {
	if strings.HasPrefix(number, "-") {
		return "(" + number + ")"
	}
	return number
}

// floatLiteral formats v as a SQL literal. It always has an exponent, so that SQL reads it as a float and not as a decimal.
func floatLiteral(v float64, bits int) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return fmt.Sprintf("CAST('%v' AS DOUBLE)", v)
	}
	return bracketed(strconv.FormatFloat(v, 'e', -1, bits))
}
