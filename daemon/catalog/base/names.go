package base

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// reservedInNames has the characters with a meaning of their own in the name of a table: a directory, a companion such
// as orders$changes, a version such as orders@42, and a level of an Iceberg namespace. The relations that exist only
// within a statement have an @ too, so no table can hide them.
const reservedInNames = "/$@" + naming.LevelSeparator

// CheckTableName accepts the name of a table, view or task, with its schema.
func CheckTableName(name string) error {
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

// IsPlainName reports whether a name has only ASCII letters, digits, '_', '-' and '.'.
func IsPlainName(name string) bool {
	return isFileName(name) && strings.Trim(ident.Fold(name), "abcdefghijklmnopqrstuvwxyz0123456789_-.") == ""
}

func isFileName(name string) bool {
	return name != "" && len(name) <= schema.MaxNameBytes && name[0] != '.' && utf8.ValidString(name)
}

// CheckSchemaName accepts the name of a schema that a user may create.
func CheckSchemaName(name string) error {
	err := CheckTableName(withoutLevels(name))
	isReserved := wire.IsDefaultSchema(name) || wire.IsSystemSchema(name)
	if err != nil || strings.Contains(name, ".") || isReserved {
		return fault.Errorf(fault.InvalidArgument, "schema name %.80q: "+
			"want a table name without '.', with '~' only between levels, and not a reserved schema name", name)
	}
	return nil
}

// withoutLevels replaces the separators of a schema name by valid characters, unless a level is empty or the first
// level is reserved.
func withoutLevels(name string) string {
	levels := strings.Split(name, naming.LevelSeparator)
	if slices.Contains(levels, "") || wire.IsSystemSchema(levels[0]) {
		return name
	}
	return strings.Join(levels, "-")
}
