package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/internal/naming"
)

const sequenceObject = "sequence"

func init() {
	declare(ObjectKind{
		Name:        sequenceObject,
		Backup:      BackupValue,
		NotRestored: "its table was excluded, or its name is taken",
		Purge:       PurgeSearch,
		Dump:        DumpIncludes,
		fields:      []string{"State.SequenceStore", "Namespace.sequences"},
		list:        func(s *State) []Object { return describeEach(s.SequenceStore.All(), s.describeSequence) },
		snapshot:    storeEach(func(s *State) []*sequences.Sequence { return s.SequenceStore.All() }, takeSequence),
		restore:     restoreIn(afterTables, restoreSequences),
		isVisible:   seesSequence,
		inSchema:    sequencesInSchema,
		drop:        dropSequences,
		revoke:      revokeOnSequences,
	})
}

func (s *State) describeSequence(q *sequences.Sequence) Object {
	value := *q
	value.Rules = s.SequenceRules(q)
	o := Object{Name: q.Name, Value: value, IsInternal: !s.hasSequenceName(q) || naming.IsTemporary(q.Name)}
	if q.Table == 0 {
		o.Owner = value.Rules.Owner
		o.Hint = "ALTER SEQUENCE " + q.Name + " OWNER TO admin"
	}
	if !o.IsInternal {
		o.saved = value
	}
	return o
}

func seesSequence(s *State, who rights.Subject, o Object) bool {
	return s.SeesSequence(who, new(o.Value.(sequences.Sequence)))
}

// takeSequence adds a sequence from a Raft snapshot or, on a second site, from a backup.
func takeSequence(s *State, from *sequences.Sequence) error {
	if err := from.Check(); err != nil {
		return err
	}
	q := s.storeSequence(*from)
	if s.TableStore.IsDropped(q.Table) {
		return nil
	}
	return s.nameSequence(q, q.Name)
}

// sequencesInSchema omits the sequences that are dropped with their tables.
func sequencesInSchema(s *State, schema string) (all []Object) {
	for _, q := range s.Sequences() {
		if rights.SchemaOf(q.Name) == schema && (q.Table == 0 || s.isSharedSequence(q)) {
			all = append(all, s.describeSequence(q))
		}
	}
	return all
}

func dropSequences(s *State, sequences []Object) error {
	for _, o := range sequences {
		drop := DropSequence{ID: s.sequenceNamed(o.Name).ID, Cascade: true}
		if _, err := drop.apply(s); err != nil {
			return err
		}
	}
	return nil
}

func revokeOnSequences(s *State, role string) {
	for _, q := range s.SequenceStore.All() {
		if rules := rights.WithoutRole(q.Rules, role); rules != q.Rules {
			s.storeSequence(*q).Rules = rules
		}
	}
}

func restoreSequences(r *restoration, all []decodedObject[sequences.Sequence]) error {
	if r.isSecondSite() {
		return followSequences(r.State, all)
	}
	restored := slices.Collect(maps.Values(r.tables))
	r.summarize()
	withTables := *r.State // the loop changes the state
	for _, o := range all {
		q := o.value
		if err := q.Check(); err != nil {
			return err
		}
		uses := withTables.sequenceUses(q.ID)
		users := base.Omit(uses, func(use sequenceUse) bool { return !slices.Contains(restored, use.table.id) })
		isMissing := q.Table == 0 && r.SequenceStore.ByID(q.ID) == nil && r.Namespace.CheckFree(q.Name) == nil
		if len(users) > 0 || r.tables[q.Table] != 0 || (r.isWhole && isMissing) {
			if err := r.restoreSequence(q, users); err != nil {
				return err
			}
		}
	}
	return nil
}

// restoreSequence adds a sequence for the restored columns that use it. If the cluster still has the sequence, the
// restored one continues after it and its earlier copies. That is a copy, unless the columns can share the sequence.
func (r *restoration) restoreSequence(saved sequences.Sequence, users []sequenceUse) error {
	live := r.SequenceStore.ByID(saved.ID)
	saved.Rules = r.Rights.WithKnownRoles(saved.Rules)
	if r.IsOwn { // its grants may have been revoked since
		saved.Rules = &wire.Rules{Owner: ownerIn(saved.Rules)}
	}
	saved.PassValuesOf(&saved)
	if live == nil || !r.IsOwn {
		saved.SkipLostValues(narrowestBits(users))
	}

	original := cmp.Or(saved.Original, saved.ID)
	for _, q := range r.SequenceStore.All() {
		if q.ID == original || q.Original == original {
			saved.PassValuesOf(q)
		}
	}

	isBorrowed := live != nil && r.tables[saved.Table] == 0 && r.hasSequenceName(live) // its table is not restored
	switch {
	case live != nil && (live.Table == 0 || isBorrowed) && !saved.IsIdentity:
		r.storeSequence(*live).PassValuesOf(&saved)
		return nil
	case live != nil:
		saved.Original = original
		saved.ID = r.derivedSequenceID(live.ID)
		saved.Rules = r.SequenceRules(live)
		for _, use := range users {
			t := *r.TableStore.tableEvenDropped(use.table.id)
			t.replaceSequence(t.newest.Schema.ID, live.ID, saved.ID)
			r.TableStore.set(t.publish())
		}
	}

	saved.Table = r.tables[saved.Table]
	q := r.storeSequence(saved)
	t, isOwned := r.TableStore.tables.Get(q.Table)
	if !isOwned {
		r.disownSequence(q)
		return r.nameSequence(q, r.Namespace.NumberedName(q.Name))
	}
	i := t.newest.Schema.ByIdentity(q.Column)
	if i < 0 {
		return fault.Errorf(fault.InvalidArgument, "sequence %.80q of the backup has no column", q.Name)
	}
	return r.attachSequence(q, t, t.newest.Schema.Fields[i], q.Name)
}

// followSequences replaces the sequences of a second site, whose names ApplyBackup has freed. Those of dropped tables
// stay, because the tables can be undropped after a promotion.
func followSequences(s *State, all []decodedObject[sequences.Sequence]) error {
	for _, q := range s.SequenceStore.All() {
		if !s.TableStore.IsDropped(q.Table) {
			s.removeSequence(q)
		}
	}
	for _, o := range all {
		q := o.value
		q.Table = s.follow.Tables[q.Table]
		q.Rules = s.Rights.WithKnownRoles(q.Rules)
		if err := takeSequence(s, &q); err != nil {
			return err
		}
	}
	return nil
}
