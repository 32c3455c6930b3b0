package node_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

const (
	countsScript = `CREATE TABLE j (x TEXT, y TEXT); INSERT INTO j VALUES ('a', 'b');
		CREATE MATERIALIZED VIEW m REFRESH EVERY 1 HOUR AS SELECT x, count(*) AS n FROM j GROUP BY 1;`
	swapScript = `CREATE TABLE fresh (x TEXT, y TEXT); ALTER TABLE j RENAME TO old; ALTER TABLE fresh RENAME TO j;`
)

func startWithBackup(t *testing.T, script string) (r *testnode.Node, vault string) {
	r = testnode.StartWithDisks(t, 1)
	r.RunAll(strings.TrimSuffix(script, ";"))
	vault = t.TempDir()
	r.BackUpTo(vault)
	return r, vault
}

func restoreTables(r *testnode.Node, vault string, names ...string) {
	r.T.Helper()
	for _, name := range names {
		_, err := r.Restore(wire.RestoreBackup{Vault: vault, Table: name})
		kit.NoError(r.T, err)
	}
}

func wantInheritedTags(r *testnode.Node, view, columns string) {
	r.T.Helper()
	t := kit.Must(r.Engine.Catalog.View().Table(view))
	var tagged []string
	if t.Rules != nil && t.Rules.NeedsGrant {
		for _, tag := range t.Rules.Tags {
			tagged = append(tagged, t.Schema.Fields[t.Schema.ByID(tag.Field)].Name)
		}
	}
	kit.WantEqual(r.T, "the tagged columns of "+view, strings.Join(tagged, " "), columns)
}

func TestProvenanceOfRestoredTables(t *testing.T) {
	copies := []string{"c2", "of_view", "of_feed", "m"}
	for _, way := range []string{"same cluster", "whole", "one by one", "promotion"} {
		runVirtual(t, way, func(t *testing.T) {
			r, vault := startWithBackup(t, countsScript+`ALTER TABLE j SET (changes = '1 day');
				INSERT INTO j VALUES ('a', 'c'); CREATE TABLE c1 CLONE j; CREATE TABLE c2 CLONE c1;
				CREATE TABLE of_view CLONE m; CREATE TABLE of_feed CLONE j$changes; DROP TABLE c1;`+
				swapScript+"CREATE TABLE other (x TEXT); INSERT INTO other VALUES ('a')")
			if way != "same cluster" {
				r = testnode.StartWithDisks(t, 1)
			}
			switch way {
			case "same cluster":
				for _, name := range copies {
					r.Commit(&catalog.DropTable{Name: name})
				}
				testnode.Call(t, r.Client, wire.ActionExpire, wire.Expire{All: true})
				restoreTables(r, vault, copies...)
			case "whole":
				restoreTables(r, vault, "")
			case "one by one":
				restoreTables(r, vault, "c2", "of_view", "of_feed", "other", "old", "m", "j")
			case "promotion":
				r.Commit(&catalog.Promote{Backup: kit.Must(r.Follow(vault)).Backup})
			}

			receipt := finishPurge(r, wire.Purge{Table: "old", Column: "x", Values: []string{"a"}})
			for _, name := range copies {
				if !slices.ContainsFunc(receipt.Steps, func(s wire.PurgeStep) bool {
					return s.Place == "table "+name
				}) {
					t.Errorf("the purge has missed %s", name)
				}
				r.Want("SELECT count(*) FROM "+name+" WHERE x = 'a'", "0")
			}
			r.Want("SELECT x FROM other", "a")
			kit.NoError(t, r.Engine.Catalog.View().Check())

			r.Query("ALTER TABLE old ALTER x SET TAG pii")
			wantInheritedTags(r, "m", "x n")
		})
	}
}

