package catalog

import (
	"cmp"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() {
	register(&CreateSequence{}, &AlterSequence{}, &DropSequence{}, &AdvanceSequence{}, &SetSequence{})
}

// Sequences returns the sequences that have a name, sorted by it.
func (s *State) Sequences() (all []*sequences.Sequence) {
	for _, id := range s.Namespace.SequenceIDs() {
		all = append(all, s.SequenceStore.ByID(id))
	}
	return all
}

// MatchingSequences returns the sequences whose names equal name if case is ignored.
func (s *State) MatchingSequences(name string) (all []*sequences.Sequence) {
	for _, stored := range s.Namespace.MatchingSequences(name) {
		all = append(all, s.sequenceNamed(stored))
	}
	return all
}

// sequenceNamed returns a sequence, or nil.
func (s *State) sequenceNamed(name string) *sequences.Sequence {
	return s.SequenceStore.ByID(s.Namespace.SequenceID(name))
}

// editSequence returns an unpublished copy of a sequence, which is already stored.
func (s *State) editSequence(id string) (*sequences.Sequence, error) {
	old := s.SequenceStore.ByID(id)
	if old == nil {
		return nil, ErrSequenceDropped
	}
	return s.storeSequence(*old), nil
}

// ErrSequenceDropped is the error for the id of a sequence that no longer exists.
var ErrSequenceDropped = fault.Errorf(fault.InvalidArgument, "the sequence was dropped").
	WithState(fault.UndefinedObject).WithHint("give the column another default: ALTER TABLE … ALTER COLUMN …")

// storeSequence stores a copy of q, and returns it for further changes. It leaves the names as they are.
func (s *State) storeSequence(q sequences.Sequence) (stored *sequences.Sequence) {
	s.SequenceStore, stored = s.SequenceStore.With(q)
	return stored
}

// nameSequence gives a name to a sequence that is unpublished.
func (s *State) nameSequence(q *sequences.Sequence, name string) error {
	if err := s.Namespace.CheckNew(name); err != nil {
		return err
	}
	s.Namespace = s.Namespace.WithoutSequence(q.Name, q.ID).WithSequence(name, q.ID)
	q.Name = name
	return nil
}

func (s *State) hasSequenceName(q *sequences.Sequence) bool {
	return s.Namespace.SequenceID(q.Name) == q.ID
}

func (s *State) removeSequence(q *sequences.Sequence) {
	s.Namespace = s.Namespace.WithoutSequence(q.Name, q.ID)
	s.SequenceStore = s.SequenceStore.Without(q.ID)
}

// addSequence stores a new sequence of the caller, without a name, and returns it for further changes.
func (s *State) addSequence(id string, o schema.SequenceOptions) (*sequences.Sequence, error) {
	if id == "" || s.SequenceStore.ByID(id) != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the sequence id %.80q is not new", id)
	}
	q, err := sequences.New(id, o)
	if err != nil {
		return nil, err
	}
	q.Rules = &wire.Rules{Owner: s.caller().Owner}
	q.IsUncommitted = s.isPrivate
	return s.storeSequence(*q), nil
}

// SequenceRules returns a copy of the access rules of a sequence. That of a column has the owner of its table.
func (s *State) SequenceRules(q *sequences.Sequence) *wire.Rules {
	rules := *cmp.Or(q.Rules, &wire.Rules{})
	if t := s.TableStore.tableEvenDropped(q.Table); t != nil {
		rules.Owner = ownerIn(t.rules)
	}
	return &rules
}

// SequenceAccess returns the access of a subject to a sequence. A built-in role gives none if the subject may read only
// a part of the sequence's table, because the counter reveals the number of rows.
func (s *State) SequenceAccess(who rights.Subject, q *sequences.Sequence) rights.Access {
	rules := s.SequenceRules(q)
	if t := s.TableStore.tableEvenDropped(q.Table); t != nil {
		rules.NeedsGrant = !s.Rights.Access(who, t.name, t.rules).ReadsAll()
	}
	return s.Rights.Access(who, q.Name, rules)
}

// SeesSequence reports whether a subject may know the definition of a sequence.
func (s *State) SeesSequence(who rights.Subject, q *sequences.Sequence) bool {
	t, isOwned := s.TableStore.tables.Get(q.Table)
	return s.SequenceAccess(who, q).IsVisible() || (isOwned && s.AccessTo(who, t.name).IsVisible())
}

// editOwnSequence is editSequence for DDL, which it authorizes.
func (s *State) editOwnSequence(id string) (*sequences.Sequence, error) {
	q, err := s.editSequence(id)
	if err != nil {
		return nil, err
	}
	if a := s.SequenceAccess(s.caller(), q); !a.Manages() {
		return nil, rights.Denied("permission denied: %s must be the owner of sequence %q", a.Who.User, q.Name)
	}
	return q, nil
}

