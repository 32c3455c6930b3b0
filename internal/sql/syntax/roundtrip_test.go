package syntax

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/sqllogic"
)

// everyNode has each kind of node, and each optional part of one.
const everyNode = `
	WITH RECURSIVE c (a) USING KEY (a) AS NOT MATERIALIZED (VALUES (1), (2) UNION ALL BY NAME TABLE t)
	SELECT DISTINCT ON (a) t.* EXCLUDE (a) REPLACE (1 AS b) RENAME (c AS d), -$1 x, (a OR NOT b) IS NOT TRUE,
		a NOT LIKE 'b' ESCAPE '!', a BETWEEN SYMMETRIC 1 AND 2, a IN (1), a NOT IN (FROM t), a IN b, a = ALL (FROM t),
		a < ANY (b), a COLLATE de, TRY_CAST(a AS s.numeric(1, 2)[3]), a::struct(b map(int, text)), DATE '2024-05-06',
		INTERVAL (a) DAY, CASE a WHEN 1 THEN X'00' ELSE B'1' END, 'a'.f(b := lambda c, d: NULL), trim(BOTH a FROM b),
		f(DISTINCT a ORDER BY b IGNORE NULLS) WITHIN GROUP (ORDER BY c) FILTER (WHERE d) EXPORT_STATE OVER w,
		EXISTS (FROM t), ARRAY[1], ROW(1), (1,), a[1].b, a[1:2], {'a': 1}, MAP {1: 2}, [a FOR a IN b IF c], #1, 5!
	FROM ONLY s.t AS OF VERSION 1 u (a) TABLESAMPLE 5%, LATERAL (FROM t) v TABLESAMPLE system (5 ROWS),
		query_table('s.t') WITH ORDINALITY w TABLESAMPLE 1,
		(a LEFT OUTER JOIN b ON true JOIN c USING (d)) x TABLESAMPLE 1
	WHERE a GROUP BY ROLLUP (a), () HAVING b
	WINDOW w AS (v PARTITION BY a ORDER BY b ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) QUALIFY c USING SAMPLE 1
	ORDER BY a DESC NULLS LAST LIMIT 5% OFFSET 1 FOR UPDATE;
	EXPLAIN ANALYZE (FORMAT json) DESCRIBE PIVOT t ON a IN (1 AS b), c IN (FROM u) USING sum(d) GROUP BY e;
	FROM (SHOW TABLES FROM s), (SUMMARIZE t AT (VERSION => 1)), t UNPIVOT (a FOR b IN (c));
	WITH c AS (FROM t) INSERT INTO t AS u (a) VALUES (DEFAULT)
		ON CONFLICT (a) WHERE b DO UPDATE SET (a, b) = (1, 2) WHERE c RETURNING *;
	INSERT OR IGNORE INTO t DEFAULT VALUES ON CONFLICT ON CONSTRAINT k DO NOTHING;
	WITH c AS (FROM t) UPDATE t u SET a = 1 FROM c WHERE b RETURNING a;
	WITH c AS (FROM t) DELETE FROM t USING c WHERE b RETURNING a;
	WITH c AS (FROM t) MERGE INTO t USING c ON a WHEN MATCHED AND b THEN UPDATE SET a = 1
		WHEN NOT MATCHED THEN INSERT (a) VALUES (1) WHEN NOT MATCHED BY SOURCE THEN ERROR 'a' RETURNING a;
	MERGE INTO t USING c USING (a) WHEN MATCHED THEN UPDATE BY NAME WHEN NOT MATCHED THEN INSERT DEFAULT VALUES;
	CREATE TEMP TABLE s.t (a list<int64> DEFAULT [1] NOT NULL, CHECK (a > 0)) ON COMMIT PRESERVE ROWS;
	ALTER TABLE t ALTER a TYPE int USING a::int, ALTER b SET DEFAULT 1, ALTER c DROP DEFAULT`

func TestEveryNode(t *testing.T) {
	for _, s := range Split(everyNode) {
		tree, err := s.Parse()
		if got := Format(tree); err != nil || got != s.String() {
			t.Errorf("got %v and\n%s\nwant\n%s", err, got, s)
		}
		checkTree(t, s, DuckDB)
		checkTree(t, s, PostgreSQL)
	}
}

// TestRoundTrip parses and prints each statement of the test data. TestSyntaxTree in cmd/tarn-sqld/duck checks that
// DuckDB reads the printed queries in the same way, and TestScripts compares the answers.
func TestRoundTrip(t *testing.T) {
	scripts := kit.Path("cmd", "tarn-sqld", "testdata")
	samples := kit.Must(sqllogic.Corpus(scripts, kit.Path("test", "e2e", "testdata")))
	if len(samples) < 2000 {
		t.Errorf("found only %d samples", len(samples))
	}
	for _, sample := range samples {
		for _, s := range Split(sample.SQL) {
			if checkTree(t, s, DuckDB) == nil {
				continue
			}
			if err := checkTree(t, s, PostgreSQL); err != nil && !sample.MayFail {
				t.Errorf("%s: %v in %.200q", sample.Position, err, s)
			}
		}
	}
}

