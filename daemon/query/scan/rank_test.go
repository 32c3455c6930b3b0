package scan

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/sql"
)

// document is a row of the table (id, kind, body). The kind is id % 7, and an empty body is stored as null.
type document struct {
	id   int
	body string
}

func newDocuments(t testing.TB) *lake { return newLake(t, "id int64", "kind int64", "body string") }

func (l *lake) addDocuments(t testing.TB, docs []document, isIndexed bool) *catalog.Segment {
	b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
	for _, d := range docs {
		b.Field(0).(*array.Int64Builder).Append(int64(d.id))
		b.Field(1).(*array.Int64Builder).Append(int64(d.id % 7))
		if d.body == "" {
			b.Field(2).AppendNull()
		} else {
			b.Field(2).(*array.StringBuilder).Append(d.body)
		}
	}
	opts := format.Options{IndexRows: 1}
	if isIndexed {
		opts.Text = []int32{3}
	}
	return l.addAll(t, slices.Values([]arrow.RecordBatch{b.NewRecordBatch()}), opts)
}

var naiveStems = map[string]string{}

func naiveWords(text string, stems bool) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return strings.ContainsRune(", -", r) })
	for i := 0; i < len(words) && stems; i++ {
		if naiveStems[words[i]] == "" {
			env := snowballstem.NewEnv(words[i])
			english.Stem(env)
			naiveStems[words[i]] = env.Current()
		}
		words[i] = naiveStems[words[i]]
	}
	return words
}

// naiveScores computes BM25 as in a textbook, by id.
func naiveScores(docs []document, query string, stems bool) map[int]float64 {
	var texts, tokens float64
	words := make([][]string, len(docs))
	for i, d := range docs {
		words[i] = naiveWords(d.body, stems)
		texts += float64(min(len(words[i]), 1))
		tokens += float64(len(words[i]))
	}

	scores := map[int]float64{}
	for _, term := range naiveWords(query, stems) {
		frequencies := map[int]float64{}
		for i := range docs {
			for _, word := range words[i] {
				if word == term && len(word) <= 128 {
					frequencies[i]++
				}
			}
		}
		n := float64(len(frequencies))
		for i, f := range frequencies {
			scores[docs[i].id] += math.Log(1+(texts-n+0.5)/(n+0.5)) * f * 2.2 /
				(f + 1.2*(0.25+0.75*float64(len(words[i]))*texts/tokens))
		}
	}
	return scores
}

var vocabulary = append(
	strings.Fields(
		"the of a Wing wings flutter fluttering happy happiness dying die Ärger probable probability x1 be being",
	),
	strings.Repeat("long", 40),
)

// randomWords has mostly the first words of the vocabulary, and a few rare words.
func randomWords(r *rand.Rand, words int) string {
	var b strings.Builder
	for range words {
		if r.IntN(8) == 0 {
			fmt.Fprintf(&b, "rare%d-", r.IntN(200))
		} else {
			b.WriteString(vocabulary[r.IntN(1+r.IntN(len(vocabulary)))] + ", ")
		}
	}
	return b.String()
}

// randomDocuments adds a segment with deleted rows to a lake, and returns its live rows.
func (l *lake) randomDocuments(t testing.TB, r *rand.Rand, first, n int, isIndexed bool) (live []document) {
	var docs []document
	var deleted []uint32
	share := r.IntN(3) * 30
	for i := range n {
		docs = append(docs, document{first + i, randomWords(r, r.IntN(7))})
		if r.IntN(100) < share {
			deleted = append(deleted, uint32(i))
		} else {
			live = append(live, docs[i])
		}
	}
	l.delete(t, l.addDocuments(t, docs, isIndexed), deleted...)
	return live
}

// rankedCase is a query for the ids and scores, with its meaning.
type rankedCase struct {
	words, where, order string
	stems               bool
	limit, offset       int
}

var rankedFilters = map[string]func(id int, score float64) bool{
	"":                       func(int, float64) bool { return true },
	"WHERE kind = 3":         func(id int, _ float64) bool { return id%7 == 3 },
	"WHERE id % 5 < kind":    func(id int, _ float64) bool { return id%5 < id%7 },
	"WHERE id < 9":           func(id int, _ float64) bool { return id < 9 },
	"WHERE s > 0 AND id > 3": func(id int, score float64) bool { return score > 0 && id > 3 },
}

func randomCase(r *rand.Rand) rankedCase {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	return rankedCase{
		words:  randomWords(r, r.IntN(5)),
		stems:  r.IntN(2) == 0,
		limit:  1 + r.IntN(1+r.IntN(150)),
		offset: r.IntN(2) * 3,
		where:  pick("", "", "", "WHERE kind = 3", "WHERE id % 5 < kind", "WHERE id < 9", "WHERE s > 0 AND id > 3"),
		order:  pick("s DESC", "s DESC", "s DESC, id DESC", "s * 2 DESC", "s"),
	}
}

