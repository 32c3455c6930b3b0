package e2e

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// sqlWay is a way to run SQL, and a column of TestAccessMatrix.
type sqlWay struct {
	run   sqlRunner
	files string // the files that implement it; see TestAllWaysAreDeclared

	runsWrites  bool   // otherwise it runs only queries
	isStored    bool   // the statement is stored, and runs as its owner
	hiddenError string // the error that it gives instead of the statement's error; "": none
}

// sqlRunner runs a statement as a user, and returns the value of its result.
type sqlRunner func(u *sqlUser, statement string) (string, error)

// sqlWays has names that are valid for columns.
var sqlWays = map[string]sqlWay{
	"flight_exchange": {
		run:        inSteps("$sql"),
		runsWrites: true,
		files: `daemon/port/flight/flight_exchange.go daemon/sql/planner/query_cache.go
			daemon/sql/planner/request.go daemon/sql/exec/run.go`,
	},
	"flight_ticket":      {run: (*sqlUser).withTicket, runsWrites: true, files: "daemon/port/flight/flight.go"},
	"flight_transaction": {run: (*sqlUser).inTransaction, runsWrites: true},
	"in_duckdb": {
		run:        (*sqlUser).inDuckDB,
		runsWrites: true,
		files:      "daemon/sql/planner/plan_duckdb.go daemon/sql/sidecar/process.go",
	},
	"in_join": {run: inSteps("SELECT a.v FROM ($sql) a JOIN ($sql) b ON a.v = b.v")},

	"flight_sql": {
		run:        (*sqlUser).onFlightSQL,
		runsWrites: true,
		files:      "cmd/tarn-sqld/flightsql/statement.go cmd/tarn-sqld/flightsql/rows.go",
	},
	"flight_sql_prepared": {run: (*sqlUser).preparedOnFlightSQL, runsWrites: true},

	"postgres": {
		run:        onPostgres("$sql"),
		runsWrites: true,
		files:      "cmd/tarn-sqld/postgres/rows.go cmd/tarn-sqld/postgres/statement.go",
	},
	"postgres_extended":    {run: (*sqlUser).preparedOnPostgres, runsWrites: true},
	"postgres_transaction": {run: onPostgres("BEGIN; $sql"), runsWrites: true},
	"postgres_prepare":     {run: onPostgres("PREPARE $new AS $sql; EXECUTE $new")},
	"postgres_cursor":      {run: onPostgres("BEGIN; DECLARE $new CURSOR FOR $sql; FETCH ALL FROM $new")},
	"postgres_copy":        {run: (*sqlUser).copyToStdout},
	"temporary_view":       {run: onPostgres("CREATE TEMP VIEW $new AS $sql; SELECT v FROM $new")},

	"console": {
		run:        inConsole("table", `<td[^>]*>(\w+)</td>\s*</tr>`),
		runsWrites: true,
		files:      "daemon/port/console/sql.go",
	},
	"console_download": {run: inConsole("csv", `^v\s+(\w+)`)},

	"create_table_as": {run: inSteps("CREATE TABLE $new AS $sql", "FROM $new")},
	"insert_select":   {run: inSteps("CREATE TABLE $new (v TEXT)", "INSERT INTO $new $sql RETURNING v")},
	"update_subquery": {run: inSteps("CREATE TABLE $new AS SELECT '' AS v", "UPDATE $new SET v = ($sql) RETURNING v")},
	"merge_source": {run: inSteps("CREATE TABLE $new (v TEXT)",
		"MERGE INTO $new t USING ($sql) s ON t.v = s.v WHEN NOT MATCHED THEN INSERT VALUES (s.v)", "FROM $new")},
	"copy_to_bucket": {run: inSteps("COPY ($sql) TO 's3://exports/$new.parquet'", "FROM 's3://exports/$new.parquet'")},

	"ordinary_view": {run: inSteps("CREATE VIEW $new AS $sql", "FROM $new")},
	"owners_view": {
		run:         inSteps("CREATE VIEW $new WITH (security_invoker = false) AS $sql", "FROM $new"),
		isStored:    true,
		hiddenError: "has failed with PERMISSION_DENIED",
		files:       "daemon/sql/planner/query_view.go daemon/catalog/access/view_barrier.go",
	},
	"materialized_view": {
		run:      inSteps("CREATE MATERIALIZED VIEW $new AS $sql", "FROM $new"),
		isStored: true,
		files:    "daemon/services.go daemon/sql/planner/job.go daemon/service/matview/inputs.go",
	},
	"incremental_refresh": {
		run: inSteps("CREATE MATERIALIZED VIEW $new AS $sql WITH NO DATA", "REFRESH MATERIALIZED VIEW $new",
			"FROM $new"),
		isStored: true,
		files: "daemon/service/matview/definition.go daemon/service/matview/joins.go " +
			"daemon/service/matview/audit.go",
	},
	"full_refresh": {
		run: inSteps("CREATE MATERIALIZED VIEW $new AS $sql LIMIT 1 WITH NO DATA",
			"REFRESH MATERIALIZED VIEW $new", "FROM $new"),
		isStored: true,
		files:    "daemon/service/matview/refresh.go daemon/service/matview/retype.go",
	},
	"in_task": {
		run:        (*sqlUser).inTask,
		runsWrites: true,
		isStored:   true,
		files:      "daemon/sql/exec/task.go daemon/service/task/task.go",
	},
}

