package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// The correct results of retail, counted by two other programs, in data/README.md.
const (
	retailRows     = 541909
	retailRevenue  = "9747747.934"
	retailCounts   = "541909,25900,4070,4372,38,5176450"
	retailUKRows   = "495478"
	retailUK       = "8187806.364"
	retailNullIDs  = "135080"
	retailReturns  = "10624"
	retailFirst    = "2010-12-01 08:26:00"
	retailLast     = "2011-12-09 12:50:00"
	retailDistinct = `count(*), count(distinct "InvoiceNo"), count(distinct "StockCode"), ` +
		`count(distinct "CustomerID"), count(distinct "Country"), sum("Quantity")`
)

// loadRetail ingests the days, one commit a file. The short form has only the first days.
func loadRetail(t *testing.T) (*testproc.Node, []string) {
	dir := kit.Data(t, "retail", "by-day")
	files, err := filepath.Glob(filepath.Join(dir, "*.csv"))
	if err != nil || len(files) != 305 {
		t.Fatalf("%d files, %v; want 305", len(files), err)
	}
	if testing.Short() {
		dir = t.TempDir()
		files = files[:8]
		for i, file := range files {
			files[i] = filepath.Join(dir, filepath.Base(file))
			kit.Must(0, os.WriteFile(files[i], kit.Must(os.ReadFile(file)), 0o600))
		}
	}

	n := testproc.Start(t)
	n.Tarn("ingest", "retail", files[0], "--create", "--partition-by", `month("InvoiceDate")`, "--sort-by",
		"InvoiceDate", "--key", "first")
	// otherwise a slow load loses old versions that need space
	n.Tarn("table", "alter", "retail", "set", "retain-versions=1000")
	n.Tarn("ingest", "retail", dir, "--key", "first") // does not load the first file again
	return n, files
}

func TestRetail(t *testing.T) {
	t.Parallel()
	n, files := loadRetail(t)
	t.Run("command line", func(t *testing.T) { retailCLI(t, n.For(t)) })
	t.Run("Go client", func(t *testing.T) { retailClient(t, n.For(t)) })
	t.Run("another Flight client", func(t *testing.T) { retailFlight(t, n.For(t)) })
	t.Run("a version a day", func(t *testing.T) { retailVersions(t, n.For(t), files) })
	t.Run("again", func(t *testing.T) { retailAgain(t, n.For(t), files) })
	t.Run("mounted", func(t *testing.T) {
		kit.Long(t) // the known answers are for all days
		m := n.For(t).Mount()
		t.Run("Parquet by DuckDB", func(t *testing.T) { retailDuck(t, m) })
		t.Run("CSV by sort and awk", func(t *testing.T) { retailAwk(t, m) })
	})
	t.Run("verify", func(t *testing.T) {
		if out := n.Tarn("segment", "verify", "retail"); !strings.Contains(out, "intact") {
			t.Errorf("verify says %s", out)
		}
	})
}

func retailCLI(t *testing.T, n *testproc.Lake) {
	kit.Long(t) // the known answers are for all days
	n.WantQuery("SELECT "+retailDistinct+" FROM retail", retailCounts)
	n.WantQuery(`SELECT sum("Quantity" * "UnitPrice"), min("InvoiceDate"), max("InvoiceDate") FROM retail`,
		retailRevenue+","+retailFirst+","+retailLast)
	n.WantQuery(`SELECT count(*) FROM retail WHERE "CustomerID" IS NULL`, retailNullIDs)
	n.WantQuery(`SELECT count(*) FROM retail WHERE "Quantity" < 0`, retailReturns)
	n.WantQuery(`SELECT count(*), sum("Quantity" * "UnitPrice") FROM retail WHERE "Country" = 'United Kingdom'`,
		retailUKRows+","+retailUK)
	out := n.Tarn("scan", "retail", "--where", "Country = 'United Kingdom'", "--select",
		"count(*), sum(Quantity*UnitPrice)", "--output", "csv")
	_, rows, _ := strings.Cut(strings.TrimSpace(out), "\n")
	if want := retailUKRows + "," + retailUK; !testproc.SameCells(rows, want) {
		t.Errorf("tarn scan says %q; want %s", out, want)
	}
}

func retailClient(t *testing.T, n *testproc.Lake) {
	kit.Long(t) // the known answers are for all days
	c := n.Dial()
	q := &expr.Query{
		Table: "retail",
		Where: expr.New(expr.Eq, expr.Col("Country"), expr.Str("United Kingdom")),
		Select: []expr.Item{
			{Expr: expr.New(expr.Count, expr.New(expr.Star))},
			{Expr: expr.New(expr.Sum, expr.New(expr.Mul, expr.Col("Quantity"), expr.Col("UnitPrice")))},
		},
	}
	for batch, err := range c.Scan(t.Context(), q) {
		if err != nil {
			t.Fatal(err)
		}
		rows, sum := batch.Column(0).ValueStr(0), batch.Column(1).ValueStr(0)
		if rows != retailUKRows || sum != retailUK {
			t.Errorf("got %s rows and %s; want %s and %s", rows, sum, retailUKRows, retailUK)
		}
	}
	var rows int64
	for batch, err := range c.Scan(t.Context(), &expr.Query{Table: "retail"}) {
		if err != nil {
			t.Fatal(err)
		}
		rows += batch.NumRows()
	}
	if rows != retailRows {
		t.Errorf("a full scan has %d rows; want %d", rows, retailRows)
	}
}

