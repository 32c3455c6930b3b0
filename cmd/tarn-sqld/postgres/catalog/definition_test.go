package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func TestDefinitionsGetSessionValues(t *testing.T) {
	s := Session{ID: 7, Database: "a'; --$user", Settings: map[string]string{"search_path": "x, y"}}
	for name, want := range map[string]string{
		"current_database": "MACRO current_database() AS 'a''; --$user'",
		"current_schema":   "MACRO current_schema() AS ['x', 'y'] [1]",
		"pg_backend_pid":   "MACRO pg_backend_pid() AS 7::INTEGER",
		"pg_replication_origin": "VIEW pg_replication_origin AS " +
			"SELECT CAST(NULL AS bigint) AS roident, CAST(NULL AS varchar) AS roname WHERE false",
	} {
		got := syntax.Format(definitions()[name].forSession(s))
		if got != "CREATE OR REPLACE TEMP "+want {
			t.Errorf("got %s; want %s", got, want)
		}
	}

	for name, d := range definitions() {
		for rest := range syntax.All[*syntax.Opaque](d.forSession(s)) {
			if rest.Kind == syntax.OpaqueParameter || relations()[name] == nil {
				t.Errorf("%s has %s: %s", name, rest.Kind, rest.Written())
			}
		}
	}
}
