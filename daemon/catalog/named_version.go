package catalog

import (
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/retention"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

func init() { register(&NameVersion{}) }

// NameVersion names a table version, or drops a name; see wire.NameVersion. It adds no table version.
type NameVersion struct{ wire.NameVersion }

const maxNamedVersions = 1000 // per table

// versionName requires a leading letter, so that a name differs from a number, a time and a duration. It does not limit
// the length, because a counted repetition would take milliseconds to compile, in every process.
var versionName = regexp.MustCompile(`^\pL[\pL\pN_.-]*$`)

const maxVersionName = 128 // characters

func (c *NameVersion) kind() changeKind {
	if c.Drop {
		return changeKind{"name_version", transactional | onFullDisk}
	}
	return changeKind{"name_version", transactional}
}

func (c *NameVersion) audit(*State, Result) audit.Entry {
	if c.Drop {
		return audit.Entry{Change: "table version drop", Object: c.Table, Detail: c.Name}
	}
	return audit.Entry{Change: "table version create", Object: c.Table, Detail: c.Name}
}

func (c *NameVersion) apply(s *State) (Result, error) {
	old, err := s.tableOf(c.Table, c.At.Table)
	if err != nil {
		return Result{}, err
	}
	if err := old.newest.Check(tablekind.NameVersion); err != nil {
		return Result{}, err
	}
	t := *old
	hasName := func(n wire.NamedVersion) bool { return n.Name == c.Name }
	t.namedVersions = slices.DeleteFunc(retention.LastingNames(t.namedVersions, s.ExpiryTime()), hasName)

	var named wire.NamedVersion
	if c.Drop {
		named, err = old.versionNamed(c.Name, s.ExpiryTime())
	} else {
		named, err = c.resolve(s, old)
		t.namedVersions = append(t.namedVersions, named)
	}
	if err != nil {
		return Result{}, err
	}
	s.TableStore.set(&t)
	return Result{Table: t.newest, Version: Version(named.Version)}, nil
}

// resolve returns the new named version. Naming the same version again changes only the expiry.
func (c *NameVersion) resolve(s *State, t *tableState) (named wire.NamedVersion, _ error) {
	at, err := s.Snapshot(c.Table, c.At)
	if err != nil {
		return named, err
	}
	named = wire.NamedVersion{Name: c.Name, Version: int64(at.Version), Until: c.Until}
	if c.For > 0 {
		named.Until = s.time.Add(c.For)
	}

	return named, c.check(s, t, at)
}

// check rejects an invalid name, and a table or version that cannot get it.
func (c *NameVersion) check(s *State, t *tableState, at *Snapshot) error {
	old, missing := t.versionNamed(c.Name, s.ExpiryTime())
	_, isRetained := mvcc.FindVersion(t.Commits(), at.Version)
	switch {
	case !versionName.MatchString(c.Name) || utf8.RuneCountInString(c.Name) > maxVersionName:
		return fault.Errorf(fault.InvalidArgument, "invalid version name %.200q", c.Name).
			WithHint("use up to 128 letters, digits, '_', '.' and '-', beginning with a letter")
	case c.Name == wire.MainBranch:
		return fault.Errorf(fault.InvalidArgument, "the version name %q is reserved for Iceberg's branch", c.Name)
	case c.For < 0:
		return fault.Errorf(fault.InvalidArgument, "the lifetime of version %q is negative", c.Name)
	case !c.Until.IsZero() && !c.Until.After(s.time):
		return fault.Errorf(fault.InvalidArgument, "the name %q would already have expired, at %s",
			c.Name, base.TimeText(c.Until)).
			WithHint("retain it for longer; the age of an Iceberg tag counts from its snapshot")
	case !isRetained: // only a running statement holds it
		return fault.Errorf(fault.VersionNotFound, "version %d of table %q has expired", at.Version, t.name).
			WithHint("tarn table history %s", fault.ShellWord(t.name))
	case missing == nil && old.Version != int64(at.Version):
		return fault.Errorf(fault.Conflict, "version %d of table %q already has the name %q",
			old.Version, t.name, c.Name).
			WithHint("tarn table version drop %s %s", fault.ShellWord(t.name), c.Name)
	case missing != nil && len(retention.LastingNames(t.namedVersions, s.ExpiryTime())) >= maxNamedVersions:
		return fault.Errorf(fault.LimitExceeded, "table %q has reached the limit of %d named versions",
			t.name, maxNamedVersions).
			WithHint("tarn table version list %s", fault.ShellWord(t.name))
	}

	return t.checkComplete(at)
}

func (t *tableState) versionNamed(name string, now time.Time) (wire.NamedVersion, error) {
	for _, n := range retention.LastingNames(t.namedVersions, now) {
		if n.Name == name {
			return n, nil
		}
	}
	return wire.NamedVersion{}, fault.Errorf(fault.VersionNotFound, "table %q has no version named %.200q",
		t.name, name).
		WithHint("tarn table version list %s", fault.ShellWord(t.name))
}

// checkNoNames rejects dropping a table with named versions, which would be deleted with it.
func (t *tableState) checkNoNames(now time.Time) error {
	lasting := retention.LastingNames(t.namedVersions, now)
	if len(lasting) == 0 {
		return nil
	}
	n := lasting[0]
	return fault.Errorf(fault.InvalidArgument,
		"table %q cannot be dropped or replaced, because it has the named version %q", t.name, n.Name).
		WithState(fault.DependentObjects).WithHint("tarn table version drop %s %s", fault.ShellWord(t.name), n.Name)
}

// NamedVersions returns the named versions of a table that have not expired at a time, in the order of naming.
func (ts *TableStore) NamedVersions(id TableID, now time.Time) []wire.NamedVersion {
	if t := ts.tableEvenDropped(id); t != nil {
		return retention.LastingNames(t.namedVersions, now)
	}
	return nil
}
