package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// marker is part of all hidden texts and names, and of no request.
const marker = "s3cr3t"

// twinRules creates the tables that ana can see. t has a policy and masks, people has column privileges and a mask,
// shop.orders has only a policy, and open has no restriction.
const twinRules = `CREATE USER ana; CREATE SCHEMA shop; GRANT USAGE ON SCHEMA shop TO ana;
	CREATE MASK hide ON TAG pii USING '***'; CREATE MASK nothing ON TAG money USING NULL;
	CREATE TABLE t (COLUMNS) PARTITION BY (country); CREATE TABLE people (COLUMNS);
	CREATE TABLE shop.orders (COLUMNS); CREATE TABLE open (COLUMNS);
	CREATE VIEW v AS SELECT * FROM t WHERE id > 100;
	GRANT ALL ON t, shop.orders TO ana;
	GRANT SELECT (id, country, level, email, code) ON people TO ana; GRANT SELECT ON open, v TO ana;
	CREATE POLICY own ON t USING (country IN ('DE', 'SE', 'FR') AND level < 5);
	CREATE POLICY own ON shop.orders USING (level < 5);
	ALTER TABLE t ALTER email SET TAG pii; ALTER TABLE t ALTER salary SET TAG money;
	ALTER TABLE people ALTER email SET TAG pii`

const twinColumns = "id BIGINT, country TEXT, level INTEGER, email TEXT, salary INTEGER, code TEXT"

// twinScript returns the statements that fill a lake. Both lakes get the same commits, because commits are not hidden.
func twinScript(secret bool) []string {
	either := func(plain, withSecrets string) string {
		return map[bool]string{false: plain, true: withSecrets}[secret]
	}
	masked := either("'a', 1", "CASE WHEN range % 7 > 0 THEN 's3cr3t' || range END, nullif(range, 100)")
	visible := func(from int, country, values string) string {
		return fmt.Sprintf("SELECT range, '%s', range %% 3, %s, range::TEXT FROM range(%d, %[3]d + 5000, 50)",
			country, values, from)
	}
	hidden := func(from int, country string) string { // its values fail the casts that visible values pass
		return fmt.Sprintf(`SELECT range + range %% 2 * 100000,
			CASE range %% 9 WHEN 0 THEN 's3cr3t' WHEN 1 THEN 'FR' WHEN 2 THEN NULL ELSE '%s' END,
			9, 's3cr3t', range, 's3cr3t' || range FROM range(%d, %[2]d + 5000) WHERE range %% 50 > 0`, country, from)
	}
	insert := func(table string, from int, country, values string) string {
		return "INSERT INTO " + table + " " + visible(from, country, values) +
			either("", " UNION ALL "+hidden(from, country)) + " ORDER BY 1"
	}

	script := strings.Split(strings.ReplaceAll(twinRules, "COLUMNS", twinColumns), ";")
	for _, filled := range [][2]string{{"t", masked}, {"shop.orders", "'a', 1"}} {
		table := filled[0]
		values := filled[1]
		script = append(script,
			insert(table, 0, "DE", values), insert(table, 5000, "SE", values), insert(table, 10_000, "DE", values),
			insert(table, 15_000, "SE", values),
			"INSERT INTO "+table+" "+either("VALUES (1, 'DE', 9, 'a', 1, 'a')", hidden(20_000, "SE")),
			"DELETE FROM "+table+" WHERE id = 50 OR level = 9 AND id % 11 = 0",
			"UPDATE "+table+" SET level = level WHERE id = 5050 OR level = 9 AND id % 13 = 0",
			"DELETE FROM "+table+" WHERE id >= 15000 AND level < 5")
	}
	script = append(script, "INSERT INTO people "+visible(0, "DE", masked),
		"INSERT INTO open "+visible(0, "DE", "'a', 1"))
	if secret {
		script = append(script, "CREATE TABLE payroll AS SELECT 's3cr3t' AS code",
			"CREATE TABLE shop.s3cr3t AS FROM payroll", "CREATE VIEW s3cr3t_view AS FROM payroll",
			"CREATE SCHEMA s3cr3t", "CREATE TABLE s3cr3t.t AS FROM payroll", "CREATE TABLE former AS FROM payroll",
			"DROP TABLE former")
	}
	return script
}

// twin is one of two lakes that differ only in what the user ana may not see.
type twin struct{ user, admin twinUser }

// twinUser is a visitor who also knows ids of hidden tables and segments, as if it had guessed them.
type twinUser struct {
	visitor
	node     *testproc.Node
	isSecret bool                 // the lake has the hidden data
	tables   map[string]twinTable // by name
}

// twinTable has the ids that stand for the same things in both lakes. An id that is hidden in one lake is unused in the
// other.
type twinTable struct {
	id, restriction string
	segments        []string // the visible segments, and then a hidden segment
}

func startTwin(t *testing.T, secret bool) twin {
	n, nobody := startAllPorts(t, "--merge", "off", "--result-cache", "16MiB")
	admin := twinUser{nobody.named(n, "boss", "admin"), n, secret, map[string]twinTable{}}
	connectTo(t, admin.postgresURL(), twinScript(secret)...)
	user := twinUser{nobody.named(n, "token-ana", "ana"), n, secret, admin.tables}
	for _, name := range probedTables {
		user.tables[name] = user.describe(t, name)
	}
	return twin{user, admin}
}

// describe finds the ids of a table. It ignores errors, because some tables are hidden or missing.
func (u twinUser) describe(t *testing.T, name string) twinTable {
	own, err := u.client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	visible, _ := own.WatchTable(t.Context(), wire.WatchTable{Name: name})
	all, _ := u.node.Dial().WatchTable(t.Context(), wire.WatchTable{Name: name})

	table := twinTable{id: cmp.Or(all.Table.ID, "999"), restriction: visible.Table.Restriction}
	for _, s := range visible.Added {
		table.segments = append(table.segments, s.ID)
	}
	hidden := wire.SegmentID(1<<32 | 0xffff)
	for _, s := range all.Added {
		if !slices.Contains(table.segments, s.ID) && u.isSecret {
			hidden = s.ID
		}
	}
	table.segments = append(table.segments, hidden)
	return table
}
