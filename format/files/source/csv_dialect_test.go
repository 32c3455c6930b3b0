package source

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// readAll reads a file without a single reject. The first line it returns has names and types.
func readAll(t *testing.T, text string, opts Options) []string {
	t.Helper()
	s, batches, err := readText(t, "x.csv", text, opts)
	if err != nil {
		t.Errorf("%.200q: %v", text, err)
		return nil
	}
	var columns []string
	for _, f := range s.Schema().Fields {
		columns = append(columns, f.Name+" "+schema.TypeText(f.Type))
	}
	return append([]string{strings.Join(columns, "|")}, rowsText(batches)...)
}

// TestCSVAsPeopleWriteIt has files whose dialect the first row does not tell.
func TestCSVAsPeopleWriteIt(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"trailing delimiter in all rows": {
			"id,name,\n1,x,\n2,y,", []string{"id BIGINT|name VARCHAR|column3 VARCHAR", "1|x|∅", "2|y|∅"},
		},
		"trailing delimiter below":         {"a,b\n1,2,\n3,4,", []string{"a BIGINT|b BIGINT", "1|2", "3|4"}},
		"trailing delimiter in the header": {"a,b,\n1,2\n3,4", []string{"a BIGINT|b BIGINT", "1|2", "3|4"}},
		"trailing delimiter in some rows": {
			"a,b\n1,2\n3,4,\n5,6\n", []string{"a BIGINT|b BIGINT", "1|2", "3|4", "5|6"},
		},
		"the delimiter, as Excel writes it": {
			"sep=;\r\nid;v\r\n1;2,5\r\n3;4\r\n", []string{"id BIGINT|v DECIMAL(18,3)", "1|2.5", "3|4"},
		},
		"index columns of pandas": {
			",,x\na,1,5\nb,2,6", []string{"column1 VARCHAR|column2 BIGINT|x BIGINT", "a|1|5", "b|2|6"},
		},
		"title": {
			"Report of May\n\nid,name,n\n1,x,2\n2,y,3", []string{"id BIGINT|name VARCHAR|n BIGINT", "1|x|2", "2|y|3"},
		},
		"title with delimiters": {
			"Report of May,,\n,,\nid,name,n\n1,x,2\n2,y,3",
			[]string{"id BIGINT|name VARCHAR|n BIGINT", "1|x|2", "2|y|3"},
		},
		"title above two columns": {
			"Report of May\nid;n\n1;2,5\n2;3,5", []string{"id BIGINT|n DECIMAL(18,3)", "1|2.5", "2|3.5"},
		},
		"title with a comma": {
			"Report, of May\nid,name,n\n1,x,2\n2,y,3", []string{"id BIGINT|name VARCHAR|n BIGINT", "1|x|2", "2|y|3"},
		},
		"backslash before quotes": {
			"id,t\n1,\"he said \\\"hi\\\"\"", []string{"id BIGINT|t VARCHAR", `1|he said "hi"`},
		},
		"backslash before delimiters": {
			"id,t\n1,a\\,b\n2,c\n3,d\n", []string{"id BIGINT|t VARCHAR", "1|a,b", "2|c", "3|d"},
		},
		"a path is not escaped": {
			"id,t\n1,\"C:\\new\\\"\n2,\"x\"\n", []string{"id BIGINT|t VARCHAR", `1|C:\new\`, "2|x"},
		},
		"backslashes, all doubled": {
			"id,t\n1,\"C:\\\\new \\\"x\\\"\"\n2,\"\\N\"\n", []string{"id BIGINT|t VARCHAR", `1|C:\new "x"`, `2|\N`},
		},
		"backslashes, doubled before quotes": {
			"id,t\n1,\"C:\\new\"\n2,\"C:\\\\new \\\"x\\\"\"\n3,\"\\\\\"\n",
			[]string{"id BIGINT|t VARCHAR", `1|C:\new`, `2|C:\\new "x"`, `3|\`},
		},
		"a comment with a comma": {
			"# made by x, 2024\nid,name\n1,x\n2,y\n3,z\n", []string{"id BIGINT|name VARCHAR", "1|x", "2|y", "3|z"},
		},
		"a comment with a comma above texts": {
			"# made by x, 2024\nid,name\na,x\nb,y\nc,z\n", []string{"id VARCHAR|name VARCHAR", "a|x", "b|y", "c|z"},
		},
		"a header that is a comment": {
			"# id,name\na,x\nb,y\nc,z\n", []string{"# id VARCHAR|name VARCHAR", "a|x", "b|y", "c|z"},
		},
		"apostrophes around a text": {
			"id,t\n1,'q'\n2,x\n3,'r'\n", []string{"id BIGINT|t VARCHAR", "1|'q'", "2|x", "3|'r'"},
		},
		"names that differ in case": {"v,V\n1,2\n", []string{"v BIGINT|V_2 BIGINT", "1|2"}},
		"single quotes": {
			"id,t\n1,'x,y'\n2,'it''s'\n", []string{"id BIGINT|t VARCHAR", "1|x,y", "2|it's"},
		},
		"apostrophes": {
			"id,t\n1,'tis\n2,don't\n", []string{"id BIGINT|t VARCHAR", "1|'tis", "2|don't"},
		},
		"inches": {
			"id,t\n1,\"5\n2,\"6\n3,\"7\n", []string{"id BIGINT|t VARCHAR", `1|"5`, `2|"6`, `3|"7`},
		},
		"quotes in quotes, not doubled": {
			"id,t\n1,\"the \"Blue\" bus\"\n2,\"x\"\n", []string{"id BIGINT|t VARCHAR", `1|the "Blue" bus`, "2|x"},
		},
		"spaces behind quotes": {
			"id,t\n1,\"x, y\"  \n\"2\" ,z\n", []string{"id BIGINT|t VARCHAR", "1|x, y", "2|z"},
		},
		"spaces before quotes": {
			"id, t\n1, \"x, y\"\n2, \"z\"\n", []string{"id BIGINT|t VARCHAR", "1|x, y", "2|z"},
		},
		"titles of pages": {
			"ns\tpage\n0\t\"\n0\t\"\"\"\n0\t\"A\"_b\n0\tc\n0\td\"e\n0\t\"f\n0\t\"g\n",
			[]string{"ns BIGINT|page VARCHAR", `0|"`, `0|"""`, `0|"A"_b`, "0|c", `0|d"e`, `0|"f`, `0|"g`},
		},
		"a zero byte in one column": {"a\nx\x00y\nz\n", []string{"a VARCHAR", "x\x00y", "z"}},
		"comments above, and a value with #": {
			"# made by x\n# and y\na,b\n#1,2\n#2,4\n", []string{"a VARCHAR|b BIGINT", "#1|2", "#2|4"},
		},
		"comments that look like rows": {
			"a;b\n1;2\n" + strings.Repeat("# x\n3;4\n", 11) + "# 5\n",
			append([]string{"a BIGINT|b BIGINT", "1|2"}, slices.Repeat([]string{"3|4"}, 11)...),
		},
		"comments": {
			"# made by x\na,b\n1,2\n# 3,4,5\n3,4\n", []string{"a BIGINT|b BIGINT", "1|2", "3|4"},
		},
		"header that begins with #": {
			"#id,name\n1,x\n2,y\n", []string{"#id BIGINT|name VARCHAR", "1|x", "2|y"},
		},
		"values that begin with #": {
			"id,tag\n#1,x\n#2,y\n", []string{"id VARCHAR|tag VARCHAR", "#1|x", "#2|y"},
		},
		"decimal commas": {
			"1,5;2,5\n3,5;4,5\n", []string{"column1 DECIMAL(18,3)|column2 DECIMAL(18,3)", "1.5|2.5", "3.5|4.5"},
		},
		"one column of decimal commas": {"v\n1,5\n2,5\n", []string{"v DECIMAL(18,3)", "1.5", "2.5"}},
		"one column of names": {
			"name\nSmith, John\nDoe, Jane\n", []string{"name VARCHAR", "Smith, John", "Doe, Jane"},
		},
		"prose": {
			"text\nfirst\nsecond, or so\nthird\nfourth\n",
			[]string{"text VARCHAR", "first", "second, or so", "third", "fourth"},
		},
		"years as names": {
			"land,2019,2020\nIT,5,6\nNO,7,8\n", []string{"land VARCHAR|2019 BIGINT|2020 BIGINT", "IT|5|6", "NO|7|8"},
		},
		"days as names": {
			"land,2020-01-01,2020-01-02\nIT,5,6\nNO,7,8\n",
			[]string{"land VARCHAR|2020-01-01 BIGINT|2020-01-02 BIGINT", "IT|5|6", "NO|7|8"},
		},
		"values above values": {
			"7,x,2.5\n8,y,3\n", []string{"column1 BIGINT|column2 VARCHAR|column3 DECIMAL(18,3)", "7|x|2.5", "8|y|3"},
		},
		"a first row with a hole": {
			"bob,,rome\namy,x,oslo\n",
			[]string{"column1 VARCHAR|column2 VARCHAR|column3 VARCHAR", "bob|∅|rome", "amy|x|oslo"},
		},
		"dates and prices without a header": {
			"28/01/2018;$9,50\n29/01/2018;$9,60\n",
			[]string{"column1 DATE|column2 VARCHAR", "2018-01-28|$9,50", "2018-01-29|$9,60"},
		},
		"short rows": {
			"id,name,note\n1,x\n2,y,z\n3,w\n4\n",
			[]string{"id BIGINT|name VARCHAR|note VARCHAR", "1|x|∅", "2|y|z", "3|w|∅", "4|∅|∅"},
		},
		"line ends of all kinds": {
			"a,b\r1,2\n3,4\r\n5,6\n", []string{"a BIGINT|b BIGINT", "1|2", "3|4", "5|6"},
		},
		"carriage returns, some of them text": {
			"a,b\r1,\"x\ry\"\r2,z\r", []string{"a BIGINT|b VARCHAR", "1|x\ry", "2|z"},
		},
		"an unnamed last column": {
			"a,b\n1,2,\n3,4,\n5,6,7\n", []string{"a BIGINT|b BIGINT|column3 BIGINT", "1|2|∅", "3|4|∅", "5|6|7"},
		},
		"names of rows, as R writes them": {
			"\"a b\",\"c\"\n\"r1\",1,2\n\"r2\",3,4\n", []string{"row VARCHAR|a b BIGINT|c BIGINT", "r1|1|2", "r2|3|4"},
		},
		"facts above the header": {
			"Station,North\nFrom,2024-01-01\nTo,2024-02-01\n\nid,t,n\n1,x,2\n2,y,3\n",
			[]string{"id BIGINT|t VARCHAR|n BIGINT", "1|x|2", "2|y|3"},
		},
		"names too few": {
			"a,b\nx,1,2\ny,3,4\nz,5,6\n",
			[]string{"column1 VARCHAR|column2 BIGINT|column3 BIGINT", "x|1|2", "y|3|4", "z|5|6"},
		},
		"a late backslash": {
			"id,t\n" + strings.Repeat("1,\"x\"\n", 2) + "2,\"a \\\"b\\\" c\"\n",
			[]string{"id BIGINT|t VARCHAR", "1|x", "1|x", `2|a "b" c`},
		},
		"blank lines with spaces": {"a,b\n  \n1,2\n\n3,4\n", []string{"a BIGINT|b BIGINT", "1|2", "3|4"}},
		"tabs, and a text with commas": {
			"a\tb\n1\tx,y\n2\tz,w\n", []string{"a BIGINT|b VARCHAR", "1|x,y", "2|z,w"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := readAll(t, c.text, Options{}); !slices.Equal(got, c.want) {
				t.Errorf("%q:\ngot  %q\nwant %q", c.text, got, c.want)
			}
		})
	}
}

