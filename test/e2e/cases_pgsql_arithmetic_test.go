package e2e

import (
	_ "embed"
	"errors"
	"fmt"
	"math/big"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

//go:embed testdata/arithmetic.sql
var arithmeticScript string

// TestPostgresArithmetic compares values, types and SQLSTATEs with PostgreSQL's, in the engine and in DuckDB.
func TestPostgresArithmetic(t *testing.T) {
	t.Parallel()
	tarn := connectTo(t, startPostgresPort(t))
	postgres := connectTo(t, startPostgreSQL(t))
	compare := func(statement string, parameters ...[]byte) {
		want, _ := typedAnswer(t, postgres, statement, parameters)
		if got, err := typedAnswer(t, tarn, statement, parameters); got != want {
			t.Errorf("%s\n got %s, %v\nwant %s", statement, got, err, want)
		}
	}

	for statement := range strings.Lines(arithmeticScript) {
		if !strings.HasPrefix(statement, "--") {
			compare(statement)
		}
		if strings.HasPrefix(statement, "SELECT") {
			compare("WITH t AS (SELECT * FROM public.t WHERE random() < 2) " + statement) // the engine lacks random
		}
	}
	compare("SELECT id / 2 * $1, price / $2 FROM t WHERE qty / 10 = $3 ORDER BY id",
		[]byte("3"), []byte("0.7"), []byte("2"))
}

// checkDistributedVariances compares the merged partial aggregates of a cluster with those of a single DuckDB, which
// TestPostgresArithmetic compares with PostgreSQL.
func checkDistributedVariances(t *testing.T, n *testproc.Node) {
	_, port, _ := net.SplitHostPort(n.Announced("PostgreSQL"))
	c := securedLake{n, port}.connectAs(t, "writer", "CREATE TABLE m (k int, n bigint, d numeric(20,2), f float8)")
	const segments, rows = 3, 60_000 // a scan stays local for its first MiB
	for segment := range segments {
		insert := fmt.Sprintf(`INSERT INTO m SELECT least(i, %d), nullif(h, 0) * 4000000000, h / -7.0, 1e9 + sin(i)
			FROM (SELECT i, i * i * 7919 %% 1000000007 AS h FROM range(%d) r (i))`, 2+segment, rows-segment)
		kit.WantEqual(t, insert, textAnswer(t, c, insert), "")
	}

	const variances = `stddev(n), stddev_pop(n), variance(d), var_pop(d) FILTER (WHERE k > 2), var_samp(k), avg(d),
		round(stddev(f)::numeric(20,10), 4), round(var_pop(f)::numeric(20,10), 4)`
	for _, query := range []string{
		"SELECT " + variances + " FROM m", "SELECT k, " + variances + " FROM m GROUP BY k ORDER BY k",
	} {
		want := textAnswer(t, c, "WITH m AS (SELECT * FROM public.m WHERE random() < 2) "+query)
		if got := textAnswer(t, c, query); got != want || strings.HasPrefix(got, "ERROR") {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
		if plan := textAnswer(t, c, "EXPLAIN "+query); !strings.Contains(plan, " on node ") {
			t.Errorf("no other node takes part: %s", plan)
		}
	}
}

// typedAnswer returns the types and rows of a result, or its SQLSTATE. Numerics are rounded to the scale of a quotient.
func typedAnswer(t *testing.T, c *pgx.Conn, statement string, parameters [][]byte) (string, error) {
	result := c.PgConn().ExecParams(t.Context(), statement, parameters, nil, nil, nil).Read()
	if failure, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		return failure.Code, failure
	}
	if result.Err != nil {
		t.Fatal(result.Err)
	}

	var answer strings.Builder
	for _, row := range result.Rows {
		for i, cell := range row {
			text := string(cell)
			oid := result.FieldDescriptions[i].DataTypeOID
			if number, ok := new(big.Rat).SetString(text); ok && oid == pgtype.NumericOID {
				text = number.FloatString(16)
			}
			fmt.Fprintf(&answer, "%s::%d ", text, oid)
		}
		answer.WriteString("; ")
	}
	return answer.String(), nil
}
