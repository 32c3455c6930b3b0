// Package vault keeps copies of files outside the disks of a cluster: on a removable disk, on a tape with a file
// system, or on another machine.
//
//	v, err := vault.Open(vault.Dir("/mnt/shelf"))
//	w, err := v.Begin(false)                  // a volume
//	err = w.Add(vault.File{Name: "orders/0000000a-00000001.seg", Size: size, Hash: hash}, file)
//	err = w.Close()
//	r, err := v.File(vault.Ref{Base: "0000000a-00000001.seg", Hash: hash})
//
// Volumes are plain tar archives, so that every machine can list and copy them. A volume never changes:
//
//	volumes/TIME.tar     the files, and a catalogue at the end
//	volumes/TIME.json    the same catalogue, readable without opening the volume
//	pages/TIME.tar       the catalog pages of backups, also with a catalogue
//	pages-copy/TIME.tar  a second copy of each page
//	baseline.json        the volumes that the last backup has found; see [Baseline]
//	suspects/HASH.json   a file that a reader has found damaged; see [Vault.Suspect]
//	backups/TIME.json    the manifest of a backup; see package backup
//
// If the catalogue beside a volume is gone, the headers in the volume are read instead.
//
// See docs/internals/backup.md for the design.
//
// # Invariants
//
//   - An object of a [Store] appears atomically, when it is committed.
//   - A file enters a volume's catalogue only if its content matches its hash.
//   - To remove files from a volume, the other files are copied to a new volume. The old volume is removed only after
//     the new one is durable.
//   - Only wrong bytes and missing objects are damage. Any other failed read marks nothing; see [IsUnreadable].
//   - [Dir] follows no symbolic link, and never creates the vault's own directory.
//
// # Files to read first
//
//   - vault.go has the Store interface, and index.go finds files.
//   - verify.go, scrub.go and prune.go process one volume at a time.
//   - volume.go writes a volume.
//   - dir.go is the Store in a directory. Packages bucket and encrypted have the others.
package vault
