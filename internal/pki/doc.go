// Package pki has the identities of nodes and clients: certificates, the authorities that sign them, and their files. A
// client uses it to verify the node that it calls. Package daemon/auth authenticates the callers of a cluster, and
// checks their rights.
package pki
