package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// This file makes sequences follow the tables that own or use them. Each *tableState that it changes is unpublished.

// sequenceUse is a column whose default is a sequence.
type sequenceUse struct {
	table  *tableState
	column schema.Field
}

// sequenceUses returns the uses of a sequence in the tables that are not dropped.
func (s *State) sequenceUses(id string) (uses []sequenceUse) {
	for _, t := range s.currentSummary().linkedTables(defaultLink, id) {
		for _, f := range t.newest.Schema.Fields {
			if f.Default.Sequence == id {
				uses = append(uses, sequenceUse{t, f})
			}
		}
	}
	return uses
}

// SequencesOf returns the sequences that the columns of a table own, ordered by id.
func (s *State) SequencesOf(table TableID) (owned []*sequences.Sequence) {
	for _, id := range s.currentSummary().linked(ownedLink, fmt.Sprint(table)) {
		owned = append(owned, s.SequenceStore.ByID(id))
	}
	return owned
}

// isSharedSequence reports whether a column other than its owner uses a sequence.
func (s *State) isSharedSequence(q *sequences.Sequence) bool {
	return slices.ContainsFunc(s.sequenceUses(q.ID), func(use sequenceUse) bool {
		return use.table.id != q.Table || use.column.Identity() != q.Column
	})
}

// syncSequences creates, changes and drops the sequences of a table after it was created or altered.
func (s *State) syncSequences(t *tableState, columns *schema.Schema) error {
	for i := range columns.Fields {
		if err := s.provideSequence(t, &columns.Fields[i]); err != nil {
			return err
		}
	}

	for _, old := range s.SequencesOf(t.id) {
		q := s.storeSequence(*old)
		i := columns.ByIdentity(q.Column)
		switch {
		case i >= 0 && (!q.IsIdentity || columns.Fields[i].Default.Sequence == q.ID):
			if err := s.followColumn(q, t, columns.Fields[i]); err != nil {
				return err
			}
		case s.isSharedSequence(q):
			s.disownSequence(q)
		default:
			s.removeSequence(q)
		}
	}
	return nil
}

// provideSequence creates the sequence of a new serial or identity column. A table that replaces the owner of its
// sequence takes it over.
func (s *State) provideSequence(t *tableState, f *schema.Field) error {
	if err := sequences.CheckColumn(*f); err != nil {
		return err
	}
	if f.Default.Options == nil {
		if q := s.SequenceStore.ByID(f.Default.Sequence); q != nil && slices.Contains(t.predecessors, q.Table) {
			return s.attachSequence(s.storeSequence(*q), t, *f, q.Name)
		}
		return nil
	}

	options := *f.Default.Options
	options.Bits = schema.SequenceBits(f.Type)
	f.Default.Options = nil
	q, err := s.addSequence(f.Default.Sequence, options)
	if err != nil {
		return err
	}
	if options.Name != "" {
		if err := s.Namespace.CheckFree(inSchemaOf(t.name, options.Name)); err != nil {
			return err
		}
	}
	return s.attachSequence(q, t, *f, options.Name)
}

// inSchemaOf moves a name into the schema of a table.
func inSchemaOf(table, name string) string {
	in, _ := wire.SplitName(table)
	_, name = wire.SplitName(name)
	return naming.JoinName(in, name)
}

// attachSequence makes a column the owner of an unpublished sequence without a name. The sequence gets the preferred
// name if that is free, or else one like orders_id_seq.
func (s *State) attachSequence(q *sequences.Sequence, t *tableState, f schema.Field, preferred string) error {
	q.Table = t.id
	q.Column = f.Identity()
	q.IsIdentity = f.Default.Identity != ""
	if name := inSchemaOf(t.name, preferred); preferred != "" && s.nameSequence(q, name) == nil {
		return nil
	}

	name := t.name + "_" + strings.ReplaceAll(f.Name, ".", "_") + "_seq"
	if base.CheckTableName(name+"99") != nil { // the name of a column has fewer restrictions
		name = inSchemaOf(t.name, "seq")
	}
	return s.nameSequence(q, s.Namespace.NumberedName(name))
}