// TestCSVRejectsWhatIsUnclear: rows that a guess could lose or bend are told, not loaded.
func TestCSVRejectsWhatIsUnclear(t *testing.T) {
	for text, want := range map[string]string{
		"a,b\n1,x\n2,y,z\n":                     "line 3: has 3 fields where most rows have 2",
		"1,x,2\n2,y\n3,z,4\n4,w,5\n":            "line 2: has 2 fields where most rows have 3",
		"1,2\n1,x,2\n2,y,3\n3,z,4\n":            "line 1: has 2 fields where most rows have 3",
		"id,t,n\n1,one\ntext,5\n2,x,6\n3,y,7\n": "line 2: has 2 fields where most rows have 3",
		"a,b\n1,2,\n3,4,\n" + strings.Repeat("5,6,\n", 1000) +
			"5,6,7\n": `line 1004: unexpected value "7" outside of the columns`,
		"a,b\n1,2\n3,4\nx,y,z\n1,2,3\n4,5,6\n7,8,9\n8,9,1\n": "line 1: has 2 fields where most rows have 3",
		"x,y\na,b,c\nd,e,f\ng,h,i\n":                         "line 1: has 2 fields where most rows have 3",
		"caf\xe9,b\n1,2\n": `line 1: the name "caf\xe9" is not ` +
			`valid UTF-8`,
	} {
		_, _, err := readText(t, "x.csv", text, Options{})
		if err == nil || !strings.HasPrefix(err.Error(), "x.csv: "+want+"\n") {
			t.Errorf("%q:\ngot  %v\nwant %s", text, err, want)
		}
	}
}

