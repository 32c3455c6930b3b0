package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
)

func init() { register(&AlterSchema{}) }

// AlterSchema changes the properties of a schema, which then exists even without tables or views.
type AlterSchema struct {
	Name       string               `json:"name"`
	Properties wire.PropertyChanges `json:"properties"`
}

func (*AlterSchema) kind() changeKind { return changeKind{"alter_schema", transactional} }

func (c *AlterSchema) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "schema alter", Object: c.Name, Detail: "properties"}
}

func (c *AlterSchema) apply(s *State) (Result, error) {
	if err := s.checkSchemaVisible(s.caller(), c.Name); err != nil {
		return Result{}, err
	}
	if err := s.checkOwnsSchema(c.Name); err != nil {
		return Result{}, err
	}
	if err := base.CheckSchemaName(c.Name); err != nil {
		return Result{}, err
	}

	e, _ := s.Namespace.Created(c.Name)
	e.Properties = e.Properties.With(c.Properties)
	if err := tablerules.CheckProperties(e.Properties); err != nil {
		return Result{}, err
	}
	s.Namespace = s.Namespace.WithSchema(c.Name, e)
	return Result{}, nil
}

// PropertiesOf returns the properties of a schema, unless it is missing or hidden from a subject.
func PropertiesOf(s *State, who rights.Subject, schema string) (wire.Properties, error) {
	if err := s.checkSchemaVisible(who, schema); err != nil {
		return nil, err
	}
	if IsBucketSchema(s, schema) {
		return nil, fault.Errorf(fault.TableNotFound, "schema %q was never created", schema)
	}
	e, _ := s.Namespace.Created(schema)
	return e.Properties, nil
}