// otherSQLFiles says why some files that match runsSQL are no way to run a user's statement.
var otherSQLFiles = map[string]string{
	"daemon/auth/delegate.go":                "it defines the identities",
	"daemon/query/blocktest/blocktest.go":    "only tests import it",
	"daemon/sql/planner/parameter_types.go":  "it only describes queries, as the user; see probeActions",
	"daemon/sql/planner/query.go":            "the queries of statements and views, as their caller",
	"daemon/sql/planner/training.go":         "it only counts the rows of one table; see probeFlight",
	"daemon/sql/ddl/type_check.go":           "it only describes views, and its error names none",
	"daemon/service/copy/job.go":             "a copy job has a URL, and no query",
	"daemon/service/feed/webhook/admin.go":   "a webhook has only a condition on its feed",
	"daemon/service/feed/webhook/webhook.go": "a webhook has only a condition on its feed",
	"daemon/sql/statement/projection.go":     "it only computes over rows that its statement has read",
	"daemon/sql/exec/rewrite.go":             "it only computes the owner's USING, which has no subquery",
	"daemon/port/console/overview.go":        "fixed queries, as the user's client",
	"daemon/port/console/page.go":            "fixed queries, as the user's client",
	"daemon/port/console/tables.go":          "fixed queries, as the user's client",
	"cmd/tarn-sqld/lake/columns.go":          "it only describes the user's views",
	"cmd/tarn-sqld/postgres/dump.go":         "fixed queries, as the user's client",
	"cmd/tarn-sqld/postgres/insert_keys.go":  "it only reads primary keys, as the user's client",
	"cmd/tarn-sqld/postgres/temporary.go":    "fixed statements, as the user's client",
}

// sqlUser has a user's connection to each port. It is not safe for concurrent use.
type sqlUser struct {
	t   *testing.T
	ctx context.Context

	node              *rpc.Client
	flight, flightSQL *flightsql.Client
	postgres          *pgx.Conn
	browser           *http.Client
	origin, csrf      string

	name    string
	objects int
}

func newSQLUser(t *testing.T, v visitor) *sqlUser {
	u := &sqlUser{
		t:         t,
		ctx:       t.Context(),
		node:      kit.Must(v.client(t.Context())),
		flight:    v.flight(v.Node),
		flightSQL: v.flight(v.FlightSQL),
		postgres:  connectTo(t, v.postgresURL()),
	}
	t.Cleanup(func() {
		u.node.Close()
		u.flight.Close()
		u.flightSQL.Close()
	})
	u.browser, u.origin, u.csrf = twinUser{visitor: v}.logInToConsole(t)
	u.name = textAnswer(t, u.postgres, "SELECT current_user")
	return u
}

// placeholders replaces $sql by a statement, and $new by an unused name.
func (u *sqlUser) placeholders(statement string) *strings.Replacer {
	u.objects++
	return strings.NewReplacer("$sql", statement, "$new", fmt.Sprint(u.name, u.objects))
}

func lastValue(result *rpc.Result, err error) (value string, _ error) {
	if err != nil {
		return "", err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return "", err
		}
		for row := range int(batch.NumRows()) {
			value = strings.Clone(batch.Column(0).ValueStr(row))
		}
	}
	return value, nil
}

// inSteps runs statements with placeholders through the Go client.
func inSteps(steps ...string) sqlRunner {
	return func(u *sqlUser, statement string) (value string, err error) {
		placeholders := u.placeholders(statement)
		for _, step := range steps {
			value, err = lastValue(u.node.SQL(u.ctx, placeholders.Replace(step)))
			if err != nil {
				return "", err
			}
		}
		return value, nil
	}
}

