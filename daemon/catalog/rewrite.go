package catalog

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&BeginRewrite{}, &FinishRewrite{}, &FailRewrite{}) }

// Rewrite is a change that needs all rows of a table written again, such as a new partition key. A job copies them to a
// shadow table with the new definition, and one commit then replaces the table's definition and segments. A Rewrite is
// immutable, and its JSON is part of the disk format. See docs/internals/writes.md#changing-the-layout.
type Rewrite struct {
	ID      string          `json:"id"`
	Changes []RewriteChange `json:"changes"`

	// IsAwaited means that ID is that of a statement, which FinishRewrite commits. So a fence cancels the rewrite.
	IsAwaited bool `json:"is_awaited,omitempty"`

	// The settings of the statement, for its conversions.
	TimeZone     string    `json:"time_zone,omitempty"`
	DateOrder    string    `json:"date_order,omitempty"`
	IsPostgreSQL bool      `json:"is_postgresql,omitempty"`
	Began        time.Time `json:"began"`

	Detail  string       `json:"detail,omitempty"` // for the table's history
	Shadow  TableID      `json:"shadow,omitempty"` // 0: the rewrite has failed, or must start again
	Failure *fault.Error `json:"failure,omitempty"`
}

// RewriteChange has the members of a wire.AlterTable that a Rewrite can have.
type RewriteChange struct {
	PartitionBy []string          `json:"partition_by,omitzero"`
	SortBy      []string          `json:"sort_by,omitzero"`
	Widen       *wire.Widen       `json:"widen,omitzero"`
	Add         *schema.Field     `json:"add,omitzero"`
	Column      *wire.AlterColumn `json:"column,omitzero"`
	Cascade     bool              `json:"cascade,omitzero"`
}

// RewriteChangeOf converts a change, and reports whether a Rewrite can make it.
func RewriteChangeOf(a wire.AlterTable) (c RewriteChange, ok bool) {
	c = RewriteChange{a.PartitionBy, a.SortBy, a.Widen, a.Add, a.Column, a.Cascade}
	return c, countAlterations(c.Alteration("")) == 1
}

// Alteration is the inverse of RewriteChangeOf.
func (c RewriteChange) Alteration(table string) wire.AlterTable {
	return wire.AlterTable{
		Name:        table,
		PartitionBy: c.PartitionBy,
		SortBy:      c.SortBy,
		Widen:       c.Widen,
		Add:         c.Add,
		Column:      c.Column,
		Cascade:     c.Cascade,
	}
}

// Alterations returns the changes of a rewrite of a table.
func (r *Rewrite) Alterations(table string) (all []wire.AlterTable) {
	for _, c := range r.Changes {
		all = append(all, c.Alteration(table))
	}
	return all
}

// IsRunning reports whether r, which may be nil, has not failed.
func (r *Rewrite) IsRunning() bool { return r != nil && r.Failure == nil }

// ChangesValues reports whether the rewrite is an update of all rows. Otherwise it only moves them, as a merge does.
func (r *Rewrite) ChangesValues() bool {
	return slices.ContainsFunc(r.Changes, func(c RewriteChange) bool { return c.Widen != nil || c.Add != nil })
}

// RewriteOf returns the running or failed rewrite of a table, or nil.
func (ts *TableStore) RewriteOf(id TableID) *Rewrite {
	if t, ok := ts.tables.Get(id); ok {
		return t.rewrite
	}
	return nil
}

// BeginRewrite starts a Rewrite, and creates its shadow table unless a purge is searching the table. With the ID of the
// running rewrite, it only creates a missing shadow table.
type BeginRewrite struct {
	Table   TableID `json:"table"`
	Rewrite Rewrite `json:"rewrite"`
}

func (*BeginRewrite) kind() changeKind { return changeKind{"begin_rewrite", routine} }

func (*BeginRewrite) audit(before *State, r Result) audit.Entry {
	if r.Duplicate {
		return audit.Entry{}
	}
	return audit.Entry{Change: "table alter", Object: r.Table.Name, Detail: "begin rewrite"}
}

