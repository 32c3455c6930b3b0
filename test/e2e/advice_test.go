package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// adviceCase provokes an error, and follows its hint. Its commands are shell scripts. TBL is the name of its table and
// of its folder in the bucket, a.csv has the row 1,a and b.csv the row 2,b.
type adviceCase struct {
	name, setup, fails string

	pick   string // a pattern whose group is the advice in the hint
	follow string // $advice is that group, and $again the failed command

	rows, loads string // afterwards: the rows of the table, and the modes of its loads
}

// advicePlaceholders fills in what a hint leaves to the user.
var advicePlaceholders = strings.NewReplacer("COL,…", "id", "…", "'x'", "FILE", "a.csv", " TYPE", " BIGINT")

func adviceCases() []adviceCase {
	const (
		loaded     = "tarn ingest TBL a.csv --create --key k; "
		keyed      = "sql 'CREATE TABLE TBL (id INTEGER PRIMARY KEY, v VARCHAR)'; "
		corrected  = `printf 'id,v\n1,new\n' > a.csv; `
		upserted   = keyed + "tarn ingest TBL a.csv; " + corrected + "tarn ingest TBL a.csv b.csv --mode upsert; "
		overwrite  = "sql 'INSERT OVERWRITE TBL SELECT * FROM TBL'; "
		nightly    = "tarn ingest TBL *.csv --key k"
		loadC      = "tarn ingest TBL c.csv"
		revert     = "tarn table revert TBL 2 --yes"
		copyFrom   = `sql "COPY TBL FROM 's3://inbox/TBL/*'`
		exported   = `sql "COPY (SELECT * FROM sample WHERE v = 'a') TO 's3://inbox/TBL/a.csv'"; `
		exportNew  = `sql "COPY (SELECT * FROM sample WHERE v = 'new') TO 's3://inbox/TBL/a.csv'"; `
		copied     = exported + copyFrom + ` (CREATE)"; ` + exportNew
		copyAll    = copyFrom + `"`
		copyUpsert = copyFrom + ` (MODE upsert)"`

		withFlags  = `eval "$again $advice"`
		withOption = copyFrom + ` ($advice)"`
		asCommand  = `eval "$advice"`
		asSQL      = `sql "$advice"`
		andAgain   = `; eval "$again"`
	)
	file := func(text string) string { return "printf '" + text + "' > c.csv" }
	return []adviceCase{
		{"no table", "", "tarn ingest TBL a.csv", `add (--\S+) to`, withFlags, "1,a", "append"},
		{"key is a column", "", "tarn ingest TBL a.csv --create --key id", `key: (.*?);`, withFlags, "1,a", "append"},
		{"replace", loaded + corrected, nightly, `rows: (.*)`, withFlags, "1,new 2,b", "append append correction"},
		{"add", loaded + corrected, nightly, `to them: (.*)`, withFlags, "1,a 1,new 2,b", "append append append"},
		{"ignore", loaded + corrected, nightly, `the change: (.*)`, withFlags, "1,a 2,b", "append append"},
		{"moved", loaded + "mv a.csv c.csv", nightly, `skip it: (.*)`, withFlags, "1,a 2,b", "append append"},
		{
			"not moved", loaded + "mv a.csv c.csv", nightly,
			`load it: (.*)`, withFlags, "1,a 1,a 2,b", "append append append",
		},
		{
			"changed upsert", keyed + nightly + " --mode upsert; " + corrected, nightly + " --mode upsert",
			`again: (.*)`, withFlags, "1,new 2,b", "upsert upsert upsert",
		},
		{
			"changed after overwrite", loaded + corrected + overwrite, nightly, `DELETE them, then add (.*)`,
			"sql 'DELETE FROM TBL WHERE id = 1'; " + withFlags, "1,new 2,b", "append append append",
		},
		{
			"duplicate key", keyed + "tarn ingest TBL a.csv; " + corrected, "tarn ingest TBL a.csv",
			`(tarn ingest .*?),`, asCommand, "1,new", "append upsert",
		},
		{
			"upsert without key", loaded + corrected, "tarn ingest TBL a.csv --mode upsert",
			`(tarn .*)`, asCommand + andAgain, "1,new", "append upsert",
		},

		{"missing column", loaded + file(`id\n3\n`), loadC, `(--\S+) loads`, withFlags, "1,a 3,", "append append"},
		{"new column", loaded + file(`id,v,w\n3,c,x\n`), loadC, `(--evolve)`, withFlags, "1,a, 3,c,x", "append append"},
		{"other name", loaded + file(`id,vv\n3,c\n`), loadC, `: (--.*?);`, withFlags, "1,a 3,c", "append append"},
		{"encoding", loaded + file(`id,v\n3,\344\n`), loadC, `(--.*?),`, withFlags, "1,a 3,ä", "append append"},
		{"inferred type", loaded + file(`id,v\nC3,c\n`), loadC, `let (--\S+)`, withFlags, "1,a C3,c", "append append"},
		{
			"declared type", keyed + file(`id,v\n5000000000,c\n`), loadC,
			`(tarn .*)`, asCommand + andAgain, "5000000000,c", "append",
		},
		{
			"day or month", "sql 'CREATE TABLE TBL (id INTEGER, v DATE)'; " + file(`id,v\n3,01/02/2025\n`), loadC,
			`(--.*?) if the day is first`, withFlags, "3,2025-02-01", "append",
		},

		{
			"unconfirmed revert", loaded + nightly, "tarn table revert TBL 1",
			`add (--\S+)`, withFlags, "2,b", "append append",
		},
		{
			"revert by name", loaded + nightly, "tarn table revert TBL b.csv", `(tarn .*)`,
			`tarn table revert TBL --yes $(eval "$advice --output csv" | tail -1 | cut -d, -f1)`,
			"1,a", "append append",
		},
		{"roll back an upsert", upserted, revert, `later changes: (.*)`, asCommand, "1,a", "append upsert upsert"},
		{"delete an upsert", upserted, revert, `own rows: (.*)`, asSQL, "2,b", "append upsert upsert"},
		{
			"roll back after overwrite", loaded + nightly + "; " + overwrite, revert,
			`later changes: (.*)`, asCommand, "1,a", "append append",
		},

		{
			"required column", loaded, "sql 'ALTER TABLE TBL ADD COLUMN w VARCHAR NOT NULL'",
			`value: (.*)`, asSQL + "; " + nightly + " --allow-missing-columns", "1,a,x 2,b,x", "append append",
		},
		{
			"nulls", loaded + "sql 'INSERT INTO TBL VALUES (2, NULL)'", "sql 'ALTER TABLE TBL ALTER v SET NOT NULL'",
			`(UPDATE .*)`, asSQL + andAgain, "1,a 2,x", "append",
		},

		{"COPY without table", "", exported + copyAll, `\((CREATE)\)`, withOption, "1,a", "append"},
		{"COPY replaces", copied, copyAll, `option (.*?);`, withOption, "1,new", "append correction"},
		{"COPY adds", copied, copyAll, `; (.*) keeps`, withOption, "1,a 1,new", "append append"},
		{"COPY ignores", copied, copyAll, `and (.*) ignores`, withOption, "1,a", "append"},
		{
			"COPY forgets one object", keyed + exported + copyUpsert + "; " + exportNew, copyUpsert,
			`object again: (.*)`, asSQL + andAgain, "1,new", "upsert",
		},
	}
}

