package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&CreateSchema{}, &DropSchema{}) }

// CreateSchema creates a schema, which then exists even without tables or views.
type CreateSchema wire.CreateSchema

func (*CreateSchema) kind() changeKind { return changeKind{"create_schema", transactional} }

func (c *CreateSchema) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "schema create", Object: c.Name}
}

func (c *CreateSchema) apply(s *State) (Result, error) {
	_, created := s.Namespace.schemas.Get(c.Name)
	switch {
	case !c.IfNotExists && s.Namespace.HasSchema(c.Name) && s.SeesSchema(s.caller(), c.Name):
		return Result{}, fault.Errorf(fault.TableExists, "schema %q already exists", c.Name).
			WithHint("CREATE SCHEMA IF NOT EXISTS %s", expr.Col(c.Name))
	case (created && s.SeesSchema(s.caller(), c.Name)) || wire.IsDefaultSchema(c.Name):
		return Result{Duplicate: true}, nil
	}

	if err := checkSchemaName(c.Name); err != nil {
		return Result{}, err
	}
	if err := s.setSchemaOwner(c.Name, c.Owner); err != nil {
		return Result{}, err
	}

	token := ""
	if wire.IsTemporary(c.Name) && len(s.by) == 1 {
		token = s.by[0].Token()
	}
	edit(&s.Namespace.schemas).Set(c.Name, schemaEntry{token: token})
	return Result{}, nil
}

// abandonedSchemas returns the temporary schemas whose access token was revoked or has expired, so that their session
// cannot drop them.
func (s *State) abandonedSchemas(now time.Time) (names []string) {
	for name, e := range s.Namespace.schemas.From(wire.TemporaryPrefix) {
		if !strings.HasPrefix(name, wire.TemporaryPrefix) {
			break
		}
		if e.token != "" && !s.trust.HasToken(now, e.token) {
			names = append(names, name)
		}
	}
	return names
}

// DropSchema removes an empty schema or, with Cascade, a schema with its tables and views.
type DropSchema wire.DropSchema

func (*DropSchema) kind() changeKind {
	return changeKind{"drop_schema", transactional | onFullDisk}
}

func (c *DropSchema) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "schema drop", Object: c.Name}
}

func (c *DropSchema) apply(s *State) (Result, error) {
	if err := s.checkOwnsSchema(c.Name); err != nil {
		if c.IfExists && fault.IsCode(err, fault.TableNotFound) {
			return Result{Duplicate: true}, nil
		}
		return Result{}, err
	}

	inside := s.Namespace.namesInSchema(c.Name)
	if err := s.checkNoneHidden(c.Name, inside); err != nil {
		return Result{}, err
	}
	_, created := s.Namespace.schemas.Get(c.Name)
	switch {
	case wire.IsDefaultSchema(c.Name) || wire.IsSystemSchema(c.Name):
		return Result{}, fault.Errorf(fault.InvalidArgument, "schema %q cannot be dropped", c.Name)
	case !created && len(inside) == 0 && c.IfExists:
		return Result{Duplicate: true}, nil
	case !created && len(inside) == 0:
		near := suggest(c.Name, s.Namespace.Schemas())
		return Result{}, fault.Errorf(fault.TableNotFound, "schema %q does not exist%s", c.Name, near).
			WithHint("tarn table list")
	case len(inside) > 0 && !c.Cascade:
		return Result{}, fault.Errorf(fault.Conflict, "schema %q is not empty: it contains %q", c.Name, inside[0]).
			WithHint("DROP SCHEMA %s CASCADE drops its tables and views, too", expr.Col(c.Name))
	}

	if err := s.checkHasNoTask(c.Name); err != nil {
		return Result{}, err
	}
	for _, name := range slices.DeleteFunc(inside, wire.IsCompanion) {
		var drop Change = &DropTable{Name: name}
		if s.Namespace.kindOf(name) == "view" {
			drop = &DropView{Name: name}
		}
		if _, err := drop.apply(s); err != nil {
			return Result{}, err
		}
	}
	edit(&s.Namespace.schemas).Delete(c.Name)
	if s.Rights.Mentions(c.Name) {
		s.editRights().DropSchema(c.Name)
	}
	return Result{}, nil
}

func checkSchemaName(name string) error {
	err := checkTableName(withoutLevels(name))
	isReserved := wire.IsDefaultSchema(name) || wire.IsSystemSchema(name)
	if err != nil || strings.Contains(name, ".") || isReserved {
		return fault.Errorf(fault.InvalidArgument, "schema name %.80q: "+
			"want letters, digits, '_' or '-', with '~' between levels, and not a reserved schema name", name)
	}
	return nil
}

// withoutLevels replaces the separators of a schema name by valid characters, unless a level is empty or the first
// level is reserved.
func withoutLevels(name string) string {
	levels := strings.Split(name, wire.LevelSeparator)
	if slices.Contains(levels, "") || wire.IsSystemSchema(levels[0]) {
		return name
	}
	return strings.Join(levels, "-")
}
