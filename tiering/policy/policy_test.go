package policy

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

func TestAt(t *testing.T) {
	p, err := Parse(Example + "; keep hot while read more than 20 times a week")
	if err != nil {
		t.Fatal(err)
	}
	often := func(per time.Duration) float64 { return 21 * float64(per) / float64(Week) }
	for _, test := range []struct {
		age   time.Duration
		reads func(time.Duration) float64
		want  string
		next  time.Duration
	}{
		{0, nil, "hot", 30 * Day},
		{30*Day - 1, nil, "hot", 1},
		{30 * Day, nil, "warm", Year - 30*Day},
		{Year, nil, "cold", 9 * Year},
		{Year, often, "hot", 9 * Year},
		{10 * Year, often, "expired", 0},
	} {
		d := p.At(test.age, test.reads)
		got := d.Tier
		if d.Expired {
			got = "expired"
		}
		if got != test.want || d.Next != test.next {
			t.Errorf("rows of %v: %s, and %v until the next change; want %s, %v",
				test.age, got, d.Next, test.want, test.next)
		}
	}
}

// TestForms: what people write, and how Tarn shows it.
func TestForms(t *testing.T) {
	for text, want := range map[string]string{
		Example: Example,
		"hot for 30 days, then cold; keep hot while read more than 20 times a week": "hot for 30 days, then cold; " +
			"keep hot while read more than 20 times a week",
		"cold": "cold",
		"hot for 30d, warm until 12 months, cold; delete after 7y": "hot for 30 days, warm until 1 year, then cold; " +
			"delete after 7 years",
		"HOT for 1 Week, then Cold for 1 month, archive":   "hot for 7 days, cold until 37 days, then archive",
		"hot for 0.5 days,\n\tcold;delete after 730 days;": "hot for 12 hours, then cold; delete after 2 years",
		`by "ordered at"; warm`:                            `warm; by "ordered at"`,
	} {
		p, err := Parse(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if got := p.String(); got != want {
			t.Errorf("%q is shown as %q; want %q", text, got, want)
		}
	}
}

// TestErrors: each error names the place.
func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		"": "line 1, column 1: " +
			"expected a tier (hot, warm, cold, archive), found the end",
		"hot for 30 days": "column 16: the policy does not say where rows go after 30 days",
		"hot for 30 days, then\nfrozen": "line 2, column 1: " +
			"expected a tier (hot, warm, cold, archive), found \"frozen\"",
		"hot for 30, then cold":              "column 11: expected hours, days, weeks, months or years, found \",\"",
		"cold for 1 day, hot":                "column 20: hot comes after cold, but it is not slower",
		"hot until 1 year, warm until 1 day": "rows would leave warm before they arrive there",
		"hot; delete after 120m":             "expected hours, days, weeks, months or years",
		"hot, cold":                          "rows never leave hot",
		"delete after 1 day":                 "the policy names no tier",
		"hot; keep hot while read 3 times":   "expected \"more\", found \"3\"",
		"hot; delete after 99999 years":      "an age must be between 1 hour and 290 years",
		`hot; by "x`:                         "unterminated quoted name",
	} {
		_, err := Parse(text)
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}

// FuzzParse: what Parse accepts has a usual form that it accepts again, with the same meaning.
func FuzzParse(f *testing.F) {
	for _, text := range []string{
		Example, "hot for 200 years, warm for 200 years, then cold", `hot; by "we""ird"`, `hot; by """"`,
		"hot; delete after 0.1 hours", "hot for 0.1 hours, then cold",
		"hot; keep hot while read more than 0.0000001 times a week",
		"hot; keep hot while read more than 1e300 times a week", "cold; keep hot while read more than 3 times an hour",
		"hot for 2 days, then cold; keep hot while read more than 3 times a week; " +
			"keep hot while read more than 4 times a week", "hot for 290 years, then cold", `hot; by "`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse(text)
		if err != nil {
			return
		}
		again, err := Parse(p.String())
		if len(p.String()) > MaxBytes && err != nil {
			return // the catalog rejects it
		}
		if err != nil || !reflect.DeepEqual(p, again) {
			t.Errorf("%q is %+v; its usual form %q is %+v, %v", text, p, p.String(), again, err)
		}
		for age := range int64(5) {
			p.At(time.Duration(age)*100*Year, nil)
		}
	})
}

func TestForeignPanicPropagates(t *testing.T) {
	var err error
	defer func() {
		if p := recover(); p != "bug" {
			t.Errorf("got the panic %v and the error %v; want the original panic", p, err)
		}
	}()
	defer recoverParseError(&err)
	panic("bug")
}
