package auth

import (
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/internal/pki"
)

// Types that clients use as well are defined in api/credential.
type (
	Role     = credential.Role
	Identity = pki.Identity
	Roots    = pki.Roots
	Peer     = pki.Peer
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
	NewRoots       = pki.NewRoots
	NewKey         = pki.NewKey
	NewCSR         = pki.NewCSR
	NewCertificate = pki.NewCertificate
	MarshalPEM     = pki.MarshalPEM
	ParsePEM       = pki.ParsePEM
	ParseCAs       = pki.ParseCAs
)
