package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

func init() {
	register(&CreateSchema{}, &DropSchema{})
	declare(ObjectKind{
		Name:        "schema",
		Backup:      BackupValue,
		NotRestored: "it was dropped during the restore",
		Purge:       PurgeSearch,
		Dump:        DumpIncludes,
		fields:      []string{"Namespace.schemas", "Rights.Schemas"},
		list:        listSchemas,
		snapshot:    storeEach(schemaRecords, takeSchema),
		isVisible:   func(s *State, who rights.Subject, o Object) bool { return s.SeesSchema(who, o.Name) },
		restore:     restoreIn(beforeTables, restoreSchemas),
	})
}

// CreateSchema creates a schema, which then exists even without tables or views.
type CreateSchema objdef.CreateSchema

func (*CreateSchema) kind() changeKind { return changeKind{"create_schema", transactional} }

func (c *CreateSchema) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "schema create", Object: c.Name}
}

func (c *CreateSchema) apply(s *State) (Result, error) {
	if c.RenamedFrom != "" {
		return Result{}, c.beginRename(s)
	}
	created := s.Namespace.IsCreated(c.Name)
	// A bucket leaves its name free, but not for another owner, who would control the access to the bucket.
	isFree := !s.Namespace.HasSchema(c.Name) || (IsBucketSchema(s, c.Name) && c.Owner == "")
	switch {
	case !c.IfNotExists && !isFree && s.SeesSchema(s.caller(), c.Name):
		return Result{}, fault.Errorf(fault.TableExists, "schema %q already exists", c.Name).
			WithHint("CREATE SCHEMA IF NOT EXISTS %s", expr.Col(c.Name))
	case (created && s.SeesSchema(s.caller(), c.Name)) || wire.IsDefaultSchema(c.Name):
		return Result{Duplicate: true}, nil
	}

	if err := base.CheckSchemaName(c.Name); err != nil {
		return Result{}, err
	}
	if err := s.setSchemaOwner(c.Name, c.Owner); err != nil {
		return Result{}, err
	}

	token := ""
	if naming.IsTemporary(c.Name) && len(s.by) == 1 {
		token = s.by[0].Token()
	}
	s.Namespace = s.Namespace.WithSchema(c.Name, namespace.CreatedSchema{Token: token})
	return Result{}, nil
}

// beginRename creates the schema with the rules and properties of another. The same transaction then moves the tables
// and views, and drops the other schema.
func (c *CreateSchema) beginRename(s *State) error {
	old := c.RenamedFrom
	if err := s.checkSchemaVisible(s.caller(), old); err != nil {
		return err
	}
	if err := base.CheckSchemaName(c.Name); err != nil {
		return err
	}
	if wire.IsDefaultSchema(old) || naming.IsTemporary(c.Name) {
		return fault.Errorf(fault.Unsupported, "schema %q cannot be renamed to %q", old, c.Name).
			WithHint("move each table: ALTER TABLE t SET SCHEMA …")
	}
	if who := s.caller(); !who.Rank.May(credential.Writer) {
		return rights.Denied("permission denied: %s needs the role writer to rename a schema", who.User)
	}
	if s.Namespace.HasSchema(c.Name) {
		return fault.Errorf(fault.TableExists, "schema %q already exists", c.Name)
	}
	if err := s.checkNoneHidden(old, s.Namespace.NamesInSchema(old)); err != nil {
		return err
	}
	if _, hasQuota := s.findQuota(old); hasQuota {
		return fault.Errorf(fault.Unsupported, "schema %q cannot be renamed, because its quota would not follow", old).
			WithHint("an administrator can remove the quota, and set it again under the new name")
	}
	if len(tasksInSchema(s, old)) > 0 {
		return fault.Errorf(fault.Unsupported, "schema %q cannot be renamed, because its tasks would not follow", old).
			WithHint("save the output of SHOW CREATE ALL TASKS, and drop them first")
	}

	entry, _ := s.Namespace.Created(old)
	s.Namespace = s.Namespace.WithSchema(c.Name, entry)
	s.Namespace = s.Namespace.WithSchema(old, entry) // it must exist until it is dropped with its rules
	if s.Rights.Mentions(old) || s.Rights.Mentions(c.Name) {
		s.editRights().CopySchema(old, c.Name)
	}
	return nil
}

// IsBucketSchema reports whether a schema exists only as the prefix of buckets' tables, like photos in photos.objects.
// Such a schema is no Iceberg namespace, and can still be created.
func IsBucketSchema(s *State, name string) bool {
	return !s.Namespace.IsCreated(name) && hasOnlyBuckets(s, name)
}

// hasOnlyBuckets reports whether a schema has a bucket, and no other table or view.
func hasOnlyBuckets(s *State, schema string) bool {
	names := s.Namespace.NamesInSchema(schema)
	for _, name := range names {
		t, isTable := s.findTable(name)
		if !isTable || (t.kind != wire.KindBucket && t.parent == 0) {
			return false
		}
	}
	return len(names) > 0
}

// abandonedSchemas returns the temporary schemas whose access token was revoked or has expired, so that their session
// cannot drop them.
func abandonedSchemas(s *State, now time.Time) (names []string) {
	for name, e := range s.Namespace.CreatedFrom(naming.TemporaryPrefix) {
		if !strings.HasPrefix(name, naming.TemporaryPrefix) {
			break
		}
		if e.Token != "" && !s.trust.HasToken(now, e.Token) {
			names = append(names, name)
		}
	}
	return names
}

