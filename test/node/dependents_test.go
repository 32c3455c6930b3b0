package node_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// dependentMatrix has the effect of each change of column c on each kind of its dependents:
//
//	follows   it works as before
//	breaks    the change is refused; with CASCADE, and on a replica, the dependent stops
//	blocks    the change is refused, and has no CASCADE
//	ends      it goes with its column or table
//	-         the dependent cannot exist
const dependentMatrix = `
change           foreign_key  grant    tag      index    policy   feed     webhook  view     materialized_view
rename           follows      follows  follows  follows  follows  follows  follows  follows  follows
rename_table     follows      follows  follows  follows  follows  follows  follows  follows  follows
move             follows      follows  follows  follows  follows  follows  follows  follows  follows
add_other        follows      follows  follows  follows  follows  follows  follows  follows  follows
drop_other       follows      follows  follows  follows  follows  follows  follows  follows  follows
widen            follows      follows  follows  follows  follows  follows  follows  follows  follows
to_decimal       follows      follows  follows  follows  follows  follows  follows  follows  follows
to_text          follows      follows  follows  follows  breaks   follows  breaks   breaks   breaks
refill_number    follows      follows  follows  follows  follows  follows  follows  follows  follows
refill_list      follows      follows  follows  breaks   breaks   follows  breaks   breaks   breaks
drop             breaks       ends     ends     ends     breaks   follows  breaks   breaks   breaks
drop_field       -            follows  follows  -        breaks   follows  breaks   breaks   breaks
drop_sibling     -            follows  follows  -        follows  follows  follows  follows  follows
replace          blocks       follows  follows  ends     follows  ends     blocks   follows  follows
replace_by_text  blocks       follows  follows  ends     blocks   ends     blocks   blocks   blocks
replace_without  blocks       ends     blocks   ends     blocks   ends     blocks   blocks   blocks`

// columnChange is a row of dependentMatrix. The table has the columns id, c and other, and c is 1 and 9.
type columnChange struct {
	alter   wire.AlterTable
	refill  string // the format of c in JSON, after a new type that only a replica can get
	replace string // the query of CREATE OR REPLACE TABLE, instead of alter
}

var columnChanges = map[string]columnChange{
	"rename":       {alter: wire.AlterTable{Rename: &wire.Rename{From: "c", To: "renamed"}}},
	"rename_table": {alter: wire.AlterTable{RenameTo: "{t}_renamed"}},
	"move":         {alter: wire.AlterTable{Column: &wire.AlterColumn{Name: "c", After: new("")}}},
	"add_other": {alter: wire.AlterTable{Add: &schema.Field{
		Name:     "x",
		Type:     arrow.BinaryTypes.String,
		Nullable: true,
	}}},
	"drop_other":      {alter: wire.AlterTable{Drop: "other"}},
	"widen":           {alter: newType("BIGINT", false)},
	"to_decimal":      {alter: newType("DECIMAL(14,2)", false)},
	"to_text":         {alter: newType("VARCHAR", false)},
	"refill_number":   {alter: newType("SMALLINT", true), refill: "%d"},
	"refill_list":     {alter: newType("INTEGER[]", true), refill: "[%d]"},
	"drop":            {alter: wire.AlterTable{Drop: "c"}},
	"drop_field":      {alter: wire.AlterTable{Field: &wire.AlterField{Column: "c", Path: []string{"a"}}}},
	"drop_sibling":    {alter: wire.AlterTable{Field: &wire.AlterField{Column: "c", Path: []string{"b"}}}},
	"replace":         {replace: "SELECT other, id, c FROM {t}"},
	"replace_by_text": {replace: "SELECT id, CAST(c AS VARCHAR) AS c FROM {t}"},
	"replace_without": {replace: "SELECT id, other FROM {t}"},
}

func newType(name string, refill bool) wire.AlterTable {
	return wire.AlterTable{Widen: &wire.Widen{Column: "c", Type: name, Refill: refill}}
}

// notColumnChanges are the fields of wire.AlterTable that change no column's name, type or position.
var notColumnChanges = []string{
	"Name", "Options", "AddCheck", "DropConstraint", "Comment", "Properties", "RefreshEvery", "Cascade", "ValidatedAt",
	"AddIndex", "DropIndex", "AddForeignKey", "PartitionBy", "NamesAreData", "AlterConstraint", "ValidateConstraint",
	"SortBy", "CancelRewrite", "IndexesOldRows",
}

