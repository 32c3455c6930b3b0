package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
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
		revoke:        func(s *State, role string) { s.External = s.External.Revoke(role) },
		restore:       restoreIn(beforeTables, restoreRemotes),
		staysDropped:  true,
		advise:        adviseWith(adviseRemote),
	})
}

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
func (c *SetRemote) store(s *State) (_ Result, err error) {
	s.External, err = s.External.SetRemote(wire.Remote(*c))
	if err != nil {
		return Result{}, err
	}
	return Result{}, s.Rights.CheckRoles(slices.Concat(c.Readers, c.Writers)...)
}

// RemoveRemote removes a remote. Its copy jobs fail until it is added again.
type RemoveRemote wire.RemoteName

func (*RemoveRemote) kind() changeKind { return changeKind{"remove_remote", onFollower | onFullDisk} }

func (c *RemoveRemote) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "remote drop", Object: c.Name}
}

func (c *RemoveRemote) apply(s *State) (_ Result, err error) {
	s.External, err = s.External.RemoveRemote(c.Name)
	return Result{}, err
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

// restoreRemotes keeps the remotes that were set on a second site, which may need other endpoints or keys.
func restoreRemotes(r *restoration, all []decodedObject[wire.Remote]) error {
	former := r.External
	if r.isSecondSite() {
		r.External = former.WithoutReplicated()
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
