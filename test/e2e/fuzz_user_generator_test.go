package e2e

import (
	"regexp"
	"strings"
)

// userAsker generates the statements of a user who owns the schema sa and the bucket files. All kinds of objects share
// a few names, so each statement also meets the kinds for which it was not meant.
type userAsker struct {
	statementAsker
	hostile []string
}

// userGrammar maps each symbol to its alternatives, in which <symbol> is expanded in turn.
var userGrammar = map[string][]string{
	"statement": {"<create>", "<create>", "<alter>", "<alter>", "<write>", "<write>", "<write>", "<query>", "<other>"},
	"create": {
		"CREATE <replace> TABLE <name> (id BIGINT, a <type>, b TEXT)",
		"CREATE <replace> TABLE <name> (id BIGINT PRIMARY KEY, a <type>, b TEXT) WITH (<option>)",
		"CREATE <replace> TABLE <name> (id BIGINT, a <type>, b TEXT DEFAULT 'b') WITH (<option>)",
		"CREATE <replace> TABLE <name> WITH (topic = 'raw')",
		"CREATE <replace> TABLE <relation> AS <query>",
		"CREATE <replace> TABLE <name> CLONE <relation> <version>",
		"CREATE TEMPORARY TABLE scratch AS <query>",
		"CREATE <replace> VIEW <name> AS <query>",
		"CREATE <replace> VIEW <name> WITH (security_invoker = false) AS <query>",
		"CREATE <replace> MATERIALIZED VIEW <name> AS <query>",
		"CREATE <replace> TASK <task> SCHEDULE '@yearly' AS <write>",
		"CREATE <replace> TASK <task> AFTER <task> AS <statement>",
		"CREATE POLICY p ON <relation> USING (<condition>)",
		"CREATE INDEX ON <relation> (<column>)",
	},
	"alter": {
		"ALTER TABLE <relation> <action>",
		"ALTER TABLE <relation> <action>",
		"ALTER TABLE <relation> <action>, <action>",
		"ALTER <kind> <relation> RENAME TO <bare>",
	},
	"action": {
		"ADD COLUMN <column> <type>", "ADD COLUMN <column> TEXT DEFAULT 'new'", "DROP COLUMN <column> <cascade>",
		"RENAME COLUMN <column> TO <column>", "ALTER COLUMN <column> TYPE <type> <cascade>",
		"ALTER COLUMN <column> SET NOT NULL", "ALTER COLUMN <column> SET TAG pii", "ADD CHECK (<condition>)",
		"ADD PRIMARY KEY (id)", "SET (<option>)", "RESET (topic)", "RESET (changes)",
	},
	"write": {
		"INSERT INTO <relation> (id, <column>) VALUES (<number>, <value>), (<number>, <value>) <returning>",
		"INSERT INTO <relation> (id) SELECT range FROM range(<number>00)",
		"INSERT INTO <relation> (id) VALUES (<number>) ON CONFLICT (id) DO UPDATE SET <column> = <value>",
		"INSERT OVERWRITE <relation> SELECT * FROM <relation> LIMIT 100",
		"UPDATE <relation> SET <column> = <value> WHERE <condition> <returning>",
		"DELETE FROM <relation> WHERE <condition> <returning>",
		"MERGE INTO <relation> t USING <relation> u ON t.id = u.id + 1 WHEN MATCHED THEN DELETE",
		"TRUNCATE <relation>",
		"COPY <relation> TO 's3://files/<file>'",
		"COPY <relation> FROM 's3://files/<file>'",
	},
	"query": {
		"SELECT * FROM <relation> <version>",
		"SELECT id, <column> FROM <relation> WHERE <condition>",
		"SELECT <column>, count(*) AS id FROM <relation> GROUP BY 1",
		"SELECT t.id, u.b FROM <relation> t JOIN <relation> u USING (id) LIMIT 100",
		"SELECT id FROM <relation> UNION ALL SELECT id FROM <relation>",
	},
	"other": {
		"DROP <kind> <relation> <cascade>", "DROP <kind> <relation> <cascade>", "UNDROP TABLE <relation> AS <name>",
		"RESTORE TABLE <relation> TO VERSION AS OF <number>", "REFRESH MATERIALIZED VIEW <relation>",
		"EXECUTE TASK <task>", "EXECUTE TASK <task>", "DROP TASK <task>", "DROP POLICY p ON <relation>",
		"GRANT SELECT ON <relation> TO public", "REVOKE ALL ON <relation> FROM public",
		"SHOW CREATE TABLE <relation>", "DESCRIBE <relation>", "EXPLAIN <query>", "COMMENT ON TABLE <relation> IS 'c'",
	},
	"relation":  {"<name>", "<name>", "<name>", "<name>", "<name>", `sa."<bare>$<companion>"`, "<special>"},
	"special":   {"files.objects", `files."objects$chunks"`, `files."objects$versions"`, "system.tables", "scratch"},
	"companion": {"log", "rejects", "changes", "files", "state"},
	"name":      {"sa.<bare>"},
	"bare":      {"t1", "t2", "t3", "t4", "t5", "t6"},
	"task":      {"sa.k1", "sa.k2"},
	"kind":      {"TABLE", "TABLE", "VIEW", "MATERIALIZED VIEW"},
	"column":    {"id", "a", "b", "c"},
	"type": {
		"INTEGER", "BIGINT", "TEXT", "DECIMAL(20,2)", "JSON", "BINARY(100000)", "FLOAT[4096]", "INTEGER[]",
		"STRUCT(i INTEGER)", "STRUCT(i BIGINT, x BINARY(100000))",
	},
	"option":    {"changes = '1 day'", "topic = 'json'", "partition_by = 'bucket(2, id)'", "retain_versions = 2"},
	"condition": {"id > <number>", "<column> IS NULL", "b LIKE '%1'", "true"},
	"value":     {"<number>", "NULL", "'1'", "DEFAULT"},
	"number":    {"1", "2", "3", "5", "9"},
	"file":      {"a.csv", "b.parquet", "c.ndjson"},
	"version":   {"", "", "", "AS OF VERSION <number>"},
	"replace":   {"", "OR REPLACE", "OR REPLACE"},
	"cascade":   {"", "CASCADE"},
	"returning": {"", "", "RETURNING *"},
}

var grammarSymbol = regexp.MustCompile(`<[a-z]+>`)

func (g *userAsker) expand(text string) string {
	return grammarSymbol.ReplaceAllStringFunc(text, func(symbol string) string {
		return g.expand(g.pick(userGrammar[strings.Trim(symbol, "<>")]...))
	})
}

// next returns statements that belong together.
func (g *userAsker) next() []string {
	switch {
	case g.oneIn(25):
		return []string{g.pick(g.hostile...)}
	case g.oneIn(200):
		return []string{
			"CREATE OR REPLACE TASK sa.k3 SCHEDULE '@yearly' AS " +
				"CREATE OR REPLACE TABLE sa.c AS SELECT count(DISTINCT x) AS n FROM sa.added",
			"EXECUTE TASK sa.k3",
		}
	case g.oneIn(8):
		return []string{g.statement().text("")}
	case g.oneIn(8):
		script := "BEGIN; <statement>; SAVEPOINT s; <statement>; " + g.pick("ROLLBACK TO s", "<write>") + "; COMMIT"
		return strings.Split(g.expand(script), "; ")
	}
	return []string{g.expand("<statement>")}
}
