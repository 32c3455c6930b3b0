package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/zeebo/xxh3"
)

// commit is a transaction in the lake that also saves the state. One commit is open at a time.
type commit struct {
	*state
	ctx      context.Context // of the transaction
	tx       *rpc.Transaction
	changed  []*table // rows of the state table to write or delete
	unlocked []*table // the published tables that it may change
}

// begin opens a commit, after the open commit has ended. The caller must call end.
func (s *state) begin(ctx context.Context) (*commit, error) {
	s.mu.Lock()
	if s.isInvalid {
		s.mu.Unlock()
		<-ctx.Done() // the failure ends the session
		return nil, ctx.Err()
	}
	tx, err := s.lake.BeginAs(ctx, s.name())
	if err != nil {
		s.mu.Unlock()
		return nil, err
	}
	s.isInvalid = true // until the commit has succeeded
	return &commit{state: s, ctx: tx.In(ctx), tx: tx}, nil
}

// end rolls back the transaction unless it is committed.
func (c *commit) end() {
	rollBack(c.ctx, c.tx)
	c.mu.Unlock()
}

// rollBack also works after ctx has ended, because an open transaction would lock rows until it times out.
func rollBack(ctx context.Context, tx *rpc.Transaction) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_ = tx.Rollback(ctx) // the node may be down, which also ends the transaction
}

// update commits the changes of a function.
func (s *state) update(ctx context.Context, change func(*commit) error) error {
	c, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer c.end()
	if err := change(c); err != nil {
		return err
	}
	return c.finish()
}

// save marks a table's state as changed.
func (c *commit) save(t *table) {
	if !slices.Contains(c.changed, t) {
		c.changed = append(c.changed, t)
	}
}

// forget removes a table from the state.
func (c *commit) forget(t *table) {
	c.tables = slices.DeleteFunc(c.tables, func(other *table) bool { return other == t })
	c.save(t)
}

// finish saves the state, and commits. It returns errReplan if another program has committed, or if the transaction was
// lost.
func (c *commit) finish() error {
	if len(c.in(objdef.SyncCopying, objdef.SyncCatchingUp, objdef.SyncPending)) == 0 {
		c.status.CopyPosition = ""
	}
	c.status.Commits++
	err := c.move(naming.SyncLog, jsonText(c.status))
	if err == nil {
		err = c.writeTables()
	}
	if err == nil {
		err = blameAny(c.unlocked, c.tx.Commit(c.ctx))
	}
	c.isInvalid = err != nil
	if fault.IsCode(err, fault.Conflict) {
		return errReplan
	}
	return err
}

func (c *commit) writeTables() error {
	kept := newBuilder(stateFields, nil)
	removed := newBuilder(stateFields, nil)
	for _, t := range c.changed {
		rows := kept
		summary := jsonText(t.SyncTable)
		if c.table(t.Source) != t {
			rows = removed
			summary = ""
		}
		if err := rows.append(cdc.Row{[]byte(t.Source), []byte(jsonText(t))}); err != nil {
			return err
		}
		if err := c.move(
			fmt.Sprintf("%s%016x", naming.SyncTablePrefix, xxh3.HashString(t.Source)),
			summary,
		); err != nil {
			return err
		}
	}
	if err := c.write(c.name(), wire.ModeDelete, removed.take()); err != nil {
		return err
	}
	return c.write(c.name(), wire.ModeUpsert, kept.take())
}

// move sets a position of the state table, or with "" drops it.
func (c *commit) move(name, to string) error {
	from := c.positions[name]
	if from == to {
		return nil
	}
	c.positions[name] = to
	return c.lake.MovePosition(c.ctx, wire.MovePosition{Table: c.name(), Name: name, From: from, To: to})
}

// unlock allows the commit to change a published table. It fails if the table was detached.
func (c *commit) unlock(t *table) error {
	if slices.Contains(c.unlocked, t) {
		return nil
	}
	c.unlocked = append(c.unlocked, t)
	return c.lake.MovePosition(c.ctx, wire.MovePosition{
		Table: t.Name,
		Name:  naming.SyncLock,
		From:  c.schema,
		To:    c.schema,
	})
}

func (c *commit) write(name, mode string, rows arrow.RecordBatch) error {
	if rows.NumRows() == 0 {
		return nil
	}
	_, err := c.lake.LoadChanges(
		c.ctx,
		name,
		rpc.Changes{Mode: mode, Immutable: true},
		func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) },
	)
	return err
}

func (c *commit) exec(statement syntax.Stmt, values ...any) error {
	result, err := c.lake.SQL(c.ctx, syntax.Format(statement), values...)
	if err != nil {
		return err
	}
	for _, err := range result.Batches() {
		if err != nil {
			return err
		}
	}
	return nil
}

// dropCopy drops the hidden table, if it exists.
func (c *commit) dropCopy(t *table) error {
	if t.Copy == nil {
		return nil
	}
	t.Copy = nil
	c.save(t)
	return c.exec(syntax.NewUtility("DROP TABLE IF EXISTS", tableRef(naming.SyncCopyName(t.Name))))
}

// tableRef quotes each name, because the printer does not know the keywords of statements such as SHOW TAGS ON.
func tableRef(name string) *syntax.TableRef {
	table := syntax.NewTable(wire.SplitName(name))
	for i := range table.Path {
		table.Path[i].Quoted = true
	}
	return table
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // the types have no invalid values
	return string(text)
}

// blame turns an error that a retry would repeat into an error of a table.
func blame(t *table, err error) error {
	if _, isBlamed := err.(*cdc.TableError); isBlamed || !isPermanent(err) {
		return err
	}
	return &cdc.TableError{Table: t.Source, Err: err}
}

var permanentCodes = []fault.Code{
	fault.InvalidArgument, fault.Unsupported, fault.BadInput, fault.SchemaMismatch, fault.TableExists,
	fault.ColumnNotFound, fault.KeyExists, fault.NotNullViolation, fault.Held, fault.Archived,
	fault.PermissionDenied,
}

func isPermanent(err error) bool {
	return err != nil && slices.Contains(permanentCodes, fault.FromError(err).Code)
}

// blameRows is blame for a write, whose rows may also exceed a limit, such as the size of a row.
func blameRows(t *table, err error) error {
	if !fault.IsCode(err, fault.LimitExceeded) {
		return blame(t, err)
	}
	if state := fault.FromError(err).State; state == fault.OutOfMemory || state == fault.QueryMemory {
		return err // it depends on the other queries
	}
	return &cdc.TableError{Table: t.Source, Err: err}
}

// blameAny is blame for the refusal of a whole transaction, which has changed some tables. If it names none of them,
// they leave the shared commits for a new copy one by one, until the cause is alone in a commit.
func blameAny(tables []*table, err error) error {
	if len(tables) == 0 || !isPermanent(err) {
		return err
	}
	for _, t := range tables {
		if regexp.MustCompile(`"` + regexp.QuoteMeta(t.Name) + `\W`).MatchString(err.Error()) {
			return blame(t, err)
		}
	}
	if len(tables) == 1 {
		return blame(tables[0], err)
	}
	return cdc.Recopy(tables[0].Source, "the lake has refused a commit of several tables: %s", storedText(err))
}
