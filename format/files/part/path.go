package part

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// TableDir returns a table's directory name.
func TableDir(table string) string {
	name := escapeVisible(table)
	if len(name) > maxName {
		return shortenName(name)
	}
	return name
}

// maxName is the longest file name in Linux, in bytes.
const maxName = 255

// nullValue is the directory value that Hive, Spark, DuckDB and Arrow read as
// null.
const nullValue = "__HIVE_DEFAULT_PARTITION__"

// special lists the ASCII bytes that Hive escapes in partition names, and the
// closing brace of a glob.
const special = "\"#%'*/:=?\\{}[]^\x7f"

// escape converts s to a file name. Bytes with a meaning in a shell, a glob, a
// path or a partition name become %XX, and so do bytes that are not UTF-8.
// Every reader of Hive partitions reverses it.
func escape(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		isInvalid := r == utf8.RuneError && n == 1
		isSpecial := r < ' ' || (r < utf8.RuneSelf && strings.ContainsRune(special, r))
		if isInvalid || isSpecial {
			fmt.Fprintf(&b, "%%%02X", s[i])
		} else {
			b.WriteString(s[i : i+n])
		}
		i += n
	}
	return b.String()
}

// escapeFirst is like escape, but always escapes the first byte.
func escapeFirst(s string) string {
	return fmt.Sprintf("%%%02X", s[0]) + escape(s[1:])
}

// escapeVisible is like escape, but also escapes a leading dot, so that the
// name cannot be hidden, "..", or a special directory of the mount such as .csv.
func escapeVisible(s string) string {
	if strings.HasPrefix(s, ".") {
		return escapeFirst(s)
	}
	return escape(s)
}

// shortenName shortens a file name that exceeds the length limit to a prefix and a hash of the whole name.
func shortenName(name string) string {
	h := xxh3.HashString128(name)
	tail := fmt.Sprintf("-%016x%016x", h.Hi, h.Lo)
	end := maxName - len(tail)
	for !utf8.RuneStart(name[end]) {
		end--
	}
	if i := strings.LastIndexByte(name[:end], '%'); i >= 0 && end-i < 3 {
		end = i // not half of a %XX
	}
	return name[:end] + tail
}

// Partitions computes the nested Hive-style directory names of a table's partitions:
//
//	country=SE/ts_day=2026-03-01
//
// It is immutable.
type Partitions []partitionKey

// NewPartitions returns the partition directory naming for a table version.
func NewPartitions(info wire.TableInfo) Partitions {
	return partitionKeys(info.Schema.Schema(), info.PartitionBy)
}

// Dirs returns the directories of a partition, given at most one value for each partition expression.
func (p Partitions) Dirs(values []schema.PartitionValue) []string {
	dirs := make([]string, len(values))
	for i, v := range values {
		dirs[i] = p[i].dir(v)
	}
	return dirs
}

// partitionKey defines the directory names for one partition expression of a
// table.
type partitionKey struct {
	name string // before the "="
	text bool   // the value is a string

	// other replaces name for a value that some reader would misinterpret. It is empty if name is not a column name,
	// because the value then overrides no column.
	other string
}

// partitionKeys chooses the keys for key=value partition directories, so that readers get the same values with and
// without support for Hive partitions.
//
// DuckDB replaces a column by the directory value of the same name, and guesses its type among DATE, TIMESTAMP, BIGINT
// and VARCHAR. So a key has the name of its column only if the values survive that: integers within BIGINT, dates, and
// strings (see dir). Other keys are called NAME_text, a column that the file does not have.
func partitionKeys(s *schema.Schema, by []schema.Transform) []partitionKey {
	keys := make([]partitionKey, len(by))
	taken := map[string]bool{}
	for i, t := range by {
		dt := t.SourceType(s)
		isString := dt != nil && dt.ID() == arrow.STRING
		keepsType := t.Kind == schema.Identity || t.Kind == schema.Truncate
		k := partitionKey{name: t.Name(s), text: isString && keepsType}

		isColumn := t.Kind == schema.Identity && t.Path == ""
		standsForColumn := isColumn && survivesGuess(dt) && !taken[strings.ToLower(k.name)]
		if standsForColumn {
			k.other = k.name + "-text"
		} else if t.Kind == schema.Identity && !survivesGuess(dt) {
			k.name += "_text"
		}
		if !standsForColumn {
			k.name = unusedName(k.name, s, taken)
		}
		taken[strings.ToLower(k.name)] = true
		keys[i] = k
	}

	for i, k := range keys {
		if k.other != "" {
			keys[i].other = unusedName(k.other, s, taken)
			taken[strings.ToLower(keys[i].other)] = true
		}
	}
	return keys
}

// unusedName appends underscores to name until it matches neither a column name nor a name in taken.
func unusedName(name string, s *schema.Schema, taken map[string]bool) string {
	for s.Index(name) >= 0 || taken[strings.ToLower(name)] {
		name += "_"
	}
	return name
}

func survivesGuess(dt arrow.DataType) bool {
	if dt == nil {
		return false
	}
	switch dt.ID() {
	case arrow.STRING, arrow.DATE32, arrow.INT8, arrow.INT16, arrow.INT32, arrow.INT64, arrow.UINT8, arrow.UINT16,
		arrow.UINT32:
		return true
	}
	return false
}

// dir returns the key=value directory name for one partition value. A value that some reader would misread gets an
// alternative key:
//
//	country-text=a%2Fb                       ClickHouse does not decode %XX
//	country-text=%3007                       DuckDB reads 007 as a number
//	country-text=__HIVE_DEFAULT_PARTITION__  ClickHouse reads this text
//	country=SE
//
// Readers then take the value from the file, or fail because the keys differ. ClickHouse looks for partitions in the
// first path only, so the alternative key sorts before the column name. A name that is too long gets a different key,
// too.
func (k partitionKey) dir(v schema.PartitionValue) string {
	value := escape(v.Text)
	switch {
	case v.Null:
		value = nullValue
	case k.text && looksTyped(v.Text):
		value = escapeFirst(v.Text)
	}

	key := k.name
	if value != v.Text && k.other != "" {
		key = k.other
	}

	key = escapeVisible(key)
	if name := key + "=" + value; len(name) <= maxName {
		return name
	}
	return shortenName(key + "_cut=" + value)
}

// looksTyped reports whether a reader that guesses types could read the string
// as a number, a date or a null. Readers guess before they decode %XX, so one
// escaped byte makes the value a string.
func looksTyped(s string) bool {
	if s == "" {
		return false
	}
	switch strings.ToLower(s) {
	case "null", "inf", "infinity", "nan", "epoch", "true", "false", strings.ToLower(nullValue):
		return true
	}
	c := s[0]
	letter := 'a' <= c|0x20 && c|0x20 <= 'z'
	return !letter && c != '_' && c < utf8.RuneSelf
}
