package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

func init() {
	register(&SetRemote{}, &RemoveRemote{})
	declare(ObjectKind{
		Name:          "remote",
		Backup:        BackupValue,
		NotRestored:   "the cluster has dropped it, or has another with its name",
		Purge:         PurgeSearch,
		Dump:          DumpWarns,
		fields:        []string{"External.Remotes"},
		list:          func(s *State) []Object { return describeEach(s.External.Remotes, describeRemote) },
		snapshot:      storeSlice(func(s *State) *[]wire.Remote { return &s.External.Remotes }),
		removeSecrets: func(s *State) { s.External = s.External.WithoutSecrets() },
		revoke:        revokeOnRemotes,
		restore:       restoreIn(beforeTables, restoreRemotes),
		staysDropped:  true,
		advise:        adviseWith(adviseRemote),
	})
}

// External has the settings for files in buckets. Its slices are shared, so they are replaced instead of changed.
type External struct {
	Remotes []wire.Remote // sorted by name
	Jobs    []CopyJob     // oldest first
}

const maxRemotes = 100

// SetRemote adds or replaces a remote. The proposer has validated its endpoint.
type SetRemote wire.Remote

func (*SetRemote) kind() changeKind { return changeKind{"set_remote", onFollower | onFullDisk} }

func (c *SetRemote) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "remote create", Object: c.Name, Detail: remoteDetail(wire.Remote(*c))}
}

func (c *SetRemote) apply(s *State) (Result, error) {
	if (c.KeyID == "") != (c.Secret == "") {
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"remote %q needs both an access key id and a secret key, or neither", c.Name)
	}
	return c.store(s)
}

// store also accepts a remote that has lost its secret key.
func (c *SetRemote) store(s *State) (Result, error) {
	others := s.External.remotesBut(c.Name)
	roles := slices.Concat(c.Readers, c.Writers)
	size := len(c.Endpoint + c.Region + c.KeyID + c.Secret + strings.Join(roles, ","))
	switch {
	case !base.IsPlainName(c.Name):
		return Result{}, fault.Errorf(fault.InvalidArgument, "remote name %.80q: want letters, digits, '_', '-' or '.'",
			c.Name)
	case size > 4*base.MaxKeyBytes:
		return Result{}, fault.Errorf(fault.LimitExceeded, "the definition of remote %q exceeds %d bytes",
			c.Name, 4*base.MaxKeyBytes)
	case len(others) >= maxRemotes:
		return Result{}, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d remotes",
			maxRemotes).
			WithHint("tarn remote list")
	}

	s.External.Remotes = append(others, wire.Remote(*c))
	slices.SortFunc(s.External.Remotes, func(a, b wire.Remote) int { return cmp.Compare(a.Name, b.Name) })
	return Result{}, s.Rights.CheckRoles(roles...)
}

// RemoveRemote removes a remote. Its copy jobs fail until it is added again.
type RemoveRemote wire.RemoteName

func (*RemoveRemote) kind() changeKind { return changeKind{"remove_remote", onFollower | onFullDisk} }

func (c *RemoveRemote) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "remote drop", Object: c.Name}
}

func (c *RemoveRemote) apply(s *State) (Result, error) {
	if _, exists := s.External.Remote(c.Name); !exists {
		return Result{}, fault.Errorf(fault.InvalidArgument, "remote %.80q does not exist", c.Name).
			WithHint("tarn remote list")
	}
	s.External.Remotes = s.External.remotesBut(c.Name)
	return Result{}, nil
}

// Remote returns a remote with its secret.
func (e External) Remote(name string) (_ wire.Remote, exists bool) {
	for _, r := range e.Remotes {
		if r.Name == name {
			return r, true
		}
	}
	return wire.Remote{}, false
}

func (e External) remotesBut(name string) []wire.Remote {
	return base.Omit(e.Remotes, func(r wire.Remote) bool { return r.Name == name })
}

// WithoutSecrets returns a copy of e whose remotes have no secret keys.
func (e External) WithoutSecrets() External {
	e.editRemotes(func(r *wire.Remote) { r.Secret = "" })
	return e
}

func (e *External) editRemotes(change func(*wire.Remote)) {
	e.Remotes = slices.Clone(e.Remotes)
	for i := range e.Remotes {
		change(&e.Remotes[i])
	}
}

func describeRemote(r wire.Remote) Object {
	o := Object{Name: r.Name, Detail: remoteDetail(r), secret: r.Secret}
	if r.Secret != "" {
		o.Detail += ", with its secret key"
	}
	r.Secret = ""
	r.IsReplicated = false
	o.Value = r
	o.saved = r
	if r.KeyID != "" {
		o.Secrets = []wire.ExposedSecret{{
			Secret:  "the secret key of remote " + r.Name,
			Replace: "revoke it at the provider, and store a new one: tarn remote create " + r.Name,
		}}
	}
	return o
}

func remoteDetail(r wire.Remote) string {
	return fmt.Sprintf("%s, readers %v, writers %v", r.Endpoint, r.Readers, r.Writers)
}

func revokeOnRemotes(s *State, role string) {
	s.External.editRemotes(func(r *wire.Remote) {
		r.Readers = base.WithoutName(r.Readers, role)
		r.Writers = base.WithoutName(r.Writers, role)
	})
}

// restoreRemotes keeps the remotes that were set on a second site, which may need other endpoints or keys.
func restoreRemotes(r *restoration, all []decodedObject[wire.Remote]) error {
	former := r.External
	if r.isSecondSite() {
		r.External.Remotes = base.Omit(former.Remotes, func(old wire.Remote) bool { return old.IsReplicated })
	}
	for _, o := range all {
		remote := SetRemote(o.value)
		if _, exists := r.External.Remote(remote.Name); exists {
			continue
		}
		remote.Secret = o.Secret
		remote.IsReplicated = r.isSecondSite()
		if _, err := remote.store(r.State); err != nil {
			return err
		}
		if old, _ := former.Remote(remote.Name); old.Endpoint != remote.Endpoint {
			r.settings = append(r.settings, fmt.Sprintf("remote %+q at %+q", remote.Name, remote.Endpoint))
		}
	}
	return nil
}

func adviseRemote(m *missingObject, r wire.Remote) {
	arguments := appendFlag([]string{r.Name, r.Endpoint}, "--region", r.Region)
	arguments = appendFlag(arguments, "--readers", strings.Join(r.Readers, ","))
	arguments = appendFlag(arguments, "--writers", strings.Join(r.Writers, ","))
	if r.KeyID != "" {
		arguments = append(arguments, "--access-key-id", r.KeyID, "--secret-key-file", "-")
	}
	m.Next = fault.Command("tarn remote create", arguments...)
	if now, _ := m.state.External.Remote(r.Name); now.KeyID != "" && now.Secret == "" {
		m.Reason = secretOmitted
	}
}
