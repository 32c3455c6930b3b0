package syntax

import (
	"reflect"
	"testing"
)

func TestParseCommand(t *testing.T) {
	for text, want := range map[string]Command{
		`set local search_path to "$user", Shop`: &SetCommand{Local: true, Name: "search_path", Value: `"$user", Shop`},
		"SET SESSION names.X = -1":               &SetCommand{Name: "names.x", Value: "-1"},
		`SET app.x = U&'\00e4'`:                  &SetCommand{Name: "app.x", Value: "ä"},
		"SET SESSION AUTHORIZATION DEFAULT":      &SetCommand{Name: "session_authorization", IsDefault: true},
		"SET TIME ZONE INTERVAL '+02' HOUR":      &SetCommand{Name: "timezone", Value: "+02", IsInterval: true},
		"SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY": &SetTransactionCommand{
			Modes: []TransactionMode{{"default_transaction_read_only", "on"}},
		},
		"END AND CHAIN":            &TransactionCommand{Action: Commit, Tag: "COMMIT", Chain: true},
		"RESET ALL":                &ResetCommand{Name: "all"},
		"SHOW TIME ZONE":           &ShowCommand{Name: "timezone"},
		"DISCARD PLANS":            &NoOpCommand{Tag: "DISCARD PLANS"},
		"DEALLOCATE prepare":       &DeallocateCommand{Name: "prepare"},
		`CLOSE "all"`:              &CloseCommand{Name: "all"},
		"FETCH next":               &FetchCommand{Name: "next", Count: 1},
		`FETCH FORWARD 3 IN "C"`:   &FetchCommand{Name: "C", Count: 3},
		"MOVE 0 C":                 &FetchCommand{Name: "c", IsMove: true},
		"SHOW ALL TABLES":          nil,
		"COPY (FROM t) FROM STDIN": nil,
		"EXECUTE TASK t":           nil,
		"COPY t TO 's3://b/t'":     nil,
	} {
		if got, err := ParseCommand(First(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestParseCopyCommand(t *testing.T) {
	const query = `SELECT (U&'\00e4')`
	want := map[string][]string{"format": {"csv"}, "header": nil, "null": {""}, "force_quote": {"A", "b"}}
	for _, options := range []string{
		`(FORMAT csv, HEADER, NULL '', FORCE_QUOTE (A, "b"))`, `WITH NULL AS '' CSV FORCE QUOTE A, "b" HEADER`,
	} {
		got, err := ParseCommand(First("COPY (" + query + ") TO STDOUT " + options))
		if c, ok := got.(*CopyCommand); !ok || c.Query.String() != query || !reflect.DeepEqual(c.Options, want) {
			t.Errorf("%s: got %+v, %v", options, got, err)
		}
	}
}

func TestRefusedCommands(t *testing.T) {
	for text, want := range map[string]string{
		"BEGIN IMMEDIATE":                   "BEGIN … IMMEDIATE is not supported",
		"DISCARD":                           "DISCARD is incomplete",
		"COPY (":                            "COPY is incomplete",
		"SET x = $1":                        "SET needs a name and a constant",
		"SET x = 'a":                        "SET needs a name and a constant",
		"FETCH PRIOR c":                     "cursors can only scan forward; PRIOR is not supported",
		"DECLARE c CURSOR FOR":              "DECLARE without a query",
		"PREPARE p AS EXECUTE p":            "PREPARE supports only queries",
		"LOCK t IN ACCESS SHARE MODE x":     "LOCK … x is not supported",
		"COPY t FROM STDIN WHERE a":         "COPY … WHERE a is not supported",
		"COPY t TO STDOUT (HEADER, header)": "COPY option HEADER is repeated",
	} {
		if got, err := ParseCommand(First(text)); err == nil || err.Error() != want {
			t.Errorf("%s: got %+v, %v; want %s", text, got, err, want)
		}
	}
}
