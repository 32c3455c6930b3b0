package part

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// TableDir returns a table's directory name.
func TableDir(table string) string {
	name := escapeVisible(table)
	if len(name) > maxName {
		return hashedName(name)
	}
	return name
}

// maxName is the longest file name in Linux, in bytes.
const maxName = 255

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

// escapeVisible is like escape, but also escapes a leading dot, so that the
// name cannot be hidden, "..", or a special directory of the mount such as .csv.
func escapeVisible(s string) string {
	if strings.HasPrefix(s, ".") {
		return "%2E" + escape(s[1:])
	}
	return escape(s)
}

// hashedName appends the hash of a file name to as much of the name as fits.
func hashedName(name string) string {
	h := xxh3.HashString128(name)
	tail := fmt.Sprintf("-%016x%016x", h.Hi, h.Lo)
	end := maxName - len(tail)
	if len(name) <= end {
		return name + tail
	}

	for !utf8.RuneStart(name[end]) {
		end--
	}
	if i := strings.LastIndexByte(name[:end], '%'); i >= 0 && end-i < 3 {
		end = i // not half of a %XX
	}
	return name[:end] + tail
}

// Partitions names the nested directories of a table's partitions, and has the key of each level. It is immutable.
//
//	country_part=_SE/ts_day=_2026-03-01
//	country_part=NULL/ts_day=_2026-03-02
//
// Readers turn such names into columns, and guess their types. So a key is never a column of the table, and a value
// never looks like anything but a string. See docs/internals/files.md#partition-directories.
type Partitions []string

// NewPartitions returns the partition directory naming for a table version.
func NewPartitions(info wire.TableInfo) Partitions {
	return schema.DirectoryKeys(info.Schema.Schema(), info.PartitionBy)
}

// Dirs returns the directories of a partition, given at most one value for each partition expression.
func (p Partitions) Dirs(values []schema.PartitionValue) []string {
	dirs := make([]string, len(values))
	for i, v := range values {
		dirs[i] = partitionDir(p[i], v)
	}
	return dirs
}

// IsNeverListed reports whether no partition or part can have a name, whatever is committed. Readers probe such names
// in each query, as pandas does _metadata and _common_metadata.
func IsNeverListed(name string) bool {
	return strings.HasPrefix(name, "_") || strings.HasPrefix(name, ".")
}

// partitionDir returns the directory name for one partition value.
func partitionDir(key string, v schema.PartitionValue) string {
	if v.Null {
		return key + "=NULL"
	}

	name := key + "=_" + escape(v.Text)
	isHiveNull := strings.HasSuffix(name, "=__HIVE_DEFAULT_PARTITION__") // pandas would fail
	isHadoopTemporary := strings.HasSuffix(name, "._COPYING_")           // Spark would skip it
	if len(name) > maxName || isHiveNull || isHadoopTemporary {
		return hashedName(name)
	}
	return name
}
