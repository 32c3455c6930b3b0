// Package auth decides who may use a cluster: its certificate authority, the certificates of nodes and clients, join
// tokens and access tokens, and the TLS and gRPC code that checks them.
//
// The cluster agrees on a [State], which is plain data. Methods such as State.WithToken return a changed copy, so the
// catalog can replicate them. For example, a client calls with "tarn_token_…": [Splitter] accepts its connection on the
// node's only port, and [Guard] finds the token's hash in the State and compares its role with the role that the call
// needs.
//
// State's methods get the time and randomness for secrets as arguments. Only keys and signatures use the randomness of
// the standard library. The package stores nothing: the catalog replicates the State, and nodes keep their own keys.
//
// The design is described in docs/internals/security.md#certificates-and-tokens.
//
// # Invariants
//
//   - A call is authenticated before its first message is read, and a call without a rule is refused.
//   - The State has only the hashes of tokens. S3 secrets are derived from one root key.
//   - A certificate identifies a cluster, a role and a name. Clients verify the cluster instead of the host name,
//     because machines move.
//   - A joining node verifies the cluster's authority before it sends its secret.
//
// # Files to read first
//
//   - state.go: the replicated state.
//   - guard.go and rules.go: the check of each call, and the role that it needs.
//   - authority.go and rotate.go: the certificate authority, and its replacement.
//   - split.go: the protocols that share a node's port.
package auth