func (c *BeginRewrite) apply(s *State) (Result, error) {
	old, err := leasedTable(s, c.Table)
	if err != nil {
		return Result{}, err
	}
	if err := s.checkManages(old.name); err != nil {
		return Result{}, err
	}
	if err := base.CheckText("rewrite id", c.Rewrite.ID, base.MaxIDBytes); err != nil {
		return Result{}, err
	}

	// Only a job sends the Detail. Its rewrite may have been canceled since.
	isKnown := old.rewrite != nil && old.rewrite.ID == c.Rewrite.ID
	result := Result{Table: old.newest, Version: old.newest.Version}
	result.Duplicate = isKnown || c.Rewrite.Detail != "" || s.HasCommitted(c.Rewrite.ID)
	needsShadow := isKnown && old.rewrite.IsRunning() && old.rewrite.Shadow == 0
	if result.Duplicate && !needsShadow {
		return result, nil
	}
	if !isKnown && old.rewrite.IsRunning() {
		return Result{}, old.errRewriting()
	}

	trial := *s
	next, detail, err := trial.rewritten(old, &c.Rewrite)
	if err != nil {
		return Result{}, err
	}
	t := *old
	t.rewrite = new(c.Rewrite)
	t.rewrite.Detail = detail
	if !isKnown {
		t.rewrite.Began = s.time
	}
	if !s.IsPurging(t.id) {
		t.rewrite.Shadow = s.createShadow(next)
	}
	s.TableStore.set(&t)
	return result, nil
}

// PreviewRewrite returns the definition that a table will have after a rewrite.
func (s *State) PreviewRewrite(table TableID, r *Rewrite) (*Snapshot, error) {
	old, err := leasedTable(s, table)
	if err != nil {
		return nil, err
	}
	t := new(*old)
	for _, a := range r.Alterations(t.name) {
		t.newest = t.preview()
		if _, err := s.alterDefinition(t, a); err != nil {
			return nil, err
		}
	}
	return t.preview(), nil
}

// IsPurging reports whether a purge has yet to search a table.
func (s *State) IsPurging(table TableID) bool {
	return slices.ContainsFunc(s.purges, func(p *purges.Purge) bool {
		return !p.Searched && p.Stage != purges.Refused && p.HasTarget(table)
	})
}

// rewritten returns a table after changes that ignore its rows, as an unpublished copy that still has its old
// segments, with a description for its history.
func (s *State) rewritten(old *tableState, r *Rewrite) (t *tableState, detail string, err error) {
	if err := old.checkRewritable(&s.TableStore); err != nil {
		return nil, "", err
	}

	t = new(*old)
	var details []string
	for _, a := range r.Alterations(t.name) {
		if countAlterations(a) != 1 {
			return nil, "", fault.Errorf(fault.InvalidArgument, "a rewrite of table %q has an invalid change", t.name)
		}
		t.newest = t.preview()
		t, detail, err = s.alter(t, a)
		if err != nil {
			return nil, "", err
		}
		details = append(details, detail)
	}
	return t, strings.Join(details, "; "), nil
}

// CheckRewritable returns the reason why a table can have no Rewrite now, or nil.
func (s *State) CheckRewritable(table TableID) error {
	t, err := leasedTable(s, table)
	if err != nil {
		return err
	}
	if t.rewrite.IsRunning() {
		return t.errRewriting()
	}
	return t.checkRewritable(&s.TableStore)
}

func (t *tableState) checkRewritable(ts *TableStore) error {
	if err := t.newest.Check(tablekind.AlterColumns); err != nil {
		return err
	}
	if t.kind == wire.KindTemporary { // no job may read it
		return fault.Errorf(fault.Unsupported, "table %q cannot be rewritten, because it is temporary", t.name).
			WithHint("create it with the partition key, or TRUNCATE it first")
	}
	if err := t.checkNotArchived(); err != nil {
		return err
	}
	if err := ts.checkNoTombstones(t); err != nil {
		return err
	}
	return checkCopyable(t.newest, "a rewrite")
}

func (t *tableState) checkNotArchived() error {
	if t.newest.Totals().Archived == 0 {
		return nil
	}
	return fault.Errorf(fault.Archived, "table %q cannot be rewritten, because it has rows in an archive", t.name).
		WithHint("bring them back for good: tarn tier set %s auto", fault.ShellWord(t.name))
}

// checkNoTombstones rejects the rewrite of a table that remembers deleted keys, because these have no rows to copy.
func (ts *TableStore) checkNoTombstones(t *tableState) error {
	stored, _ := ts.tables.Get(t.id) // t may pretend to have no rows
	hasTombstones := false
	for range stored.Tombstones(stored.newest)(func(*mvcc.Tree) bool { return true }) {
		hasTombstones = true
		break
	}
	if t.options.SequenceBy == "" && !hasTombstones {
		return nil
	}
	return fault.Errorf(fault.Unsupported,
		"table %q cannot be rewritten, because its sequence column makes it remember deleted keys", t.name).
		WithHint("copy its rows with CREATE TABLE … AS SELECT; it will not ignore late changes of those keys")
}