// dependentProbe is a column of dependentMatrix. observe returns a text that stays the same while the dependent works.
type dependentProbe struct {
	create                string
	observe               func(*dependentCase) string
	works, stopped, ended string // parts of that text
}

var dependentProbes = map[string]dependentProbe{
	"foreign_key": {
		create: "ALTER TABLE {t} ADD UNIQUE (c) NOT ENFORCED; CREATE TABLE {v} (r INT REFERENCES {t} (c) NOT ENFORCED)",
		observe: func(c *dependentCase) string {
			for _, k := range kit.Must(c.admin.Table(c.Context(), c.view, expr.At{})).Options.ForeignKeys {
				return fmt.Sprint(k.Table == c.table && k.Referenced[0] == c.column)
			}
			return "dropped"
		},
		works: "true", stopped: "dropped",
	},
	"grant": {
		create:  "GRANT SELECT (c) ON {t} TO ana",
		observe: func(c *dependentCase) string { return c.query(c.ana, "SELECT count({c}) FROM {t}") },
		works:   "[2]", ended: "no privilege",
	},
	"tag": {
		create:  "GRANT SELECT ON {t} TO ana; ALTER TABLE {t} ALTER c SET TAG pii",
		observe: func(c *dependentCase) string { return c.query(c.ana, "SELECT count({c}) FROM {t}") },
		works:   "[0]", ended: `column "c"`,
	},
	"index": {
		create: "ALTER TABLE {t} SET (lookup = 'c')",
		observe: func(c *dependentCase) string {
			info := kit.Must(c.admin.Table(c.Context(), c.table, expr.At{}))
			return fmt.Sprint(slices.Contains(info.Options.Lookup, c.column))
		},
		works: "true", stopped: "false", ended: "false",
	},
	"policy": {
		create: "GRANT SELECT ON {t} TO ana; CREATE POLICY large ON {t} USING ({condition})",
		observe: func(c *dependentCase) string {
			return c.query(c.ana, "SELECT id FROM {t}") +
				c.query(c.admin, "SELECT name FROM system.policies WHERE table_name = '{t}' AND stopped <> ''")
		},
		works: "[2][]", stopped: "[][large]",
	},
	"feed": {observe: (*dependentCase).firstChanges, works: `"id":2,"c":`, ended: "no change feed"},
	"webhook": {
		observe: func(c *dependentCase) string {
			for _, w := range testnode.Call(c, c.admin, wire.ActionWebhooks, wire.None{}).Webhooks {
				if w.Table == c.table {
					return fmt.Sprintf("stopped: %t, reads it: %t",
						w.State == wire.WebhookStopped, strings.Contains(w.Where, c.column))
				}
			}
			return ""
		},
		works: "stopped: false, reads it: true", stopped: "stopped: true",
	},
	"view": {
		observe: func(c *dependentCase) string { return c.query(c.admin, "SELECT * FROM {v}") },
		works:   "[2]", stopped: "stopped",
	},
	"materialized_view": {
		create:  "CREATE MATERIALIZED VIEW {v} AS SELECT sum(id) FROM {t} WHERE {condition}",
		observe: func(c *dependentCase) string { return c.query(c.admin, "SELECT * FROM {v}") },
		works:   "[2]", stopped: "stopped",
	},
}

// parseDependentMatrix returns the kinds of dependents, and their effects by change.
func parseDependentMatrix() (kinds []string, effects map[string][]string) {
	lines := strings.Split(strings.TrimSpace(dependentMatrix), "\n")
	effects = map[string][]string{}
	for _, line := range lines[1:] {
		cells := strings.Fields(line)
		effects[cells[0]] = cells[1:]
	}
	return strings.Fields(lines[0])[1:], effects
}

func TestDependentMatrixIsComplete(t *testing.T) {
	kinds, effects := parseDependentMatrix()
	for _, kind := range catalog.DependentKinds() {
		if !slices.Contains(kinds, strings.ReplaceAll(kind, " ", "_")) {
			t.Errorf("dependentMatrix has no column for the dependent %q", kind)
		}
	}
	for name := range columnChanges {
		kit.WantEqual(t, "effects of "+name, len(effects[name]), len(kinds))
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[wire.AlterTable]()) {
		isDeclared := slices.Contains(notColumnChanges, field.Name)
		for _, change := range columnChanges {
			isDeclared = isDeclared || !reflect.ValueOf(change.alter).FieldByName(field.Name).IsZero()
		}
		if !isDeclared {
			t.Errorf("AlterTable.%s is neither in columnChanges nor in notColumnChanges", field.Name)
		}
	}
}

