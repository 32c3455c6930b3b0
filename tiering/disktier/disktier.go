// Package disktier names the classes of disks. Unlike package tiering, it compiles on every system, so the command line
// and storage policies can use it.
package disktier

// Names are the tiers, the fastest first.
var Names = []string{"hot", "warm", "cold", "archive"}