// rewriteHint is the advice for a change that only a Rewrite can make.
func (s *State) rewriteHint() string {
	if s.Protocol() < protocols.RewriteProtocol {
		return "upgrade all nodes, then: tarn cluster finalize"
	}
	return "run Tarn's ALTER TABLE as a statement of its own, outside a transaction"
}

// checkNoRewrite rejects a change that could give the names in a running rewrite another meaning.
func (t *tableState) checkNoRewrite(a wire.AlterTable) error {
	isEvolution := a.Widen != nil && a.Widen.IsAutomatic
	changesColumn := a.Drop != "" || a.Rename != nil || a.Field != nil || (a.Widen != nil && !isEvolution)
	if t.rewrite.IsRunning() && (changesColumn || a.PartitionBy != nil) {
		return t.errRewriting()
	}
	return nil
}

func (t *tableState) errRewriting() error {
	return fault.Errorf(fault.InvalidArgument, "table %q is being rewritten: %s", t.name, t.rewrite.Detail).
		WithState(fault.NotInPrerequisiteState).
		WithHint("wait with OPTIMIZE TABLE %s, or run ALTER TABLE %[1]s CANCEL REWRITE", sqlTableName(t.name))
}

// restartOutdatedRewrites restarts the rewrites whose shadow tables no longer follow from their parents after a
// command.
func (s *State) restartOutdatedRewrites(before *State, changed []TableID) {
	isRollback := func(c Commit) bool { return c.Operation == mvcc.OperationRollback }
	for _, id := range changed {
		now, exists := s.TableStore.tables.Get(id)
		if !exists || now.rewrite == nil || now.rewrite != before.TableStore.RewriteOf(id) {
			continue
		}
		old, _ := before.TableStore.tables.Get(id)
		hasSameDefinition := old.name == now.name && old.newest.Schema == now.newest.Schema &&
			reflect.DeepEqual(shadowOptions(old.options), shadowOptions(now.options))
		if !hasSameDefinition || slices.ContainsFunc(now.commitsAfter(old.newest.Version), isRollback) {
			s.restartRewrite(id)
		}
	}
}

func (t *tableState) commitsAfter(v Version) []Commit {
	first, _ := mvcc.FindVersion(t.Commits(), v+1)
	return t.Commits()[first:]
}

// restartRewrite drops the shadow table of a table's rewrite, so that its job begins again. It forgets a failed
// rewrite, whose error may quote a row.
func (s *State) restartRewrite(id TableID) {
	old, exists := s.TableStore.tables.Get(id)
	if !exists || old.rewrite == nil {
		return
	}
	t := *old
	s.endRewrite(&t)
	if old.rewrite.IsRunning() {
		t.rewrite = new(*old.rewrite)
		t.rewrite.Shadow = 0
	}
	s.TableStore.set(&t)
}

// endRewrite removes the rewrite of t, an unpublished copy, and frees the files of its shadow table.
func (s *State) endRewrite(t *tableState) {
	if shadow := s.TableStore.shadowOf(t); shadow != nil {
		s.TableStore.removeShadow(shadow)
		s.purgeEntries(shadow)
	}
	t.rewrite = nil
}

// FailRewrite ends a rewrite, and leaves its table as it was. Without a Failure, it leaves no record.
type FailRewrite struct {
	Table   TableID      `json:"table"`
	ID      string       `json:"id"`
	Failure *fault.Error `json:"failure,omitempty"`
}

func (*FailRewrite) kind() changeKind { return changeKind{"fail_rewrite", onFullDisk} }

func (*FailRewrite) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *FailRewrite) apply(s *State) (Result, error) {
	old, exists := s.TableStore.tables.Get(c.Table)
	if !exists || old.rewrite == nil || old.rewrite.ID != c.ID {
		return Result{}, nil
	}
	t := *old
	s.endRewrite(&t)
	if c.Failure != nil {
		t.rewrite = &Rewrite{ID: c.ID, Began: old.rewrite.Began, Detail: old.rewrite.Detail, Failure: c.Failure}
	}
	s.TableStore.set(&t)
	return Result{}, nil
}