// retailFlight uses arrow-go's client and bare SQL: nothing of ours.
func retailFlight(t *testing.T, n *testproc.Lake) {
	kit.Long(t) // the known answers are for all days
	c, err := flight.NewClientWithMiddleware(n.Addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for query, want := range map[string]string{
		"SELECT " + retailDistinct + " FROM retail":      retailCounts,
		`SELECT sum("Quantity"*"UnitPrice") FROM retail`: retailRevenue,
		`SELECT count(*), sum("Quantity"*"UnitPrice") FROM retail WHERE "Country" = 'United Kingdom'`: retailUKRows +
			"," + retailUK,
		`SELECT count(*) FROM retail WHERE "CustomerID" IS NULL`: retailNullIDs,
	} {
		info, err := c.GetFlightInfo(t.Context(), &flight.FlightDescriptor{
			Type: flight.DescriptorCMD,
			Cmd:  []byte(query),
		})
		if err != nil {
			t.Fatal(err)
		}
		stream, err := c.DoGet(t.Context(), info.Endpoint[0].Ticket)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := flight.NewRecordReader(stream)
		if err != nil {
			t.Fatal(err)
		}
		var cells []string
		for rows.Next() {
			for _, col := range rows.RecordBatch().Columns() {
				cells = append(cells, col.ValueStr(0))
			}
		}
		if err := rows.Err(); err != nil && err != io.EOF {
			t.Fatal(err)
		}
		if got := strings.Join(cells, ","); !testproc.SameCells(got, want) {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
}

// retailVersions checks that the table after any day holds the files so far.
func retailVersions(t *testing.T, n *testproc.Lake, files []string) {
	c := n.Dial()
	history, err := c.History(t.Context(), "retail")
	if err != nil {
		t.Fatal(err)
	}

	// the others change no rows
	history = slices.DeleteFunc(history, func(c wire.Commit) bool { return c.Operation != "append" })
	if len(history) != len(files) {
		t.Fatalf("%d versions; want one a file: %d", len(history), len(files))
	}

	total := int64(0)
	for i, v := range history {
		total += csvRows(t, files[i])
		if v.TotalRows != total {
			t.Fatalf("version %d (after %s): %d rows; want %d", v.Version, filepath.Base(files[i]), v.TotalRows, total)
		}
		if i%50 == 0 {
			rows := fmt.Sprint(total)
			n.WantQuery("SELECT count(*) FROM retail", rows, "--at", fmt.Sprint(v.Version))
			n.WantQuery("SELECT count(*) FROM retail", rows, "--at",
				v.Time.UTC().Format("2006-01-02T15:04:05.999999999Z"))
		}
	}
}

// csvRows counts the rows of a file by lines: no field of retail spans lines.
func csvRows(t *testing.T, file string) int64 {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return int64(strings.Count(string(b), "\n")) - 1
}

func retailAgain(t *testing.T, n *testproc.Lake, files []string) {
	rows := int64(0)
	for _, file := range files {
		rows += csvRows(t, file)
	}
	n.Tarn("ingest", "retail", filepath.Dir(files[0]), "--key", "first")
	n.WantQuery("SELECT count(*) FROM retail", fmt.Sprint(rows))
}

func retailDuck(t *testing.T, mnt string) {
	from := fmt.Sprintf("FROM read_parquet('%s/retail/**/*.parquet'", mnt)
	for _, hive := range []string{")", ", hive_partitioning=true)"} {
		for query, want := range map[string]string{
			"SELECT " + retailDistinct + " " + from +
				hive: retailCounts,
			`SELECT sum("Quantity"*"UnitPrice")::VARCHAR ` + from +
				hive: retailRevenue,
			`SELECT count(*), sum("Quantity"*"UnitPrice")::VARCHAR ` + from + hive +
				` WHERE "Country"='United Kingdom'`: retailUKRows + "," + retailUK,
			`SELECT count(*) ` + from + hive +
				` WHERE "CustomerID" IS NULL`: retailNullIDs,
			`SELECT count(*) ` + from + hive +
				` WHERE "Quantity" < 0`: retailReturns,
			`SELECT min("InvoiceDate")::VARCHAR, max("InvoiceDate")::VARCHAR ` + from +
				hive: retailFirst + "," + retailLast,
		} {
			if got := duck(t, query); len(got) != 1 || !testproc.SameCells(got[0], want) {
				t.Errorf("DuckDB: %s\n got %v\nwant %s", query, got, want)
			}
		}
	}
}

// retailAwk reads the CSV tree with the oldest tools there are. Country is the
// last column and, like the numbers before it, never quoted.
func retailAwk(t *testing.T, mnt string) {
	const rows = `cat $(find . -name '*.csv') | grep -v '^InvoiceNo' | `
	for script, want := range map[string]string{
		`wc -l`: fmt.Sprint(retailRows),
		`awk -F, '{print $NF}' | sort -u | wc -l`:              "38",
		`awk -F, '$NF=="United Kingdom"' | wc -l`:              retailUKRows,
		`cut -d, -f1 | sort -u | wc -l`:                        "25900",
		`awk -F, '{s+=$(NF-4)} END {print s}'`:                 "5176450",
		`awk -F, '$(NF-1)==""' | wc -l`:                        retailNullIDs,
		`awk -F, '{print $(NF-3)}' | sort | sed -n 1p`:         retailFirst,
		`awk -F, '{print $(NF-3)}' | sort | sed -n '$p'`:       retailLast,
		`awk -F, '{s+=$(NF-4)*$(NF-2)} END {printf "%.3f",s}'`: retailRevenue,
	} {
		cmd := exec.Command("bash", "-o", "pipefail", "-c", "export LC_ALL=C; "+rows+script)
		cmd.Dir = filepath.Join(mnt, ".csv", "retail")
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != want {
			t.Errorf("%s\n got %s (%v)\nwant %s", script, got, err, want)
		}
	}
}