func TestProvenanceBindsRestoredView(t *testing.T) {
	for _, way := range []string{"same cluster", "new cluster"} {
		runVirtual(t, way, func(t *testing.T) {
			r, vault := startWithBackup(t, countsScript)
			r.Query("DROP MATERIALIZED VIEW m")
			if way == "new cluster" {
				r = testnode.StartWithDisks(t, 1)
				restoreTables(r, vault, "j")
			}
			r.RunAll("ALTER TABLE j RENAME x TO z; ALTER TABLE j RENAME y TO x; ALTER TABLE j ALTER z SET TAG pii")
			restoreTables(r, vault, "m")
			r.Query("INSERT INTO j VALUES ('a', 'b')")
			r.Want("SELECT x, count(*) FROM j GROUP BY 1", "b|2")
			r.Want("SELECT * FROM m", "a|2")
			wantInheritedTags(r, "m", "x")

			r.RunAll("ALTER TABLE j RENAME TO k; CREATE TABLE j (x TEXT)")
			kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "m", As: "m2"}))
			r.Want("SELECT * FROM m2", "a|2")
			wantInheritedTags(r, "m2", "x")
		})
	}
}

func TestProvenanceOfProgress(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(countsScript + swapScript + `ALTER TABLE old RENAME x TO z; ALTER TABLE old RENAME y TO x;
			ALTER TABLE j RENAME TO fresh; ALTER TABLE old RENAME TO j; INSERT INTO j VALUES ('a', 'b')`)
		r.Want("SELECT * FROM m", "b|2")
	})
}

func TestProvenanceOfTags(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll(countsScript + "ALTER TABLE j ALTER y SET TAG unread;" + swapScript +
			"CREATE MATERIALIZED VIEW above AS SELECT x, count(*) AS c FROM m GROUP BY 1")
		wantInheritedTags(r, "m", "")
		r.Query("ALTER TABLE old ALTER x SET TAG pii")
		wantInheritedTags(r, "m", "x n")
		wantInheritedTags(r, "above", "x")
		r.Query("ALTER TABLE m ALTER n UNSET TAG pii")
		wantInheritedTags(r, "m", "x")
	})
}

func TestProvenanceOfDroppedSource(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, vault := startWithBackup(t, countsScript)
		r.RunAll("DROP MATERIALIZED VIEW m; ALTER TABLE j ALTER x SET TAG pii; DROP TABLE j; UNDROP TABLE m")
		wantInheritedTags(r, "m", "x n")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "m", As: "m2"}))
		wantInheritedTags(r, "m2", "x n")
	})
}

func TestProvenanceOfRedefinedView(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, vault := startWithBackup(t, "CREATE TABLE j (x TEXT, y TEXT)")
		bind := func(query string, columns ...string) wire.ViewSources {
			return kit.Must(sql.BindView(query, func(name string) (string, []string) { return name, columns }))
		}
		define := func(name, query string) { // CREATE VIEW would need tarn-sqld
			v := objdef.CreateView{Name: name, Query: query, Replace: true}
			v.Dependencies = []string{"j"}
			v.Output = []string{"c"}
			v.Sources = bind(query, "x", "y")
			r.Commit(&catalog.CreateView{CreateView: v})
		}
		r.RunAll(`CREATE TABLE v (c TEXT);
			CREATE MATERIALIZED VIEW m REFRESH EVERY 1 HOUR AS SELECT c FROM v GROUP BY 1; ALTER TABLE v RENAME TO old`)
		define("next", "SELECT x AS c FROM j")
		r.Query("ALTER VIEW next RENAME TO v")
		r.RunAll("ALTER TABLE m RENAME TO n; ALTER TABLE n RENAME TO m") // any commit records the inputs
		r.BackUpTo(vault)

		define("v", "SELECT x AS c FROM j")
		r.Query("ALTER TABLE j ALTER y SET TAG pii")
		wantInheritedTags(r, "m", "")
		r.Query("ALTER TABLE j ALTER y UNSET TAG pii")
		define("v", "SELECT y AS c FROM j")
		r.Query("ALTER TABLE j ALTER x SET TAG pii")
		wantInheritedTags(r, "m", "c")
		r.RunAll("ALTER TABLE j ALTER y SET TAG pii; ALTER TABLE j ALTER y UNSET TAG pii")
		wantInheritedTags(r, "m", "c")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "m", As: "m2"}))
		wantInheritedTags(r, "m2", "c")
	})
}