func TestDependentMatrix(t *testing.T) {
	t.Parallel()
	cluster := testnode.NewCluster(t, 1)
	admin := cluster.Dial(0)
	testnode.RunScript(t, admin, "CREATE USER ana; CREATE MASK hide ON TAG pii USING NULL")
	ana := cluster.DialAs(0, "ana", "ana")

	kinds, effects := parseDependentMatrix()
	for row, name := range slices.Sorted(maps.Keys(columnChanges)) {
		change := columnChanges[name]
		for i, effect := range effects[name] {
			for _, mode := range change.modes(effect, row+i) {
				table := name + "_" + kinds[i] + "_" + mode
				t.Run(table, func(t *testing.T) {
					c := &dependentCase{T: t, admin: admin, ana: ana, table: table, view: table + "_v", column: "c"}
					c.node = cluster.Nodes[0]
					c.run(change, kinds[i], mode, effect)
				})
			}
		}
	}
}

// modes returns the ways in which a change is tried. The short form has "follows" only on every third diagonal.
func (c columnChange) modes(effect string, diagonal int) []string {
	switch {
	case effect == "-", testing.Short() && effect == "follows" && diagonal%3 != 0:
		return nil
	case c.refill != "":
		return []string{"replica"}
	case c.replace != "", testing.Short() && effect != "breaks":
		return []string{"plain"}
	}
	return []string{"plain", "cascade", "replica"}
}

// dependentCase is a table with one dependent.
type dependentCase struct {
	*testing.T
	node                           *testnode.Node
	admin, ana                     *rpc.Client
	table, view, column, condition string
}

func (c *dependentCase) run(change columnChange, kind, mode, effect string) {
	probe := dependentProbes[kind]
	c.create(kind, change.alter.Field != nil)
	before := probe.observe(c)
	c.wantPart(before, probe.works)

	err := c.apply(change, mode)
	isRefused := effect == "blocks" || (effect == "breaks" && mode == "plain")
	if isRefused != (err != nil) {
		c.Fatalf("got the error %v; want that the dependent %s", err, effect)
	}
	switch after := probe.observe(c); {
	case isRefused:
		c.wantPart(err.Error(), strings.ReplaceAll(kind, "_", " ")+` "`)
		kit.WantEqual(c, "SQLSTATE", fault.FromError(err).State, fault.DependentObjects)
		kit.WantEqual(c, "after the refusal", after, before)
	case effect == "breaks":
		c.wantPart(after, probe.stopped)
	case effect == "ends":
		c.wantPart(after, probe.ended)
	default:
		kit.WantEqual(c, "after the change", after, before)
	}
	testnode.WantSQL(c, c.admin, c.expand("SELECT sum(id) FROM {t}"), "3")
	testnode.RunScript(c, c.admin, c.expand("DROP TABLE {t} CASCADE"))
}

func (c *dependentCase) create(kind string, isStruct bool) {
	columnType := "INT"
	format := "%d"
	c.condition = "c > 5"
	if isStruct {
		columnType = "STRUCT(a INT, b INT)"
		format = `{"a": %d, "b": 0}`
		c.condition = "struct_extract(c, 'a') > 5"
	}
	script := "CREATE TABLE {t} (id INT, c " + columnType + ", other INT)"
	if kind == "feed" || kind == "webhook" {
		script += " WITH (changes = '1 day')"
	}
	testnode.RunScript(c, c.admin, c.expand(script))
	c.load(c.Context(), format)
	if create := dependentProbes[kind].create; create != "" {
		testnode.RunScript(c, c.admin, c.expand(create))
	}

	if kind == "view" { // CREATE VIEW would need tarn-sqld
		v := objdef.CreateView{
			Name:     c.view,
			Query:    c.expand("SELECT id FROM {t} WHERE {condition}"),
			Security: wire.SecurityDefiner,
		}
		find := func(name string) (string, []string) { return name, []string{"id", "c", "other"} }
		v.Sources = kit.Must(sql.BindView(v.Query, find))
		c.node.Commit(&catalog.CreateView{CreateView: v})
	}
	if kind == "webhook" {
		name := wire.WebhookName{Table: c.table, Name: "w"}
		req := wire.CreateWebhook{WebhookName: name, URL: "http://127.0.0.1:1", Where: c.condition}
		testnode.Call(c, c.admin, wire.ActionCreateWebhook, req)
	}
}

