package planner

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
)

// explainSchema is the result schema of EXPLAIN in DuckDB, and so in the node's engine too.
var explainSchema = arrow.NewSchema([]arrow.Field{
	{Name: "explain_key", Type: arrow.BinaryTypes.String, Nullable: true},
	{Name: "explain_value", Type: arrow.BinaryTypes.String, Nullable: true},
}, nil)

// explain handles wire.ActionExplain.
func (s *Planner) explain(ctx context.Context, sess session.Session, q expr.Query) (_ wire.Explanation, err error) {
	p := Prepared{Statement: &sql.Statement{}}
	p.plan, p.pinned, err = s.plan(ctx, sess, &q, nil)
	if err != nil {
		return wire.Explanation{}, err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s.useView(ctx, sess, &p, end)
	return s.explanation(ctx, sess, p, false)
}

// explanation describes a planned query. With analyze it also runs the query, and discards the rows.
func (s *Planner) explanation(
	ctx context.Context, sess session.Session, p Prepared, analyze bool,
) (wire.Explanation, error) {
	if p.plan.IsRestricted() { // counts after pruning would reveal hidden values
		return wire.Explanation{Query: sql.Format(p.pinned), Plan: p.sides, Restricted: true}, nil
	}
	defer s.engine.InUse.Begin(p.plan.Version())(false)
	e, err := p.plan.Explain(ctx, s.engine.Readers, s.exchange(ctx, sess, p.plan))
	e.Query = sql.Format(p.pinned)
	if p.hidesView {
		for i, step := range e.Plan {
			e.Plan[i] = strings.ReplaceAll(step, p.plan.Snapshot().Name, "a materialized view")
		}
	}
	e.Plan = append(e.Plan, p.sides...)
	if err == nil && analyze {
		e.Actual, err = p.plan.Analyze(ctx, s.engine.Readers, s.exchange(ctx, sess, p.plan))
	}
	if err != nil {
		return e, session.ScanError(ctx, err)
	}
	return e, nil
}

// explainText returns the plan of a query in the format of its EXPLAIN. A UNION ALL has a plan for each branch.
func (s *Planner) explainText(ctx context.Context, sess session.Session, p Prepared) (string, error) {
	branches := p.branches
	if branches == nil {
		branches = []Prepared{p}
	}

	texts := make([]string, len(branches))
	for i, branch := range branches {
		e, err := s.explanation(ctx, sess, branch, p.Explain.Analyze)
		if err != nil {
			return "", err
		}
		texts[i] = e.String()
		if p.Explain.Format == "json" {
			encoded, _ := json.Marshal(e) // never fails
			texts[i] = string(encoded)
		}
	}
	if p.Explain.Format == "json" && len(texts) > 1 {
		return `{"union_all":[` + strings.Join(texts, ",") + "]}", nil
	}
	return strings.Join(texts, "\nUNION ALL\n"), nil
}

// explainPlan answers the EXPLAIN of a query that the node's engine runs. As in tarn-sqld, the first row names the
// engine, and the second has the plan.
type explainPlan struct {
	planner *Planner
	query   Prepared
}

// Schema implements Plan.
func (explainPlan) Schema(context.Context, session.Session) ([]byte, error) {
	return SerializeSchema(explainSchema), nil
}

// Run implements Plan.
func (e explainPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	p := e.query
	if format := p.Explain.Format; format != "" && format != "json" {
		return fault.Errorf(fault.Unsupported, "the node's engine runs this query, and has no EXPLAIN format %s",
			format).
			WithHint("use FORMAT text or json")
	}
	plan, err := e.planner.explainText(ctx, sess, p)
	if err != nil {
		return err
	}

	key := "physical_plan"
	if p.Explain.Analyze {
		key = "analyzed_plan"
	}

	b := array.NewRecordBuilder(memory.DefaultAllocator, explainSchema)
	defer b.Release()
	b.Field(0).(*array.StringBuilder).AppendValues([]string{"tarn", key}, nil)
	b.Field(1).(*array.StringBuilder).AppendValues([]string{"the node's engine runs this statement", plan}, nil)
	return resultset.Send(ctx, out, explainSchema, b.NewRecordBatch())
}