// TestAdvice follows the hints about loading and changing a table, as its owner, who is no administrator. A table that
// existed before the error must keep its grants and its first version.
func TestAdvice(t *testing.T) {
	t.Parallel()
	n := testproc.StartSecured(t)
	n.Tarn("bucket", "create", "inbox")
	n.Tarn("sql", "-c", `CREATE USER ana; CREATE ROLE readers; GRANT USAGE, CREATE ON SCHEMA public TO ana;
		GRANT USAGE ON SCHEMA inbox TO ana; GRANT SELECT, INSERT, UPDATE ON inbox.objects TO ana;
		CREATE TABLE sample (id INTEGER, v VARCHAR); INSERT INTO sample VALUES (1, 'a'), (1, 'new');
		GRANT SELECT ON sample TO ana`)
	env := append(os.Environ(), "TARN="+testproc.Tarn, "TARN_ADDR="+n.Addr,
		"TARN_CA="+n.WriteFile("ca.pem", n.Tarn("cluster", "ca")),
		"TARN_TOKEN="+strings.TrimSpace(n.Tarn("token", "create", "ana", "--role", "ana")))

	for i, c := range adviceCases() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(t, n.For(t), env, fmt.Sprint("t", i))
		})
	}
}

func (c adviceCase) run(t *testing.T, admin *testproc.Lake, env []string, table string) {
	const prelude = `set -e; again=$1 advice=$2; tarn() { "$TARN" "$@"; }; sql() { tarn sql -c "$1"; }; `
	dir := t.TempDir()
	named := strings.NewReplacer("TBL", table).Replace
	shell := func(script, advice string) (string, error) {
		cmd := exec.Command("sh", "-c", prelude+named(script), "sh", named(c.fails), advice)
		cmd.Dir = dir
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	setup := `printf 'id,v\n1,a\n' > a.csv; printf 'id,v\n2,b\n' > b.csv; ` + c.setup
	if c.setup != "" {
		setup += "\nsql 'GRANT SELECT ON TBL TO readers'"
	}
	if out, err := shell(setup, ""); err != nil {
		t.Fatalf("%s: %v\n%s", setup, err, out)
	}
	out, err := shell(c.fails, "")
	_, hint, _ := strings.Cut(out, "  try: ")
	advice := regexp.MustCompile(c.pick).FindStringSubmatch(hint)
	if err == nil || advice == nil {
		t.Fatalf("%s: got %v; want a hint with %s:\n%s", c.fails, err, c.pick, out)
	}
	if out, err := shell(c.follow, advicePlaceholders.Replace(advice[1])); err != nil {
		t.Fatalf("following %q: %v\n%s", advice[1], err, out)
	}

	lines := func(sql string) string { return strings.ReplaceAll(admin.Query(named(sql)), "\n", " ") }
	kit.WantEqual(t, "the rows", lines("SELECT * FROM TBL ORDER BY 1, 2"), c.rows)
	kit.WantEqual(t, "the loads", lines("SELECT mode FROM TBL$files WHERE row_count > 0 ORDER BY load_id"), c.loads)
	if c.setup != "" {
		kit.WantEqual(t, "the first version", lines("SELECT count(*) FROM TBL AS OF VERSION 1"), "0")
		kit.WantEqual(t, "readers have a grant", strings.Contains(lines("SHOW GRANTS ON TBL"), "readers"), true)
	}
}
