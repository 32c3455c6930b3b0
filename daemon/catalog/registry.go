package catalog

import (
	"errors"
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
)

func init() {
	register(&EditRegistry{})
	declare(ObjectKind{
		Name:        "subject",
		Backup:      BackupPlanned,
		NotRestored: "no topic was restored, or the subject has other versions here; see system.subjects",
		Purge:       PurgeSearch,
		Dump:        DumpWarns,
		fields:      []string{"State.Registry"},
		list:        listSubjects,
		snapshot:    storeEach(usedRegistry, takeRegistry),
	})
}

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

// listSubjects also returns the schemas as internal objects, because subjects share them.
func listSubjects(s *State) []Object {
	all := describeEach(s.Registry.Subjects, func(subject *subjects.Subject) Object {
		return Object{Name: subject.Name, Detail: fault.Count(len(subject.Live()), "version"), Value: subject}
	})
	for _, schema := range s.Registry.Schemas {
		all = append(all, Object{Name: fmt.Sprint("schema id ", schema.ID), Value: schema, IsInternal: true})
	}
	return all
}

func usedRegistry(s *State) []*subjects.State {
	if s.Registry.Revision == 0 {
		return nil
	}
	return []*subjects.State{s.Registry}
}

func takeRegistry(s *State, registry *subjects.State) error {
	if s.Registry.Revision > 0 || registry.Revision == 0 {
		return errors.New("the schema registry appears twice, or has no revision")
	}
	s.Registry = registry
	return registry.Check()
}