func (u *sqlUser) inDuckDB(statement string) (string, error) {
	return lastValue(u.node.Execute(u.ctx, wire.Statement{SQL: statement, NoPushdown: true}))
}

func (u *sqlUser) inTransaction(statement string) (string, error) {
	tx := kit.Must(u.node.Begin(u.ctx))
	defer tx.Rollback(u.ctx)
	return lastValue(u.node.SQL(tx.In(u.ctx), statement))
}

func (u *sqlUser) inTask(statement string) (string, error) {
	placeholders := u.placeholders(statement)
	run := func(step string) (string, error) { return lastValue(u.node.SQL(u.ctx, placeholders.Replace(step))) }
	body := "$sql"
	if strings.HasPrefix(statement, "SELECT") {
		body = "CREATE TABLE $new AS $sql"
	}
	kit.Must(run("CREATE TASK $new SCHEDULE '0 0 29 2 *' AS " + body))
	kit.Must(run("EXECUTE TASK $new"))

	outcome := ""
	kit.Await(u.t, "the end of the task", func() bool {
		outcome = kit.Must(run(`SELECT state || coalesce(error, '') FROM system.task_history
			WHERE state IN ('succeeded', 'failed')`))
		return outcome != ""
	})
	kit.Must(run("DROP TASK $new"))
	if outcome != "succeeded" {
		return "", errors.New(outcome)
	}
	return run("FROM $new")
}

func (u *sqlUser) readTicket(c *flightsql.Client, ticket *flight.Ticket) (value string, _ error) {
	rows, err := c.DoGet(u.ctx, ticket)
	if err != nil {
		return "", err
	}
	defer rows.Release()
	for rows.Next() {
		if batch := rows.RecordBatch(); batch.NumRows() > 0 {
			value = strings.Clone(batch.Column(0).ValueStr(0))
		}
	}
	return value, rows.Err()
}

func (u *sqlUser) withTicket(statement string) (string, error) {
	return u.readTicket(u.flight, &flight.Ticket{Ticket: jsonOf(wire.Statement{SQL: statement})})
}

func (u *sqlUser) onFlightSQL(statement string) (string, error) {
	info, err := u.flightSQL.Execute(u.ctx, statement)
	if err != nil {
		return "", err
	}
	return u.readTicket(u.flightSQL, info.Endpoint[0].Ticket)
}

func (u *sqlUser) preparedOnFlightSQL(statement string) (string, error) {
	prepared, err := u.flightSQL.Prepare(u.ctx, statement)
	if err != nil {
		return "", err
	}
	defer prepared.Close(u.ctx)
	info, err := prepared.Execute(u.ctx)
	if err != nil {
		return "", err
	}
	return u.readTicket(u.flightSQL, info.Endpoint[0].Ticket)
}

// onPostgres sends a script with placeholders as one message.
func onPostgres(script string) sqlRunner {
	return func(u *sqlUser, statement string) (value string, _ error) {
		defer textAnswer(u.t, u.postgres, "ROLLBACK")
		results, err := u.postgres.PgConn().Exec(u.ctx, u.placeholders(statement).Replace(script)).ReadAll()
		for _, result := range results {
			for _, row := range result.Rows {
				value = string(row[0])
			}
		}
		return value, err
	}
}

func (u *sqlUser) preparedOnPostgres(statement string) (value string, err error) {
	err = u.postgres.QueryRow(u.ctx, statement).Scan(&value)
	return value, err
}

func (u *sqlUser) copyToStdout(statement string) (string, error) {
	var out strings.Builder
	_, err := u.postgres.PgConn().CopyTo(u.ctx, &out, "COPY ("+statement+") TO STDOUT")
	return strings.TrimSpace(out.String()), err
}

// inConsole finds the value in the response by a pattern. A response without a value is the error.
func inConsole(view, pattern string) sqlRunner {
	return func(u *sqlUser, statement string) (string, error) {
		form := url.Values{"csrf": {u.csrf}, "view": {view}, "sql": {statement}}
		page, err := bodyOf(u.browser.PostForm(u.origin+"/sql", form))
		if err != nil {
			return "", err
		}
		if match := regexp.MustCompile(pattern).FindStringSubmatch(page); match != nil {
			return match[1], nil
		}
		return "", errors.New(html.UnescapeString(regexp.MustCompile(`(<[^>]*>|\s)+`).ReplaceAllString(page, " ")))
	}
}
