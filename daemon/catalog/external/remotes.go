package external

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// External has the settings for files in buckets. Its slices are shared, so they are replaced instead of changed.
type External struct {
	Remotes []wire.Remote // sorted by name
	Jobs    []CopyJob     // oldest first
}

const maxRemotes = 100

// Remote returns a remote with its secret.
func (e External) Remote(name string) (_ wire.Remote, exists bool) {
	for _, r := range e.Remotes {
		if r.Name == name {
			return r, true
		}
	}
	return wire.Remote{}, false
}

// SetRemote adds or replaces a remote. It also accepts one that has lost its secret key.
func (e External) SetRemote(r wire.Remote) (External, error) {
	others := e.remotesBut(r.Name)
	size := len(r.Endpoint + r.Region + r.KeyID + r.Secret + strings.Join(slices.Concat(r.Readers, r.Writers), ","))
	switch {
	case !base.IsPlainName(r.Name):
		return e, fault.Errorf(fault.InvalidArgument, "remote name %.80q: want letters, digits, '_', '-' or '.'",
			r.Name)
	case size > 4*base.MaxKeyBytes:
		return e, fault.Errorf(fault.LimitExceeded, "the definition of remote %q exceeds %d bytes",
			r.Name, 4*base.MaxKeyBytes)
	case len(others) >= maxRemotes:
		return e, fault.Errorf(fault.LimitExceeded, "the cluster has reached the limit of %d remotes", maxRemotes).
			WithHint("tarn remote list")
	}

	e.Remotes = append(others, r)
	slices.SortFunc(e.Remotes, func(a, b wire.Remote) int { return cmp.Compare(a.Name, b.Name) })
	return e, nil
}

// RemoveRemote removes a remote. Its copy jobs stay.
func (e External) RemoveRemote(name string) (External, error) {
	if _, exists := e.Remote(name); !exists {
		return e, fault.Errorf(fault.InvalidArgument, "remote %.80q does not exist", name).WithHint("tarn remote list")
	}
	e.Remotes = e.remotesBut(name)
	return e, nil
}

func (e External) remotesBut(name string) []wire.Remote {
	return base.Omit(e.Remotes, func(r wire.Remote) bool { return r.Name == name })
}

// WithoutReplicated removes the remotes that a second site has copied from its primary cluster.
func (e External) WithoutReplicated() External {
	e.Remotes = base.Omit(e.Remotes, func(r wire.Remote) bool { return r.IsReplicated })
	return e
}

// WithoutSecrets returns a copy of e whose remotes have no secret keys.
func (e External) WithoutSecrets() External {
	return e.mapRemotes(func(r *wire.Remote) { r.Secret = "" })
}

// Revoke removes a role from the readers and writers of all remotes.
func (e External) Revoke(role string) External {
	return e.mapRemotes(func(r *wire.Remote) {
		r.Readers = base.WithoutName(r.Readers, role)
		r.Writers = base.WithoutName(r.Writers, role)
	})
}

func (e External) mapRemotes(change func(*wire.Remote)) External {
	e.Remotes = slices.Clone(e.Remotes)
	for i := range e.Remotes {
		change(&e.Remotes[i])
	}
	return e
}
