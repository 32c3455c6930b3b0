package planner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// duckDBPlan runs a statement in tarn-sqld, after the node's engine has rejected it.
type duckDBPlan struct {
	planner *Planner
	request transport.Forwarded
	refusal error
	tree    syntax.Stmt // nil until the request is parsed; see parsed
}

// InDuckDB returns the plan for a rejected request. tree is its syntax tree, or nil if it was not parsed.
func (s *Planner) InDuckDB(request transport.Forwarded, tree syntax.Stmt, refusal error) Plan {
	return &duckDBPlan{planner: s, request: request, refusal: refusal, tree: tree}
}

func (p *duckDBPlan) parsed() syntax.Stmt {
	if p.tree == nil {
		p.tree = syntax.First(p.request.SQL).Tree()
	}
	return p.tree
}

// Schema implements Plan.
func (p *duckDBPlan) Schema(ctx context.Context, sess session.Session) ([]byte, error) {
	request, node, err := p.planner.beyondEngine(ctx, p.request, p.refusal)
	if err != nil {
		return nil, err
	}
	return p.planner.relay.Schema(ctx, sess, node, request)
}

// Run implements Plan.
func (p *duckDBPlan) Run(ctx context.Context, sess session.Session, out resultset.Sink) error {
	if p.request.SQL != "" && syncstate.HasReplicas(p.planner.engine.Catalog.View()) {
		state, err := sess.State(ctx, p.planner.engine.Catalog)
		if err != nil {
			return err
		}
		if err := checkReplicasOf(ctx, state, p.parsed()); err != nil {
			return err
		}
	}
	return p.forward(ctx, sess, out)
}

// forward sends the request to a tarn-sqld, and passes its messages on.
func (p *duckDBPlan) forward(ctx context.Context, sess session.Session, out resultset.Sink) error {
	s := p.planner
	statement, node, err := s.beyondEngine(ctx, p.request, p.refusal)
	if err != nil {
		return err
	}
	if node == "" {
		statement.Tables = p.prefetchTables(ctx, sess)
	} else {
		p.recordRemoteScans(ctx)
	}

	// A barrier view has no version by which tarn-sqld could pin its scans.
	run := s.relay.Query
	switch {
	case node != "" && p.readsBarrier(ctx, statement.Tables):
		run = s.relay.QueryInSnapshot
	case node == "" && replica.TransactionOf(ctx) == nil && p.readsBarrier(ctx, statement.Tables):
		forward := func(ctx context.Context, sess session.Session) error {
			return p.forward(ctx, sess, out)
		}
		return s.transactions.InNewSnapshot(ctx, sess, session.User(ctx), forward)
	}

	if err := out.Begin(ctx, 0, nil); err != nil { // there may be several tables
		return err
	}
	query := activity.Of(ctx)
	if !statement.Generated {
		query.SetPlan(activity.Plan{Kind: "tarn-sqld"})
	}
	ctx, forget := s.meters.Share(ctx, s.meters.Of(ctx))
	defer forget()

	err = session.OrEndReason(ctx, run(ctx, sess, node, statement, func(m *flight.FlightData) error {
		if header, err := wire.VerifyMessage(m.DataHeader); err == nil && !statement.Generated {
			query.AddResult(header.Rows, 0)
		}
		return out.Forward(m)
	}))
	if err != nil && statement.MemoryBytes > 0 && fault.FromError(err).State == fault.OutOfMemory {
		return fault.FromError(err).WithHint("select fewer rows or columns; the max_memory of %s is %d MiB",
			session.User(ctx), statement.MemoryBytes>>20)
	}
	if err != nil {
		return err
	}
	return out.End()
}

// maxShortStatement is the length in bytes up to which the tables of a statement are sent with it.
const maxShortStatement = 1024

// prefetchTables describes the tables of a client's short query, which saves tarn-sqld a call to the node. Otherwise it
// returns nil; tarn-sqld then calls the node itself, and reports any error.
func (p *duckDBPlan) prefetchTables(ctx context.Context, sess session.Session) *wire.TableList {
	if p.request.Generated || p.request.View != nil || len(p.request.SQL) > maxShortStatement {
		return nil
	}
	names := tableNames(p.parsed())
	if len(names) == 0 {
		return nil
	}
	if p.request.Postgres != nil {
		names = append(names, describedTable(p.parsed())...)
	}

	list, err := p.planner.findTables(ctx, sess, wire.FindTables{Names: names})
	if err != nil {
		return nil
	}
	return &list
}

