package wire

import (
	"time"

	"github.com/tarnlake/tarn/client/credential"
)

// Actions on nodes.
var (
	ActionNodes       = declare[None, NodeList]("tarn.node.list", credential.Reader, retry, "list nodes")
	ActionDrainNode   = declare[NodeName, None]("tarn.node.drain", credential.Admin, once, "move the shards of a node to other nodes")
	ActionEvictNode   = declare[NodeName, None]("tarn.node.evict", credential.Admin, once, "evict a node that will not return")
	ActionRemoveNode  = declare[NodeName, None]("tarn.node.remove", credential.Admin, once, "remove an empty node from the cluster")
	ActionReplaceNode = declare[ReplaceNode, None]("tarn.node.replace", credential.Admin, once, "replace a node")
)

// Actions on the cluster as a whole.
var (
	ActionClock       = declare[SetClock, Clock]("tarn.cluster.clock", credential.Admin, once, "show or set the time of the catalog")
	ActionAudit       = declare[None, AuditLog]("tarn.cluster.audit", credential.Admin, retry, "show the audit log")
	ActionRekey       = declare[None, None]("tarn.cluster.rekey", credential.Admin, once, "rotate the gossip key")
	ActionRotate      = declare[RotateAuthority, Rotation]("tarn.cluster.rotate", credential.Admin, once, "rotate the certificate authority")
	ActionAuthorities = declare[None, Authorities]("tarn.cluster.authorities", credential.Reader, retry, "get the CA certificates")
)

// Actions on tokens and client certificates.
var (
	ActionJoinToken   = declare[CreateJoinToken, Secret]("tarn.cluster.join_token", credential.Admin, once, "create a join token")
	ActionListJoins   = declare[None, JoinTokenList]("tarn.cluster.join_tokens", credential.Admin, retry, "list join tokens")
	ActionRevokeJoin  = declare[Revoke, None]("tarn.cluster.join_revoke", credential.Admin, once, "revoke a join token")
	ActionCreateToken = declare[CreateToken, Secret]("tarn.token.create", credential.Admin, once, "create an access token")
	ActionListTokens  = declare[None, TokenList]("tarn.token.list", credential.Admin, retry, "list access tokens")
	ActionRevokeToken = declare[Revoke, None]("tarn.token.revoke", credential.Admin, once, "revoke an access token")
	ActionIssueCert   = declare[IssueCertificate, IssuedCertificate]("tarn.cert.issue", credential.Admin, once, "issue a client certificate")
	ActionListCerts   = declare[None, CertificateList]("tarn.cert.list", credential.Admin, retry, "list client certificates")
	ActionRevokeCert  = declare[Revoke, None]("tarn.cert.revoke", credential.Admin, once, "revoke a client certificate")
)

// SetClock asks for the time of the catalog. With Set, that is first set to the
// clocks of the nodes.
type SetClock struct {
	Set bool `json:"set,omitempty"`
}

// Clock compares the time of the catalog with the clocks of the nodes.
type Clock struct {
	Catalog time.Time `json:"catalog"` // of its newest change
	Nodes   time.Time `json:"nodes"`
}

// CreateJoinToken requests a join token. By default, one node can join with it within a day.
type CreateJoinToken struct {
	Uses int           `json:"uses,omitempty"`
	For  time.Duration `json:"for,omitempty"`
}

// JoinTokenList lists the join tokens, oldest first.
type JoinTokenList struct {
	Tokens []JoinToken `json:"tokens"`
}

// JoinToken describes a join token.
type JoinToken struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Uses    int       `json:"uses"`           // number of nodes that may join with it
	Used    []string  `json:"used,omitempty"` // UUIDs of the nodes that have joined with it
}

// RotateAuthority replaces the authority of the cluster: first without Finish,
// which creates the new one, and with it when clients have new certificates.
type RotateAuthority struct {
	Finish bool `json:"finish,omitempty"`
	Force  bool `json:"force,omitempty"` // finish although clients have old certificates
}

// Rotation says which clients still need a new certificate, by name.
type Rotation struct {
	Outdated []string `json:"outdated,omitempty"`
}

// Authorities are the certificates of the authorities that clients must trust,
// in DER, the newest first.
type Authorities struct {
	Certificates [][]byte `json:"certificates"`
}

// AuditLog lists who has changed tables, tokens, certificates, nodes and disks,
// oldest first.
type AuditLog struct {
	Changes []Change `json:"changes"`
}

