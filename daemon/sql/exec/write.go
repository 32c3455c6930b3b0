package exec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/daemon/sql/txn"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// change runs a SQL statement that changes tables, and sends its row count or its RETURNING rows. watchResult may be
// nil.
func (s *Executor) change(
	ctx context.Context, sess session.Session, parsed *sql.Statement, watchResult func() error, out resultset.Sink,
) error {
	sess.StatementID = cmp.Or(parsed.Source.ID, sess.StatementID)
	sent, err := sentAs(ctx, sess, parsed.Source.ID)
	if err != nil {
		return err
	}
	end, err := session.BeginWrite(ctx)
	if err != nil {
		return err
	}
	end = sync.OnceFunc(end)
	defer end()
	c := parsed.Change
	ctx = audit.WithQuery(ctx, activity.Redacted(parsed.Source.SQL))

	kept := s.memory.Keep(ctx)
	defer kept.Close()
	wanted := sess
	if c.Modified() != "" {
		// skipping archived rows would change the result, and they cannot be restored while the statement blocks merges
		sess = sess.WithArchived(wire.ArchivedFail)
	}
	node := s.NewStatement(sess)
	node.Source = parsed.Source
	node.Memory = kept
	isKnown := s.engine.Catalog.ViewIn(ctx).HasStatement(sent.Producer)
	receipt, err := node.Run(ctx, sess, c, sent)
	mayRestore := wanted.Archived == wire.ArchivedRestore
	for try := 0; fault.IsCode(err, fault.Archived) && mayRestore && try < 3; try++ {
		if needed, is := errors.AsType[*scan.ArchivedError](err); is {
			if fault.IsCode(s.orHeld(ctx, c.Modified(), err), fault.Held) {
				break
			}
			if err := s.Planner.RestoreArchived(ctx, needed); err != nil {
				return err
			}
			receipt, err = node.Run(ctx, sess, c, sent)
			continue
		}
		receipt, err = node.Run(ctx, wanted, c, sent) // tarn-sqld requests the rows, which are restored by now
	}
	if err != nil && parsed.Source.IsPostgreSQL() && txn.IsSentAgain(err) {
		return err // the transaction goes on
	}
	if err != nil {
		activity.Of(ctx).AddWritten(c.Written(), wire.Receipt{})
		s.Transactions.Abort(ctx, sess, err) // also if the client has canceled the statement
		return s.FenceKilled(ctx, sent.BatchID, s.orHeld(ctx, c.Modified(), err))
	}

	if c.AlterTask != nil {
		s.services.WakeTasks()
		if c.AlterTask.Do == objdef.ExecuteTask && s.engine.Attempts.IsSafeMode {
			node.Notice = "this node is in safe mode; the task runs only when the leader is not in safe mode"
		}
	}
	if receipt != nil {
		isKnown = receipt.Duplicate
	}
	if isReplay := isKnown && sent.Waited > 0; isReplay || (!node.DryRun && replica.TransactionOf(ctx) == nil) {
		activity.Of(ctx).SetCommitted(isReplay)
	}
	if isExport := c.Copy != nil && c.Copy.Query != ""; receipt != nil && !receipt.Duplicate && !isExport {
		s.committed.Add(receipt.Rows)
		if !node.DryRun {
			activity.Of(ctx).AddWritten(c.Written(), *receipt)
		}
	}
	end() // the client may leave the result unread
	found, batches, err := node.Result(ctx, receipt)
	if err == nil && watchResult != nil {
		err = watchResult()
	}
	if err == nil {
		for _, batch := range batches {
			activity.Of(ctx).AddResult(batch.NumRows(), 0)
		}
		err = resultset.Send(ctx, out, withCommand(found, parsed, node), batches...)
	}
	if err == nil || node.DryRun || replica.TransactionOf(ctx) != nil {
		return err
	}
	return fault.ResultLost(err)
}

// keepText accounts for the copies of a long statement while it runs. Its message is accounted for already.
func (s *Executor) keepText(ctx context.Context, text string) (release func(), _ error) {
	const longBytes, copies = 2 << 20, 2 // as text, and as values or a request to tarn-sqld
	if len(text) <= longBytes {
		return func() {}, nil
	}
	kept := s.memory.Keep(ctx)
	if !kept.Set(copies * int64(len(text))) {
		kept.Close()
		return nil, fault.Errorf(fault.LimitExceeded, "the node has no memory for a statement of %d MiB",
			len(text)>>20).
			WithHint("send fewer long statements at once, or raise --memory-limit of the node")
	}
	return kept.Close, nil
}

// bindCreate evaluates the defaults in a client's table definition. Only CREATE MATERIALIZED VIEW may define a view.
func (s *Executor) bindCreate(ctx context.Context, sess session.Session, req wire.CreateTable) error {
	if req.Options.View != nil {
		return fault.Errorf(fault.InvalidArgument, "the option view cannot be set").WithHint("CREATE MATERIALIZED VIEW")
	}
	return s.NewStatement(sess).BindDefaults(ctx, sess, req.Fields)
}

