package load

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// spelledValues has generators of the values of a column, as a file with semicolons spells them.
var spelledValues = []func(r *rand.Rand) string{
	func(r *rand.Rand) string { return fmt.Sprint(r.IntN(2000) - 1000) },
	func(r *rand.Rand) string { return fmt.Sprintf("%d,%02d", r.IntN(100), r.IntN(100)) },
	func(r *rand.Rand) string { return []string{"12", "1.500", "2.250", "3,5", "1.234,5"}[r.IntN(5)] },
	func(r *rand.Rand) string { return fmt.Sprintf("%d/%d/2024", 1+r.IntN(20), 1+r.IntN(12)) },
	func(r *rand.Rand) string {
		return fmt.Sprintf("2024-03-%02d%s", 1+r.IntN(28), []string{"", " 8:15"}[r.IntN(2)])
	},
	func(r *rand.Rand) string { return []string{"true", "FALSE", "NA"}[r.IntN(3)] },
	func(r *rand.Rand) string { return []string{"007", "12", "10115"}[r.IntN(3)] },
	func(r *rand.Rand) string { return []string{"F", "NO", " x ", "5"}[r.IntN(4)] },
}

// loadedText returns the kinds of the types and the rows that a new table gets from CSV files.
func loadedText(t *testing.T, texts []string) (string, error) {
	t.Helper()
	opts := Options{Files: csvFiles(t, texts...)}
	want, err := Infer(t.Context(), opts)
	if err != nil {
		return "", err
	}
	var out []string
	for _, f := range want.Fields {
		out = append(out, f.Type.Name()) // a decimal may have more spare digits
	}
	for _, path := range opts.Files {
		src, err := source.Open(t.Context(), path, source.Options{Want: want})
		if err != nil {
			return "", err
		}
		defer src.Close()
		for batch, err := range src.Batches() {
			if err != nil {
				return "", err
			}
			out = append(out, cellsOf(batch)...)
		}
	}
	return strings.Join(out, "|"), nil
}

func cellsOf(batch arrow.RecordBatch) (cells []string) {
	for row := range int(batch.NumRows()) {
		for _, column := range batch.Columns() {
			cells = append(cells, strings.Clone(column.ValueStr(row)))
		}
	}
	return cells
}

// TestDivisionAmongFiles divides random rows among files. Each division gives the types and values of a single file, or
// a refusal that names the option.
func TestDivisionAmongFiles(t *testing.T) {
	const header = "id;a;b\n"
	r := rand.New(rand.NewPCG(1, 2))
	equal := 0
	for range 300 {
		columns := [2]int{r.IntN(len(spelledValues)), r.IntN(len(spelledValues))}
		rows := make([]string, 2+r.IntN(10))
		for i := range rows {
			cells := []string{fmt.Sprint(i), spelledValues[columns[0]](r), spelledValues[columns[1]](r)}
			if r.IntN(3) == 0 {
				cells[1+r.IntN(2)] = ""
			}
			rows[i] = strings.Join(cells, ";") + "\n"
		}
		want, err := loadedText(t, []string{header + strings.Join(rows, "")})
		if err != nil {
			t.Fatalf("%q: %v", rows, err)
		}

		var files []string
		for rest := slices.Clone(rows); len(rest) > 0; {
			n := r.IntN(len(rest) + 1)
			files = append(files, header+strings.Join(rest[:n], ""))
			rest = rest[n:]
		}
		got, err := loadedText(t, files)
		switch {
		case err == nil && got == want:
			equal++
		case err == nil:
			t.Errorf("%q:\ngot  %s\nwant %s", files, got, want)
		case !strings.HasPrefix(fault.FromError(err).Hint, "--date-format") &&
			!strings.HasPrefix(fault.FromError(err).Hint, "--decimal-separator"):
			t.Errorf("%q: %v; want a hint with the option", files, err)
		}
	}
	if equal < 200 {
		t.Errorf("only %d divisions were loaded, too few to show anything", equal)
	}
}
