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
