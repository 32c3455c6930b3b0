package fuse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
)

var oddTexts = []string{
	"", " ", "a b", "a/b", "/", "..", ".", ".csv", ".hidden", "a=b", "100%", "%41", "ü", "漢字", "a\x00b", "line\nbreak",
	"\xff\xfe", "NULL", "null", "__HIVE_DEFAULT_PARTITION__", "01", "-5", "1e5", "2025-01-01", " 7", "infinity",
	"epoch", "true", "SE", "_x", `"quoted" 'single' *?[]{}\^#:`, strings.Repeat("x", 251), strings.Repeat("x", 252),
	strings.Repeat("ü", 300), strings.Repeat("/", 300),
}

// TestOddNames mounts tables and partitions with unusual names.
func TestOddNames(t *testing.T) {
	l := newFakeLake()
	l.create("values", []string{"k"}, "k string", "a int64")
	for _, text := range oddTexts {
		l.add("values", 1, val(text))
		if text != "" && len(text) <= schema.MaxNameBytes {
			l.create(text, nil, "a int64")
			l.add(text, 1)
		}
	}
	l.add("values", 1, null)
	dir := mountLake(t, l, Options{})
	tables := slices.DeleteFunc(names(t, dir), func(n string) bool {
		return hiddenTrees[n] != "" || n == pastName || n == statusName
	})
	if got, want := len(tables), len(l.tables); got != want {
		t.Errorf("%d tables; want %d", got, want)
	}
	for _, name := range tables {
		parts, err := filepath.Glob(filepath.Join(dir, ".csv", globLiteral(name), "*.csv"))
		if len(parts) != 1 && name != "values" {
			t.Errorf("table %q has parts %q, %v", name, parts, err)
		}
	}
	partitions := names(t, filepath.Join(dir, "values"))
	if got, want := len(partitions), len(oddTexts)+1; got != want {
		t.Errorf("%d partitions; want %d", got, want)
	}
	for _, name := range partitions {
		parts := names(t, filepath.Join(dir, "values", name))
		if len(parts) != 1 {
			t.Errorf("partition %q has parts %q", name, parts)
			continue
		}
		if data, err := os.ReadFile(filepath.Join(dir, "values", name, parts[0])); err != nil || len(data) == 0 {
			t.Errorf("partition %q reads %d bytes, %v", name, len(data), err)
		}
	}
}

func globLiteral(s string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(s)
}