// DropSchema removes an empty schema or, with Cascade, a schema with its objects. A bucket does not keep a schema
// from being empty, and stays; Cascade drops it only if it has no objects.
type DropSchema objdef.DropSchema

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

	if wire.IsDefaultSchema(c.Name) || wire.IsSystemSchema(c.Name) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "schema %q cannot be dropped", c.Name)
	}

	exists := s.Namespace.IsCreated(c.Name)
	keepsBuckets := exists && !c.Cascade && hasOnlyBuckets(s, c.Name)
	if rules := s.Rights.Schema(c.Name); keepsBuckets && rules != nil && len(rules.Grants) > 0 {
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"schema %q cannot be dropped, because the users of a bucket need their privileges on it", c.Name).
			WithState(fault.DependentObjects).WithHint("REVOKE them, or drop the bucket; SHOW GRANTS lists them")
	}
	for _, k := range objectKinds {
		if k.inSchema == nil || (keepsBuckets && k.Name == tableObject) {
			continue
		}
		inside := k.inSchema(s, c.Name)
		exists = exists || len(inside) > 0
		if err := c.dropObjects(s, k, inside); err != nil {
			return Result{}, err
		}
	}
	if !exists && c.IfExists {
		return Result{Duplicate: true}, nil
	}
	if !exists {
		near := namespace.Suggest(c.Name, s.Namespace.Schemas())
		return Result{}, fault.Errorf(fault.TableNotFound, "schema %q does not exist%s", c.Name, near).
			WithHint("tarn table list")
	}

	s.Namespace = s.Namespace.WithoutSchema(c.Name)
	if s.caller().IsAdmin() && !keepsBuckets { // others could otherwise lift a quota by creating the schema again
		s.removeQuota(c.Name)
	}
	if s.Rights.Mentions(c.Name) {
		s.editRights().DropSchema(c.Name)
	}
	return Result{}, nil
}

// dropObjects drops the schema's objects of one kind. Its errors name only objects that the caller sees.
func (c *DropSchema) dropObjects(s *State, k *ObjectKind, inside []Object) error {
	for _, o := range inside {
		o.Kind = k
		if !o.IsVisible(s, s.caller()) {
			return rights.Denied("permission denied: schema %q contains objects of other owners", c.Name).
				WithHint("ask an administrator")
		}
	}
	if len(inside) > 0 && !c.Cascade {
		return fault.Errorf(fault.Conflict, "schema %q is not empty: it contains %s %q",
			c.Name, k.Name, inside[0].Name).
			WithHint("DROP SCHEMA %s CASCADE drops its objects, too", expr.Col(c.Name))
	}
	return k.drop(s, inside)
}

// schemaRecord is a created schema in a Raft snapshot.
type schemaRecord struct {
	Name       string          `json:"name"`
	Token      string          `json:"token,omitempty"`
	Properties wire.Properties `json:"properties,omitempty"`
}

func schemaRecords(s *State) (all []schemaRecord) {
	for name, e := range s.Namespace.CreatedFrom("") {
		all = append(all, schemaRecord{name, e.Token, e.Properties})
	}
	return all
}

func takeSchema(s *State, r schemaRecord) error {
	if s.Namespace.IsCreated(r.Name) {
		return fmt.Errorf("schema %q is a duplicate", r.Name)
	}
	s.Namespace = s.Namespace.WithSchema(r.Name, namespace.CreatedSchema{Token: r.Token, Properties: r.Properties})
	return base.CheckSchemaName(r.Name)
}

// savedSchema is a schema in a backup.
type savedSchema struct {
	Properties wire.Properties `json:"properties,omitempty"`
	Rules      *wire.Rules     `json:"rules,omitempty"`
}

// listSchemas also returns the schemas that have rules but were never created, such as the default schema.
func listSchemas(s *State) []Object {
	all := schemaRecords(s)
	for _, name := range slices.Sorted(maps.Keys(s.Rights.Schemas)) {
		if !s.Namespace.IsCreated(name) {
			all = append(all, schemaRecord{Name: name})
		}
	}
	return describeEach(all, func(r schemaRecord) Object {
		value := savedSchema{r.Properties, s.Rights.Schema(r.Name)}
		o := Object{
			Name:       r.Name,
			Value:      []any{r, value.Rules},
			Hint:       "ALTER SCHEMA " + naming.SQLName(r.Name) + " OWNER TO admin",
			IsInternal: !s.Namespace.IsCreated(r.Name) || naming.IsTemporary(r.Name),
		}
		if s.Namespace.IsCreated(r.Name) || r.Name == wire.DefaultSchema {
			o.Owner = ownerIn(value.Rules)
		}
		if !naming.IsTemporary(r.Name) {
			o.saved = value
		}
		return o
	})
}

// restoreSchemas also gives existing schemas the properties that they have in the backup.
func restoreSchemas(r *restoration, all []decodedObject[savedSchema]) error {
	if r.isSecondSite() {
		r.Namespace = r.Namespace.WithoutSchemas()
	}
	rules := map[string]*wire.Rules{}
	for _, o := range all {
		if o.value.Rules != nil || o.Name == wire.DefaultSchema { // nil replaces its initial grant
			rules[o.Name] = o.value.Rules
		}
		if o.IsInternal {
			continue
		}
		if err := base.CheckSchemaName(o.Name); err != nil {
			return err
		}
		if err := tablerules.CheckProperties(o.value.Properties); err != nil {
			return err
		}
		r.Namespace = r.Namespace.WithSchema(o.Name, namespace.CreatedSchema{Properties: o.value.Properties})
	}
	if !r.IsOwn {
		r.Rights.Add(&rights.State{Schemas: rules})
	}
	return nil
}
