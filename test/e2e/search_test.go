package e2e

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc/credentials/insecure"
)

// All texts have two words, so a word that occurs once scores its IDF: 0.69 for wing, and 1.2 for flutter.
const createPapers = `CREATE TABLE papers (id INTEGER, team TEXT, body TEXT) WITH (text = 'body');
	INSERT INTO papers VALUES (1, 'a', 'wing flutter'), (2, 'a', 'wing tip'),
		(3, 'b', 'heated wings'), (4, 'b', 'boundary layer'), (5, 'b', NULL)`

// TestSearch runs bm25 in the engine and below DuckDB, on each port.
func TestSearch(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--postgres", ":0", "--flight-sql", ":0")
	pg := connectTo(t, "postgres://ana@"+n.Announced("PostgreSQL")+"/lake", createPapers,
		"CREATE TABLE teams AS SELECT 'a' AS team, 'Ames' AS site",
		"CREATE VIEW team_a AS SELECT id, body FROM papers WHERE team = 'a'",
		"CREATE VIEW best AS SELECT id, bm25(body, 'wing flutter') AS s FROM papers ORDER BY s DESC LIMIT 2")
	flight := dialFlightSQL(t, n.Announced("Flight SQL"), insecure.NewCredentials())

	const top = "(SELECT id, team, round(bm25(body, 'wing flutter'), 2) AS s FROM papers ORDER BY s DESC, id LIMIT 3)"
	for _, test := range []struct{ query, want string }{
		{top[1 : len(top)-1], "1,a,1.9\n2,a,0.69\n3,b,0"},
		{"SELECT id FROM papers p WHERE bm25(p.body, 'wings', 'english') > 0 ORDER BY id DESC LIMIT 5", "3\n2\n1"},
		{"SELECT id, round(bm25(body, 'tip'), 2) AS s FROM team_a ORDER BY s DESC LIMIT 1", "2,1.2"},
		{"SELECT id FROM " + top + " q WHERE s > 0 ORDER BY s", "2\n1"},
		{"SELECT id, site FROM " + top + " q JOIN teams USING (team) ORDER BY id", "1,Ames\n2,Ames"},
		{"SELECT team, count(*) FROM " + top + " q GROUP BY team ORDER BY team", "a,2\nb,1"},
		{"SELECT count(*) FROM papers WHERE id IN (SELECT id FROM best)", "2"},
		{
			"WITH q AS " + top +
				" SELECT id, rank() OVER (ORDER BY s DESC) FROM q WHERE s < (SELECT max(s) FROM q) ORDER BY 2",
			"2,1\n3,2",
		},
		{"SELECT reverse(body) FROM papers ORDER BY bm25(body, 'wing flutter') DESC LIMIT 1 OFFSET 1", "pit gniw"},
		{
			"SELECT *, reverse(team), floor(BM25(body, 'tip'))::INTEGER FROM papers " +
				"ORDER BY bm25(body, 'tip') DESC LIMIT 1",
			"2,a,wing tip,a,1",
		},
		{"SELECT * EXCLUDE (body) FROM papers ORDER BY bm25(body, 'heat', 'english') DESC, id LIMIT 1", "3,b"},
		{"SELECT p.* EXCLUDE team FROM papers p ORDER BY bm25(body, 'tip') DESC LIMIT 1", "2,wing tip"},
		{
			"SELECT reverse(team), id FROM (SELECT *, bm25(body, 'layer') AS s FROM papers) q ORDER BY s DESC LIMIT 1",
			"b,4",
		},
		{"SELECT (SELECT id FROM papers ORDER BY bm25(body, 'layer') DESC LIMIT 1) + 1", "5"},
		{"WITH bm25(x) AS (SELECT 7) SELECT x FROM bm25", "7"},

		// DuckDB looks up these scores.
		{"SELECT id FROM papers ORDER BY bm25(body, (SELECT body FROM papers WHERE id = 4)) DESC LIMIT 1", "4"},
		{
			"WITH q AS (SELECT id, bm25(body, 'tip') AS s FROM papers) " +
				"SELECT (SELECT id FROM q ORDER BY s DESC LIMIT 1), reverse(id::TEXT) FROM q WHERE s > 0",
			"2,2",
		},
		{"SELECT round(bm25(body, 'wing flutter'), 2) FROM papers ORDER BY id", "1.9\n0.69\n0\n0\n0"},
		{"SELECT team FROM papers GROUP BY team ORDER BY max(bm25(body, 'layer')) DESC LIMIT 1", "b"},
		{"SELECT id FROM papers JOIN teams USING (team) ORDER BY bm25(body, 'tip') DESC LIMIT 1", "2"},
		{"SELECT id FROM papers NATURAL JOIN teams ORDER BY bm25(body, 'tip') DESC LIMIT 1", "2"},
		{"SELECT id FROM papers FULL JOIN teams t USING (team) ORDER BY bm25(t.site, 'ames'), id LIMIT 1", "3"},
		{"SELECT id FROM papers WHERE team IN (SELECT team FROM teams) ORDER BY bm25(body, 'tip') DESC LIMIT 1", "2"},
		{"SELECT round(bm25(body, 'tip'), 2) AS s FROM papers WHERE md5(team) < '1' ORDER BY s DESC LIMIT 1", "1.2"},
		{"SELECT id FROM team_a WHERE md5(body) <> '' ORDER BY bm25(body, 'tip') DESC LIMIT 1", "2"},
		{"WITH q AS (SELECT * FROM papers WHERE md5(team) < '1') SELECT id FROM q WHERE bm25(body, 'tip') > 0", "2"},
		{"SELECT count(*) FROM (SELECT bm25(body, 'wing') AS s FROM papers) q WHERE s > 0", "2"},
		{"SELECT count(*) FROM (SELECT cbrt(bm25(body, 'wing')) AS s FROM papers) q WHERE s > 0", "2"},
		{"SELECT id FROM papers ORDER BY bm25(body, 'wing') * ln(id) DESC LIMIT 1", "2"},
	} {
		got := n.Try("query", test.query, "--output", "csv")
		if !strings.HasSuffix(strings.ReplaceAll(got.Stdout, ".0\n", "\n"), "\n"+test.want+"\n") {
			t.Errorf("%s: got %+v; want %q", test.query, got, test.want)
			continue
		}
		if got := textAnswer(t, pg, test.query); strings.ReplaceAll(got, "|", ",") != test.want {
			t.Errorf("PostgreSQL: %s: got %q; want %q", test.query, got, test.want)
		}
		flight.want(strings.ReplaceAll(test.want, ",", " ")+"\n", flight.info(flight.Execute(t.Context(), test.query)))
	}

	for _, column := range []string{"body", "reverse(reverse(body))"} {
		var body string
		var score float64
		err := pg.QueryRow(t.Context(), "SELECT "+column+", bm25(body, $1) AS s FROM papers ORDER BY s DESC LIMIT $2",
			"tip", 1).Scan(&body, &score)
		if err != nil || body != "wing tip" || math.Abs(score-math.Log(10.0/3)) > 1e-12 {
			t.Errorf("%s with parameters: got %q, %v, %v", column, body, score, err)
		}
	}

	for query, want := range map[string]string{
		"SELECT bm25('wing', 'wing')":                                                 wire.RankingRule,
		"SELECT bm25(body, team) FROM papers":                                         wire.RankingRule,
		"SELECT bm25(body, 'gniw') FROM (SELECT reverse(body) AS body FROM papers) q": wire.RankingRule,
		"DELETE FROM papers WHERE bm25(body, 'wing') > 0":                             wire.RankingRule,
		"ALTER TABLE papers ADD CHECK (bm25(body, 'wing') > 0)":                       wire.RankingRule,
		"SELECT id FROM papers ORDER BY bm25(body, 'wing', 'latin') LIMIT 1": "stemming is " +
			"not supported",
		"SELECT reverse(team) FROM papers ORDER BY bm25(id, 'wing') LIMIT 1": "must be a VARCHAR column",
	} {
		if got := n.Try("query", query).Stderr; !strings.Contains(got, want) {
			t.Errorf("%s: got %q; want %q", query, got, want)
		}
		if got := textAnswer(t, pg, query); !strings.Contains(got, want) {
			t.Errorf("PostgreSQL: %s: got %q; want %q", query, got, want)
		}
	}
}

