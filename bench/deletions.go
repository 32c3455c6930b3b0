package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
)

// filteredSum is a query that sums 1% of the rows, scattered over the table.
const filteredSum = "SELECT sum(balance) FROM customers WHERE balance BETWEEN %d AND %d"

// deletions times the deletion of 1% of the rows. It should take no longer than an append and three queries with the
// same filter.
func deletions(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	n, stop, err := b.customersNode(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()

	round := 0
	deleting := &loading{figure: result.Figure{Engine: string(engine.Tarn)}, once: func() (time.Duration, error) {
		round++
		return timed(
			ctx,
			n,
			fmt.Sprintf("DELETE FROM customers WHERE balance BETWEEN %d AND %d", round*10_000, round*10_000+9_999),
		)
	}}
	reading := &loading{
		figure: result.Figure{Engine: "tarn, an append and three filtered sums"},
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
	return b.beside([]*loading{deleting, reading}, 1)
}

// deletedRows times a query on a table with 5% of its rows deleted, against the same table without deletions.
func deletedRows(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	n, stop, err := b.customersNode(ctx)
	if err != nil {
		return nil, err
	}
	defer stop()
	if _, err := n.Client.CloneTable(ctx, "customers", "fewer", expr.At{}); err != nil {
		return nil, err
	}
	if _, err := firstValue(ctx, n, "DELETE FROM fewer WHERE balance < 50000"); err != nil {
		return nil, err
	}

	asking := func(table, name string) *loading {
		query := fmt.Sprintf(
			"SELECT since, count(*), sum(balance), max(id) FROM %s GROUP BY since ORDER BY since LIMIT 1", table,
		)
		return &loading{figure: result.Figure{Engine: name}, once: func() (time.Duration, error) {
			if _, err := timed(ctx, n, query); err != nil {
				return 0, err
			}
			return timed(ctx, n, query, query, query, query, query)
		}}
	}
	return b.beside(
		[]*loading{asking("fewer", string(engine.Tarn)), asking("customers", "tarn, no row deleted")}, 1/1.2,
	)
}

// customersNode starts a node with a generated table "customers", whose rows are not sorted by balance.
func (b *bench) customersNode(ctx context.Context) (n *engine.Node, stop func(), err error) {
	dir, err := os.MkdirTemp(b.cache, "customers")
	if err != nil {
		return nil, nil, err
	}
	files, err := b.writeCustomers(dir)
	if err == nil {
		n, err = b.startCustomers(ctx, dir, files[0])
	}
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return n, func() {
		n.Close()
		os.RemoveAll(dir)
	}, nil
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

// beside times two variants of a workload alternately. The target is that the first is faster by a factor of least or
// more.
func (b *bench) beside(all []*loading, least float64) (*result.Work, error) {
	if err := inTurn(all); err != nil {
		return nil, err
	}
	r := &result.Work{
		Data:  "customers",
		Rows:  b.rows,
		Unit:  "s",
		Ours:  all[0].figure,
		Peers: []result.Figure{all[1].figure},
	}
	r.Compare()
	r.Targets = []result.Target{result.Against(r.Peers[0].Engine, r.Peers[0].Ratio, least, 0)}
	return r, nil
}
