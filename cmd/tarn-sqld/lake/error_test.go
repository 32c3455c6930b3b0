package lake

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

func TestMissingTable(t *testing.T) {
	for message, want := range map[string]string{
		`Table with name o does not exist!`:                                             "o",
		`Table with name "o p" does not exist!`:                                         "o p",
		`Table with name "shop.o" does not exist because schema "shop" does not exist.`: "shop.o",
		`Table with name "o" does not exist because schema "shop" does not exist.`:      "shop.o",
		`Scalar Function with name o does not exist!`:                                   "",
	} {
		if got, _ := missingTable(&duck.Error{Kind: "Catalog", Message: message}); got != want {
			t.Errorf("%s: got %q; want %q", message, got, want)
		}
	}
}

func TestMissingColumn(t *testing.T) {
	for message, want := range map[string]string{
		"Referenced column \"contry\" not found in FROM clause!\n" +
			"Candidate bindings: \"country\", \"id\"\n\n" +
			"LINE 1: SELECT contry\n               ^": "no column \"contry\"; did you mean \"country\"?\n" +
			"LINE 1: SELECT contry\n               ^",
		`Referenced column "IT" not found in FROM clause!`:         `no column "IT"`,
		`Table "o" does not have a column named "a"`:               `no column "a" in o`,
		`Values list "o" does not have a column named "a"`:         `no column "a" in o`,
		"Table \"o\" does not have a column named \"a\"\n\nLINE 1": "no column \"a\" in o\nLINE 1",
	} {
		e := fault.FromError(faultOf(&duck.Error{Kind: "Binder", Message: message}))
		if e.Code != fault.ColumnNotFound || e.Message != want {
			t.Errorf("%s: got %s, %q; want %q", message, e.Code, e.Message, want)
		}
		if quotes := strings.Contains(e.Hint, "'IT'"); quotes != (want == `no column "IT"`) {
			t.Errorf("%s: the hint is %q", message, e.Hint)
		}
	}

	other := &duck.Error{Kind: "Binder", Message: `Ambiguous reference to column name "a" (use: "t.a"`}
	if e := fault.FromError(faultOf(other)); e.Code != fault.InvalidArgument || e.Message != other.Error() {
		t.Errorf("got %s, %q", e.Code, e.Message)
	}
}

func TestTextArgument(t *testing.T) {
	const (
		before = "No function matches the given name and argument types '"
		after  = "'. You might need to add explicit type casts.\n\tCandidate functions:\n\tsum(DECIMAL) -> DECIMAL\n" +
			"\n\nLINE 1: SELECT"
	)
	for call, want := range map[string]string{
		"sum(VARCHAR)":                        "there is no sum(VARCHAR)\nLINE 1: SELECT",
		"*(VARCHAR, INTEGER_LITERAL)":         "there is no *(VARCHAR, INTEGER)\nLINE 1: SELECT",
		"date_trunc(STRING_LITERAL, VARCHAR)": "there is no date_trunc(VARCHAR, VARCHAR)\nLINE 1: SELECT",
		"sum(DATE)":                           before + "sum(DATE)" + after, // with the types that it takes
	} {
		e := fault.FromError(faultOf(&duck.Error{Kind: "Binder", Message: before + call + after}))
		if e.Code != fault.InvalidArgument || e.Message != want {
			t.Errorf("%s: got %s, %q; want %q", call, e.Code, e.Message, want)
		}
		if converts := strings.Contains(e.Hint, "%d.%m.%Y"); converts != strings.HasPrefix(want, "there") {
			t.Errorf("%s: the hint is %q", call, e.Hint)
		}
	}
}

// TestOtherFunction: functions of other databases are named in those of DuckDB.
func TestOtherFunction(t *testing.T) {
	message := "Scalar Function with name TO_CHAR does not exist!\nDid you mean \"to_hours\"?\n\nLINE 1: SELECT"
	e := fault.FromError(faultOf(&duck.Error{Kind: "Catalog", Message: message}))
	if !strings.Contains(e.Hint, "strftime") || e.Message != "there is no function TO_CHAR\nLINE 1: SELECT" {
		t.Errorf("got %q, %q", e.Message, e.Hint)
	}
	message = "Scalar Function with name foo does not exist!"
	if e := fault.FromError(faultOf(&duck.Error{Kind: "Catalog", Message: message})); e.Message != message {
		t.Errorf("got %q", e.Message)
	}
}

func TestLocalFile(t *testing.T) {
	for _, message := range []string{
		`Cannot access file "a.csv" - file system operations are disabled by configuration`,
		"the table function read_csv is disabled, because statements cannot read files",
	} {
		e := fault.FromError(faultOf(&duck.Error{Kind: "Permission", Message: message}))
		if e.Code != fault.Unsupported || !strings.Contains(e.Hint, "tarn ingest TABLE FILE") {
			t.Errorf("%s: got %s with the hint %q", message, e.Code, e.Hint)
		}
	}
}
