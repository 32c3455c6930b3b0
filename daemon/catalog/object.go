package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// ObjectKind declares a kind of catalog object, such as tasks. Snapshots, checkpoints, backups, purges, dumps,
// DROP SCHEMA, DROP ROLE and system.objects iterate over the declared kinds. A kind is constant after initialization.
// remote.go has a short example; see also docs/internals/catalog.md.
//
// Functions that change a state get an unpublished copy, as in Change.apply.
type ObjectKind struct {
	Name string // a noun, such as "copy job"; part of the disk and vault formats

	Backup BackupRule
	Purge  PurgeRule
	Dump   DumpRule

	// NotRestored says why an object can be missing after a restore.
	NotRestored string

	// fields names the parts of the state that have the objects, such as "State.Tasks". A test fails for a part that no
	// kind names.
	fields []string

	// A kind has either list or ofTable, if each object belongs to a table. Their order must be deterministic.
	list    func(*State) []Object
	ofTable func(*State, *tableState) []Object

	// snapshot stores the objects in Raft snapshots. It is nil if the records of another part include them.
	snapshot *snapshotCodec

	// restore adds the objects of a backup, for BackupValue.
	restore *objectRestorer

	// staysDropped means that a cluster's own backup restores no such object, because that would undo a revocation.
	staysDropped bool

	// advise sets the next command for an object that a restore lacks, and may replace the reason. It may be nil.
	advise func(*missingObject)

	// resume ends the suspension of a restored object. It is nil if the objects do not run by themselves.
	resume func(*State, *ResumeRestored) error

	// removeSecrets removes the secrets that data disks must not store. It may be nil.
	removeSecrets func(*State)

	// isVisible reports whether a subject sees an object. If it is nil, only the owner and administrators do.
	isVisible func(*State, rights.Subject, Object) bool

	// A kind whose objects are in schemas has both inSchema and drop, which authorizes and drops a result of inSchema.
	inSchema func(s *State, schema string) []Object
	drop     func(*State, []Object) error

	// dependents find the objects, or their parts, that a change of a table's columns affects.
	dependents []dependentKind

	// revoke removes the privileges of a dropped role, so that a later role with its name has none. It may be nil.
	revoke func(s *State, role string)
}

// BackupRule says what a backup has of an object. It always has the name, so that a restore can report a missing
// object.
type BackupRule int

// The rules for backups. The zero value is invalid.
const (
	BackupName    BackupRule = iota + 1 // the object cannot be restored
	BackupValue                         // the kind restores the object from its SavedObject
	BackupPlanned                       // package backup selects, reviews and restores the object together with tables
)

// PurgeRule says where an object can have the values that a purge erases.
type PurgeRule int

// The rules for purges. The zero value is invalid.
const (
	PurgeSearch   PurgeRule = iota + 1 // Object.Value has text that users have written
	PurgeNoValues                      // the object has only values that Tarn generates
)

// DumpRule says whether the output of pg_dump has an object.
type DumpRule int

// The rules for dumps. The zero value is invalid.
const (
	DumpIncludes DumpRule = iota + 1
	DumpWarns             // a dump omits the object with a warning
	DumpIgnores           // the object is no part of a database's content, like a role in PostgreSQL
)

// Object describes a catalog object. It shares memory with its state, so do not change its slices or its Value.
type Object struct {
	Kind  *ObjectKind
	Name  string
	Table *Snapshot // the table that it belongs to, or nil
	Owner string    // a name as in wire.Rules.Owner

	// Detail summarizes the definition, without secrets. An object only counts as restored if its Detail is the same.
	Detail string

	// Value has all that the catalog stores about the object, except secrets. It can be encoded as JSON.
	Value any

	Dependencies []Dependency
	Secrets      []wire.ExposedSecret // descriptions, not the secrets themselves

	// Hint is the command that ends the object's dependence on its owner and its dependencies.
	Hint string

	// Stopped is the reason why a view or materialized view cannot be read, or "". Listings leave it to StopReasons.
	Stopped string
	sources wire.ViewSources

	// IsInternal is set for temporary objects and for Tarn's own. Neither system.objects nor a restore lists them.
	IsInternal bool

	notDumped string // with DumpIncludes: the parts that a dump omits nevertheless

	// saved is the SavedObject.Value, if a restore or its report needs more than the name. It has no secret.
	saved  any
	secret string

	// isSuspended is set for a restored object that waits for an administrator. If it cannot be resumed because it
	// lacks its secret, recreation is the command that replaces it.
	isSuspended bool
	recreation  string
}