// TestCSVOptionsWin: what is asked for is taken, whatever the sniffer would find.
func TestCSVOptionsWin(t *testing.T) {
	no := false
	yes := true
	for name, c := range map[string]struct {
		text string
		opts CSVOptions
		want []string
	}{
		"skip":            {"a,b\nc,d\n1,2\n", CSVOptions{Skip: new(1)}, []string{"c BIGINT|d BIGINT", "1|2"}},
		"skip none":       {"x\na,b,c\n", CSVOptions{Skip: new(0), Delimiter: ';'}, []string{"x VARCHAR", "a,b,c"}},
		"skip, old lines": {"t\ra,b\r1,2\r", CSVOptions{Skip: new(1)}, []string{"a BIGINT|b BIGINT", "1|2"}},
		"no quote":        {"a,b\n1,\"x\"\n", CSVOptions{Quote: NoCharacter}, []string{"a BIGINT|b VARCHAR", `1|"x"`}},
		"quote":           {"a,b\n1,%x,y%\n", CSVOptions{Quote: '%'}, []string{"a BIGINT|b VARCHAR", "1|x,y"}},
		"escape":          {"a,b\n1,\"x^\"y\"\n", CSVOptions{Escape: '^'}, []string{"a BIGINT|b VARCHAR", `1|x"y`}},
		"doubled":         {"a,b\n1,\"x\\\"\"\"\n", CSVOptions{Escape: '"'}, []string{"a BIGINT|b VARCHAR", `1|x\"`}},
		"comment":         {"a,b\n%x\n1,2\n", CSVOptions{Comment: '%'}, []string{"a BIGINT|b BIGINT", "1|2"}},
		"no comment":      {"a\n#x\ny\n", CSVOptions{Comment: NoCharacter}, []string{"a VARCHAR", "#x", "y"}},
		"no header": {
			"a,b\n1,2\n", CSVOptions{Header: &no}, []string{"column1 VARCHAR|column2 VARCHAR", "a|b", "1|2"},
		},
		"header":    {"1,2\n3,4\n", CSVOptions{Header: &yes}, []string{"1 BIGINT|2 BIGINT", "3|4"}},
		"pad":       {"a,b\n1\n", CSVOptions{Pad: &yes}, []string{"a BIGINT|b VARCHAR", "1|∅"}},
		"delimiter": {"a:b\n1:2\n", CSVOptions{Delimiter: ':'}, []string{"a BIGINT|b BIGINT", "1|2"}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := readAll(t, c.text, Options{CSV: c.opts}); !slices.Equal(got, c.want) {
				t.Errorf("%q:\ngot  %q\nwant %q", c.text, got, c.want)
			}
		})
	}
}

