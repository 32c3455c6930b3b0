package copy

import (
	"slices"
	"testing"
)

func TestSharedOptions(t *testing.T) {
	o, err := parseLoadOptions(map[string]string{
		"rename": "Price=total", "columns": "id\ntotal", "null": "NA\n-", "keep_empty_rows": "on",
	})
	if err != nil {
		t.Fatal(err)
	}
	columns := o.Source.Columns
	if columns.Rename["Price"] != "total" || !slices.Equal(columns.Select, []string{"id", "total"}) ||
		!slices.Equal(o.Source.CSV.Null, []string{"NA", "-"}) || !o.Source.CSV.KeepEmptyRows {
		t.Errorf("got %+v", o.Source)
	}
}

func TestHintsNameOptions(t *testing.T) {
	for hint, want := range map[string]string{
		"--rename Price=total; otherwise --evolve adds it": "RENAME 'Price=total'; otherwise EVOLVE adds it",
		"--date-format '%d/%m/%Y' if the day is first":     "DATE_FORMAT '%d/%m/%Y' if the day is first",
		"--null n/a --null '', or":                         "NULL ('n/a', ''), or",
		"--null 'n a' --null NA --null ''":                 "NULL ('n a', 'NA', '')",
		"--encoding utf-16le, or":                          "ENCODING 'utf-16le', or",
		"--types 'n=TYPE' --max-rejects N":                 "TYPES 'n=TYPE', MAX_REJECTS N",
		"or --header=false":                                "or HEADER false",
	} {
		if got, isComplete := asOptions(hint); got != want || !isComplete {
			t.Errorf("got %q, %t; want %q", got, isComplete, want)
		}
	}
	if _, isComplete := asOptions("--explain shows how"); isComplete {
		t.Error("COPY has no option EXPLAIN")
	}
}

func TestJobOptions(t *testing.T) {
	if _, err := jobOptions(map[string]string{"rename": "a=b"}, sharedOptionsSince-1); err == nil {
		t.Error("a job has an option that older nodes lack")
	}
	if old, err := jobOptions(map[string]string{"watch": "1m"}, sharedOptionsSince-1); err != nil || len(old) != 1 {
		t.Errorf("before the finalization: got %v, %v", old, err)
	}
	if stored, _ := jobOptions(nil, sharedOptionsSince); stored[allowMissingColumns] != "false" {
		t.Errorf("a new job does not refuse missing columns: %v", stored)
	}
}
