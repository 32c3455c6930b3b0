package rights

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// A subject who obtains the keyed_hash of a value of its choice can test a guess of any masked value. Two rules prevent
// that. A subject cannot store values in a column whose pseudonyms it reads. And the key includes the table's owner,
// because an owner can tag a table of guesses and have another subject read it.

// CheckInsert rejects new values for the columns of a table whose pseudonyms the subject can read.
func (a Access) CheckInsert(table string, columns ...schema.Field) error {
	isKeyedHash := func(e *expr.Expr) bool { return e.Op == expr.Call && e.Name == wire.KeyedHash }
	for _, f := range columns {
		m := a.masks[f.ID]
		readsPseudonyms := m.Using != nil && a.HasOn(f.ID, wire.Select) && expr.Contains(m.Using, isKeyedHash)
		if readsPseudonyms {
			return Denied("permission denied for table %q: column %q is masked with keyed_hash for %s, "+
				"who could test guesses by inserting them", table, f.Name, a.Who.User).
				WithHint("leave the column out of an INSERT, write as a user without SELECT on it, "+
					"or add a role to EXCEPT of mask %s", m.Name)
		}
	}
	return nil
}
