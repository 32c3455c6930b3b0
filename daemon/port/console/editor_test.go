package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestEditorKeepsItsTextUntilLogout(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	testnode.RunScript(t, admin, "CREATE TABLE t (n BIGINT); INSERT INTO t VALUES (42)")
	b := newBrowser(t, admin)

	result := b.post(b.get("/sql").action("/sql"), "sql", "SELECT n FROM t", "view", "table").has(">42</td>")
	b.get("/sql").has("SELECT n FROM t</textarea>")

	save := strings.Replace(result.action("/sql"), "/sql", "/draft", 1)
	b.post(save, "sql", "SELECT 'typed'", "edit", "2", "range", "0,6")
	b.post(save, "sql", "SELECT 'late'", "edit", "1")
	b.post("/repeat", "sql", "SELECT n + 1 FROM t", "view", "table").has(">43</td>")
	b.get(result.address).has(">42</td>", `data-range="0,6">`+"\nSELECT 'typed'</textarea>")

	linked := b.get("/sql?sql=FROM+linked").has("FROM linked</textarea>", `name="linked"`).lacks("data-range")
	b.get("/sql").has("SELECT 'typed'</textarea>")
	save = strings.Replace(linked.action("/sql"), "/sql", "/draft", 1)
	b.post(save, "sql", "FROM linked2", "edit", "1", "linked", "")
	b.post(save, "sql", "FROM linked23", "edit", "2", "linked", "")
	b.get("/sql").has("FROM linked23</textarea>", "SELECT 'typed'</pre>")

	newBrowser(t, admin).get(result.address).lacks("typed", "linked", ">42</td>")
	b.post("/logout")
	b.logIn(admin)
	b.get(result.address).has("no longer kept").lacks("typed", "linked", ">42</td>")
}

func TestEditorListsOnlyVisibleTablesAndColumns(t *testing.T) {
	t.Parallel()
	n, admin := startNode(t)
	testnode.RunScript(t, admin, `CREATE TABLE "my orders" (id BIGINT, "group" DATE);
		CREATE TABLE people (name VARCHAR, salary BIGINT); CREATE TABLE secrets (code BIGINT);
		CREATE USER ana; GRANT SELECT (name) ON people TO ana`)

	b := newBrowser(t, admin)
	b.get("/schema").has(`<code>"my orders"</code>`, "people", "secrets").lacks("salary")
	b.get("/columns?table=my+orders").has(`<code>"group"</code>`, "DATE")

	ana := newBrowser(t, n.DialAs("laptop", "ana"))
	ana.post("/draft", "sql", "FROM People, secrets")
	ana.get("/schema").has("<code>people</code>", "<code>name</code>").lacks("salary", "secrets", "orders")
	ana.get("/columns?table=people").has("<code>name</code>").lacks("salary")
	ana.get("/columns?table=secrets").has(`class="error"`).lacks("<code>code</code>")

	testnode.RunScript(t, admin, "CREATE POLICY own ON people TO ana USING (name = 'ana')")
	newBrowser(t, n.DialAs("bob", "reader")).get("/columns?table=people").has("<code>name</code>", "salary")
}

func TestListOfTablesIsBounded(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	var script strings.Builder
	for i := range listedTables + 2 {
		fmt.Fprintf(&script, "CREATE TABLE t%02d (c BIGINT);", i)
	}
	testnode.RunScript(t, admin, strings.TrimSuffix(script.String(), ";"))

	b := newBrowser(t, admin)
	b.get("/schema").has("50 of 52 tables").lacks("t51")
	b.get("/schema?filter=T5").has("t50", "t51").lacks("t49")
	b.post("/draft", "sql", "FROM t51")
	b.get("/schema").has("<details open><summary><code>t51")

	b.post("/draft", "sql", script.String())
	list := b.get("/schema").text
	if strings.Count(list, "<details") != listedTables || strings.Count(list, "<code>c</code>") != openTables {
		t.Errorf("want %d tables, and the columns of %d:\n%s", listedTables, openTables, list)
	}
}

func TestEditorKeepsTheTextOfEachTab(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	for _, text := range []string{"FROM one", "FROM two", "FROM three"} {
		b.post(strings.Replace(b.get("/sql").action("/sql"), "/sql", "/draft", 1), "sql", text, "edit", "1")
	}
	b.get("/sql").has("FROM three</textarea>", "FROM two</pre>", "FROM one</pre>")
}

func TestScriptReportsItsFailure(t *testing.T) {
	t.Parallel()
	_, admin := startNode(t)
	b := newBrowser(t, admin)
	b.post("/sql", "sql", "CREATE TABLE t (n BIGINT);\n\nINSERT INTO t VALUS (1);\nFROM t", "view", "table").
		has("line 3", "1 statement after the failed one did not run")
	b.get("/nowhere").has("the console has no page")
}
