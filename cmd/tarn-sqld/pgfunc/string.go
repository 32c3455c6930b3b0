package pgfunc

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const whitespace = " \t\r\n\v\f"

func initcap(text string) string {
	isInWord := false
	return strings.Map(func(c rune) rune {
		startsWord := !isInWord
		isInWord = unicode.IsLetter(c) || unicode.IsDigit(c)
		if startsWord {
			return unicode.ToUpper(c)
		}
		return unicode.ToLower(c)
	}, text)
}

// offsetOf returns the length in bytes of the first characters of a text.
func offsetOf(text string, characters int64) int {
	for offset := range text {
		if characters <= 0 {
			return offset
		}
		characters--
	}
	return len(text)
}

func lengthOf(text string) int64 { return int64(utf8.RuneCountInString(text)) }

func overlay(text, replacement string, start int64) (string, error) {
	return overlayCount(text, replacement, start, lengthOf(replacement))
}

func overlayCount(text, replacement string, start, count int64) (string, error) {
	if start < 1 {
		return "", errors.New("negative substring length not allowed")
	}
	return text[:offsetOf(text, start-1)] + replacement + text[offsetOf(text, start-1+count):], nil
}

func arrayToString(zone *time.Location, array any, separator string) (string, error) {
	return arrayToStringWithNulls(zone, array, separator, nil)
}

func arrayToStringWithNulls(zone *time.Location, array any, separator string, null *string) (string, error) {
	if _, isArray := array.([]any); !isArray {
		return "", errors.New("the first argument of array_to_string must be an array")
	}
	var texts []string
	size := 0
	for _, element := range appendElements(nil, array) {
		if element == nil && null != nil {
			element = *null
		}
		if element != nil {
			text := textOf(zone, element)
			texts = append(texts, text)
			size += len(text) + len(separator)
		}
	}
	if size > maxTextBytes {
		return "", errTooLong
	}
	return strings.Join(texts, separator), nil
}

// appendElements appends the elements of an array of any dimensions, or a value that is not an array.
func appendElements(dst []any, v any) []any {
	array, isArray := v.([]any)
	if !isArray {
		return append(dst, v)
	}
	for _, element := range array {
		dst = appendElements(dst, element)
	}
	return dst
}

// quotedKeywords are the keywords of PostgreSQL 15 that cannot be every kind of name, in order.
var quotedKeywords = strings.Fields(`
	all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case
	cast char character check coalesce collate collation column concurrently constraint create cross current_catalog
	current_date current_role current_schema current_time current_timestamp current_user dec decimal default
	deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full grant
	greatest group grouping having ilike in initially inner inout int integer intersect interval into is isnull join
	lateral leading least left like limit localtime localtimestamp national natural nchar none normalize not notnull
	null nullif numeric offset on only or order out outer overlaps overlay placing position precision primary real
	references returning right row select session_user setof similar smallint some substring symmetric table
	tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic
	verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse
	xmlpi xmlroot xmlserialize xmltable`)

var plainName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

func quoteIdent(name string) string {
	if _, isKeyword := slices.BinarySearch(quotedKeywords, name); !isKeyword && plainName.MatchString(name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func quoteLiteral(zone *time.Location, v any) string {
	quoted := "'" + strings.ReplaceAll(castText(zone, v), "'", "''") + "'"
	if strings.Contains(quoted, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}
	return quoted
}

func quoteNullable(zone *time.Location, v *any) string {
	if v == nil {
		return "NULL"
	}
	return quoteLiteral(zone, *v)
}

// formatSpecifier matches the position, flag, width and type in %2$-10s.
var formatSpecifier = regexp.MustCompile(`^(?:(\d{1,3})\$)?(-?)(\d{0,6})([sIL])`)

func format(zone *time.Location, template string, arguments ...any) (string, error) {
	var b strings.Builder
	position := 0
	for b.Len() <= maxTextBytes {
		text, rest, found := strings.Cut(template, "%")
		b.WriteString(text)
		if !found {
			return b.String(), nil
		}
		if strings.HasPrefix(rest, "%") {
			b.WriteByte('%')
			template = rest[1:]
			continue
		}

		parts := formatSpecifier.FindStringSubmatch(rest)
		if parts == nil {
			return "", unsupported("format does not support the specifier %%%.5s; use %%s, %%I or %%L", rest)
		}
		template = rest[len(parts[0]):]
		position++
		if parts[1] != "" {
			position, _ = strconv.Atoi(parts[1])
		}
		if position < 1 || position > len(arguments) {
			return "", errors.New("too few arguments for format()")
		}

		text, err := formatArgument(zone, arguments[position-1], parts[4])
		if err != nil {
			return "", err
		}
		width, _ := strconv.Atoi(parts[2] + parts[3]) // 0 if there is none
		fmt.Fprintf(&b, "%*s", width, text)
	}
	return "", errTooLong
}

func formatArgument(zone *time.Location, v any, kind string) (string, error) {
	switch text := textOf(zone, v); {
	case kind == "s":
		return text, nil
	case kind == "L" && v == nil:
		return "NULL", nil
	case kind == "L":
		return quoteLiteral(zone, text), nil
	case v == nil:
		return "", errors.New("null values cannot be formatted as an SQL identifier")
	default:
		return quoteIdent(text), nil
	}
}
