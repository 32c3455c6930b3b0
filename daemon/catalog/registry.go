package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
)

func init() { register(&EditRegistry{}) }

// EditRegistry changes the schema registry. Its proposer authorizes and validates it, because parsers of schemas may
// differ between versions of Tarn.
type EditRegistry struct {
	subjects.Edit
	Action string `json:"action"` // the name in the audit log, such as "register"
	Detail string `json:"detail,omitempty"`
}

func (*EditRegistry) kind() changeKind { return changeKind{"edit_registry", routine} }

func (c *EditRegistry) audit(*State, Result) audit.Entry {
	e := audit.Entry{Change: "registry " + c.Action, Detail: c.Detail}
	if c.Subject != nil {
		e.Object = c.Subject.Name
	}
	return e
}

func (c *EditRegistry) apply(s *State) (_ Result, err error) {
	s.Registry, err = s.Registry.Apply(c.Edit)
	return Result{}, err
}

// setRegistry replaces the schema registry of a second site, or adds the schemas of a restore.
func (c *ApplyBackup) setRegistry(s *State) (err error) {
	switch {
	case c.Registry == nil:
	case c.Follow != nil:
		s.Registry = c.Registry
		err = c.Registry.Check()
	default:
		s.Registry, err = s.Registry.Restore(c.Registry, c.IsOwn)
	}
	return err
}