// load adds the two rows. format turns a number into the JSON of column c.
func (c *dependentCase) load(ctx context.Context, format string) {
	columns := kit.Must(c.admin.Table(ctx, c.table, expr.At{})).Schema.Schema().Arrow()
	text := fmt.Sprintf(`[{"id": 1, "c": %s}, {"id": 2, "c": %s}]`, fmt.Sprintf(format, 1), fmt.Sprintf(format, 9))
	rows, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(text))
	batches := func(yield func(arrow.RecordBatch, error) bool) { yield(rows, err) }
	if _, err := c.admin.LoadChanges(ctx, c.table, rpc.Changes{Mode: wire.ModeLoad}, batches); err != nil {
		c.Fatal(err)
	}
}

func (c *dependentCase) apply(change columnChange, mode string) (err error) {
	alter := change.alter
	alter.Name = c.table
	alter.RenameTo = c.expand(alter.RenameTo)
	alter.Cascade = mode == "cascade"
	switch {
	case change.replace != "":
		_, err = testnode.TrySQL(c.Context(), c.admin, c.expand("CREATE OR REPLACE TABLE {t} AS "+change.replace))
	case mode == "replica":
		err = c.replicate(alter, change.refill)
	default:
		_, err = c.admin.AlterTable(c.Context(), alter)
	}
	if err != nil {
		return err
	}

	c.table = cmp.Or(alter.RenameTo, c.table)
	if alter.Rename != nil {
		c.column = alter.Rename.To
	}
	return nil
}

// replicate makes the table a replica for one transaction, which alters it as tarn-sync does.
func (c *dependentCase) replicate(alter wire.AlterTable, refill string) error {
	moveLock := func(ctx context.Context, table, from, to string) {
		if err := c.admin.MovePosition(ctx, wire.MovePosition{
			Table: table,
			Name:  naming.SyncLock,
			From:  from,
			To:    to,
		}); err != nil {
			c.Fatal(err)
		}
	}
	moveLock(c.Context(), c.table, "", "source")
	tx := kit.Must(c.admin.Begin(c.Context()))
	ctx := tx.In(c.Context())
	if refill != "" {
		testnode.RunIn(ctx, c, c.admin, "TRUNCATE "+c.table)
	}
	if _, err := c.admin.AlterTable(ctx, alter); err != nil {
		return err
	}
	if refill != "" {
		c.load(ctx, refill)
	}
	moveLock(ctx, cmp.Or(alter.RenameTo, c.table), "source", "")
	return tx.Commit(c.Context())
}

func (c *dependentCase) expand(text string) string {
	return strings.NewReplacer("{t}", c.table, "{v}", c.view, "{c}", c.column, "{condition}", c.condition).Replace(text)
}

// query returns the rows of a query in brackets, or its error.
func (c *dependentCase) query(as *rpc.Client, text string) string {
	rows, err := testnode.TrySQL(c.Context(), as, c.expand(text))
	if err != nil {
		return err.Error()
	}
	return "[" + rows + "]"
}

// firstChanges returns the table's first two changes as JSON, or an error.
func (c *dependentCase) firstChanges() string {
	var text []byte
	for batch, err := range c.admin.Changes(c.Context(), c.table, rpc.ChangesOptions{Since: "1"}) {
		if err != nil {
			return err.Error()
		}
		if batch.Rows != nil {
			text = sink.NewJSONLines(batch.Rows.Schema()).Append(text, batch.Rows)
		}
	}
	lines := strings.SplitAfter(string(text), "\n")
	return strings.Join(lines[:min(2, len(lines))], "")
}

func (c *dependentCase) wantPart(got, want string) {
	c.Helper()
	if want == "" || !strings.Contains(got, want) {
		c.Errorf("got %q; want a text with %q", got, want)
	}
}

