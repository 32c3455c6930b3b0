package wire

import "github.com/tarnlake/tarn/api/credential"

// Actions on remotes. They are not SQL statements, because the text of a statement is listed and quoted in errors.
var (
	ActionSetRemote = declare[Remote, None]("tarn.remote.set", credential.Admin, retry,
		"register or replace a remote S3 server")
	ActionRemoveRemote = declare[RemoteName, None]("tarn.remote.remove", credential.Admin, once,
		"unregister a remote S3 server")
	ActionRemotes = declare[None, RemoteList]("tarn.remote.list", credential.Admin, retry,
		"list the remote S3 servers")
)

// Remote is another S3 server, whose objects SQL statements name as s3://BUCKET@REMOTE/KEY. Its JSON is part of the
// disk format.
type Remote struct {
	Name     string `json:"name"`
	Endpoint string `json:"endpoint"`         // https://HOST:PORT
	Region   string `json:"region,omitempty"` // "": discovered from the server
	KeyID    string `json:"key_id,omitempty"` // "": requests are anonymous
	Secret   string `json:"secret,omitempty"` // never returned by a node

	// The roles that may read and write its objects, besides administrators.
	Readers []string `json:"readers,omitempty"`
	Writers []string `json:"writers,omitempty"`

	// IsReplicated is set on a second site for a remote of the primary cluster, which each backup replaces.
	IsReplicated bool `json:"is_replicated,omitempty"`
}

// RemoteName names a remote.
type RemoteName struct {
	Name string `json:"name"`
}

// RemoteList has all remotes without their secrets, sorted by name.
type RemoteList struct {
	Remotes []Remote `json:"remotes"`
}