// TestCSVExplainsDialect wants every choice with its reason.
func TestCSVExplainsDialect(t *testing.T) {
	text := "Report of May\nid;t\n# x\n1;'a;b';\n2;'it\\'s';\n"
	s, _, err := readText(t, "x.csv", text, Options{})
	if err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprint(s.Explain())
	for _, want := range []string{
		"delimiter ';'", `quote '\''`, `escape '\\'`, "comment '#'",
		`table from line 2: the lines above are not rows, such as "Report of May"`, "trailing delimiter",
		`header: "id" is above a column of numbers`,
	} {
		if !strings.Contains(all, want) {
			t.Errorf("%s is missing in %s", want, all)
		}
	}
}

// TestCSVKnownNames: the table's columns tell a header of texts above texts from a row.
func TestCSVKnownNames(t *testing.T) {
	want := schemaOfTypes(t, "VARCHAR", "VARCHAR")
	for text, rows := range map[string][]string{
		"c0,c1\nx,y\n":          {"x|y"},
		"Title\n\nC1,c0\nx,y\n": {"y|x"},
		"c1\nx\n":               {"∅|x"},
		"c0,c1,\nx,y,\nz,w,\n":  {"x|y", "z|w"},
	} {
		_, batches, err := readText(t, "x.csv", text, Options{Want: want})
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		wantRows(t, batches, rows...)
	}
}