// Change is one change, or several appends of a client to a table within an
// hour.
type Change struct {
	Time   time.Time `json:"time"`             // of the change, or of the first one
	Last   time.Time `json:"last"`             // of the last one
	Times  int64     `json:"times"`            // how many there are
	By     string    `json:"by,omitempty"`     // name of the client; empty: the cluster itself, or a node without certificates
	Via    string    `json:"via,omitempty"`    // "token ID" or "certificate SERIAL"
	Change string    `json:"change"`           // as on the command line: "table drop"
	Object string    `json:"object,omitempty"` // its name: "orders"
	Detail string    `json:"detail,omitempty"`
}

// CreateToken requests an access token. A zero For means that it never expires.
type CreateToken struct {
	Name string        `json:"name"`
	Role string        `json:"role"` // reader, writer, admin or gateway
	For  time.Duration `json:"for,omitempty"`
}

// Secret is the text of a new token. The cluster stores only a hash of it.
type Secret struct {
	Text    string    `json:"text"`
	ID      string    `json:"id"`               // of the token in lists and messages
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// Revoke revokes a token or certificate by its id, serial number or name.
type Revoke struct {
	Name  string `json:"name"`
	Force bool   `json:"force,omitempty"` // even if it is that of the last admin
}

// TokenList lists the access tokens, sorted by name.
type TokenList struct {
	Tokens []Token `json:"tokens"`
}

// Token describes an access token.
type Token struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// IssueCertificate requests a certificate for a client. The private key stays with the
// client. A zero For means a year.
type IssueCertificate struct {
	Name string        `json:"name"`
	Role string        `json:"role"` // reader, writer, admin or gateway
	CSR  []byte        `json:"csr"`  // DER
	For  time.Duration `json:"for,omitempty"`
}

// IssuedCertificate is a certificate with its chain.
type IssuedCertificate struct {
	Chain [][]byte `json:"chain"` // in DER; the certificate of the authority is the last one
}

// CertificateList lists the certificates of clients, sorted by name and age.
type CertificateList struct {
	Certificates []Certificate `json:"certificates"`
}

// Certificate describes the certificate of a client.
type Certificate struct {
	Serial  string    `json:"serial"`
	Name    string    `json:"name"`
	Role    string    `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked,omitempty"`
}

// NodeList lists the nodes of the cluster.
type NodeList struct {
	Nodes []Node `json:"nodes"`
}

// Node is a node of the cluster.
type Node struct {
	ID        string    `json:"id"`   // UUID
	Name      string    `json:"name"` // for people
	Address   string    `json:"address"`
	Zone      string    `json:"zone,omitempty"`
	Version   string    `json:"version"`
	Protocols string    `json:"protocols"`        // protocol range, such as 1-2
	State     string    `json:"state"`            // up, down or lost
	Reason    string    `json:"reason,omitempty"` // of the state
	Since     time.Time `json:"since,omitzero"`   // of the state
	Vote      string    `json:"vote,omitempty"`   // role in Raft: leader, voter or learner; empty: none
	Gossip    string    `json:"gossip,omitempty"` // state in gossip
	Held      string    `json:"held,omitempty"`   // why it is not marked as down although it seems to be
	Disks     int       `json:"disks"`
}

// NodeName identifies a node by its name or its id, which may be abbreviated.
type NodeName struct {
	Node  string `json:"node"`
	Force bool   `json:"force,omitempty"` // proceed even if rows are lost
}

// AddDisk adds a directory as a disk to a running node.
type AddDisk struct {
	Path string `json:"path"`           // absolute, on the node
	Tier string `json:"tier,omitempty"` // hot, warm, cold or archive; empty: hot
	Node string `json:"node,omitempty"` // name or id; empty: the node that receives the call
}

// AddedDisk is the result of AddDisk.
type AddedDisk struct {
	ID string `json:"id"`
}

// ReplaceDisk moves or rebuilds the shards of a disk on another one.
type ReplaceDisk struct {
	ID   string `json:"id"`             // of the old disk; may be abbreviated
	By   string `json:"by"`             // id of the new disk, or an absolute path to add as a disk
	Node string `json:"node,omitempty"` // node of the path; empty: that of the old disk
}

// ReplaceNode moves or rebuilds the shards of a node on another one.
type ReplaceNode struct {
	Node string `json:"node"` // name or id of the old node
	By   string `json:"by"`   // name or id of the new node
}
