package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/test/kit/testproc"
)

// The tests in this file run BI tools on a lake. The integration suites dbt and tools install them.

// toolProgram returns the path of a program that "make integration SUITE=tools" has installed with Python.
func toolProgram(t *testing.T, name string) string {
	t.Helper()
	return filepath.Join(installed(t, "TARN_TOOLS"), name)
}

// TestDBT builds the models and snapshots in testdata/dbt twice, with new orders and changed customers in between.
func TestDBT(t *testing.T) {
	dbt := toolProgram(t, "dbt")
	n := startSQLNode(t)
	host, port := servePostgres(t, n)
	out := t.TempDir()
	run := func(command ...string) {
		t.Helper()
		cmd := exec.CommandContext(
			t.Context(), dbt, append([]string{"--no-use-colors", "--log-path", out}, command...)...,
		)
		cmd.Args = append(
			cmd.Args, "--project-dir", "testdata/dbt", "--profiles-dir", "testdata/dbt", "--target-path", out,
		)
		cmd.Env = append(os.Environ(), "TARN_HOST="+host, "TARN_PORT="+port)
		if text, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("dbt %s: %v\n%s", strings.Join(command, " "), err, text)
		}
	}

	n.Tarn("query", "CREATE SCHEMA shop")
	n.Tarn("query",
		"CREATE TABLE shop.orders (id BIGINT NOT NULL, country VARCHAR, placed TIMESTAMP, total DECIMAL(10,2))")
	n.Tarn("query", "INSERT INTO shop.orders VALUES (1, 'IT', '2024-05-01', 20), (2, 'IT', '2024-05-02', 150), (3, "+
		"'FR', '2024-05-03', 100)")
	n.Tarn("query", "CREATE TABLE shop.customers (id BIGINT NOT NULL, city VARCHAR, updated TIMESTAMP)")
	n.Tarn("query", "INSERT INTO shop.customers SELECT *, '2024-05-01' FROM (VALUES (1, 'Rome'), (2, 'Lyon'), (3, "+
		"'Graz'), (4, 'Bern'), (5, 'Oslo'))")
	run("build")
	const revenue = "SELECT name, orders, revenue FROM marts.revenue ORDER BY name"
	n.WantQuery(revenue, "France,1,100.00\nItaly,2,170.00")
	n.WantQuery("SELECT id FROM marts.large_orders ORDER BY id", "2\n3")
	n.WantQuery("SELECT id FROM marts.italian_orders ORDER BY id", "1\n2")
	n.WantQuery("SELECT country, id FROM marts.last_orders ORDER BY id", "IT,2\nFR,3")
	const totals = "SELECT * FROM marts.country_totals JOIN marts.revenue_ranks ON total = revenue ORDER BY place"
	n.WantQuery(totals, "IT,170.00,1,170.00\nFR,100.00,2,100.00")

	n.Tarn("query", "INSERT INTO shop.orders VALUES (4, 'FR', '2024-05-04', 300), (5, 'IT', '2024-05-05', 1)")
	// only the strategy check detects this change
	n.Tarn("query", "UPDATE shop.customers SET city = 'Nice' WHERE id = 2")
	// only the strategy timestamp detects this change
	n.Tarn("query", "UPDATE shop.customers SET updated = '2024-05-02' WHERE id = 3")
	n.Tarn("query", "DELETE FROM shop.customers WHERE id = 4")
	n.Tarn("query", "UPDATE shop.customers SET city = NULL, updated = '2024-05-03' WHERE id = 5")
	n.Tarn("query", "INSERT INTO shop.customers VALUES (6, 'Riga', '2024-05-04')")
	run("build")
	n.WantQuery(revenue, "France,2,400.00\nItaly,3,171.00")
	n.WantQuery("SELECT id FROM marts.large_orders ORDER BY id", "2\n3\n4")
	n.WantQuery("SELECT id FROM marts.italian_orders ORDER BY id", "1\n2\n5")
	n.WantQuery("SELECT country, id FROM marts.last_orders ORDER BY id", "FR,4\nIT,5")
	n.WantQuery(totals, "FR,400.00,1,400.00\nIT,171.00,2,171.00")
	n.WantQuery("SELECT name, mode FROM system.materialized_views ORDER BY 1",
		"marts.country_totals,additive\nmarts.revenue_ranks,full")
	wantSnapshots(n)
	if tables := n.Tarn("table", "list"); strings.Contains(tables, "dbt_tmp") {
		t.Errorf("dbt has left tables:\n%s", tables)
	}

	run("run", "--full-refresh", "--select", "country_totals")
	n.WantQuery(totals, "FR,400.00,1,400.00\nIT,171.00,2,171.00")
	run("docs", "generate")
	catalog, err := os.ReadFile(filepath.Join(out, "catalog.json"))
	if err != nil || !strings.Contains(string(catalog), `"numeric(10,2)"`) {
		t.Errorf("%v: the catalog of dbt has no types: %.2000s", err, catalog)
	}
}