// TestEncodings reads the same table from several encodings.
func TestEncodings(t *testing.T) {
	utf16 := func(text string) string {
		var b strings.Builder
		for _, r := range text {
			b.WriteByte(byte(r))
			b.WriteByte(byte(r >> 8))
		}
		return b.String()
	}
	want := []string{"id BIGINT|name VARCHAR", "1|café"}
	for name, c := range map[string]struct{ text, encoding string }{
		"UTF-8 with a mark":  {"\xef\xbb\xbfid,name\n1,café\n", ""},
		"UTF-16 with a mark": {utf16("\ufeffid,name\n1,café\n"), ""},
		"UTF-16 without":     {utf16("id,name\n1,café\n"), "utf-16"},
		"a mark wins":        {"\xef\xbb\xbfid,name\n1,café\n", "latin1"},
		"Latin-1":            {"id,name\n1,caf\xe9\n", "latin1"},
		"Code page 850":      {"id,name\n1,caf\x82\n", "cp850"},
		"UTF-8, as asked":    {"id,name\n1,café\n", "UTF-8"},
	} {
		if got := readAll(t, c.text, Options{Encoding: c.encoding}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}

	const invalid = "is not valid UTF-8; --encoding"
	checkCases(t, "x.csv", []loadCase{
		{text: "1,\x80\n", opts: encodedIn(t, "latin1"), want: "1|€"},
		{text: "1,\xa4\n", opts: encodedIn(t, "iso-8859-15"), want: "1|€"},
		{text: "1,\x9a\n", opts: encodedIn(t, "windows-1250"), want: "1|š"},
		{text: "1,\xc1\n", opts: encodedIn(t, "koi8-r"), want: "1|а"},
		{text: "1,\x82\n", opts: encodedIn(t, "cp437"), want: "1|é"},
		{text: "1,\ufffd\n", opts: encodedIn(t, "utf-8"), want: "1|\ufffd"},
		{text: "1,caf\xe9\n", opts: encodedIn(t, ""), want: "error: " + invalid},
		{text: "1,\xff\n", opts: encodedIn(t, "iso-8859-7"), want: "error: " + invalid},
		{text: utf16("\ufeff1,a\n2,") + "\x34\xd8", opts: encodedIn(t, ""), want: "error: line 2"},
		{text: utf16("1,a\n"), opts: encodedIn(t, ""), want: "error: --encoding utf-16le"},
		{text: "a\n", opts: encodedIn(t, "latin"), want: "error: windows-1252"},
	})
	loadCase{text: "{\"a\":\"\xe9\"}\n", want: "error: --encoding"}.check(t, "x.ndjson")
	loadCase{text: "[{\"a\":1},\n{\"a\":\"\xe9\"}]", want: "error: --encoding"}.check(t, "x.json")
}

// encodedIn returns the options for a table of an id and a name, and for an encoding.
func encodedIn(t *testing.T, encoding string) Options {
	opts := into(t, "id INTEGER", "name VARCHAR")
	opts.Encoding = encoding
	return opts
}

// TestLateLoneEscape rejects a row whose single backslash contradicts the rows of the sample, because it would be the
// same text as a doubled one.
func TestLateLoneEscape(t *testing.T) {
	row := "1,\"C:\\\\new \\\"x\\\"\"\n"
	text := "id,t\n" + strings.Repeat(row, sampleBytes/len(row)+1) + "2,\"C:\\new\"\n"
	_, _, err := readText(t, "x.csv", text, Options{})
	if err == nil || !strings.Contains(err.Error(), `has a single \ before 'n'`) {
		t.Errorf("got %v", err)
	}
}

// TestMaybeRow rejects lines that may be comments, titles or rows.
func TestMaybeRow(t *testing.T) {
	comments := "id,t\n" + strings.Repeat("# note\nk,a\n", 11)
	for text, want := range map[string]string{
		comments + "#2,b\nk12,c\n":          "line 24: begins with #, as comments do, but has as many fields as a row",
		"5\n6,x,y\n7,x,y\n8,x,y\n9,x,y\n":   "line 1: has 1 field where most rows have 3",
		"Rome\n6,x,y\n7,x,y\nOslo\n9,x,y\n": "line 1: has 1 field where most rows have 3",
	} {
		if _, _, err := readText(t, "x.csv", text, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v; want %s", text, err, want)
		}
	}
}

// TestSkipHint: --skip is offered only if it skips neither a header nor a row.
func TestSkipHint(t *testing.T) {
	for text, want := range map[string]bool{
		"name,city,land\nAnn\nBob,Oslo,Norway\nCy,Rome,Italy\nDi,Bern,Swiss\nEd,Riga,Latvia": false,
		"a,b\na#b\nx,y": false,
		"Cities of May\nid,name\na,Rome\nb,Paris\n": true,
	} {
		_, _, err := readText(t, "x.csv", text, Options{})
		if err == nil {
			t.Fatalf("%q: no error", text)
		}
		if hint := fault.FromError(err).Hint; strings.Contains(hint, "--skip ") != want {
			t.Errorf("%q: got the hint %q", text, hint)
		}
	}
}

// TestPadWidens: without a header, padded rows get the width of the table, or else of the widest row.
func TestPadWidens(t *testing.T) {
	pad := CSVOptions{Pad: new(true)}
	const ragged = "a,b\nc,d\ne,f,g\nh,i\nj,k,l\n"
	_, batches, err := readText(t, "x.csv", ragged, Options{CSV: pad})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "a|b|∅", "c|d|∅", "e|f|g", "h|i|∅", "j|k|l")

	table := schemaOfTypes(t, "BIGINT", "BIGINT", "BIGINT")
	_, batches, err = readText(t, "x.csv", "1,2\n3,4\n", Options{CSV: pad, Want: table})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, batches, "1|2|∅", "3|4|∅")

	_, _, err = readText(t, "x.csv", "id,t\n1,a\n2,b,c\n3,d\n4,e,f\n5,g\n", Options{CSV: pad})
	if err == nil || !strings.Contains(err.Error(), "line 3: has 3 fields") {
		t.Errorf("rows that are longer than the header: got %v", err)
	}
}

// TestCommentsAreCounted: lines that only look like comments are not lost without a word.
func TestCommentsAreCounted(t *testing.T) {
	text := "tag,n\na,1\nb,2\n#c, really,3\nd,4\ne,5\n"
	for comment, want := range map[rune]int64{0: 1, '#': 0} {
		s, batches, err := readText(t, "x.csv", text, Options{CSV: CSVOptions{Comment: comment}})
		if err != nil {
			t.Fatal(err)
		}
		if countRows(batches) != 4 || s.Comments() != want {
			t.Errorf("comment %q: %d rows, %d comments; want 4, %d", comment, countRows(batches), s.Comments(), want)
		}
	}
}
