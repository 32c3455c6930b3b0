package wire

import (
	"time"

	"github.com/tarnlake/tarn/client/credential"
)

// Actions on the cluster as a whole.
var (
	ActionClock       = declare[SetClock, Clock]("tarn.cluster.clock", credential.Admin, once, "show or set the time of the catalog")
	ActionAudit       = declare[None, AuditLog]("tarn.cluster.audit", credential.Admin, retry, "show the audit log")
	ActionRekey       = declare[None, None]("tarn.cluster.rekey", credential.Admin, once, "rotate the gossip key")
	ActionRotate      = declare[RotateAuthority, Rotation]("tarn.cluster.rotate", credential.Admin, once, "rotate the certificate authority")
	ActionAuthorities = declare[None, Authorities]("tarn.cluster.authorities", credential.Reader, retry, "get the CA certificates")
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