// TestSearchHidesRows: for ana, the table has two texts, and one has the word.
func TestSearchHidesRows(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", createPapers,
		"CREATE USER ana; GRANT SELECT ON papers TO ana; CREATE POLICY own ON papers TO ana USING (team = 'a')")
	ana := lake.connectAs(t, "ana")
	for _, change := range []string{
		"SELECT 1", "INSERT INTO papers VALUES (6, 'b', 'flutter flutter flutter')", "DELETE FROM papers WHERE id = 4",
	} {
		textAnswer(t, admin, change)
		for _, column := range []string{"team", "reverse(team)"} {
			got := textAnswer(t, ana,
				"SELECT "+column+", bm25(body, 'flutter') AS s FROM papers ORDER BY s DESC LIMIT 5")
			want := fmt.Sprintf("a|%.12f", math.Ln2)[:12]
			if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "\na|0") {
				t.Errorf("%s after %s: got %q; want %s…", column, change, got, want)
			}
		}
	}
}

// cranfield returns the texts in a file of the Cranfield collection. The number of a text is its index plus 1.
func cranfield(t *testing.T, name string) (texts []string) {
	file, err := os.ReadFile(kit.Data(t, "cranfield", name))
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range strings.Split("\n"+string(file), "\n.I ")[1:] {
		_, text, _ := strings.Cut(record, "\n.W")
		texts = append(texts, text)
	}
	return texts
}

func insertTexts(t *testing.T, c *rpc.Client, first int, texts []string) {
	var rows []string
	for i, text := range texts {
		rows = append(rows, fmt.Sprintf("(%d, %s)", first+i, syntax.QuoteText(text)))
	}
	for some := range slices.Chunk(rows, 350) {
		clientRows(t, c, "INSERT INTO texts VALUES "+strings.Join(some, ", "))
	}
}