// wantSnapshots checks the snapshots of TestDBT after the second run. Times from dbt's clock appear as "run 1" and "run
// 2".
func wantSnapshots(n *testproc.Node) {
	n.T.Helper()
	n.WantQuery(`SELECT id, city, dbt_valid_from::DATE,
		CASE WHEN dbt_valid_to > '2025-01-01' THEN 'run 2' ELSE dbt_valid_to::DATE::VARCHAR END
		FROM marts.customers_by_timestamp ORDER BY id, dbt_valid_from`, `1,Rome,2024-05-01,
2,Lyon,2024-05-01,
3,Graz,2024-05-01,2024-05-02
3,Graz,2024-05-02,
4,Bern,2024-05-01,run 2
5,Oslo,2024-05-01,2024-05-03
5,,2024-05-03,
6,Riga,2024-05-04,`)

	n.WantQuery(`WITH runs AS (SELECT dbt_valid_from AS began, 'run ' || rank() OVER (ORDER BY dbt_valid_from) AS run
		FROM marts.customers_by_check GROUP BY 1)
		SELECT id, city, f.run, t.run, dbt_is_deleted
		FROM marts.customers_by_check JOIN runs f ON f.began = dbt_valid_from
		LEFT JOIN runs t ON t.began = dbt_valid_to ORDER BY id, f.run`, `1,Rome,run 1,,False
2,Lyon,run 1,run 2,False
2,Nice,run 2,,False
3,Graz,run 1,,False
4,Bern,run 1,run 2,False
4,Bern,run 2,,True
5,Oslo,run 1,run 2,False
5,,run 2,,False
6,Riga,run 2,,False`)
}

// TestODBC runs testdata/odbc_client.py, and a query in isql, with the driver of PostgreSQL for ODBC.
func TestODBC(t *testing.T) {
	t.Parallel()
	python := toolProgram(t, "python")
	isql, err := exec.LookPath("isql")
	if err != nil {
		t.Skip("unixODBC is not installed: apt-get install unixodbc odbc-postgresql")
	}
	host, port := servePostgres(t, startSQLNode(t))
	runClient(t, python, "testdata/odbc_client.py", host, port)

	cmd := exec.CommandContext(t.Context(), isql, "-b", "-d,", "-k",
		"DRIVER=PostgreSQL Unicode;SERVER="+host+";PORT="+port+";DATABASE=lake;UID=ana")
	cmd.Stdin = strings.NewReader("SELECT id, country FROM shop.orders ORDER BY id\n")
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "1,IT\n2,Größe\n3,\n" {
		t.Errorf("isql: %v\n%s", err, out)
	}
}

// TestSuperset has Apache Superset make a chart of the orders of the shop, opens it in Chromium, and compares the
// numbers that the page draws with those of Tarn. If TARN_PICTURE is a file, the picture of the page stays there.
func TestSuperset(t *testing.T) {
	programs := installed(t, "TARN_SUPERSET")
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Skip("chromium is not installed: apt-get install chromium")
	}
	picture := os.Getenv("TARN_PICTURE")
	if picture == "" {
		picture = filepath.Join(t.TempDir(), "chart.png")
	}

	n := startSQLNode(t)
	shop := t.TempDir()
	n.Tarn("generate", shop, "--rows", "200000")
	n.Tarn("query", "CREATE SCHEMA shop")
	n.Tarn("ingest", "shop.orders", filepath.Join(shop, "orders"), "--create")
	host, port := servePostgres(t, n)
	script := exec.CommandContext(t.Context(), filepath.Join(programs, "python"), "testdata/superset/chart.py",
		startSuperset(t, programs), "postgresql+psycopg2://ana@"+host+":"+port+"/lake", chromium, picture)
	script.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var problems strings.Builder
	script.Stderr = &problems
	points, err := script.Output()
	if err != nil {
		t.Fatalf("chart.py: %v\n%s", err, problems.String())
	}

	n.WantQuery(`SELECT epoch_ms(date_trunc('month', ordered_at)), country, sum(total) FROM shop.orders
		WHERE country IN (SELECT country FROM shop.orders GROUP BY 1 ORDER BY sum(total) DESC LIMIT 5)
		GROUP BY 1, 2 ORDER BY 1, 2`, strings.TrimSpace(string(points)))
	if info, err := os.Stat(picture); err != nil || info.Size() > 150_000 {
		t.Errorf("the picture: %v, %+v; want at most 150 kB", err, info)
	}
}

// startSuperset starts Superset with an empty database of its own, and returns its URL.
func startSuperset(t *testing.T, programs string) string {
	t.Helper()
	config, err := filepath.Abs("testdata/superset/superset_config.py")
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	superset := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(programs, "superset"), args...)
		cmd.Env = append(os.Environ(), "SUPERSET_HOME="+home, "SUPERSET_CONFIG_PATH="+config,
			"FLASK_APP=superset.app:create_app()")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		return cmd
	}
	for _, args := range [][]string{
		{"db", "upgrade"},
		{
			"fab", "create-admin", "--username", "admin", "--password", "admin", "--firstname", "Ana", "--lastname",
			"Admin", "--email", "ana@example.com",
		},
		{"init"}, // the rights of an administrator
	} {
		if out, err := superset(args...).CombinedOutput(); err != nil {
			t.Fatalf("superset %s: %v\n%s", args[0], err, out)
		}
	}

	server := superset("run", "--host", "127.0.0.1", "--port", "0")
	log, err := server.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	lines := bufio.NewScanner(log)
	var last strings.Builder
	for lines.Scan() {
		if url := supersetURL.FindString(lines.Text()); url != "" {
			go func() { // keep the pipe empty
				for lines.Scan() {
				}
			}()
			return url
		}
		last.WriteString(lines.Text() + "\n")
	}
	t.Fatalf("superset run has ended:\n%s", last.String())
	return ""
}

var supersetURL = regexp.MustCompile(`http://127\.0\.0\.1:[0-9]+`)
