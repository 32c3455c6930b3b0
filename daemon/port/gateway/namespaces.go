package gateway

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/internal/naming"
)

// A namespace is a schema: sales.eu is the schema sales~eu. The namespace sales then exists even without a schema of
// that name.

// schemaOf returns the schema for a namespace in a URL, where a unit separator joins the levels.
func schemaOf(encoded string) string {
	return strings.ReplaceAll(encoded, "\x1f", naming.LevelSeparator)
}

func levelsOf(schema string) []string { return strings.Split(schema, naming.LevelSeparator) }

// parentOf returns the schema name without its last level, or "".
func parentOf(schema string) string {
	return schema[:max(0, strings.LastIndex(schema, naming.LevelSeparator))]
}

// dotted returns a schema's name as engines write it.
func dotted(schema string) string { return strings.Join(levelsOf(schema), ".") }

// children returns the namespaces that are one level below the namespace of the call, which may be "".
func (c call) children() ([]string, error) {
	all, err := c.namespaces()
	if _, exists := all[c.namespace]; err == nil && !exists && c.namespace != "" {
		err = noSuchNamespace(c.namespace)
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(name string) bool {
		return parentOf(name) != c.namespace
	}), err
}

func (c call) listNamespaces() (object, error) {
	c.namespace = schemaOf(c.URL.Query().Get("parent"))
	names, err := c.children()
	return c.page("namespaces", names, func(name string) any { return levelsOf(name) }), err
}

// lookUpNamespace returns the stored properties of the namespace, or the error for a missing namespace. isSchema is
// false for a namespace that exists only as a parent.
func (c call) lookUpNamespace() (_ wire.Properties, isSchema bool, _ error) {
	properties, err := act(c.Context(), c.reader, wire.ActionSchemaProperties, wire.SchemaName{Name: c.namespace})
	if !fault.IsCode(err, fault.TableNotFound) {
		return properties, true, err
	}
	children, err := c.children()
	if err == nil && (len(children) == 0 || c.namespace == "") {
		err = noSuchNamespace(c.namespace)
	}
	return nil, false, err
}

// loadNamespace adds a location, because Trino cannot create a table without it.
func (c call) loadNamespace() (object, error) {
	stored, _, err := c.lookUpNamespace()
	properties := wire.Properties{"location": iceberg.RootURL(Bucket) + "namespaces/" + c.namespace}
	maps.Copy(properties, stored)
	return object{"namespace": levelsOf(c.namespace), "properties": properties}, err
}

func (c call) createNamespace() (object, error) {
	var req struct {
		Namespace  []string
		Properties wire.PropertyChanges
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	c = c.on(identifier{Namespace: req.Namespace})
	if !slices.Equal(levelsOf(c.namespace), req.Namespace) {
		return nil, fault.Errorf(fault.InvalidArgument, "namespace %.300q: want one or more levels without '%s'",
			strings.Join(req.Namespace, "."), naming.LevelSeparator)
	}
	if wire.IsSystemSchema(c.namespace) {
		return nil, fault.Errorf(fault.InvalidArgument, "the namespace name %.80q is reserved", c.namespace)
	}
	if err := c.changeSchema(wire.ChangeSchema{Create: true, Properties: req.Properties}); err != nil {
		return nil, err
	}
	return c.afterWrite(c.loadNamespace())
}

func (c call) dropNamespace() (object, error) {
	switch children, err := c.children(); {
	case err != nil:
		return nil, err
	case len(children) > 0:
		return nil, c.notEmpty()
	}
	return nil, c.changeSchema(wire.ChangeSchema{Drop: true})
}

func (c call) notEmpty() error {
	return &catalogError{
		http.StatusConflict, "NamespaceNotEmptyException", "Namespace " + dotted(c.namespace) + " is not empty",
	}
}

func (c call) updateProperties() (object, error) {
	var req struct {
		Removals []string
		Updates  map[string]string
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	before, isSchema, err := c.lookUpNamespace()
	if err != nil {
		return nil, err
	}

	changes := wire.PropertyChanges{}
	for name, value := range req.Updates {
		changes[name] = &value
	}
	outcomes := map[string][]string{
		"updated": slices.AppendSeq([]string{}, maps.Keys(req.Updates)),
		"removed": {},
		"missing": {},
	}
	for _, name := range req.Removals {
		outcome := "missing"
		if _, exists := before[name]; exists {
			outcome = "removed"
		}
		if changes[name] != nil {
			return nil, &catalogError{
				http.StatusUnprocessableEntity, "UnprocessableEntityException",
				"a property is both updated and removed",
			}
		}
		changes[name] = nil
		outcomes[outcome] = append(outcomes[outcome], name)
	}
	answer := object{"updated": outcomes["updated"], "removed": outcomes["removed"], "missing": outcomes["missing"]}
	return answer, c.changeSchema(wire.ChangeSchema{Create: !isSchema, Properties: changes})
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
		return alreadyExists("Namespace", dotted(c.namespace))
	case fault.IsCode(err, fault.TableNotFound):
		return noSuchNamespace(c.namespace)
	case fault.IsCode(err, fault.Conflict) && req.Drop:
		return c.notEmpty()
	default:
		return writeError(err)
	}
}
