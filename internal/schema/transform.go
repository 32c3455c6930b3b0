package schema

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
)

// Transform is one partition expression. It computes a partition value from one
// column or struct field. The rows of a partition have equal values for all transforms of the
// table.
type Transform struct {
	Kind    TransformKind `json:"kind"`
	FieldID int32         `json:"field"`
	Path    Path          `json:"path,omitempty"`  // within a struct column
	N       int64         `json:"n,omitempty"`     // bucket count, or width of truncate
	Scale   uint8         `json:"scale,omitempty"` // of N, for a decimal column: the width 0.25 has N 25 and Scale 2
	Alias   string        `json:"alias,omitempty"` // replaces the default of Name
}

// TransformKind is the function of a partition expression. Its values are
// stored in the catalog and never change.
type TransformKind string

// The partition expressions. A null maps to null under each of them.
const (
	// the value itself; not for fixed-size binary, nested types, and some types that Iceberg lacks
	Identity TransformKind = "identity"
	Year     TransformKind = "year" // of a date or timestamp; in UTC if the column has a time zone
	Month    TransformKind = "month"
	Day      TransformKind = "day"
	Hour     TransformKind = "hour"   // timestamps only
	Bucket   TransformKind = "bucket" // Iceberg's bucket transform: Murmur3, modulo N
	// integers and decimals: down to a multiple of N (of N units of the last place at a negative scale); strings: the
	// first N characters; binary: the first N bytes
	Truncate TransformKind = "truncate"
)

// aliased matches an expression that is followed by AS and a name.
var aliased = regexp.MustCompile(`(?is)^((?:[^"]|` + quotedName + `)+)\sAS\s+(` + quotedName + `|[^\s"().]+)\s*$`)

// ParseTransform reads one partition expression over the fields of s, such as
// `country`, `day(event.ts)`, `bucket(16, id)` or `truncate(100, price) AS band`.
func ParseTransform(s *Schema, text string) (Transform, error) {
	parts := aliased.FindStringSubmatch(text)
	if parts == nil || s.Index(text) >= 0 { // a column may be called "known as x"
		return parseUnnamedTransform(s, text)
	}
	t, err := parseUnnamedTransform(s, parts[1])
	if err != nil {
		return t, err
	}
	name := unquoteName(parts[2])
	if err := checkName(name); err != nil {
		return t, fmt.Errorf("partition expression %q: %w", text, err)
	}
	if name != t.Name(s) {
		t.Alias = name
	}
	return t, nil
}

func parseUnnamedTransform(s *Schema, text string) (Transform, error) {
	t := Transform{Kind: Identity}
	column := strings.TrimSpace(text)
	call, args, isCall := strings.Cut(column, "(")
	if isCall && !strings.Contains(call, `"`) {
		if !strings.HasSuffix(args, ")") {
			return t, fmt.Errorf("partition expression %q: missing closing parenthesis", text)
		}
		t.Kind = TransformKind(strings.ToLower(strings.TrimSpace(call)))
		column = strings.TrimSpace(strings.TrimSuffix(args, ")"))
		if t.Kind == Bucket || t.Kind == Truncate {
			n, col, ok := strings.Cut(column, ",")
			if !ok || !t.setArgument(strings.TrimSpace(n)) {
				return t, fmt.Errorf("partition expression %q: expected %s(N, column) with a positive N", text, t.Kind)
			}
			column = strings.TrimSpace(col)
		}
	}
	if !t.setSource(s, column) {
		return t, fmt.Errorf("partition expression %q: no column %q; columns are %s",
			text, unquoteName(column), strings.Join(s.Names(), ", "))
	}
	if err := t.check(t.SourceType(s)); err != nil {
		return t, fmt.Errorf("partition expression %q: column %q: %w", text, t.column(s), err)
	}
	return t, nil
}

// setArgument is the inverse of Argument. It reports whether the text is a positive number.
func (t *Transform) setArgument(text string) bool {
	whole, fraction, _ := strings.Cut(text, ".")
	fraction = strings.TrimRight(fraction, "0")
	n, err := strconv.ParseUint(whole+fraction, 10, 63)
	t.N = int64(n)
	t.Scale = uint8(len(fraction))
	return err == nil && n > 0 && int(t.Scale) == len(fraction)
}

// Argument returns the bucket count, or the width of truncate.
func (t Transform) Argument() string { return DecimalText(decimal128.FromI64(t.N), int32(t.Scale)) }

// unquoteName reads a name in double quotes, with Go escapes or, as in SQL,
// with doubled quotes.
func unquoteName(text string) string {
	if len(text) < 2 || text[0] != '"' || text[len(text)-1] != '"' {
		return text
	}
	if name, err := strconv.Unquote(text); err == nil {
		return name
	}
	return strings.ReplaceAll(text[1:len(text)-1], `""`, `"`)
}

