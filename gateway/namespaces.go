package gateway

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/gateway/iceberg"
)

// A namespace is a schema of Tarn, so it has one level.

// schemaProperties returns the stored properties of a namespace, or the error for a missing namespace.
func (c call) schemaProperties(name string) (wire.Properties, error) {
	properties, err := act(c.Context(), c.reader, wire.ActionSchemaProperties, wire.SchemaName{Name: name})
	if fault.IsCode(err, fault.TableNotFound) {
		err = noSuchNamespace(name)
	}
	return properties, err
}

// loadNamespace adds a location, because Trino cannot create a table without it.
func (c call) loadNamespace() (object, error) {
	stored, err := c.schemaProperties(c.namespace)
	properties := wire.Properties{"location": iceberg.RootURL(Bucket) + "namespaces/" + c.namespace}
	maps.Copy(properties, stored)
	return object{"namespace": []string{c.namespace}, "properties": properties}, err
}

func (c call) createNamespace() (object, error) {
	var req struct {
		Namespace  []string
		Properties wire.PropertyChanges
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	if len(req.Namespace) != 1 {
		return nil, fault.Errorf(fault.Unsupported, "namespace %.300q: Tarn supports only single-level namespaces", strings.Join(req.Namespace, "."))
	}
	c.namespace = req.Namespace[0]
	if wire.IsSystemSchema(c.namespace) {
		return nil, fault.Errorf(fault.InvalidArgument, "the namespace name %.80q is reserved", c.namespace)
	}
	if err := c.changeSchema(wire.ChangeSchema{Create: true, Properties: req.Properties}); err != nil {
		return nil, err
	}
	return c.afterWrite(c.loadNamespace())
}

func (c call) dropNamespace() (object, error) {
	return nil, c.changeSchema(wire.ChangeSchema{Drop: true})
}

func (c call) updateProperties() (object, error) {
	var req struct {
		Removals []string
		Updates  map[string]string
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	before, err := c.schemaProperties(c.namespace)
	if err != nil {
		return nil, err
	}

	changes := wire.PropertyChanges{}
	for name, value := range req.Updates {
		changes[name] = &value
	}
	outcomes := map[string][]string{"updated": slices.AppendSeq([]string{}, maps.Keys(req.Updates)), "removed": {}, "missing": {}}
	for _, name := range req.Removals {
		outcome := "missing"
		if _, exists := before[name]; exists {
			outcome = "removed"
		}
		if changes[name] != nil {
			return nil, &catalogError{http.StatusUnprocessableEntity, "UnprocessableEntityException", "a property is both updated and removed"}
		}
		changes[name] = nil
		outcomes[outcome] = append(outcomes[outcome], name)
	}
	answer := object{"updated": outcomes["updated"], "removed": outcomes["removed"], "missing": outcomes["missing"]}
	return answer, c.changeSchema(wire.ChangeSchema{Properties: changes})
}

func (c call) changeSchema(req wire.ChangeSchema) error {
	req.Name = c.namespace
	if location := req.Properties["location"]; location != nil {
		if err := iceberg.CheckLocation(Bucket, *location); err != nil {
			return err
		}
	}
	switch _, err := write(c, wire.ActionIcebergNamespace, req); {
	case fault.IsCode(err, fault.TableExists):
		return alreadyExists("Namespace", c.namespace)
	case fault.IsCode(err, fault.TableNotFound):
		return noSuchNamespace(c.namespace)
	case fault.IsCode(err, fault.Conflict) && req.Drop:
		return &catalogError{http.StatusConflict, "NamespaceNotEmptyException", "Namespace " + c.namespace + " is not empty"}
	default:
		return writeError(err)
	}
}
