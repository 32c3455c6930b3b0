package e2e

import (
	"net"
	"os"
	"os/exec"
	"testing"
)

// The programs in testdata use the lake with the libraries that people use. "make integration SUITE=sql" installs
// these, and says where they are.

// TestClientADBC runs testdata/adbc.py, which queries and loads tables with ADBC and pandas.
func TestClientADBC(t *testing.T) {
	t.Parallel()
	python := installed(t, "TARN_PYTHON")
	_, addr := startFlightSQL(t)
	runClient(t, python, "testdata/adbc.py", "grpc://"+addr)
}

// TestClientPsycopg runs testdata/psycopg_client.py: prepared statements, cursors and COPY.
func TestClientPsycopg(t *testing.T) {
	t.Parallel()
	python := installed(t, "TARN_PYTHON")
	runClient(t, python, "testdata/psycopg_client.py", "postgresql://"+startClientLake(t))
}

// TestClientPandas runs testdata/pandas_client.py, which reads and writes tables with pandas and SQLAlchemy.
func TestClientPandas(t *testing.T) {
	t.Parallel()
	python := installed(t, "TARN_PYTHON")
	runClient(t, python, "testdata/pandas_client.py", "postgresql://"+startClientLake(t))
}

// TestClientJDBC runs testdata/JdbcClient.java, which uses pgJDBC as BI tools do.
func TestClientJDBC(t *testing.T) {
	t.Parallel()
	driver := installed(t, "TARN_PGJDBC")
	java, err := exec.LookPath("java")
	if err != nil {
		t.Skip("java is not installed: apt-get install default-jdk-headless")
	}
	runClient(t, java, "-cp", driver, "testdata/JdbcClient.java", "jdbc:postgresql://"+startClientLake(t)+"?user=ana")
}

// installed returns the path in an environment variable, or skips the test.
func installed(t *testing.T, variable string) string {
	t.Helper()
	path := os.Getenv(variable)
	if path == "" {
		t.Skipf("%s is not set: \"make integration\" lists the suites that install such peers", variable)
	}
	return path
}

// startClientLake starts an empty lake, and returns where clients of PostgreSQL find it: host:port/lake.
func startClientLake(t *testing.T) string {
	t.Helper()
	return net.JoinHostPort(servePostgres(t, startSQLNode(t))) + "/lake"
}

func runClient(t *testing.T, program string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
