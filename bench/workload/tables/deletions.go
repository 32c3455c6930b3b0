package tables

import (
	"context"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// filteredSum is a query that sums 1% of the rows, scattered over the table.
const filteredSum = "SELECT sum(balance) FROM customers WHERE balance BETWEEN %d AND %d"

// deletions times the deletion of 1% of the rows. It should take no longer than an append and three queries with the
// same filter.
func deletions(ctx context.Context, b *harness.Bench) error {
	n, err := customersNode(ctx, b)
	if err != nil {
		return err
	}
	defer n.Close()

	round := 0
	deleting := &variant{engine: string(engine.Tarn), once: func() (time.Duration, error) {
		round++
		return timed(
			ctx,
			n,
			fmt.Sprintf("DELETE FROM customers WHERE balance BETWEEN %d AND %d", round*10_000, round*10_000+9_999),
		)
	}}
	reading := &variant{
		engine: "an append and three filtered sums",
		once: func() (time.Duration, error) {
			statements := []string{
				fmt.Sprintf("INSERT INTO customers VALUES (%d, 'new', 0, DATE '2024-01-01')", -round),
			}
			for i := range 3 {
				from := 500_000 + (3*round+i)*10_000
				statements = append(statements, fmt.Sprintf(filteredSum, from, from+9_999))
			}
			return timed(ctx, n, statements...)
		},
	}
	return inTurn(b, "delete", "s", deleting, reading)
}

// deletedRows times a query on a table with 5% of its rows deleted, against the same table without deletions.
func deletedRows(ctx context.Context, b *harness.Bench) error {
	n, err := customersNode(ctx, b)
	if err != nil {
		return err
	}
	defer n.Close()
	if _, err := n.Client.CloneTable(ctx, "customers", "fewer", expr.At{}); err != nil {
		return err
	}
	if _, err := firstValue(ctx, n, "DELETE FROM fewer WHERE balance < 50000"); err != nil {
		return err
	}

	asking := func(table, name string) *variant {
		query := fmt.Sprintf(
			"SELECT since, count(*), sum(balance), max(id) FROM %s GROUP BY since ORDER BY since LIMIT 1", table,
		)
		return &variant{engine: name, once: func() (time.Duration, error) {
			if _, err := timed(ctx, n, query); err != nil {
				return 0, err
			}
			return timed(ctx, n, query, query, query, query, query)
		}}
	}
	return inTurn(b, "five queries", "s", asking("fewer", result.Tarn), asking("customers", "no row deleted"))
}

// customersNode starts a node with a generated table "customers", whose rows are not sorted by balance.
func customersNode(ctx context.Context, b *harness.Bench) (*engine.Node, error) {
	files, err := writeCustomers(b, b.Dir)
	if err != nil {
		return nil, err
	}
	return startCustomers(ctx, b, b.Dir, files[0])
}

// timed runs statements in sequence, and returns their total time.
func timed(ctx context.Context, n *engine.Node, statements ...string) (time.Duration, error) {
	start := time.Now()
	for _, s := range statements {
		if _, err := firstValue(ctx, n, s); err != nil {
			return 0, err
		}
	}
	return time.Since(start), nil
}
