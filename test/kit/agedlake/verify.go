package agedlake

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// answers has queries on the content of the lake, with their results. A restore must keep them all.
var answers = map[string]string{
	"SELECT count(*), sum(amount) FROM ledger":               "40|1304",
	"SELECT count(*), sum(amount) FROM ledger_clone":         "40|1304",
	"SELECT name FROM system.objects WHERE name = 'credits'": "credits",
	"SELECT n FROM totals":                                   "20;20",
	"SELECT count(*) FROM evidence":                          "0",
	"SELECT id FROM evidence AS OF VERSION 2":                "1;2",
	"SELECT name FROM people WHERE name < 'f'":               "bob@example.com",
	"SELECT id FROM events ORDER BY id":                      "0;1;2;3",
	"SELECT id FROM copied ORDER BY id":                      "0;1;2;3",
	"SELECT note FROM cold ORDER BY p":                       "month0;month1;month2;month3",
	"SELECT count(DISTINCT at) FROM tiered":                  "4",
	"SELECT count(*) FROM archived":                          "1",
	"SELECT email FROM shop.orders WHERE code = '30'":        "secret3",
}

// Verify reads the content of a lake, including each segment of the schema bulk, and reports every difference from what
// was written.
func Verify(t testing.TB, admin *rpc.Client, size Size) {
	t.Helper()
	for query, want := range answers {
		testnode.WantSQL(t, admin, query, want)
	}
	for number := range Months + 1 {
		query := fmt.Sprintf("SELECT count(*) FROM ledger AS OF VERSION 'month%d' WHERE amount < 0", number)
		testnode.WantSQL(t, admin, query, fmt.Sprint(number+1))
	}
	for row := range stripedRows {
		testnode.WantSQL(t, admin, fmt.Sprint("SELECT note FROM striped WHERE id = ", row), stripedNote(row))
	}
	bucket := buckettest.Bucket{T: t, Client: admin}
	bucket.WantContent("report", fmt.Sprint("month", Months))
	bucket.WantContent("large", buckettest.RandomContent(1, wire.ChunkBytes+1))

	asValues := strings.NewReplacer("|", ", ", ";", "), (")
	for number := range size.Tables {
		name, segments, columns := size.bulkTable(number)
		rows, err := testnode.TrySQL(t.Context(), admin, "SELECT * FROM "+name+" ORDER BY c0")
		kit.NoError(t, err)
		if "("+asValues.Replace(rows)+")" != numberRows(0, segments, columns) {
			t.Errorf("table %s has other rows: %.200s", name, rows)
		}
	}
}