// TestMutations splices runs of valid tokens, which reaches odd statements sooner than FuzzParse does.
func TestMutations(t *testing.T) {
	rounds := 50_000
	if testing.Short() {
		rounds = 5000
	}
	var words []string
	for _, s := range Split(everyNode) {
		words = append(words, tokenTexts(s)...)
	}
	prefixes := []string{"", "SELECT ", "SELECT a ", "FROM ", "FROM t "}

	random := rand.New(rand.NewPCG(1, 2))
	excerpt := func(most int) []string {
		start := random.IntN(len(words))
		return words[start:min(start+random.IntN(most+1), len(words))]
	}
	for i := range rounds {
		text := prefixes[i%len(prefixes)] + strings.Join(slices.Concat(excerpt(12), excerpt(2), excerpt(8)), " ")
		d := Dialect(i % 2)
		s := First(text)
		if e, ok := errors.AsType[*Error](checkTree(t, s, d)); ok {
			checkTree(t, s.Until(e.Token), d)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range Split(everyNode) {
		f.Add(s.String())
	}
	for _, test := range groupings {
		f.Add("SELECT " + test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkTree(t, First(text), DuckDB)
		checkTree(t, First(text), PostgreSQL)
	})
}

// checkTree checks the properties that hold for any text, and returns its syntax error.
func checkTree(t *testing.T, s Statement, d Dialect) error {
	tree, err := s.ParseAs(d)
	checkWalk(t, s, tree)
	Tables(tree)
	if err != nil {
		if got := Format(tree); d == DuckDB && !slices.Equal(tokenTexts(First(got)), tokenTexts(s)) {
			t.Errorf("the invalid statement %s\nis printed as %s", s, got)
		}
		return err
	}

	want := shapeOf(tree)
	bare := (&printer{dialect: d, isCanonical: true}).format(withoutParens(tree))
	for _, printed := range []string{FormatAs(tree, d), bare} {
		again, err := First(printed).ParseAs(d)
		if err != nil || shapeOf(again) != want {
			t.Errorf("%s\nhas another tree (%v) after it is printed as\n%s", s, err, printed)
			break
		}
	}
	return nil
}

// checkWalk checks that a visitor reaches each node that reflection finds, and that a clone shares none.
func checkWalk(t *testing.T, s Statement, tree Node) {
	visited := map[Node]bool{}
	for n := range All[Node](tree) {
		visited[n] = true
	}
	reflectTree(reflect.ValueOf(tree), func(v any) {
		if n, isNode := v.(Node); isNode && !visited[n] {
			t.Errorf("%s: Inspect misses the %T %s", s, n, Format(n))
		}
	})
	for n := range All[Node](Clone(tree)) {
		if visited[n] {
			t.Errorf("%s: the clone shares the %T %s", s, n, Format(n))
		}
	}
}

func tokenTexts(s Statement) (texts []string) {
	for _, t := range s.Tokens {
		if t.Index() > 0 {
			t.Text = fmt.Sprint("$", t.Index())
		}
		texts = append(texts, t.Text)
	}
	return texts
}

// withoutParens returns a copy of a tree in which the printer must find the place of each parenthesis.
func withoutParens(tree Node) Node {
	return Rewrite(Clone(tree), func(n Node) Node {
		if paren, ok := n.(*Paren); ok {
			return paren.X
		}
		return n
	})
}

// shapeOf describes a tree without the help of the printer. It omits spans, parentheses and quotes.
func shapeOf(tree Node) string {
	var b strings.Builder
	reflectTree(reflect.ValueOf(withoutParens(tree)), func(v any) {
		switch v := v.(type) {
		case *Verbatim:
			fmt.Fprintln(&b, tokenTexts(Statement{Tokens: v.tokens}))
		case Node:
			fmt.Fprintf(&b, "%T\n", v)
		default:
			fmt.Fprintln(&b, v)
		}
	})
	return b.String()
}

// reflectTree calls f for each node below v, each plain value, and the length of each list.
func reflectTree(v reflect.Value, f func(any)) {
	switch v.Kind() {
	case reflect.Invalid:
		f(nil)
	case reflect.Pointer, reflect.Interface:
		reflectTree(v.Elem(), f)
	case reflect.Slice:
		f(v.Len())
		for i := range v.Len() {
			reflectTree(v.Index(i), f)
		}
	case reflect.Struct:
		reflectStruct(v, f)
	default:
		f(v.Interface())
	}
}

func reflectStruct(v reflect.Value, f func(any)) {
	switch n := v.Addr().Interface().(type) {
	case *Span, *Alias:
	case *Ident:
		f(n.Name)
		if n.Name != "" {
			f(n)
		}
		return
	default:
		f(n)
	}
	for i := range v.NumField() {
		if v.Field(i).CanInterface() {
			reflectTree(v.Field(i), f)
		}
	}
}
