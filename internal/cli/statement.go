package cli

import (
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/shell"
)

// statement is SQL for a node, which may know more of it than this program.
type statement struct {
	text    string
	query   *expr.Query // nil if the parser of this program has refused text
	refusal error       // of the parser
}

// runStatement runs or explains a statement. If no node can be reached, an error of the parser is the more
// useful one, unless the node might know the statement.
func (a *app) runStatement(c *cobra.Command, s *statement, explain bool) error {
	if err := a.checkOutput(); err != nil {
		return err
	}

	reached := false
	err := a.withClient(c.Context(), func(n *client.Client) error {
		reached = true
		if explain {
			return a.explainStatement(c, n, s)
		}

		started := time.Now()
		ctx, stop := shell.ShowProgress(c.Context(), n, a.notes())
		result, err := n.SQL(ctx, s.text) // waits for the first rows
		stop()
		if err != nil {
			return err
		}

		if wire.IsChange(s.text) && !wire.ReturnsRows(s.text) && a.output == "table" {
			return a.printChange(result, wire.RowsAre(s.text), started)
		}

		most := 0
		if s.query != nil {
			most = shown(s.query)
		}
		return a.printResult(result, most, started)
	})
	if !reached && s.refusal != nil && !fault.IsCode(s.refusal, fault.Unsupported) {
		return s.refusal
	}

	return err
}

// dryRun prints how many rows a statement would change.
func (a *app) dryRun(c *cobra.Command, text string) error {
	if !wire.IsChange(text) {
		return fault.Errorf(fault.InvalidArgument, "--dry-run is for statements that change rows: UPDATE, DELETE, MERGE and TRUNCATE").WithHint("leave it out")
	}
	return a.withClient(c.Context(), func(n *client.Client) error {
		started := time.Now()
		result, err := n.SQL(client.DryRun(c.Context()), text)
		if err != nil {
			return err
		}
		return a.printChange(result, "would be "+wire.RowsAre(text), started)
	})
}

// printChange prints how many rows a statement has written, changed or deleted, if it is of such a kind.
func (a *app) printChange(result *client.Result, rowsAre string, started time.Time) error {
	for batch, err := range result.Batches() {
		if err != nil {
			return err
		}
		if counts, ok := batch.Column(0).(*array.Int64); ok && counts.Len() == 1 {
			fmt.Fprintln(a.out, fault.Count(counts.Value(0), "row"), rowsAre)
		}
	}

	a.note("done in %s", time.Since(started).Round(time.Millisecond))
	return nil
}

// explainStatement shows what the engine of the node would read, or else the plan of DuckDB.
func (a *app) explainStatement(c *cobra.Command, n *client.Client, s *statement) error {
	if wire.IsChange(s.text) {
		return fault.Errorf(fault.Unsupported, "--explain is only for statements that read").WithHint("explain the query in the statement: tarn query --explain 'SELECT …'")
	}

	refusal := s.refusal
	if s.query != nil {
		refusal = a.explainQuery(c, n, s.query)
	}

	if refusal == nil || !fault.IsCode(refusal, fault.Unsupported) && !fault.IsCode(refusal, fault.InvalidArgument) {
		return refusal
	}

	result, err := n.SQL(c.Context(), "EXPLAIN "+s.text)
	if fault.IsCode(err, fault.Unsupported) {
		return refusal // the node has no DuckDB
	}

	if err != nil {
		return err
	}

	return a.printPlan(result)
}

// printPlan prints the last column, because a plan is a drawing of several lines.
func (a *app) printPlan(result *client.Result) error {
	if a.output != "table" {
		_, err := a.printRows(result.Schema(), result.Batches(), all)
		return err
	}

	for batch, err := range result.Batches() {
		if err != nil {
			return err
		}
		texts, ok := batch.Column(int(batch.NumCols()) - 1).(*array.String)
		if !ok {
			return fault.Errorf(fault.Internal, "the node sent a plan of type %s", batch.Schema())
		}
		for i := range texts.Len() {
			fmt.Fprintln(a.out, texts.Value(i))
		}
	}

	return nil
}
