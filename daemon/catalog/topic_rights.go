package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
)

// ownReadersProtocol is the first protocol in which the companions with tablekind.Companion.HasOwnReaders keep their
// grants of SELECT. Before it, each has a copy of its parent's grants, in the catalog and in backups. That copy becomes
// its own, so whoever can consume a topic still can after the finalization, and after the restore of an older backup.
const ownReadersProtocol protocols.Protocol = 2

func (s *State) hasOwnReaders(t *tableState) bool {
	return t.traits().HasOwnReaders && s.Protocol() >= ownReadersProtocol
}

// grantOnTable applies a GRANT or REVOKE to a table or view. Revoking SELECT on a typed topic also revokes it on the
// topic's records, which show more than the table.
func (s *State) grantOnTable(
	who rights.Subject,
	name string,
	c objdef.GrantOn,
	change func(*rights.Editor) error,
) error {
	t, isTable := s.findTable(name)
	if isTable && t.traits().HasOwnReaders {
		return s.grantOnRecords(who, t, c)
	}
	if err := s.editRules(who, name, change); err != nil {
		return err
	}
	if !isTable || !c.Revoke {
		return nil
	}
	var companions []*tableState
	for _, id := range t.lineageAfter() { // in a transaction, they still belong to a table that it has replaced
		companions = append(companions, s.TableStore.companionsOf(id)...)
	}
	for _, records := range companions {
		if !s.hasOwnReaders(records) {
			continue
		}
		if err := s.changeReaders(records, c); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) grantOnRecords(who rights.Subject, t *tableState, c objdef.GrantOn) error {
	if err := s.require(who, t.name, mayEditRules); err != nil {
		return err
	}
	topic := t.traits().ParentName(t.name)
	if !s.hasOwnReaders(t) {
		return fault.Errorf(fault.Unsupported, "%q has the privileges of table %q until the upgrade is finalized",
			t.name, topic).
			WithState(fault.WrongObjectType).
			WithHint("upgrade all nodes, then: tarn cluster finalize")
	}
	if err := rights.CheckRecordGrant(t.name, topic, c); err != nil {
		return err
	}
	return s.changeReaders(t, c)
}

// changeReaders applies the part of a GRANT or REVOKE that concerns SELECT on the whole table.
func (s *State) changeReaders(t *tableState, c objdef.GrantOn) error {
	c.Privileges &= wire.Select
	c.Columns = nil
	rules, err := editedRules(s.Rights.Edit(t.name, t.rules, nil), func(e *rights.Editor) error { return e.Grant(c) })
	if err != nil {
		return err
	}
	s.TableStore.set(t.withRules(rules))
	return nil
}

// formerReaders returns the rules with the readers of a companion, or nil: those of the existing table, which may be
// nil, or else those of the same companion of the table that its parent has just replaced.
func (s companionSync) formerReaders(parent *tableState, kind wire.TableKind, existing *tableState) *wire.Rules {
	if existing != nil && existing.kind == wire.KindTopic {
		return rights.CommonReaders(existing.rules, parent.rules) // the transaction may have revoked some
	}
	if existing != nil {
		return existing.rules
	}
	for _, id := range slices.Backward(parent.predecessors) {
		if c := s.TableStore.companion(id, kind); c != nil {
			return c.rules
		}
	}
	return nil
}

// returnsWithParent reports whether an undrop of a companion's parent should give it its readers back. A replaced
// parent follows the later changes of its successor's rules, which its companions would miss.
func (s *State) returnsWithParent(c *tableState) bool {
	parent, isDropped := s.TableStore.dropped.Get(c.parent)
	return s.hasOwnReaders(c) && isDropped && !parent.replaced
}

// keepReadersOfDropped gives the records of dropped topics the readers that an undrop would have given them before
// ownReadersProtocol.
func (s *State) keepReadersOfDropped() {
	for _, d := range s.TableStore.dropped.Values() {
		if !s.returnsWithParent(d.tableState) {
			continue
		}
		parent := s.TableStore.tableEvenDropped(d.parent)
		next := *d
		next.tableState = d.withRules(rights.WithReadersOf(d.rules, parent.rules))
		collections.Edit(&s.TableStore.dropped).Set(d.id, &next)
	}
}
