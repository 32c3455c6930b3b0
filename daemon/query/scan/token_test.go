package scan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// allIndexes are options with every index on every column that can have it,
// however few the rows.
func allIndexes(s *schema.Schema) format.Options {
	o := format.Options{IndexRows: 1}
	for _, f := range s.Fields {
		if index.Bounded(f.Type) {
			o.Lookup = append(o.Lookup, f.ID)
		}
		if f.Type.ID() == arrow.STRING {
			o.Text = append(o.Text, f.ID)
		}
	}
	return o
}

var refWord = regexp.MustCompile(`[\p{L}\p{M}\p{Nd}]+`)

func refHasToken(text, word val) val {
	if text.null() || word.null() {
		return val{}
	}
	wanted := strings.ToLower(*word.text)
	return boolVal(slices.ContainsFunc(refWord.FindAllString(*text.text, -1), func(w string) bool {
		return strings.ToLower(w) == wanted
	}))
}

// notes is a lake of texts; row i has the words "row", "n<i mod 100>" and, in
// row 7 alone, "Lonely".
func notes(t testing.TB, rows int) *lake {
	l := newLake(t, "i int64", "note string")
	var b strings.Builder
	for i := range rows {
		note := fmt.Sprintf("row: n%d", i%100)
		if i == 7 {
			note += " Lonely!"
		}
		fmt.Fprintf(&b, `{"i": %d, "note": "%s"},`, i, note)
	}
	b.WriteString(fmt.Sprintf(`{"i": %d, "note": null}`, rows))
	l.addJSON(t, "["+b.String()+"]")
	return l
}

func TestHasToken(t *testing.T) {
	l := notes(t, 300)
	for where, want := range map[string]int{
		"has_token(note, 'lonely')":                          1,
		"has_token(note, ' LONELY! ')":                       1,
		"has_token(note, 'lone')":                            0,
		"has_token(note, 'n5')":                              3,
		"has_token(note, 'row')":                             300,
		"NOT has_token(note, 'row')":                         0,
		"NOT has_token(note, 'n5')":                          297,
		"has_token(note, 'n5') OR has_token(note, 'lonely')": 4,
		"has_token(note, 'n5') AND i > 100":                  2,
		"has_token(note, NULL)":                              0,
		"has_token(upper(note), 'n5')":                       3,
		"has_token(note, 'n5') IS NULL":                      1,
	} {
		for _, opts := range []Options{{}, {NoPrune: true}} {
			got, err := l.query(parse(t, "SELECT i FROM t WHERE "+where), opts)
			if err != nil {
				t.Errorf("%s: %v", where, err)
			} else if len(got) != want {
				t.Errorf("%s, %+v: %d rows; want %d", where, opts, len(got), want)
			}
		}
	}
}

func TestHasTokenErrors(t *testing.T) {
	l := notes(t, 1)
	for where, want := range map[string]string{
		"has_token(note, 'two words')": "has 2",
		"has_token(note, '--')":        "has 0",
		"has_token(i, 'x')":            "needs a string",
		"has_token(note, note)":        "string literal",
		"has_token(note, 5)":           "needs a string",
		"has_token(note)":              "cannot take 1 argument",
	} {
		q, err := sql.Parse("SELECT i FROM t WHERE " + where)
		if err == nil {
			_, err = l.query(q, Options{})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", where, err, want)
		}
	}
	_, err := l.query(parse(t, "SELECT i FROM t WHERE has_token(note, 'two words')"), Options{})
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("two words: got %v; want %s", err, fault.InvalidArgument)
	}
}

// TestIndexSkipsBlocks searches for words that the zone maps of the blocks do not exclude.
func TestIndexSkipsBlocks(t *testing.T) {
	l := notes(t, 3*format.BlockRows)
	for where, wantBlocks := range map[string]int{
		"has_token(note, 'lonely')":          1,
		"has_token(note, 'absent')":          0,
		"note = 'row: n5x'":                  0,
		"note = 'row: n7 Lonely!'":           1,
		"note IN ('row: n7 Lonely!', 'row')": 1,
		"note LIKE 'row: n7 L%'":             1,
		"note = 'row: n5'":                   3,
	} {
		p, err := New(t.Context(), l.snap, parse(t, "SELECT count(i) FROM t WHERE "+where), Options{})
		if err != nil {
			t.Fatal(err)
		}
		e, err := p.Explain(t.Context(), l, exchange.Cluster{})
		if err != nil {
			t.Fatal(err)
		}
		if e.BlocksRead != wantBlocks || e.BlocksRead+e.BlocksByIndex > e.Blocks {
			t.Errorf("%s: reads %d of %d blocks, %d pruned by index; want %d",
				where, e.BlocksRead, e.Blocks, e.BlocksByIndex, wantBlocks)
		}
		if wantBlocks < 3 &&
			!slices.ContainsFunc(e.Plan, func(s string) bool { return strings.Contains(s, "by index") }) {
			t.Errorf("%s: the plan does not say so: %q", where, e.Plan)
		}
	}
}

// TestSearchInOtherLanguages compares the rows that are found with and without the index.
func TestSearchInOtherLanguages(t *testing.T) {
	l := newLake(t, "i int64", "note string")
	l.addJSON(t, `[{"i": 1, "note": "我们的数据库很快"}, {"i": 2, "note": "数据，据库"}, {"i": 3, "note": "仓库SQL"},
		{"i": 4, "note": "Café"}, {"i": 5, "note": "cafe\u0301s"}, {"i": 6, "note": "cafe in Łódź"},
		{"i": 7, "note": "Éclair, Straße"}, {"i": 8, "note": "서울에서 データベース"}, {"i": 9, "note": null}]`)
	for where, want := range map[string]int{
		"has_token(note, '数据库')":                           1,
		"NOT has_token(note, '数据库')":                       7,
		"has_token(note, '数据')":                            2,
		"has_token(note, '库')":                             3,
		"has_token(note, 'sql')":                           1,
		"has_token(note, '서울') AND has_token(note, 'データ')": 1,
		"bm25(note, '数据库') > 0":                            2,
		"bm25(note, 'cafe') > 0":                           1,
		"bm25(note, 'cafe', 'unaccent') > 0":               2,
		"bm25(note, 'CAFÉ', 'unaccent') > 0":               2,
		"bm25(note, 'cafe', 'english') > 0":                1,
		"bm25(note, 'cafe', 'english, unaccent') > 0":      3,
		"bm25(note, 'lodz eclair 仓库', 'unaccent') > 0":     3,
		"bm25(note, 'strasse', 'unaccent') > 0":            1,
	} {
		for _, opts := range []Options{{}, {NoPrune: true}} {
			got, err := l.query(parse(t, "SELECT i FROM t WHERE "+where+" ORDER BY i LIMIT 10"), opts)
			if err != nil || len(got) != want {
				t.Errorf("%s, %+v: %d rows, %v; want %d", where, opts, len(got), err, want)
			}
		}
	}
}
