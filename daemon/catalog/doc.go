// Package catalog is the metadata that all nodes of a cluster agree on: tables, versions, segments, stripes, nodes,
// disks and access rights.
//
// [State] is an immutable value, and [State.Apply] returns the next state for a [Command]. Apply is a pure function
// without clock or randomness, whose only I/O is to read the state's immutable manifests, so every node computes the
// same state. For example, a [CommitSegments] with two segments adds a table version in which both are live; a retry of
// the same transaction returns the first result and changes nothing.
//
// Each kind of command is a type that implements [Change]. The package does not store or replicate anything: package
// replica does. The design is described in docs/internals/catalog.md.
//
// # Parts
//
// Most fields of a State are parts, each in a package of its own. A part owns its fields, exports reads, and returns a
// new value for a change. It knows neither State nor the other parts, so a command passes it what it needs:
//
//		s.Topology, err = s.Topology.SetDiskState(c.Disk, c.State, c.Reason, s.time)
//
//	  - The cluster: topology and epochs.
//	  - Definitions and access: namespace, sequences, rights and subjects.
//	  - The services: tasks, attempts, external, vaults, purges and audit.
//
// This package has the commands, the encoding, the rules that span parts, and the [TableStore]. A table builds on mvcc
// for its versions, on retention, and on tablekind, tablerules and tabledef for its definition.
//
// # Terms
//
//   - A table has versions, numbered from 1. A version is a set of segments, and a [Snapshot] is a
//     table at one version.
//   - A [topology.Stripe] protects segments with copies or parity. Its files are shards; each lies in one
//     slot of a placement [topology.Group], on the disk of that slot.
//   - An [Epoch] is one run of one node. It allocates segment ids, and files of a closed epoch
//     cannot be committed.
//
// # Invariants
//
//   - A State that readers can see never changes, so they need no lock. A command works on a shallow copy, and copies
//     each map, table or slice before it changes it. Comments call such a copy "unpublished".
//   - Only one goroutine at a time applies commands to states that derive from each other.
//   - The copy is discarded if the command fails, so a command may change it before its last check, and undoes nothing.
//   - A command is already in the Raft log when it is applied. It must reject invalid input with an error, because a
//     panic would stop every node.
//   - A retried commit is recognized before the state can reject it, because the writer deletes its files after a
//     rejection.
//   - A stripe stays while a retained version of any table refers to one of its files. [State.Verdict] decides which
//     files are garbage, and never by their age.
//   - The JSON names of commands and snapshot records are part of the disk format. An unknown field is an error.
//
// # Files to read first
//
//   - types.go and state.go: the basic terms, and the state with its parts.
//   - command.go and apply.go: what a command is, and the steps that all commands share.
//   - table.go and commit.go: a table, and the command that adds a version to it.
//   - disk_commands.go: commands that only call a part.
//   - spill.go: how the trees of segment entries and stripes move to manifests.
//   - expire.go: how old versions become garbage.
//   - encode.go and hash.go: the format of a Raft snapshot, and the hash by which replicas compare their states.
//
// Most other files define the commands of one feature, and register them at the top. properties.go is a short example.
package catalog