const createTexts = "CREATE TABLE texts (id INTEGER, body TEXT) WITH (text = 'body')"

func searchTexts(t *testing.T, c *rpc.Client, column, words, language string) []string {
	return clientRows(t, c, fmt.Sprintf(
		"SELECT %s FROM (SELECT id, bm25(body, %s%s) AS s FROM texts) ORDER BY s DESC LIMIT 10",
		column, syntax.QuoteText(words), language))
}

// TestSearchQuality computes nDCG@10 for the 225 queries of the Cranfield collection, with binary judgements.
func TestSearchQuality(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	judgements, err := os.ReadFile(kit.Data(t, "cranfield", "cranqrel"))
	if err != nil {
		t.Fatal(err)
	}
	relevant := map[string][]string{}
	for line := range strings.Lines(string(judgements)) {
		if f := strings.Fields(line); len(f) == 3 && f[2] != "-1" {
			relevant[f[0]] = append(relevant[f[0]], f[1])
		}
	}

	c := testproc.Start(t).Dial()
	clientRows(t, c, createTexts)
	insertTexts(t, c, 1, cranfield(t, "cran.all.1400"))
	queries := cranfield(t, "cran.qry")
	for language, least := range map[string]float64{"": 0.345, ", 'english'": 0.37} {
		mean := 0.0
		for i, words := range queries {
			mean += ndcg(searchTexts(t, c, "id", words, language), relevant[strconv.Itoa(i+1)]) / float64(len(queries))
		}
		t.Logf("nDCG@10 of bm25(body, words%s): %.4f", language, mean)
		if !(mean >= least) {
			t.Errorf("want at least %v", least)
		}
	}
}

func ndcg(found, relevant []string) float64 {
	var gain, ideal float64
	for i, id := range found {
		discount := 1 / math.Log2(float64(i+2))
		if slices.Contains(relevant, id) {
			gain += discount
		}
		if i < len(relevant) {
			ideal += discount
		}
	}
	return gain / ideal
}

var asciiWord = regexp.MustCompile(`[a-z0-9]+`)

// naiveTop returns the ten best scores among texts, which are given as their words.
func naiveTop(texts [][]string, query string) []float64 {
	texts = slices.DeleteFunc(slices.Clone(texts), func(words []string) bool { return len(words) == 0 })
	all := float64(len(texts))
	average := float64(len(slices.Concat(texts...))) / all
	scores := make([]float64, len(texts))
	for _, term := range asciiWord.FindAllString(query, -1) {
		frequencies := map[int]float64{}
		for i, words := range texts {
			for _, word := range words {
				if word == term {
					frequencies[i]++
				}
			}
		}
		n := float64(len(frequencies))
		for i, f := range frequencies {
			scores[i] += math.Log(1+(all-n+0.5)/(n+0.5)) * f * 2.2 /
				(f + 1.2*(0.25+0.75*float64(len(texts[i]))/average))
		}
	}
	slices.Sort(scores)
	slices.Reverse(scores)
	return scores[:10]
}

// TestSearchOnThreeNodes compares scores with naiveTop: in small segments without indexes, after a merge, and without
// one node.
func TestSearchOnThreeNodes(t *testing.T) {
	kit.Long(t)
	texts := slices.Repeat(cranfield(t, "cran.all.1400"), 6)
	cluster := testproc.StartCluster(t, 3, "--merge", "off")
	c := cluster.Dial()
	clientRows(t, c, createTexts)
	insertTexts(t, c, 0, texts)
	clientRows(t, c, "DELETE FROM texts WHERE id % 11 = 0")
	var live [][]string
	for id, text := range texts {
		if id%11 != 0 {
			live = append(live, asciiWord.FindAllString(strings.ToLower(text), -1))
		}
	}

	compare := func(state string) {
		for _, words := range cranfield(t, "cran.qry")[:10] {
			got := searchTexts(t, c, "s::VARCHAR", words, "")
			if want := naiveTop(live, words); !slices.EqualFunc(got, want, isCloseTo) {
				t.Fatalf("%s: %s: got %v; want %v", state, words, got, want)
			}
		}
	}
	plan := func() string {
		return cluster.Query("EXPLAIN SELECT id FROM texts ORDER BY bm25(body, 'wing') DESC LIMIT 1")
	}
	if !strings.Contains(plan(), " on node ") || !strings.Contains(plan(), "bm25 in 24 segments") {
		t.Fatalf("the search is not distributed: %s", plan())
	}
	compare("before merges")

	for _, n := range cluster.Nodes {
		n.Kill()
		n.Start("--merge", "on")
	}
	isMerged := regexp.MustCompile(`bm25 in [1-4] segment`)
	kit.Await(t, "the merges", func() bool { return isMerged.MatchString(plan()) })
	compare("after merges")
	cluster.Nodes[2].Kill()
	compare("without a node")
}

func isCloseTo(text string, want float64) bool {
	got, err := strconv.ParseFloat(text, 64)
	return err == nil && math.Abs(got-want) < 1e-9
}
