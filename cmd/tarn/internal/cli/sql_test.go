package cli

import (
	"strings"
	"testing"
)

func TestSQLPortFlags(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"5433":  "try: --postgres :5433",
		"x":     "try: --postgres :5432",
		":5432": "cannot be used with --sqld none",
	} {
		_, err := sqlSettings(
			func(key string) string { return map[string]string{"postgres": addr, "flight_sql": "none"}[key] }, "",
		)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--postgres %s: got %v; want %q", addr, err, want)
		}
	}
}
