package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&ResumeRestored{}) }

// MissingIn returns the objects that a state lacks, or has with another definition, without their secrets. It compares
// the outcome of a restore instead of relying on the rules of the kinds, so no omission is silent.
func (all Inventory) MissingIn(s *State) (missing Inventory) {
	seen := map[wire.ObjectSummary]bool{}
	for o := range s.Objects() {
		if !o.IsInternal {
			seen[o.Summary()] = true
		}
	}
	for _, o := range all {
		if !o.IsInternal && !seen[o.ObjectSummary] {
			seen[o.ObjectSummary] = true // many dropped tables can have one name
			o.Secret = ""
			missing = append(missing, o)
		}
	}
	return missing
}

// missingObject is an entry of a restore's report that is being written. Its commands are built here and not read from
// the backup, because a vault is not trusted.
type missingObject struct {
	wire.NotRestored
	saved         SavedObject
	state         *State // after the restore
	vault, backup string
}

// NotRestoredIn returns the report for a state in which a backup from a vault was restored: the missing objects, and
// then all suspended objects.
func (all Inventory) NotRestoredIn(s *State, vault, backup string) (report []wire.NotRestored) {
	for _, o := range all.MissingIn(s) {
		m := missingObject{saved: o, state: s, vault: vault, backup: backup}
		m.ObjectSummary = o.ObjectSummary
		m.explain()
		report = append(report, m.NotRestored)
	}
	return append(report, SuspendedByRestore(s)...)
}

func (m *missingObject) explain() {
	m.Next = fault.Command("tarn query", "SELECT * FROM system.objects WHERE kind = "+expr.Str(m.Kind).String())
	k := ObjectKindNamed(m.Kind)
	switch {
	case k == nil:
		m.Reason = "this version of Tarn does not know the kind"
	case m.Table != "" && !m.state.Namespace.IsTaken(m.Table):
		m.Reason = "its table was excluded"
		m.Next = m.restoreCommand("--table", m.Table)
	default:
		m.Reason = k.NotRestored
		if k.advise != nil {
			k.advise(m)
		}
	}
}

func (m *missingObject) restoreCommand(flags ...string) string {
	return fault.Command("tarn backup restore", append([]string{m.vault, "--backup", m.backup}, flags...)...)
}

// adviseWith returns an ObjectKind.advise that needs the saved value.
func adviseWith[T any](advise func(*missingObject, T)) func(*missingObject) {
	return func(m *missingObject) {
		if o, err := decodeSaved[T](m.saved); err == nil {
			advise(m, o.value)
		}
	}
}

// appendFlag adds a flag to the arguments of a command, unless its value is empty.
func appendFlag(arguments []string, flag, value string) []string {
	if value == "" {
		return arguments
	}
	return append(arguments, flag, value)
}

// secretOmitted is the reason for an object that was restored without its secret.
const secretOmitted = "only an encrypted vault stores its secret"

// SuspendedByRestore returns the restored objects that wait for an administrator. A second site has none, because it
// runs no jobs before its promotion.
func SuspendedByRestore(s *State) (all []wire.NotRestored) {
	for _, k := range objectKinds {
		if k.resume == nil || s.follow != nil {
			continue
		}
		for _, o := range k.objects(s) {
			o.Kind = k
			if o.isSuspended {
				all = append(all, o.suspension())
			}
		}
	}
	return all
}

func (o Object) suspension() wire.NotRestored {
	entry := wire.NotRestored{ObjectSummary: o.Summary(), IsSuspended: true, Reason: secretOmitted, Next: o.recreation}
	if o.recreation == "" {
		arguments := appendFlag([]string{o.Kind.Name, o.Name}, "--table", o.TableName())
		entry.Reason = "it was restored, and its original may still run"
		entry.Next = fault.Command("tarn backup resume", arguments...)
	}
	return entry
}

// ResumeRestored resumes an object of SuspendedByRestore. The proposer has checked that the caller is an administrator.
type ResumeRestored struct {
	wire.ObjectSummary
	Vault string `json:"vault,omitempty"` // for a schedule: the vault of this cluster that it uses from now on
}

func (*ResumeRestored) kind() changeKind { return changeKind{"resume_restored", onFullDisk} }

func (c *ResumeRestored) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "backup resume", Object: c.Name, Detail: c.Kind}
}

func (c *ResumeRestored) apply(s *State) (Result, error) {
	isNamed := func(o wire.NotRestored) bool { return o.ObjectSummary == c.ObjectSummary }
	if !slices.ContainsFunc(SuspendedByRestore(s), isNamed) {
		return Result{}, fault.Errorf(fault.Conflict, "%s %q was changed or resumed concurrently", c.Kind, c.Name)
	}
	return Result{}, ObjectKindNamed(c.Kind).resume(s, c)
}
