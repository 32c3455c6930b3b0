package source

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// loadCase is a file, and what reading it gives.
type loadCase struct {
	text    string
	opts    Options
	want    string // the types and the rows, separated by " / "; or the start of a part of the error and its hint
	warning string // a part of the warnings; "": there is none
}

func (c loadCase) check(t *testing.T, name string) {
	t.Helper()
	s, batches, err := readText(t, name, c.text, c.opts)
	if wantErr, isErr := strings.CutPrefix(c.want, "error: "); isErr || err != nil {
		if e := fault.FromError(err); err == nil || !isErr || !strings.Contains(e.Message+"; "+e.Hint, wantErr) {
			t.Errorf("%.200q:\ngot  %v\nwant %s", c.text, err, c.want)
		}
		return
	}

	var columns []string
	warnings := s.Warnings()
	for _, f := range s.SampledColumns() {
		columns = append(columns, f.Name+" "+schema.TypeText(StoredType(f.Type)))
		warnings = append(warnings, f.Warning)
	}
	for _, f := range s.Explain() {
		if f.Found == MaybeMisread {
			warnings = append(warnings, f.Why)
		}
	}
	rows := rowsText(batches)
	if c.opts.Want == nil {
		rows = slices.Insert(rows, 0, strings.Join(columns, "|"))
	}
	if got := strings.Join(rows, " / "); got != c.want {
		t.Errorf("%.200q:\ngot  %s\nwant %s", c.text, got, c.want)
	}
	if got := strings.Join(warnings, ""); !strings.Contains(got, c.warning) || (c.warning == "" && got != "") {
		t.Errorf("%.200q:\ngot the warnings %q\nwant %q", c.text, got, c.warning)
	}
}

func checkCases(t *testing.T, name string, cases []loadCase) {
	t.Helper()
	for _, c := range cases {
		c.check(t, name)
	}
}

// into returns the options for a table of columns such as "id INTEGER".
func into(t *testing.T, columns ...string) Options {
	t.Helper()
	want := &schema.Schema{ID: 1}
	for i, column := range columns {
		name, text, _ := strings.Cut(column, " ")
		text, isInferred := strings.CutSuffix(text, " INFERRED")
		typ, err := schema.ParseType(text)
		if err != nil {
			t.Fatal(err)
		}
		f := schema.Field{ID: int32(i + 1), Name: name, Type: typ, Nullable: true, IsInferred: isInferred}
		want.Fields = append(want.Fields, f)
	}
	return Options{Want: want}
}

