package load

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// csvFiles writes each text to a file and returns the paths.
func csvFiles(t *testing.T, texts ...string) (paths []string) {
	t.Helper()
	dir := t.TempDir()
	for i, text := range texts {
		paths = append(paths, filepath.Join(dir, strconv.Itoa(i)+".csv"))
		if err := os.WriteFile(paths[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

func inferred(t *testing.T, texts ...string) *schema.Schema {
	t.Helper()
	_, s, err := Explain(t.Context(), Options{Files: csvFiles(t, texts...)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestInference(t *testing.T) {
	for want, texts := range map[string][]string{
		"a BIGINT, b BOOLEAN": {"a\n1\n", "", "a,b\n2,true\n"},
		"a VARCHAR":           {"a\n1\n2\n", "a\n3\nx\n"},
		"a BIGINT, b DATE":    {"a,b\n1,\n", "a,b\n2,2024-01-01\n"},
		"t VARCHAR":           {"t\n9999-01-01 10:00:00\n", "t\n2024-01-01 10:00:00.123456789\n"},
		"x DOUBLE":            {"x\n1\n", "x\n1e300\n"},
		"y VARCHAR":           {"y\n9007199254740993\n", "y\n1e300\n"},
		"a TIMESTAMP":         {"a\n2024-01-01\n", "a\n2024-01-01 10:00:00\n"},
	} {
		var got []string
		for _, f := range inferred(t, texts...).Fields {
			got = append(got, f.Name+" "+schema.TypeText(f.Type))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%q: got %q; want %s", texts, got, want)
		}
	}
}

func TestEvolution(t *testing.T) {
	table := inferred(t, "id,price\n1,1.10\n")
	for text, want := range map[string][]string{
		"id,price\n2,2.5\n":         nil,
		"id,price,ok\n2,2.5,true\n": {"new column ok BOOLEAN"},
		"id,price\nx,2.5\n":         {"column id is VARCHAR now"},
		"id,price\n2,free\n":        nil, // as text, 1.10 would lose its spelling
	} {
		e := source.NewEvolution(table, nil)
		if _, err := (Options{}).plan(t.Context(), e, csvFiles(t, text)[0]); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, c := range e.Changes() {
			got = append(got, schema.TypeChange{Path: c.Name, From: c.From, To: c.Type}.String())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: got %q; want %q", text, got, want)
		}
	}
}

// TestMostlyRejected fails a file with more bad rows than good rows, and keeps the bad rows.
func TestMostlyRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rejects.csv")
	l := &Loader{
		opts:    Options{MaxRejects: 5},
		want:    inferred(t, "a,b\n1,2\n"),
		rejects: &rejectFile{path: path, create: os.Create},
	}
	defer l.close()
	src, err := l.open(t.Context(), csvFiles(t, "a,b\n1,2\nx,3\ny,4\n")[0])
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()

	for _, err = range l.acceptable(src) {
	}
	if err == nil || !strings.Contains(err.Error(), "2 rows rejected and only 1 accepted") {
		t.Errorf("got %v", err)
	}
	if kept, _ := os.ReadFile(path); strings.Count(string(kept), "\n") != 3 {
		t.Errorf("want a header and two rows in the reject file:\n%s", kept)
	}
}