// followColumn keeps an unpublished sequence in the schema of its table, and widens it with an identity column.
func (s *State) followColumn(q *sequences.Sequence, t *tableState, f schema.Field) error {
	if rights.SchemaOf(q.Name) != rights.SchemaOf(t.name) {
		return s.nameSequence(q, inSchemaOf(t.name, q.Name))
	}
	if q.IsIdentity {
		return q.SetOptions(schema.SequenceOptions{Bits: max(q.Bits, schema.SequenceBits(f.Type))})
	}
	return nil
}

// releaseSequences frees the names of the sequences of a table that is being dropped. One that another table uses
// stays, without an owning column.
func (s *State) releaseSequences(t *tableState) {
	s.summarize() // one command may drop many tables
	for _, q := range s.SequencesOf(t.id) {
		isOtherTable := func(use sequenceUse) bool { return use.table.id != t.id }
		if slices.ContainsFunc(s.sequenceUses(q.ID), isOtherTable) {
			s.disownSequence(s.storeSequence(*q))
		} else {
			s.Namespace = s.Namespace.WithoutSequence(q.Name, q.ID)
		}
	}
}

func (s *State) purgeSequences(table TableID) {
	s.summarize() // one command may purge many tables
	for _, q := range s.SequencesOf(table) {
		s.removeSequence(q)
	}
}

// undropSequences names the sequences of a table that was undropped, and those of other dropped tables that it uses.
func (s *State) undropSequences(t *tableState) error {
	for _, f := range t.newest.Schema.Fields {
		for _, q := range s.SequenceStore.All() {
			isOwned := q.Table == t.id && q.Column == f.Identity()
			if (!isOwned && q.ID != f.Default.Sequence) || s.hasSequenceName(q) {
				continue
			}
			if err := s.attachSequence(s.storeSequence(*q), t, f, q.Name); err != nil {
				return err
			}
		}
	}
	s.SequenceStore = s.SequenceStore.PassPeaks(t.newest.Schema)
	return nil
}

// cloneSequences gives a clone a copy of each sequence that it uses, so that neither table can restart or exhaust the
// sequences of the other.
func (s *State) cloneSequences(t *tableState, schemaID int) error {
	for i, f := range t.schemas[schemaID].Fields {
		original := s.SequenceStore.ByID(f.Default.Sequence)
		isCopied := t.schemas[schemaID].Fields[i].Default.Sequence != f.Default.Sequence // for an earlier column
		if original == nil || isCopied {
			continue
		}
		if original.Table != t.sources[0] && !s.SequenceAccess(s.caller(), original).IsVisible() {
			return rights.Denied("permission denied: the clone would copy the sequence of column %q", f.Name).
				WithHint("the owner can run: GRANT SELECT ON SEQUENCE … TO …")
		}

		q := *original
		q.ID = s.derivedSequenceID(q.ID)
		q.Original = ""
		q.Rules = nil
		q.PassValuesOf(original)
		t.replaceSequence(schemaID, original.ID, q.ID)
		if err := s.attachSequence(s.storeSequence(q), t, f, ""); err != nil {
			return err
		}
	}
	return nil
}

// derivedSequenceID returns the id for the copy of a sequence that the current command makes.
func (s *State) derivedSequenceID(original string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, original, s.index, s.time.UnixNano())))
}

// replaceSequence changes the defaults in a schema of a new table.
func (t *tableState) replaceSequence(schemaID int, from, to string) {
	fields := slices.Clone(t.schemas[schemaID].Fields)
	for i, f := range fields {
		if f.Default.Sequence == from {
			fields[i].Default.Sequence = to
		}
	}
	t.schemas = maps.Clone(t.schemas)
	t.schemas[schemaID] = &schema.Schema{ID: schemaID, Fields: fields}
}

// narrowestBits returns the width of the narrowest integer column among uses. A BIGINT sequence often fills an INTEGER.
func narrowestBits(uses []sequenceUse) int {
	bits := 64
	for _, use := range uses {
		bits = min(bits, cmp.Or(schema.SequenceBits(use.column.Type), bits))
	}
	return bits
}

// skipLostSequenceValues calls SkipLostValues for all sequences, after a promotion or a recovery.
func (s *State) skipLostSequenceValues() {
	for _, q := range s.SequenceStore.All() {
		s.summarize()
		bits := narrowestBits(s.sequenceUses(q.ID))
		s.storeSequence(*q).SkipLostValues(bits)
	}
}
