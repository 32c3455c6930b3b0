package expr

import (
	"strings"

	"github.com/tarnlake/tarn/api/ident"
)

// keywords are the reserved words of SQL, which must be double-quoted to name a column. The parser (see internal/sql)
// treats the additional keywords of other dialects as identifiers.
var keywords = map[string]bool{}

func init() {
	for _, w := range strings.Fields(`
		all and as asc between binary by case collate cross current_date current_role current_time
		current_timestamp current_user delete desc distinct else except exists false fetch
		for force from group having ignore ilike in inner insert intersect interval into is join
		lateral left like limit localtime localtimestamp lock match natural not null of on or
		order outer over partition recursive regexp right rlike row rows select tablesample then
		true union update use using values when where window with
		xor`) {
		keywords[w] = true
	}
}

// IsKeyword reports whether word is a reserved word of SQL, ignoring case.
func IsKeyword(word string) bool { return keywords[ident.Fold(word)] }