func (t Transform) check(dt arrow.DataType) error {
	if (t.Kind == Bucket || t.Kind == Truncate) && t.N < 1 {
		return fmt.Errorf("%s(%d): the bucket count or width must be at least 1", t.Kind, t.N)
	}
	d, isDecimal := dt.(*arrow.Decimal128Type)
	if t.Scale > 0 && (t.Kind != Truncate || !isDecimal || int32(t.Scale) > d.Scale) {
		return fmt.Errorf("%s(%s) has too many decimal places for type %s", t.Kind, t.Argument(), TypeText(dt))
	}

	ok := false
	switch t.Kind {
	case Identity:
		ok = (isHashable(dt) && dt.ID() != arrow.FIXED_SIZE_BINARY) || dt.ID() == arrow.BOOL ||
			dt.ID() == arrow.FLOAT32 || dt.ID() == arrow.FLOAT64
	case Bucket:
		ok = isHashable(dt)
		if t.N > math.MaxInt32 {
			return fmt.Errorf("the bucket count exceeds the limit of %d", math.MaxInt32)
		}
	case Year, Month, Day:
		ok = isDateOrTimestamp(dt)
	case Hour:
		ok = dt.ID() == arrow.TIMESTAMP
	case Truncate:
		ok = isInteger(dt) || dt.ID() == arrow.STRING || dt.ID() == arrow.BINARY || isDecimal
		if isDecimal && int32(len(strconv.FormatInt(t.N, 10)))+max(d.Scale-int32(t.Scale), 0) > 38 {
			return fmt.Errorf("truncate(%s) needs more than 38 digits at scale %d", t.Argument(), d.Scale)
		}
	default:
		return fmt.Errorf(
			"unknown function %q; known: year, month, day, hour, bucket(n, col), truncate(n, col), or a column alone",
			t.Kind)
	}
	if !ok {
		return fmt.Errorf("partition function %s does not support type %s", t.Kind, TypeText(dt))
	}

	return nil
}

// isHashable reports whether Iceberg defines the bucket transform for a type.
func isHashable(dt arrow.DataType) bool {
	switch dt.ID() {
	case arrow.STRING, arrow.BINARY, arrow.FIXED_SIZE_BINARY, arrow.DECIMAL128:
		return true
	}
	return isInteger(dt) || IsUUID(dt) || isDateOrTimestamp(dt) || arrow.TypeEqual(dt, arrow.FixedWidthTypes.Time64us)
}

func isInteger(dt arrow.DataType) bool { return arrow.IsInteger(dt.ID()) }

func isDateOrTimestamp(dt arrow.DataType) bool {
	return dt.ID() == arrow.DATE32 || dt.ID() == arrow.TIMESTAMP
}

// Text returns the expression in the form that ParseTransform reads. A column
// name that is not a plain identifier is in double quotes, with Go escapes.
func (t Transform) Text(s *Schema) string { return t.Format(s, quoteName) }

// Format is like Text, with a function that quotes names.
func (t Transform) Format(s *Schema, quote func(string) string) string {
	text := t.Source(s, quote)
	switch t.Kind {
	case Identity:
	case Bucket, Truncate:
		text = fmt.Sprintf("%s(%s, %s)", t.Kind, t.Argument(), text)
	default:
		text = fmt.Sprintf("%s(%s)", t.Kind, text)
	}
	if t.Alias != "" {
		text += " AS " + quote(t.Alias)
	}
	return text
}

// Name returns the transform's key in partition directory names. The default is the column name for identity, and
// `ts_day` for day(ts).
func (t Transform) Name(s *Schema) string {
	if t.Alias != "" {
		return t.Alias
	}
	if t.Kind == Identity {
		return t.column(s)
	}
	return t.column(s) + "_" + string(t.Kind)
}

func (t Transform) column(s *Schema) string {
	return t.Source(s, func(name string) string { return name })
}

// FormerPartitioning is a partition key that a table has replaced. Its JSON is part of the disk format.
type FormerPartitioning struct {
	LastSchema int         `json:"last_schema"` // a new key begins with a new schema
	By         []Transform `json:"by,omitempty"`
}

// PartitionHistory has the former partition keys of a table, oldest first.
type PartitionHistory []FormerPartitioning

// Before returns the keys that were replaced before a schema became current.
func (h PartitionHistory) Before(schemaID int) PartitionHistory {
	for n := len(h); n > 0; n-- {
		if h[n-1].LastSchema < schemaID {
			return h[:n:n]
		}
	}
	return nil
}

// At returns the partition key of the versions and segments that have a schema.
func (h PartitionHistory) At(schemaID int, current []Transform) []Transform {
	if i := len(h.Before(schemaID)); i < len(h) {
		return h[i].By
	}
	return current
}

// ChangesBetween reports whether the key was replaced between two schemas.
func (h PartitionHistory) ChangesBetween(a, b int) bool { return len(h.Before(a)) != len(h.Before(b)) }

// PartitionValue is the value of one partition expression, such as 2026-03-01 for day(ts): a text, or null. Values are
// equal exactly if their texts are.
type PartitionValue struct {
	Text string `json:"text,omitempty"`
	Null bool   `json:"null,omitempty"`
}

// AppendKey appends an encoding of the value to dst. Distinct values have distinct keys, and no key is a prefix of
// another.
func (v PartitionValue) AppendKey(dst []byte) []byte {
	if v.Null {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(append(dst, 1), uint64(len(v.Text)))
	return append(dst, v.Text...)
}

// PartitionKey returns a string that identifies the partition with these values within its table.
func PartitionKey(values []PartitionValue) string {
	var key []byte
	for _, v := range values {
		key = v.AppendKey(key)
	}
	return string(key)
}

// SortKey is one column of a table's sort order.
type SortKey struct {
	FieldID int32 `json:"field"`
	Desc    bool  `json:"desc,omitempty"`
}