// Dependency names an object that another object needs.
type Dependency struct {
	Kind string // an ObjectKind.Name
	Name string
}

// The names of the kinds that other objects depend on.
const (
	roleObject  = "role"
	tableObject = "table"
	taskObject  = "task"
	vaultObject = "vault"
)

// The names of the kinds that a restore selects by rules of their own.
const (
	viewObject    = "view"
	maskObject    = "mask"
	subjectObject = "subject"
)

func dependenciesOn(kind string, names ...string) (all []Dependency) {
	for _, name := range names {
		if d := (Dependency{kind, name}); name != "" && !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	return all
}

// TableName returns the name of the table that the object belongs to, or "".
func (o Object) TableName() string {
	if o.Table == nil {
		return ""
	}
	return o.Table.Name
}

// String returns the object's name for messages, such as `policy "own" of table "orders"`.
func (o Object) String() string {
	if o.Table == nil {
		return fmt.Sprintf("%s %q", o.Kind.Name, o.Name)
	}
	return fmt.Sprintf("%s %q of table %q", o.Kind.Name, o.Name, o.Table.Name)
}

// DumpWarning says what the output of pg_dump lacks of the object, or returns "".
func (o Object) DumpWarning() string {
	switch {
	case o.Kind.Dump == DumpWarns:
		return "a dump omits " + o.String()
	case o.notDumped != "":
		return "a dump omits " + o.notDumped
	}
	return ""
}

// IsVisible reports whether a subject may know the name and the owner of an object of s.
func (o Object) IsVisible(s *State, who rights.Subject) bool {
	if o.Kind.isVisible != nil {
		return o.Kind.isVisible(s, who, o)
	}
	return who.Owns(&wire.Rules{Owner: o.Owner})
}

// objectKinds is the registry, sorted by name. It is constant after initialization.
var objectKinds []*ObjectKind

// declare adds a kind to the registry.
func declare(k ObjectKind) {
	if ObjectKindNamed(k.Name) != nil {
		panic("BUG: catalog: two object kinds are named " + k.Name)
	}
	objectKinds = append(objectKinds, &k)
	slices.SortFunc(objectKinds, func(a, b *ObjectKind) int { return cmp.Compare(a.Name, b.Name) })
}

// ObjectKinds returns the declared kinds, sorted by name. Do not change the slice, because it is shared.
func ObjectKinds() []*ObjectKind { return objectKinds }

// ObjectKindNamed returns a declared kind, or nil.
func ObjectKindNamed(name string) *ObjectKind {
	for _, k := range objectKinds {
		if k.Name == name {
			return k
		}
	}
	return nil
}

// Objects returns all objects of a state, ordered by kind. Its cost follows the number of objects in the lake.
func (s *State) Objects() iter.Seq[Object] {
	return func(yield func(Object) bool) {
		for _, k := range objectKinds {
			for _, o := range k.objects(s) {
				o.Kind = k
				if !yield(o) {
					return
				}
			}
		}
	}
}

// objects returns the objects of the kind, without their Kind. Those of a dropped table are part of its Value.
func (k *ObjectKind) objects(s *State) (all []Object) {
	if k.list != nil {
		return k.list(s)
	}
	for _, t := range s.TableStore.tables.Scan {
		for _, o := range k.ofTable(s, t) {
			o.Table = cmp.Or(o.Table, t.newest)
			o.IsInternal = o.IsInternal || isInternalTable(o.Table)
			all = append(all, o)
		}
	}
	return all
}

// describeEach returns an Object for each value.
func describeEach[T any](values []T, describe func(T) Object) []Object {
	all := make([]Object, len(values))
	for i, v := range values {
		all[i] = describe(v)
	}
	return all
}

// checkNoDependents rejects dropping an object that another object depends on, or a role that owns an object. The error
// names that object, so the caller must be an administrator.
func checkNoDependents(s *State, dropped Dependency) error {
	for o := range s.Objects() {
		var reason string
		switch {
		case dropped == Dependency{roleObject, o.Owner}:
			reason = "it owns " + o.String()
		case slices.Contains(o.Dependencies, dropped):
			reason = o.String() + " depends on it"
		default:
			continue
		}
		return fault.Errorf(fault.InvalidArgument, "%s %q cannot be dropped, because %s",
			dropped.Kind, dropped.Name, reason).
			WithState(fault.DependentObjects).WithHint("%s", o.Hint)
	}
	return nil
}
