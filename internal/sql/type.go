package sql

import (
	"errors"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// columnType lowers a type with the grammar of schema.ParseType. It returns nil if the type is missing or invalid.
func (d *definitionLowerer) columnType(words syntax.ColumnType) arrow.DataType {
	if words == nil {
		return nil
	}

	text, ends := typeText(words)
	t, err := schema.CutType(text)
	if err != nil {
		first := words[0].Span
		refusal := errorAt(d.text, first.Start(), first.End(), "%v", err)
		refusal.Code = typeErrorCode(err)
		d.failAt(first, refusal)
		return nil
	}
	d.rejectWords(words[sort.SearchInts(ends, t.Length+1):])
	return t.Type
}

// typeText returns a type without comments, and the end of each word in that text.
func typeText(words syntax.ColumnType) (string, []int) {
	var text strings.Builder
	var ends []int
	for i, word := range words {
		if i > 0 && word.Start() > words[i-1].End() {
			text.WriteByte(' ')
		}
		text.WriteString(word.Written())
		ends = append(ends, text.Len())
	}
	return text.String(), ends
}

// typeErrorCode returns the code for an error of schema.CutType.
func typeErrorCode(err error) fault.Code {
	if errors.Is(err, schema.ErrTypeNotStored) {
		return fault.Unsupported
	}
	return fault.InvalidArgument
}

// rejectWords records a syntax error if any words are left after a type.
func (d *definitionLowerer) rejectWords(rest syntax.ColumnType) {
	if len(rest) > 0 {
		d.unexpected(rest[0].Span)
	}
}

// declaredType is like columnType. For PostgreSQL's clients it also returns what the stored type does not say. In
// DuckDB's dialect, VARCHAR(50) is only a synonym of VARCHAR.
func (d *definitionLowerer) declaredType(words syntax.ColumnType) (arrow.DataType, schema.DeclaredType) {
	declared, rest := cutDeclaredType(words)
	switch {
	case !d.isPostgreSQL || declared.Name == "":
		return d.columnType(words), schema.DeclaredType{}
	case declared.Name == schema.DeclaredJSONB:
		return d.listsOf(schema.JSON, rest), declared
	}

	if modifier, hasLength := cutWords(rest, "("); hasLength {
		declared.Length, _ = strconv.Atoi(modifier[0].Text) // at least the closing bracket follows
		if declared.Length < 1 || declared.Length > schema.MaxDeclaredLength {
			d.failAt(rest[0].Span, fault.Errorf(fault.InvalidArgument, "the length for type %s must be 1 to %d",
				declared.Name, schema.MaxDeclaredLength))
		}
		rest, _ = cutWords(modifier[1:], ")")
	}
	return d.listsOf(arrow.BinaryTypes.String, rest), declared
}

// cutDeclaredType removes any spelling of jsonb, varchar or char from words, and returns that type with its default
// length. Otherwise it returns the zero value.
func cutDeclaredType(words syntax.ColumnType) (schema.DeclaredType, syntax.ColumnType) {
	for _, name := range []string{schema.DeclaredJSONB, schema.DeclaredVarchar, schema.DeclaredChar} {
		if len(words) > 0 && (words[0].Text == name || ident.Equal(words[0].Written(), name)) { // it may be quoted
			return schema.DeclaredType{Name: name}, words[1:]
		}
	}

	words, _ = cutWords(words, "NATIONAL")
	for _, name := range []string{"CHAR", "CHARACTER", "NCHAR"} {
		if rest, isVarying := cutWords(words, name, "VARYING"); isVarying {
			return schema.DeclaredType{Name: schema.DeclaredVarchar}, rest
		}
		if rest, isChar := cutWords(words, name); isChar {
			return schema.DeclaredType{Name: schema.DeclaredChar, Length: 1}, rest
		}
	}
	return schema.DeclaredType{}, nil
}

// listsOf returns t with the array dimensions that follow its name.
func (d *definitionLowerer) listsOf(t arrow.DataType, words syntax.ColumnType) arrow.DataType {
	for range schema.MaxDepth {
		rest, isList := cutWords(words, "[", "]")
		if !isList {
			rest, isList = cutWords(words, "ARRAY")
		}
		if !isList {
			break
		}
		t = arrow.ListOf(t)
		words = rest
	}
	d.rejectWords(words)
	return t
}

// cutWords is like strings.CutPrefix, and ignores case.
func cutWords(words syntax.ColumnType, prefix ...string) (rest syntax.ColumnType, found bool) {
	isWritten := func(word syntax.Atom, text string) bool { return ident.Equal(word.Written(), text) }
	if len(words) < len(prefix) || !slices.EqualFunc(words[:len(prefix)], prefix, isWritten) {
		return words, false
	}
	return words[len(prefix):], true
}