func TestSpelledNumbers(t *testing.T) {
	const decimal = "v DECIMAL(18,3) / "
	checkCases(t, "x.csv", []loadCase{
		{text: "v\n\"1,234.50\"\n(7.25)\n−7.25\n7.25-\n+1.5\n", want: decimal + "1234.5 / -7.25 / -7.25 / -7.25 / 1.5"},
		{text: "a;b\n1 234,5;1\u00a0234\n1.234,5;1\n", want: "a DECIMAL(18,3)|b BIGINT / 1234.5|1234 / 1234.5|1"},
		{text: "v\n1'234.5\n\"12,34,567.5\"\n", want: decimal + "1234.5 / 1234567.5"},
		{text: "n;p\n1.500;2,50\n12;3\n", want: "n BIGINT|p DECIMAL(18,3) / 1500|2.5 / 12|3"},
		{text: "n,p\n\"1,500\",2.50\n", want: "n BIGINT|p DECIMAL(18,3) / 1500|2.5"},
		{text: "n,p\n1.500,\"2,50\"\n", want: "n DECIMAL(18,3)|p DECIMAL(18,3) / 1.5|2.5"},
		{text: "id, v, s\n1, 9.50, a\n2, , b\n", want: "id BIGINT|v DECIMAL(18,3)|s VARCHAR / 1|9.5|a / 2|∅|b"},
		{text: "id, s\n1,  a \n2, \" b\"\n3, \n", want: "id BIGINT|s VARCHAR / 1| a  / 2| b / 3|∅"},
		{text: "id, s\n1, a\n2,b\n", want: "id BIGINT|s VARCHAR / 1| a / 2|b"},
		{text: "id,s\n1, a\n", want: "id BIGINT|s VARCHAR / 1| a"},
		{text: "id, s\n1, a\n", opts: Options{CSV: CSVOptions{Delimiter: ','}}, want: "id BIGINT|s VARCHAR / 1| a"},
		{text: "a\tv\nx\t41.500\n", opts: into(t, "a TEXT", "v DOUBLE"), want: "x|41.5", warning: `line 2, column "v"`},
		{text: "a\tv\nx\t41.500\ny\t0.250\n", opts: into(t, "a TEXT", "v DOUBLE"), want: "x|41.5 / y|0.25"},
		{text: "v\n+5\n-3\n", want: "v BIGINT / 5 / -3"},

		// Codes stay text.
		{
			text: "a,b,c,d\n007,+4930123456,F,NO\n",
			want: "a VARCHAR|b VARCHAR|c VARCHAR|d VARCHAR / 007|+4930123456|F|NO",
		},
		{text: "v\n+49\n+1\n", want: "v VARCHAR / +49 / +1", warning: "--types v=TYPE"},
		{text: "v\n192.168.100.200\n", want: "v VARCHAR / 192.168.100.200", warning: "may be codes"},

		{text: "a;v\nx;1.500\n", want: "a VARCHAR|v VARCHAR / x|1.500", warning: `line 2 has "1.500", and its decimal`},
		{text: "a,v\nx,\"1,500\"\n", want: "a VARCHAR|v VARCHAR / x|1,500", warning: "--decimal-separator"},
		{text: "a;v\nx;1.500\n", opts: Options{DecimalSeparator: ','}, want: "a VARCHAR|v BIGINT / x|1500"},
		{
			text: "v\n1\nn/a\n3\n", want: "v VARCHAR / 1 / n/a / 3",
			warning: `line 3: "n/a"; if that means null: --null n/a`,
		},
		{text: "v\n1\nn/a\n", opts: Options{CSV: CSVOptions{Null: []string{"n/a"}}}, want: "v BIGINT / 1 / ∅"},

		{text: "n;p\n1.500;2,50\n", opts: into(t, "n DOUBLE", "p DECIMAL(9,2)"), want: "1500|2.5"},
		{text: "n;p\n1.500;2\n", opts: into(t, "n INTEGER", "p INTEGER"), want: "1500|2"},
		{text: "n;p\n1.500;2\n", opts: into(t, "n DOUBLE", "p INTEGER"), want: "error: uncertain; --decimal-separator"},
		{text: "n;p\n1,000;2\n", opts: into(t, "n INTEGER", "p INTEGER"), want: "error: --decimal-separator"},
		{text: "v\n2,50\n3,50\n9.50\n", opts: into(t, "v DOUBLE"), want: "error: line 4"},
		{text: "v\n01067\n", opts: into(t, "v INTEGER"), want: "error: is not of type"},
		{text: "v\nt\nNo\n1\n", opts: into(t, "v BOOLEAN"), want: "true / false / true"},
	})
}

