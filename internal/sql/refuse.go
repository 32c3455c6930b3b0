package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

func unsupported(name string) *fault.Error {
	return fault.Errorf(fault.Unsupported, "%s is not supported", name)
}

// Feature is the cause of the error for SQL that the engine lacks but tarn-sqld may have. Its value is a name, such as
// JOIN.
type Feature string

// Error implements error.
func (f Feature) Error() string { return string(f) + " is not supported" }

// Lacks returns the error for a Feature.
func Lacks(name string) *fault.Error { return fault.Errorf(fault.Unsupported, "%w", Feature(name)) }

// refuseStatement returns the error for a statement other than SELECT, recognized by its first two words, or nil if
// they are not known SQL.
func refuseStatement(verb, second string) error {
	switch verb {
	case "SHOW":
		return Lacks(strings.TrimSpace("SHOW " + upper(second))).
			WithHint("tarn table list, tarn table show NAME, tarn status")
	case "DESCRIBE", "DESC", "SUMMARIZE":
		return Lacks("this " + verb + " statement").WithHint("tarn table show NAME")
	case "EXPLAIN":
		return unsupported("EXPLAIN as a statement").WithHint("tarn query --explain 'SELECT …'")
	case "INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE":
		return unsupported(verb).WithHint(
			"add rows with INSERT INTO, tarn ingest, the Go client's Append or Load, or Flight DoPut",
		)
	case "TRUNCATE":
		return unsupported(verb).WithHint("DROP TABLE t, and then CREATE TABLE t (…)")
	case "CREATE", "DROP", "ALTER":
		return unsupported(strings.TrimSpace(verb+" "+upper(second))).WithHint("%s", otherwise(upper(second)))
	case "WITH":
		return Lacks("WITH (a common table expression)")
	case "TABLE", "VALUES", "FROM":
		return Lacks("a query that begins with " + verb)
	case "BEGIN", "START", "COMMIT", "ROLLBACK", "KILL", "LOCK", "UNLOCK", "RENAME":
		return unsupported(verb)
	}
	if hint := instead[verb]; hint != "" {
		return unsupported(verb).WithHint("%s", hint)
	}
	return nil
}

// instead maps the first keyword of an unsupported statement to a hint.
var instead = map[string]string{
	"ATTACH": "a cluster is one database; load files with tarn ingest TABLE FILE",
	"DETACH": "a cluster is one database",
	"CALL":   "stored procedures are not supported: run the query directly",
	"COPY": "COPY takes a URL such as 's3://BUCKET/KEY'. For local files: " +
		"tarn ingest TABLE FILE, tarn query --output parquet 'SELECT …' > FILE, or \\copy in psql",
	"DEALLOCATE": "use query parameters: tarn query --param 7 'SELECT … WHERE id = ?'",
	"EXECUTE":    "use query parameters: tarn query --param 7 'SELECT … WHERE id = ?'",
	"PREPARE":    "use query parameters: tarn query --param 7 'SELECT … WHERE id = ?'",
	"INSTALL":    "DuckDB extensions cannot be loaded",
	"LOAD":       "DuckDB extensions cannot be loaded; load files with tarn ingest TABLE FILE",
	"PRAGMA":     "tarn table list, tarn table show NAME, tarn status",
	"RESET":      "session settings are only available over the PostgreSQL protocol, as in psql",
	"SET":        "session settings are only available over the PostgreSQL protocol, as in psql",
	"USE":        "qualify the table with its schema: FROM shop.orders; in psql, use SET search_path",

	"VACUUM":     "nodes merge (compact) segments and free space automatically; to merge now: OPTIMIZE TABLE t",
	"ANALYZE":    "nodes maintain statistics automatically",
	"REINDEX":    "nodes build indexes in the background; to wait for them: OPTIMIZE TABLE t",
	"CHECKPOINT": "a commit is durable when it returns",
	"CLUSTER":    "ALTER TABLE t SET SORTED BY (columns); to wait for the rewrite: OPTIMIZE TABLE t",
}

// otherwise suggests an alternative to an unsupported CREATE, DROP or ALTER of this kind of object.
func otherwise(object string) string {
	switch object {
	case "TEMP", "TEMPORARY":
		return "use WITH t AS (SELECT …) within one statement, or CREATE TABLE t AS … to keep the rows"
	case "INDEX":
		return "drop the index and create it again"
	case "FUNCTION", "MACRO", "PROCEDURE":
		return "use a view: CREATE VIEW v AS SELECT …"
	case "TYPE", "DOMAIN":
		return "use a built-in type: VARCHAR for an ENUM, STRUCT(a INTEGER, …) for a composite type"
	case "EXTENSION":
		return "remove the statement: Tarn has no extensions, and gen_random_uuid() and vectors are built in"
	case "TRIGGER", "RULE":
		return "react to changes with a task, a materialized view or a change feed"
	case "DATABASE":
		return "a cluster is one database; use schemas to group tables: CREATE SCHEMA shop"
	}
	return "tarn table create, tarn table alter and tarn table drop"
}

const localFilesHint = "load the file first: tarn ingest TABLE FILE --create; " +
	"or put it in a bucket, and query 's3://BUCKET/KEY', or one such URL in read_csv, read_parquet or read_json"

// RefuseLocalFiles returns the error for a statement that names a file, as in FROM 'a.csv' or read_csv('a.csv').
func RefuseLocalFiles() *fault.Error {
	return fault.Errorf(fault.Unsupported, "local files are disabled in SQL, because it runs on the server").
		WithHint("%s", localFilesHint)
}

// RefuseLocks returns the error for SELECT … FOR UPDATE and FOR SHARE.
func RefuseLocks() *fault.Error {
	return unsupported("FOR UPDATE or FOR SHARE").
		WithHint("remove the clause, and use BEGIN ISOLATION LEVEL SERIALIZABLE: " +
			"if the rows change meanwhile, a statement or COMMIT fails with CONFLICT; retry the transaction")
}
