// Package auth decides who may use a cluster: its certificate authority, the certificates of nodes
// and clients, join tokens and access tokens, and the TLS and gRPC code that checks them.
//
// The cluster agrees on a [State], which is plain data. Methods such as State.WithToken return a
// changed copy, so the catalog can replicate them. For example, a client calls with "tarn_token_…":
// [Splitter] accepts its connection on the node's only port, and [Guard] finds the token's hash in
// the State and compares its role with the role that the call needs.
//
// State's methods get the time and randomness for secrets as arguments. Only keys and signatures
// use the randomness of the standard library. The package stores nothing: the catalog replicates
// the State, and nodes keep their own keys.
package auth

import "github.com/tarnlake/tarn/api/credential"

// Types that clients use as well are defined in api/credential.
type (
	Role     = credential.Role
	Identity = credential.Identity
	Roots    = credential.Roots
	Peer     = credential.Peer
)

// Roles, from the least to the most powerful.
const (
	Reader = credential.Reader
	Writer = credential.Writer
	Admin  = credential.Admin
	Node   = credential.Node

	Gateway = credential.Gateway
)

// Key and certificate functions that clients use as well, re-exported from api/credential.
var (
	NewRoots       = credential.NewRoots
	NewKey         = credential.NewKey
	NewCSR         = credential.NewCSR
	NewCertificate = credential.NewCertificate
	MarshalPEM     = credential.MarshalPEM
	ParsePEM       = credential.ParsePEM
	ParseCAs       = credential.ParseCAs
)