// readsBarrier reports whether the statement reads a view that runs as its owner. tables is from prefetchTables.
func (p *duckDBPlan) readsBarrier(ctx context.Context, tables *wire.TableList) bool {
	if tables != nil {
		return slices.ContainsFunc(tables.Views, func(v wire.TableInfo) bool { return v.View.IsBarrier })
	}
	state := p.planner.engine.Catalog.View()
	return slices.ContainsFunc(p.planner.withDependencies(ctx, state, tableNames(p.parsed())), func(name string) bool {
		v, isView := access.View(ctx, state, name)
		return isView && access.RunsAsOwner(ctx, state, v)
	})
}

// describedTable guesses the table, if any, for which a query of the information schema would call the node.
func describedTable(statement syntax.Stmt) []string {
	compared := map[string]string{}
	for b := range syntax.All[*syntax.Binary](statement) {
		if column, ok := b.Left.(*syntax.ColumnRef); ok && b.Op == "=" {
			compared[column.Path.Last().Folded()], _ = syntax.StringValue(b.Right)
		}
	}
	if compared["table_name"] == "" {
		return nil
	}
	return []string{naming.JoinName(compared["table_schema"], compared["table_name"])}
}

func tableNames(statement syntax.Stmt) (names []string) {
	for _, t := range syntax.Tables(statement) {
		names = append(names, naming.JoinName(t.Schema(), t.Name()))
	}
	return names
}

// ViewSchema returns the schema of a view, which may not be in the catalog yet.
func (s *Planner) ViewSchema(
	ctx context.Context, sess session.Session, v *wire.View, exactDecimals bool,
) ([]byte, error) {
	request := transport.Forward(syntax.Format(syntax.SelectAll(syntax.NewTable(v.Name))))
	request.View = v
	request.ExactDecimals = exactDecimals
	request.Generated = true
	refusal := sql.Lacks(fmt.Sprintf("view %q", v.Name)).WithHint("query its tables")
	return s.InDuckDB(request, nil, refusal).Schema(ctx, sess)
}

// beyondEngine builds the tarn-sqld request for a statement that the built-in engine has rejected, and finds a node
// with tarn-sqld. If the rejection has another cause than unsupported SQL, such as a lack of memory, it returns that
// error.
func (s *Planner) beyondEngine(
	ctx context.Context, request transport.Forwarded, refusal error,
) (_ transport.Forwarded, node string, _ error) {
	e := fault.FromError(refusal)
	known := e.Code == fault.InvalidArgument || e.Code == fault.Unsupported || e.Code == fault.TableNotFound ||
		e.Code == fault.ColumnNotFound
	if request.SQL == "" || !known || auth.IsAnonymous(ctx) { // tarn-sqld would call back as a local client
		return transport.Forwarded{}, "", refusal
	}
	if s.relay == nil {
		return transport.Forwarded{}, "", withoutSQLD(request.SQL, refusal, "disabled on this node (--sqld none)",
			"start the node without --sqld none")
	}

	node, ok := s.relay.Find(ctx)
	switch {
	case !ok:
		return transport.Forwarded{}, "", withoutSQLD(request.SQL, refusal, "not installed", "make sql")
	case node != "" && !session.CanDistribute(ctx) && (request.Postgres == nil || request.Postgres.Probe == ""):
		return transport.Forwarded{}, "", fault.Errorf(fault.Unsupported,
			"this statement needs tarn-sqld on the node of its transaction, "+
				"because other nodes cannot see uncommitted changes").
			WithHint("connect to node %s, which has tarn-sqld, or COMMIT first", node)
	}
	request.Refusal = e
	request.MemoryBytes = s.limitsOf(ctx).Memory
	return request, node, nil
}

// withoutSQLD returns the error for a statement that the engine has rejected while tarn-sqld is unavailable. state says
// why it is, and remedy how to change that.
func withoutSQLD(text string, refusal error, state, remedy string) error {
	e := fault.FromError(refusal)
	if e.Hint != "" {
		remedy += "; otherwise: " + e.Hint
	}
	if feature, ok := errors.AsType[sql.Feature](refusal); ok {
		return fault.Errorf(fault.Unsupported, "%s needs tarn-sqld, which is %s", string(feature), state).
			WithHint("%s", remedy)
	}
	if e.Code == fault.Unsupported && syntax.First(text).IsQuery() {
		return e.WithHint("tarn-sqld, which runs all other queries, is %s: %s", state, remedy)
	}
	return refusal
}

// AnswerStatement runs a statement for a node that has no tarn-sqld. meter counts the rows read.
func (s *Planner) AnswerStatement(
	ctx context.Context, sess session.Session, request []byte, meter *progress.Meter, send func([]byte) error,
) error {
	if s.relay == nil {
		return fault.Errorf(fault.Unsupported, "this node has no tarn-sqld")
	}

	ctx, end := s.meters.Share(ctx, meter) // as if the client had called this node
	defer end()
	return s.relay.Answer(ctx, sess, request, s.transactions.InNewSnapshot, send)
}
