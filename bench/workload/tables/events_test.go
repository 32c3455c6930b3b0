package tables

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEventsAreTheSameRowsInEightyMonths(t *testing.T) {
	sorted := writtenEvents(t, true)
	shuffled := writtenEvents(t, false)

	if got := changesOfMonth(sorted); got != eventMonths-1 {
		t.Errorf("the month changes %d times in the sorted file; want %d", got, eventMonths-1)
	}
	if got := changesOfMonth(shuffled); got < len(shuffled)/2 {
		t.Errorf("the month changes only %d times in %d shuffled rows", got, len(shuffled))
	}
	slices.Sort(sorted)
	slices.Sort(shuffled)
	if !slices.Equal(sorted, shuffled) {
		t.Error("the two files have different rows")
	}
}

// writtenEvents returns the lines of a file without its header.
func writtenEvents(t *testing.T, sorted bool) []string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "events.csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := writeEvents(f, 4000, sorted); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")[1:]
}

func changesOfMonth(lines []string) (changes int) {
	before := month(lines[0])
	for _, line := range lines {
		if month(line) != before {
			changes++
			before = month(line)
		}
	}
	return changes
}

// month returns the 2018-01 of a line that begins with 1,2018-01-01 00:00:00.
func month(line string) string {
	_, at, _ := strings.Cut(line, ",")
	return at[:len("2018-01")]
}