func TestProvenanceOfSwappedSource(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, _ := startWithBackup(t, `CREATE TABLE stage (x TEXT); INSERT INTO stage VALUES ('ana');
			CREATE TABLE early CLONE stage; ALTER TABLE stage RENAME TO j; CREATE TABLE kept CLONE j;`+
			swapScript+"DROP TABLE old")
		testnode.Call(t, r.Client, wire.ActionExpire, wire.Expire{All: true})
		receipt := finishPurge(r, wire.Purge{Table: "j", Column: "x", Values: []string{"ana"}})
		wantOpen(t, receipt, "table kept:", "table kept (id", "table early:", "table early (id")
		r.Want("SELECT x FROM kept", "ana")
	})
}

func TestProvenanceOfRenamedCopy(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, vault := startWithBackup(t, "CREATE TABLE j (x TEXT); INSERT INTO j VALUES ('ana')")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "j", As: "kept"}))
		r.RunAll(swapScript + "DROP TABLE old")
		testnode.Call(t, r.Client, wire.ActionExpire, wire.Expire{All: true})
		wantOpen(t, finishPurge(r, wire.Purge{Table: "j", Column: "x", Values: []string{"ana"}}), "table kept:")
	})
}

func TestProvenanceOfUnpurgedView(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, vault := startWithBackup(t, `CREATE TABLE q (x TEXT, z INT); INSERT INTO q VALUES ('ana', 1);
			CREATE MATERIALIZED VIEW m AS SELECT x, sum(z) AS n FROM q GROUP BY 1; ALTER TABLE q DROP z CASCADE`)
		second := testnode.StartWithDisks(t, 1)
		kit.Must(second.Follow(vault))
		const problem = "table m: the view cannot be computed"
		wantOpen(t, finishPurge(r, wire.Purge{Table: "q", Column: "x", Values: []string{"ana"}}), problem)

		r.BackUpTo(vault)
		kit.Must(second.Follow(vault))
		late := testnode.StartWithDisks(t, 1)
		kit.Must(late.Follow(vault))
		restored := testnode.StartWithDisks(t, 1)
		restoreTables(restored, vault, "")
		for _, site := range []*testnode.Node{second, late, restored} {
			wantOpen(t, awaitManualSteps(site, 1), problem)
		}
	})
}

func TestProvenanceOfUncommittedView(t *testing.T) {
	for script, conflicts := range map[string]bool{
		"ALTER TABLE t RENAME TO old; CREATE TABLE t (s TEXT)":    true,
		"CREATE OR REPLACE TABLE t (s TEXT)":                      true,
		"ALTER TABLE t RENAME s TO old; ALTER TABLE t ADD s TEXT": true,
		"ALTER TABLE t DROP s; ALTER TABLE t ADD s TEXT":          true,
		"ALTER TABLE t DROP other; ALTER TABLE t ADD other TEXT":  false,
	} {
		runVirtual(t, script, func(t *testing.T) {
			r := testnode.StartWithDisks(t, 1)
			r.RunAll("CREATE TABLE t (s TEXT, other INT); INSERT INTO t VALUES ('a', 1)")
			tx := kit.Must(r.Client.Begin(t.Context()))
			kit.Must(testnode.TrySQL(tx.In(t.Context()), r.Client,
				"CREATE MATERIALIZED VIEW m AS SELECT s FROM t GROUP BY s"))
			r.RunAll(script)
			err := tx.Commit(t.Context())
			if conflicts {
				r.WantCode(err, fault.Conflict)
			} else {
				kit.NoError(t, err)
			}
		})
	}
}
