package rights

import (
	"cmp"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

// A record may have fields that never became columns, and outlives the deletion of its row. So SELECT on a typed topic
// does not cover its log and its rejected records: each stores its own grants of SELECT. Their other rules follow the
// topic.

// WithReadersOf returns rules whose grants of SELECT on the table are those of other rules. Both may be nil.
func WithReadersOf(rules, other *wire.Rules) *wire.Rules {
	readers := readersIn(other)
	if rules == nil && readers == nil {
		return nil
	}

	e := &Editor{Rules: *cmp.Or(rules, &wire.Rules{})}
	e.changeGrants(readersIn(rules), true /* revoke */)
	e.changeGrants(readers, false /* revoke */)
	return &e.Rules
}

// CommonReaders returns rules with the grants of SELECT on the table that two rules, which may be nil, both have.
func CommonReaders(a, b *wire.Rules) *wire.Rules {
	inB := map[string]bool{}
	for _, g := range readersIn(b) {
		inB[g.Role] = true
	}
	return &wire.Rules{Grants: withoutMatches(readersIn(a), func(g wire.Grant) bool { return !inB[g.Role] })}
}

func readersIn(rules *wire.Rules) (readers []wire.Grant) {
	for _, g := range cmp.Or(rules, &wire.Rules{}).Grants {
		if g.Field == 0 && g.Privileges&wire.Select != 0 {
			g.Privileges = wire.Select
			readers = append(readers, g)
		}
	}
	return readers
}

// CheckRecordGrant rejects a GRANT or REVOKE on the records of a typed topic that concerns more than SELECT on the
// table. REVOKE ALL passes.
func CheckRecordGrant(name, topic string, c objdef.GrantOn) error {
	revokesAll := c.Revoke && c.Privileges == wire.TablePrivileges
	if len(c.Columns) == 0 && (c.Privileges == wire.Select || revokesAll) {
		return nil
	}
	return fault.Errorf(fault.Unsupported,
		"only SELECT on the whole table can be granted on %q; its other privileges are those of table %q", name, topic).
		WithState(fault.WrongObjectType).
		WithHint("GRANT SELECT ON %s TO ROLE", naming.SQLName(name))
}