// editSequenceRules is editRules for a sequence.
func (s *State) editSequenceRules(who rights.Subject, q *sequences.Sequence, change func(*rights.Editor) error) error {
	if a := s.SequenceAccess(who, q); !a.IsOwner || !a.Manages() {
		return a.NeedsOwner(q.Name)
	}
	old := s.SequenceRules(q)
	rules, err := editedRules(s.Rights.Edit(q.Name, old, nil), change)
	if err != nil {
		return err
	}
	if q.Table != 0 && rules.Owner != old.Owner {
		return fault.Errorf(fault.Unsupported, "sequence %q has the owner of its table", q.Name).
			WithHint("change the owner of the table, or first run ALTER SEQUENCE … OWNED BY NONE")
	}
	s.storeSequence(*q).Rules = rules
	return nil
}

// grantOnSequences changes the rules of some sequences, or of all that the subject sees in some schemas.
func (s *State) grantOnSequences(who rights.Subject, c objdef.GrantOn, change func(*rights.Editor) error) error {
	for _, name := range c.Names {
		found := []*sequences.Sequence{s.sequenceNamed(name)}
		if c.On == objdef.OnAllSequences {
			if err := s.checkSchemaVisible(who, rights.SchemaName(name)); err != nil {
				return err
			}
			found = base.Omit(s.Sequences(), func(q *sequences.Sequence) bool {
				return rights.SchemaOf(q.Name) != rights.SchemaName(name) || !s.SeesSequence(who, q)
			})
		}
		for _, q := range found {
			if q == nil || !s.SeesSequence(who, q) || naming.IsTemporary(name) {
				return NoSequenceError(name)
			}
			if err := s.editSequenceRules(who, q, change); err != nil {
				return err
			}
		}
	}
	return nil
}

// NoSequenceError returns the error for a sequence that does not exist, or that the caller cannot see.
func NoSequenceError(name string) error {
	return fault.Errorf(fault.TableNotFound, "sequence %q does not exist", name).
		WithHint("SELECT name FROM system.objects WHERE kind = 'sequence'")
}

// OwnedBy names the column that owns a sequence. The zero value is OWNED BY NONE.
type OwnedBy struct {
	Table  string `json:"table,omitempty"`
	Column string `json:"column,omitempty"`
}

// CreateSequence creates a sequence.
type CreateSequence struct {
	ID          string                 `json:"id"`
	Name        string                 `json:"name"`
	IfNotExists bool                   `json:"if_not_exists,omitempty"`
	Options     schema.SequenceOptions `json:"options,omitzero"`
	OwnedBy     *OwnedBy               `json:"owned_by,omitempty"`
}

func (*CreateSequence) kind() changeKind { return changeKind{"create_sequence", transactional} }

func (c *CreateSequence) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "sequence create", Object: c.Name}
}

func (c *CreateSequence) apply(s *State) (Result, error) {
	if err := s.CheckCreates(s.caller(), c.Name); err != nil {
		return Result{}, err
	}
	if c.IfNotExists && s.Namespace.CheckFree(c.Name) != nil {
		return Result{Duplicate: true}, nil
	}
	q, err := s.addSequence(c.ID, c.Options)
	if err != nil {
		return Result{}, err
	}
	if err := s.nameSequence(q, c.Name); err != nil {
		return Result{}, err
	}
	return Result{}, s.setOwningColumn(q, c.OwnedBy)
}

// AlterSequence changes the name, the options or the owning column of a sequence.
type AlterSequence struct {
	ID       string                 `json:"id"`
	RenameTo string                 `json:"rename_to,omitempty"`
	Options  schema.SequenceOptions `json:"options,omitzero"`
	OwnedBy  *OwnedBy               `json:"owned_by,omitempty"`

	// Counter is the cluster's counter when a transaction first changes the options. The transaction continues from it,
	// and conflicts if another session takes a value before the commit. PostgreSQL would block that session.
	Counter *wire.SequenceCounter `json:"counter,omitempty"`
}

func (*AlterSequence) kind() changeKind {
	return changeKind{"alter_sequence", transactional | onFullDisk}
}

func (c *AlterSequence) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "sequence alter", Object: before.SequenceStore.ByID(c.ID).Name}
}

func (c *AlterSequence) apply(s *State) (Result, error) {
	q, err := s.editOwnSequence(c.ID)
	if err != nil {
		return Result{}, err
	}
	if c.RenameTo != "" {
		return Result{}, c.rename(s, q)
	}

	switch {
	case c.Counter == nil:
	case s.isPrivate:
		q.SequenceCounter = *c.Counter
		q.IsUncommitted = true
	case q.SequenceCounter != *c.Counter:
		return Result{}, fault.Errorf(fault.Conflict, "another session has used sequence %q during the transaction",
			q.Name)
	}
	if c.Options.Restart {
		q.Restarts++
	}
	if err := q.SetOptions(c.Options); err != nil {
		return Result{}, err
	}
	return Result{}, s.setOwningColumn(q, c.OwnedBy)
}