// Register adds the actions of the SQL layer. Those that may have defaults are handled here, because the node must
// evaluate their SQL first.
func (s *Executor) Register(h action.Handlers) {
	s.Planner.Register(h)
	s.Tables.Register(h)
	s.Transactions.Register(h)

	action.Handle(h, wire.ActionResolve, s.resolveWrite)
	create := func(ctx context.Context, sess session.Session, req wire.CreateTable) (wire.TableInfo, error) {
		if err := s.Tables.CheckSpelling(ctx, req.Name, ""); err != nil {
			return wire.TableInfo{}, err
		}
		if err := s.bindCreate(ctx, sess, req); err != nil {
			return wire.TableInfo{}, err
		}
		return s.Tables.Create(ctx, sess, req)
	}
	action.HandleInSession(h, wire.ActionCreateTable, create)
	alter := func(ctx context.Context, sess session.Session, req wire.AlterTable) (wire.TableInfo, error) {
		if err := s.Tables.CheckSpelling(ctx, req.RenameTo, req.Name); err != nil {
			return wire.TableInfo{}, err
		}
		req.ValidatedAt = 0
		if w := req.Widen; w != nil && (w.Rewrites || w.Using != "") {
			return wire.TableInfo{}, fault.Errorf(fault.InvalidArgument, "only SQL converts the values of a column").
				WithHint("ALTER TABLE t ALTER COLUMN c TYPE … USING …")
		}
		if err := s.NewStatement(sess).BindAlter(ctx, sess, &req); err != nil {
			return wire.TableInfo{}, err
		}
		return s.Tables.Alter(ctx, sess, req)
	}
	action.HandleInSession(h, wire.ActionAlterTable, alter)
}

// NewStatement returns the executor for a call's SQL statement.
func (s *Executor) NewStatement(sess session.Session) *statement.Node {
	return &statement.Node{
		Ingester:     s.engine.Ingester(),
		Queries:      s.Planner,
		Tables:       s.Tables,
		Transactions: s.Transactions,
		Services:     s.services.Statements,
		DryRun:       sess.IsDryRun,
	}
}

// orHeld replaces an error about archived rows with a legal hold error if these rows are held, because restoring them
// would not help.
func (s *Executor) orHeld(ctx context.Context, table string, err error) error {
	needed, is := errors.AsType[*scan.ArchivedError](err)
	if !is {
		return err
	}
	view := s.engine.Catalog.View()
	t, unknown := access.Resolve(ctx, view, table, expr.At{}, access.Write)
	if unknown != nil || t.ID != needed.Table {
		return err
	}
	return cmp.Or(catalog.CheckHeld(view, t.ID, needed.Segments), error(fault.FromError(err).WithHint(
		"restore the archived rows: tarn tier restore %s --for 7d; or: --archived=restore", fault.ShellWord(table),
	)))
}

// sentAs identifies a statement by the id that the client has assigned.
func sentAs(ctx context.Context, sess session.Session, id string) (wire.Sent, error) {
	if id == "" { // the client will not send the statement again
		return wire.Sent{}, nil
	}
	if err := session.CheckStatementID(id); err != nil {
		return wire.Sent{}, err
	}
	batch := wire.BatchID{Producer: session.Scoped(ctx, id), Seq: 1}
	return wire.Sent{BatchID: batch, Waited: sess.Waited}, nil
}

// schema returns the serialized result schema of a statement that changes tables, without running it.
func (s *Executor) schema(ctx context.Context, sess session.Session, parsed *sql.Statement) ([]byte, error) {
	node := s.NewStatement(sess)
	node.Source = parsed.Source
	found, err := node.Schema(ctx, sess, parsed.Change)
	if err != nil {
		return nil, err
	}
	return planner.SerializeSchema(withCommand(found, parsed, node)), nil
}

// withCommand labels a write's result schema, so that clients need not read SQL.
func withCommand(result *arrow.Schema, parsed *sql.Statement, node *statement.Node) *arrow.Schema {
	labels := map[string]string{transport.CommandKey: parsed.Verb}
	if node.Taken.Latest != "" {
		taken, _ := json.Marshal(node.Taken) // it has only strings and integers
		labels[transport.TakenValuesKey] = string(taken)
	}
	if slices.ContainsFunc(node.Counts, func(count int64) bool { return count != 1 }) {
		counts, _ := json.Marshal(node.Counts) // they are integers
		labels[transport.CountsKey] = string(counts)
	}
	if node.Notice != "" {
		labels[transport.NoticeKey] = node.Notice
	}
	if parsed.Change.Returning == nil {
		labels[transport.RowCountKey] = "true"
	}
	return arrow.NewSchema(result.Fields(), new(arrow.MetadataFrom(labels)))
}

// ReplaceWhere makes a load replace the rows that match a condition; see statement.Node.ReplaceWhere.
func (s *Executor) ReplaceWhere(
	ctx context.Context, sess session.Session, load *ingest.Load, put *transport.Put,
) error {
	err := s.NewStatement(sess).ReplaceWhere(ctx, sess.WithArchived(wire.ArchivedFail), load, put.Where)
	return s.orHeld(ctx, put.Table, err)
}
