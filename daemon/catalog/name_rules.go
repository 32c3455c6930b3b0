package catalog

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// reservedInNames has the characters with a meaning of their own in the name of a table: a directory, a companion such
// as orders$changes, a version such as orders@42, and a level of an Iceberg namespace. The relations that exist only
// within a statement have an @ too, so no table can hide them.
const reservedInNames = "/$@" + wire.LevelSeparator

// checkTableName accepts the name of a table, view or task, with its schema.
func checkTableName(name string) error {
	in, table := wire.SplitName(name)
	isReserved := func(r rune) bool {
		return strings.ContainsRune(reservedInNames, r) || unicode.In(r, unicode.Cc, unicode.Bidi_Control)
	}
	if !isFileName(name) || strings.ContainsFunc(withoutLevels(in)+table, isReserved) {
		return fault.Errorf(fault.InvalidArgument,
			"table name %.80q: want 1 to %d bytes, without a leading '.', control characters or any of %s",
			name, schema.MaxNameBytes, reservedInNames)
	}
	return nil
}

// isPlainName reports whether a name has only ASCII letters, digits, '_', '-' and '.'.
func isPlainName(name string) bool {
	return isFileName(name) && strings.Trim(ident.Fold(name), "abcdefghijklmnopqrstuvwxyz0123456789_-.") == ""
}

func isFileName(name string) bool {
	return name != "" && len(name) <= schema.MaxNameBytes && name[0] != '.' && utf8.ValidString(name)
}