func (c *AlterSequence) rename(s *State, q *sequences.Sequence) error {
	if err := s.CheckCreates(s.caller(), c.RenameTo); err != nil {
		return err
	}
	staysInSchema := q.Table != 0 || naming.IsTemporary(q.Name) || naming.IsTemporary(c.RenameTo)
	if staysInSchema && rights.SchemaOf(c.RenameTo) != rights.SchemaOf(q.Name) {
		return fault.Errorf(fault.Unsupported,
			"sequence %q cannot leave the schema of its table, or move into or out of a temporary schema", q.Name)
	}
	return s.nameSequence(q, c.RenameTo)
}

// setOwningColumn applies OWNED BY, which may be nil, to an unpublished sequence.
func (s *State) setOwningColumn(q *sequences.Sequence, by *OwnedBy) error {
	switch {
	case by == nil:
		return nil
	case q.IsIdentity:
		return fault.Errorf(fault.Unsupported, "sequence %q stays with its identity column", q.Name)
	case by.Table == "":
		s.disownSequence(q)
		return nil
	}

	if err := s.checkManages(by.Table); err != nil {
		return err
	}
	t, err := s.tableNamed(by.Table)
	if err != nil {
		return err
	}
	i, err := t.columnIndex(t.newest.Schema, by.Column)
	if err != nil {
		return err
	}
	if rights.SchemaOf(t.name) != rights.SchemaOf(q.Name) || ownerIn(t.rules) != s.SequenceRules(q).Owner {
		return fault.Errorf(fault.InvalidArgument, "sequence %q must have the same schema and owner as table %q",
			q.Name, t.name).WithState(fault.NotInPrerequisiteState)
	}
	q.Table = t.id
	q.Column = t.newest.Schema.Fields[i].Identity()
	return nil
}

// disownSequence separates an unpublished sequence from its column.
func (s *State) disownSequence(q *sequences.Sequence) {
	q.Rules = s.SequenceRules(q)
	q.Table = 0
	q.Column = 0
	q.IsIdentity = false
}

// DropSequence drops a sequence. Cascade also drops the defaults that use it.
type DropSequence struct {
	ID      string `json:"id"`
	Cascade bool   `json:"cascade,omitempty"`
}

func (*DropSequence) kind() changeKind {
	return changeKind{"drop_sequence", transactional | onFullDisk}
}

func (c *DropSequence) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "sequence drop", Object: before.SequenceStore.ByID(c.ID).Name}
}

func (c *DropSequence) apply(s *State) (Result, error) {
	q, err := s.editOwnSequence(c.ID)
	if err != nil {
		return Result{}, err
	}
	refuse := func(user string) *fault.Error {
		return fault.Errorf(fault.InvalidArgument, "sequence %q cannot be dropped, because %s uses it", q.Name, user).
			WithState(fault.DependentObjects)
	}

	for _, use := range s.sequenceUses(q.ID) {
		column := fmt.Sprintf("column %q of table %q", use.column.Name, use.table.name)
		switch {
		case s.checkManages(use.table.name) != nil:
			return Result{}, refuse("a table of another owner").WithHint("ask an administrator")
		case use.column.Default.Identity != "":
			return Result{}, refuse(column).WithHint("ALTER TABLE … ALTER COLUMN … DROP IDENTITY")
		case !c.Cascade:
			return Result{}, refuse(column).WithHint("CASCADE drops the default, too")
		}
		withoutDefault := &wire.AlterColumn{Name: use.column.Name, Default: &schema.Default{}}
		if err := s.applyNested(&AlterTable{Name: use.table.name, Column: withoutDefault}); err != nil {
			return Result{}, err
		}
	}
	s.removeSequence(q)
	return Result{}, nil
}

// AdvanceSequence takes values from a sequence; see Sequence.Values. The proposer has authorized it.
type AdvanceSequence struct {
	ID    string `json:"id"`
	Count int    `json:"count"`
}

func (*AdvanceSequence) kind() changeKind { return changeKind{"advance_sequence", transactional} }

func (*AdvanceSequence) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *AdvanceSequence) apply(s *State) (Result, error) {
	before := s.SequenceStore.ByID(c.ID)
	q, err := s.editSequence(c.ID)
	if err != nil {
		return Result{}, err
	}
	return Result{Sequence: before}, q.Advance(uint64(max(1, c.Count)))
}

// SetSequence sets the counter of a sequence. The proposer has authorized it.
type SetSequence wire.SetValue

func (*SetSequence) kind() changeKind { return changeKind{"set_sequence", transactional} }

func (c *SetSequence) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "sequence set", Object: before.SequenceStore.ByID(c.Sequence).Name}
}

func (c *SetSequence) apply(s *State) (Result, error) {
	q, err := s.editSequence(c.Sequence)
	if err != nil {
		return Result{}, err
	}
	return Result{}, q.SetValue(c.SequenceCounter)
}