func (c rankedCase) sql() string {
	language := map[bool]string{true: ", 'English'"}[c.stems]
	return fmt.Sprintf("SELECT id, bm25(body, '%s'%s) AS s FROM t %s ORDER BY %s LIMIT %d OFFSET %d",
		c.words, language, c.where, c.order, c.limit, c.offset)
}

// check compares a result with naiveScores. Rounding may order the rows of equal scores differently, unless the score
// is 0.
func (c rankedCase) check(t *testing.T, docs []document, got []string) {
	t.Helper()
	scores := naiveScores(docs, c.words, c.stems)
	want := slices.DeleteFunc(slices.Clone(docs), func(d document) bool {
		return !rankedFilters[c.where](d.id, scores[d.id])
	})
	if strings.HasSuffix(c.order, "id DESC") {
		slices.Reverse(want)
	}
	sign := map[bool]int{true: 1, false: -1}[c.order == "s"]
	slices.SortStableFunc(want, func(a, b document) int { return sign * cmp.Compare(scores[a.id], scores[b.id]) })
	want = want[min(c.offset, len(want)):min(c.offset+c.limit, len(want))]
	if len(got) != len(want) {
		t.Fatalf("%s: got %d rows; want %d", c.sql(), len(got), len(want))
	}

	for i, row := range got {
		idText, scoreText, _ := strings.Cut(row, "|")
		id, _ := strconv.Atoi(idText)
		score, err := strconv.ParseFloat(scoreText, 64)
		isRight := math.Abs(score-scores[id]) < 1e-9 && math.Abs(score-scores[want[i].id]) < 1e-9 &&
			rankedFilters[c.where](id, score)
		if err != nil || !isRight || (score == 0 && id != want[i].id) {
			t.Fatalf("%s: row %d is %s; want %d|%v", c.sql(), i, row, want[i].id, scores[want[i].id])
		}
	}
}

func mustQuery(t *testing.T, l *lake, q *expr.Query, opts Options) []string {
	t.Helper()
	rows, err := l.query(q, opts)
	if err != nil {
		t.Fatalf("%s: %v", sql.Format(q), err)
	}
	return rows
}

// TestRanking compares random searches with a naive implementation. The results on several failing nodes, without
// indexes, in slices, and in one merged segment must be the same in every bit.
func TestRanking(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 25))
		l := newDocuments(t)
		var docs []document
		for i := range 1 + r.IntN(5) {
			docs = append(docs, l.randomDocuments(t, r, i*300, 1+r.IntN(300), r.IntN(4) > 0)...)
		}
		merged := newDocuments(t)
		merged.addDocuments(t, docs, true)

		for range 15 {
			c := randomCase(r)
			q := parse(t, c.sql())
			want := mustQuery(t, l, q, Options{})
			c.check(t, docs, want)

			all := newNodes(l, Options{}, randomPlaces(r))
			all.fault = randomFaults(seed)
			distributed, err := exchangeRows(l, q, Options{}, all)
			for name, got := range map[string][]string{
				"on several nodes": distributed,
				"merged":           mustQuery(t, merged, q, Options{}),
				"without indexes":  mustQuery(t, l, q, Options{NoPrune: true}),
				"in slices":        mustQuery(t, l, q, Options{SliceRows: 64}),
			} {
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d, %s, %s:\n got %q, %v\nwant %q", seed, c.sql(), name, got, err, want)
				}
			}
		}
	}
}

func TestRankingInSeveralBlocks(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 25))
	l := newDocuments(t)
	docs := l.randomDocuments(t, r, 0, format.BlockRows+9000, true)
	for _, c := range []rankedCase{
		{words: "the rare7 wing", order: "s DESC", limit: 120},
		{words: "being happy", stems: true, where: "WHERE kind = 3", order: "s DESC, id DESC", limit: 10},
	} {
		c.check(t, docs, mustQuery(t, l, parse(t, c.sql()), Options{}))
	}
}