func TestDependentsOfOthersAreNotNamed(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER ana; CREATE TABLE t (id INT, c INT) WITH (changes = '1 day');
		CREATE MATERIALIZED VIEW secret AS SELECT sum(c) FROM t;
		ALTER TABLE t OWNER TO ana; CREATE POLICY own ON t USING (c > 5)`)
	name := wire.WebhookName{Table: "t", Name: "secret"}
	testnode.Call(t, admin, wire.ActionCreateWebhook, wire.CreateWebhook{
		WebhookName: name,
		URL:         "http://x",
		Where:       "c > 5",
	})

	ana := c.DialAs(0, "ana", "ana")
	for _, action := range []string{"DROP c", "ALTER c TYPE VARCHAR", "RESET (changes)"} {
		_, err := testnode.TrySQL(t.Context(), ana, "ALTER TABLE t "+action)
		if err == nil || strings.Contains(err.Error()+fault.FromError(err).Hint, "secret") {
			t.Errorf("%s: got %v; want a refusal without hidden names", action, err)
		}
	}
	testnode.WantRefusal(t, ana, "ALTER TABLE t DROP c", `policy "own" (column "c" is dropped), other objects`)

	testnode.RunScript(t, admin, `GRANT CREATE ON SCHEMA public TO ana; CREATE TABLE u (id INT, c INT);
		CREATE MATERIALIZED VIEW hidden AS SELECT sum(c) FROM u; ALTER TABLE u OWNER TO ana`)
	_, err := testnode.TrySQL(t.Context(), ana, "CREATE OR REPLACE TABLE u (id INT)")
	if err == nil || !strings.Contains(fault.FromError(err).Hint, "ALTER TABLE u DROP COLUMN … CASCADE") {
		t.Errorf("got %v; want a hint that the owner can follow", err)
	}
	testnode.RunScript(t, ana, "ALTER TABLE u DROP COLUMN c CASCADE; CREATE OR REPLACE TABLE u (id INT)")
}

func TestDependentPolicyDeniesUntilAltered(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER ana; CREATE TABLE t (id INT, level INT); INSERT INTO t VALUES (1, 10);
		GRANT SELECT, INSERT ON t TO ana; CREATE POLICY everything ON t USING (true);
		CREATE POLICY low ON t AS RESTRICTIVE USING (level < '5'); ALTER TABLE t ALTER level TYPE VARCHAR CASCADE`)
	ana := c.DialAs(0, "ana", "ana")
	testnode.WantSQL(t, ana, "SELECT count(*) FROM t", "0")
	testnode.WantRefusal(t, ana, "INSERT INTO t VALUES (2, '1')", "polic")

	testnode.RunScript(t, admin, "ALTER POLICY low ON t USING (level = '10')")
	testnode.WantSQL(t, ana, "SELECT count(*) FROM t", "1")
	testnode.WantSQL(t, admin, "SELECT count(*) FROM system.policies WHERE stopped <> ''", "0")
}

func TestPolicyFollowsAnIntegerToText(t *testing.T) {
	t.Parallel()
	c := testnode.NewCluster(t, 1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, "CREATE USER ana")
	ana := c.DialAs(0, "ana", "ana")
	const stops = ""
	for _, test := range []struct{ condition, want string }{
		{"c = 2", "2"},
		{"'02' = c", "2"},
		{"c IN (-1, 10)", "-1;10"},
		{"c <> 2 AND c NOT IN (10)", "-1"},
		{"c IS NOT DISTINCT FROM 10", "10"},
		{"c = 2.0", stops},
		{"c <> 5000000000", stops}, // its text would fail for the earlier changes
		{"c IN (2, other)", stops},
		{"c + 0 = 2", stops},
		{"c = 2 OR c > 5", stops},
		{"c <> user_attribute('page')", stops},
	} {
		testnode.RunScript(t, admin, `CREATE TABLE t (c INT, other INT) WITH (changes = '1 day');
			INSERT INTO t (c) VALUES (-1), (2), (10); GRANT SELECT, INSERT ON t TO ana;
			CREATE POLICY p ON t USING (`+test.condition+`) WITH CHECK (c = 7);
			ALTER TABLE t ALTER c TYPE VARCHAR CASCADE`)
		testnode.WantSQL(t, admin, "SELECT count(stopped) > 0 FROM system.policies", fmt.Sprint(test.want == stops))
		testnode.WantSQL(t, ana, "SELECT c FROM t ORDER BY c", test.want)
		if test.want != stops {
			testnode.WantSQL(t, ana, "SELECT c FROM t$changes ORDER BY c", test.want)
			testnode.RunScript(t, ana, "INSERT INTO t (c) VALUES ('7')")
		}
		testnode.WantRefusal(t, ana, "INSERT INTO t (c) VALUES ('07')", "polic")
		testnode.RunScript(t, admin, "DROP TABLE t")
	}

	testnode.RunScript(t, admin, "CREATE TABLE t (c INT); CREATE POLICY p ON t USING (c = 2)")
	testnode.WantRefusal(t, admin, "CREATE OR REPLACE TABLE t (c VARCHAR)", `policy "p"`)
}
