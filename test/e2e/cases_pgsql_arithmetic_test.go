package e2e

import (
	_ "embed"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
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
