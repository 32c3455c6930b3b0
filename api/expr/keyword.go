package expr

import (
	"strings"

	"github.com/tarnlake/tarn/api/ident"
)

// keywords are the words that are double-quoted to name a column. They include those that the parser (see internal/sql)
// accepts as names only in most places: trim(both), a % offset END. It treats all other keywords as identifiers.
var keywords = map[string]bool{}

func init() {
	for _, w := range strings.Fields(`
		all and any array as asc asymmetric between binary both by case collate cross current_date current_role
		current_time current_timestamp current_user delete desc distinct else except exists false fetch for force
		from group having ignore ilike in inner insert intersect interval into is join lambda lateral leading left
		like limit localtime localtimestamp lock match natural not null of offset on or order outer over partition
		placing qualify recursive regexp returning right rlike row rows select some symmetric tablesample then
		trailing true union update use using values when where window with xor`) {
		keywords[w] = true
	}
}

// IsKeyword reports whether word is a reserved word of SQL, ignoring case.
func IsKeyword(word string) bool { return keywords[ident.Fold(word)] }