// TestRankingUnderRestriction compares a restricted table with a table that has only the visible rows and values.
func TestRankingUnderRestriction(t *testing.T) {
	condition := func(text string) *expr.Expr { return parse(t, "SELECT * FROM t WHERE "+text).Where }
	r := rand.New(rand.NewPCG(3, 25))
	l := newDocuments(t)
	docs := slices.Concat(
		l.randomDocuments(t, r, 0, 300, true),
		l.randomDocuments(t, r, 300, 200, false),
		l.randomDocuments(t, r, 500, 200, true),
	)
	for _, test := range []struct {
		expr.Restriction
		visible func(*document) bool
	}{
		{expr.Restriction{
			Where: condition("kind > 1 AND id < 450"),
		}, func(d *document) bool { return d.id%7 > 1 && d.id < 450 }},
		{expr.Restriction{Where: condition("kind = 3 OR id < kind")}, func(d *document) bool { return d.id%7 == 3 }},
		{expr.Restriction{Masks: map[string]*expr.Expr{"body": expr.Str("the")}}, func(d *document) bool {
			d.body = "the"
			return true
		}},
		{
			expr.Restriction{
				Where: condition("kind <> 5"),
				Masks: map[string]*expr.Expr{"body": condition("CASE WHEN kind > 2 THEN body END")},
			},
			func(d *document) bool {
				d.body = map[bool]string{true: d.body}[d.id%7 > 2]
				return d.id%7 != 5
			},
		},
	} {
		var visible []document
		for _, d := range docs {
			if test.visible(&d) {
				visible = append(visible, d)
			}
		}
		for range 15 {
			c := randomCase(r)
			q := parse(t, c.sql())
			q.Restriction = &test.Restriction
			got, err := exchangeRows(l, q, Options{}, newNodes(l, Options{}, randomPlaces(r)))
			if err != nil {
				t.Fatal(err)
			}
			c.check(t, visible, got)
		}
	}

	q := parse(t, "SELECT id FROM t ORDER BY bm25(body, 'wing') DESC LIMIT 1")
	q.Restriction = &expr.Restriction{Denied: []string{"body"}}
	if _, err := l.query(q, Options{}); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("a denied column: got %v", err)
	}
}

// TestRankingTwoColumns adds the scores of two columns. The first segment lacks one of the columns.
func TestRankingTwoColumns(t *testing.T) {
	l := newLake(t, "id int64", "body string", "title string")
	fields := l.snap.Schema.Fields
	l.evolve(fields[:2]...)
	l.addJSON(t, `[{"id": 1, "body": "wing"}, {"id": 2, "body": "tail"}]`)
	l.evolve(fields...)
	l.addJSON(t, `[{"id": 3, "body": "tail", "title": "wing"}, {"id": 4, "body": "wing", "title": "tail"}]`)
	got := mustQuery(
		t,
		l,
		parse(t,
			"SELECT id, title, round(2 * bm25(title, 'wing') + bm25(body, 'wing'), 3) FROM t ORDER BY 3 DESC LIMIT 3"),
		Options{},
	)
	if want := []string{"3|wing|1.386", "1|∅|0.693", "4|tail|0.693"}; !slices.Equal(got, want) { // each match has ln 2
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestRankingErrors(t *testing.T) {
	l := newDocuments(t)
	seg := l.addDocuments(t, []document{{1, "wing"}}, true)
	var many strings.Builder
	for i := range 513 {
		fmt.Fprint(&many, " w", i)
	}
	for query, want := range map[string]string{
		"SELECT bm25(body, 'a') FROM t":                                     wire.RankingRule,
		"SELECT id FROM t WHERE bm25(body, 'a') > 0 LIMIT 5":                wire.RankingRule,
		"SELECT id FROM t ORDER BY bm25(body, 'a')":                         wire.RankingRule,
		"SELECT id FROM t ORDER BY bm25(body, 'a') LIMIT 10001":             wire.RankingRule,
		"SELECT max(bm25(body, 'a')) FROM t ORDER BY 1 LIMIT 1":             wire.RankingRule,
		"SELECT body FROM t GROUP BY body ORDER BY bm25(body, 'a') LIMIT 1": wire.RankingRule,
		"SELECT id FROM t ORDER BY bm25(id, 'a') LIMIT 1":                   "must be a VARCHAR column",
		"SELECT id FROM t ORDER BY bm25(lower(body), 'a') LIMIT 1":          "must be a VARCHAR column",
		"SELECT id FROM t ORDER BY bm25(body, body) LIMIT 1":                "not a constant string",
		"SELECT id FROM t ORDER BY bm25(body, 5) LIMIT 1":                   "not a constant string",
		"SELECT id FROM t ORDER BY bm25(body, 'a', 'latin') LIMIT 1": `stemming is not supported for the ` +
			`language "latin"`,
		"SELECT id FROM t ORDER BY bm25(body, '" + many.String() + "') LIMIT 1": "512 words",
	} {
		if _, err := l.query(parse(t, query), Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v; want %q", query, err, want)
		}
	}

	q := parse(t, "SELECT id FROM t ORDER BY bm25(body, 'a') DESC LIMIT 1")
	q.Segments = []string{seg.ID.String()}
	if _, err := l.query(q, Options{}); err == nil || !strings.Contains(err.Error(), wire.RankingRule) {
		t.Errorf("some segments: got %v", err)
	}
	_, err := l.query(q, Options{isFragment: true, statistics: []int64{1}})
	if err == nil || !strings.Contains(err.Error(), "1 statistics") {
		t.Errorf("a fragment with too few statistics: got %v", err)
	}
}