func TestSpelledTimes(t *testing.T) {
	zoned := into(t, "v TIMESTAMPTZ INFERRED")
	inBerlin := zoned
	inBerlin.Timezone = "Europe/Berlin"
	checkCases(t, "x.csv", []loadCase{
		{text: "v\n2024/03/05\n5 Mar 2024\n\"March 5, 2024\"\n", want: "v DATE / 2024-03-05 / 2024-03-05 / 2024-03-05"},
		{text: "v\n01.02.2025\n31.12.2024\n", want: "v DATE / 2025-02-01 / 2024-12-31"},
		{text: "a,b\n1/2/2025,12/31/2024\n", want: "a DATE|b DATE / 2025-01-02|2024-12-31"},
		{
			text: "v\n2024-03-05 8:15\n12/31/2024 12:06 AM\n",
			want: "v TIMESTAMP / 2024-03-05T08:15:00 / 2024-12-31T00:06:00",
		},
		{text: "v\n1.2.10\n2024.3.5\n", want: "v VARCHAR / 1.2.10 / 2024.3.5"},
		{text: "v\n01/02/2025\n", want: "v VARCHAR / 01/02/2025", warning: "swapped; --date-format '%d/%m/%Y'"},
		{text: "v\n31.12.24\n", want: "v VARCHAR / 31.12.24", warning: "only two digits"},
		{text: "v\n13/01/2025\n01/13/2025\n01/02/2025\n", opts: into(t, "v DATE"), want: "error: line 4"},
		{text: "v\n31.12.24\n", opts: Options{DateFormat: "%d.%m.%y"}, want: "v DATE / 2024-12-31"},
		{text: "v\n1/2/2025 8:06\n", opts: Options{DateFormat: "%d/%m/%Y"}, want: "v TIMESTAMP / 2025-02-01T08:06:00"},
		{text: "v\n2025-02-01\n", opts: Options{DateFormat: "%Y-%d-%m"}, want: "v DATE / 2025-01-02"},
		{text: "v\n1\n", opts: Options{DateFormat: "DD.MM.YYYY"}, want: "error: it needs %d"},
		{text: "v\n31.12.2024\n", opts: Options{AsWritten: true}, want: "v VARCHAR / 31.12.2024"},

		{text: "v\n01/02/2025\n13/02/2025\n", opts: into(t, "v DATE"), want: "2025-02-01 / 2025-02-13"},
		{text: "v\n01/02/2025\n", opts: into(t, "v DATE"), want: "error: swapped; --date-format"},
		{text: "v\n20250201\n", opts: into(t, "v DATE"), want: "2025-02-01"},
		{text: "v\n2024-03-06 11:00:00\n", opts: zoned, want: "error: --timezone UTC"},
		{text: "v\n2024-03-06 11:00:00\n", opts: inBerlin, want: "2024-03-06T10:00:00Z"},
	})
	checkCases(t, "x.json", []loadCase{
		{text: `{"v":"31.12.2024"}`, want: "v VARCHAR / 31.12.2024", warning: "--date-format"},
		{text: `{"v":"01.02.2024"}`, opts: Options{DateFormat: "%d.%m.%Y"}, want: "v DATE / 2024-02-01"},
		{text: `{"v":"31.12.2024"}`, opts: into(t, "v DATE"), want: "2024-12-31"},
	})
}

func TestRowsThatAreNotData(t *testing.T) {
	const table = "id BIGINT|name VARCHAR|n BIGINT / 1|Ada|5 / 2|Ben|6"
	const header = "id,name,n\n"
	const rows = "1,Ada,5\n2,Ben,6\n"
	checkCases(t, "x.csv", []loadCase{
		{text: header + rows + ",,\n,,\n", want: table, warning: "skipped 2 rows of only empty fields, from line 4"},
		{text: header + `"","",""` + "\n" + rows, want: table, warning: "--keep-empty-rows"},
		{text: header + rows + ",,\n", opts: Options{CSV: CSVOptions{KeepEmptyRows: true}}, want: table + " / ∅|∅|∅"},
		{text: header + rows + `,"",` + "\n", want: table + " / ∅||∅"},
		{text: "v\n1\n\n3\n", want: "v BIGINT / 1 / ∅ / 3"},

		{text: "Sales,,\nFrom:,2024-01-01,\n,,\n" + header + rows, want: table, warning: "--skip 0 keeps them"},
		{text: "Person,,Count\n" + header + rows, want: table, warning: "line 1 was skipped as a title"},
		{text: "Sales,\n,\na,b\nx,y\n", want: "a VARCHAR|b VARCHAR / x|y", warning: "skipped as titles"},
		{text: "1,2\n", want: "column1 BIGINT|column2 BIGINT / 1|2", warning: "--header if it has them"},
		{text: "a:b\nx:y\n", want: "a:b VARCHAR / x:y", warning: "--delimiter"},

		{text: "a,b\n,kg\n1,2\n3,4\n", want: "a BIGINT|b VARCHAR / ∅|kg / 1|2 / 3|4", warning: "--skip-after-header 1"},
		{
			text: header + ",,kg\n" + rows, opts: into(t, "id INT", "name TEXT", "n INT"),
			want: "error: --skip-after-header",
		},
		{text: header + ",,kg\n" + rows, opts: Options{CSV: CSVOptions{SkipAfterHeader: 1}}, want: table},
		{text: "a,b\n,-\n1,2\n", want: "a BIGINT|b BIGINT / ∅|∅ / 1|2", warning: "line 2 has only dashes"},
		{text: "a,b\nx,1\nTotal,1\n", want: "a VARCHAR|b BIGINT / x|1 / Total|1", warning: `line 3 was read as a row`},
		{
			text: header + rows + "Total,,11\n", opts: into(t, "id INT", "name TEXT", "n INT"),
			want: "error: --skip-footer 1",
		},
		{text: header + rows + "Total,,11\n,,\n", opts: Options{CSV: CSVOptions{SkipFooter: 1}}, want: table},
	})
	loadCase{text: header + rows, want: table, warning: "has no tabs"}.check(t, "x.tsv")
}

