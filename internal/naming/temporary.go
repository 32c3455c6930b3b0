package naming

import (
	"regexp"
	"strings"
)

// TemporaryPrefix starts the name of each temporary schema.
const TemporaryPrefix = "temp_"

var temporaryName = regexp.MustCompile(`^(temp_[0-9a-f]{20}_[0-9a-f]{20})(\.|$)`)

// TemporarySchema returns the temporary schema that a name is, or is in. It returns "" for all other schemas, tables
// and views.
func TemporarySchema(name string) string {
	if !strings.HasPrefix(name, TemporaryPrefix) {
		return ""
	}
	if match := temporaryName.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return ""
}

// IsTemporary reports whether a schema, table or view belongs to a session.
func IsTemporary(name string) bool { return TemporarySchema(name) != "" }