func TestColumnOptions(t *testing.T) {
	files := map[string]string{"x.csv": "ID,Price,note\n1,2,x\n", "x.json": `{"ID":1,"Price":2,"note":"x"}`}
	for name, text := range files {
		with := func(o Options, columns ColumnOptions) Options {
			o.Columns = columns
			return o
		}
		table := into(t, "id INT", "total INT")
		rename := map[string]string{"price": "total"}
		note := []string{"note"}
		checkCases(t, name, []loadCase{
			{text: text, opts: table, want: "error: --rename Price=total"},
			{text: text, opts: with(table, ColumnOptions{Rename: rename, Exclude: note}), want: "1|2"},
			{text: text, opts: with(table, ColumnOptions{FormerNames: rename, Exclude: note}), want: "1|2"},
			{
				text: text, opts: with(Options{}, ColumnOptions{Rename: rename, Select: []string{"total"}}),
				want: "total BIGINT / 2",
			},
			{
				text: text, opts: with(Options{}, ColumnOptions{Exclude: []string{"id", "price", "nota"}}),
				want: "note VARCHAR / x", warning: `"nota", which the file lacks`,
			},
			{
				text: text,
				opts: with(table, ColumnOptions{Select: []string{"id"}, Expected: map[string]bool{"total": false}}),
				want: "1|∅", warning: `lacks the table's column "total"`,
			},
		})
	}
}

// TestKeysAfterTheSample checks that the options for columns also apply to the keys that the sample lacks.
func TestKeysAfterTheSample(t *testing.T) {
	opts := into(t, "id INT", "total INT")
	opts.Columns = ColumnOptions{Rename: map[string]string{"price": "total"}, Select: []string{"id", "total"}}
	text := strings.Repeat(`{"id":1}`+strings.Repeat(" ", 1<<20)+"\n", 9) + `{"ID":2,"Price":3,"other":4}`
	want := strings.Repeat("1|∅ / ", 9) + "2|3"
	loadCase{text: text, opts: opts, want: want, warning: "which the file lacks"}.check(t, "x.ndjson")
}

// TestNoMeaningIsBorrowed has spellings that other columns, options or line ends must not decide.
func TestNoMeaningIsBorrowed(t *testing.T) {
	footer := into(t, "a INT", "b INT")
	footer.CSV.SkipFooter = 1
	shortYears := into(t, "d DATE", "t TIMESTAMP")
	shortYears.DateFormat = "%d.%m.%y"
	checkCases(t, "x.csv", []loadCase{
		{
			text:    "us,eu\n12/31/2024,01.02.2024\n",
			want:    "us DATE|eu VARCHAR / 2024-12-31|01.02.2024",
			warning: "swapped",
		},
		{
			text:    "d\n05.03.2024\n",
			opts:    Options{DateFormat: "%Y%m%d"},
			want:    "d VARCHAR / 05.03.2024",
			warning: "swapped",
		},
		{text: "d,t\n31.12.24,31.12.24 10:00\n", opts: shortYears, want: "2024-12-31|2024-12-31T10:00:00"},
		{
			text:    "a\tb\n1\t1.500\n2\t750\n",
			want:    "a BIGINT|b VARCHAR / 1|1.500 / 2|750",
			warning: "--decimal-separator",
		},
		{text: "a;b\n1.500;2,5\n", opts: Options{AsWritten: true}, want: "a VARCHAR|b VARCHAR / 1.500|2,5"},
		{text: "a,b\r1,5\r2,6\rTotal,11\r", opts: footer, want: "1|5 / 2|6"},
		{text: ",a,b,,\n,1,2,,\n", opts: into(t, "a INT", "b INT"), want: "1|2"},
		{text: "TEMPÉRATURE,b\n1,2\n", opts: into(t, "température INT", "b INT"), want: "1|2"},
		{text: "a,b\n'x','y'\n", opts: into(t, "a TEXT", "b TEXT"), want: "x|y", warning: "--quote"},
		{text: "a\n¤\n", opts: Options{Encoding: "ascii"}, want: "a VARCHAR / ¤"},
	})
}
