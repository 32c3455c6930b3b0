// Package agedlake gives a test its own copy of a lake that has been in use for three months:
//
//	lake := agedlake.Copy(t, agedlake.Small)
//	c := lake.Start(daemon.Config{})         // or lake.StartProcesses()
//	testdisk.Fill(t, lake.Disk(0, "hot"), 96)
//
// The lake is encrypted, and has five nodes with a hot and a cold disk each, which are 60 % full. It has old versions,
// backups, a compacted Raft log, and every kind of object; content.go lists them. See
// docs/internals/testing.md#the-aged-lake.
package agedlake

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/tiering/capacity"
)

// Size is the number of tables and of their segments in the schema bulk. The other content is the same in each size.
type Size struct {
	Name             string
	Tables, Segments int
}

// The sizes of the lake. Large needs TARN_TUNING=production, because the test values suit only tiny catalogs.
var (
	Small = Size{Name: "small", Tables: 3, Segments: 40}
	Large = Size{Name: "large", Tables: 1000, Segments: 100_000}
)

// Nodes is the number of nodes. They are named node0, node1 and so on.
const Nodes = 5

// The names of the lake's vaults.
const (
	BackupVault  = "shelf" // is encrypted, and has a weekly schedule
	ArchiveVault = "tape"  // has the rows of the table archived
)

// Tiers has the tier of each disk of a node.
var Tiers = []string{"hot", "cold"}

const (
	// UsedPercent is the usage of each disk in a new copy.
	UsedPercent = 60

	minDiskBytes = 512 << 20 // leaves room for a workload; foreign bytes take the place of the missing rows
	nodeDirBytes = 16 << 30
)

// Lake is the files and addresses of a cluster. It belongs to one test, and is not safe for concurrent use.
type Lake struct {
	MasterKey string // the path of the key file
	VaultKey  string // the key of BackupVault

	t       testing.TB
	root    string                    // has the node directories and the disks
	vaults  string                    // has a directory for each vault
	ips     []string                  // of the machines so far
	disks   map[string]capacity.Limit // the hardware of the first Nodes machines, by the disks' base names
	isEmpty bool                      // a start forms a new cluster
}

// Copy returns a stopped copy of the lake, with addresses of its own. It builds the lake unless the cache has it.
func Copy(t testing.TB, size Size) *Lake {
	t.Helper()
	archive, err := openArchive(size)
	kit.NoError(t, err)
	defer archive.Close()

	l := lakeIn(t, t.TempDir())
	kit.NoError(t, unpack(archive, l.root))
	l.VaultKey = string(kit.Must(os.ReadFile(l.vaultKeyFile())))
	l.measureDisks()
	l.relocate()
	return l
}

func lakeIn(t testing.TB, root string) *Lake {
	return &Lake{t: t, root: root, vaults: filepath.Join(root, "vaults"), MasterKey: filepath.Join(root, "master.key")}
}

// Empty returns new machines with equal disks, as after the loss of all nodes. They have the same master key, and can
// reach the vaults. Starting them forms a new cluster.
func (l *Lake) Empty() *Lake {
	empty := *l
	empty.root = l.t.TempDir()
	empty.ips = nil
	empty.isEmpty = true
	return &empty
}

// NodeDir returns the directory of node i.
func (l *Lake) NodeDir(i int) string { return filepath.Join(l.root, fmt.Sprint("node", i)) }

// Disk returns the directory of a disk of node i.
func (l *Lake) Disk(i int, tier string) string { return l.NodeDir(i) + "-" + tier }

// VaultDir returns the directory of a vault.
func (l *Lake) VaultDir(name string) string { return filepath.Join(l.vaults, name) }

func (l *Lake) vaultKeyFile() string { return filepath.Join(l.root, "vault.key") }

func (l *Lake) adminFile() string { return filepath.Join(l.root, "admin.pem") }

func (l *Lake) keys() keystore.Config { return keystore.Config{Master: crypt.KeyFile(l.MasterKey)} }

// Catalog returns the newest checkpoint of node i. After a clean stop, that is the node's last state.
func (l *Lake) Catalog(i int) *catalog.State {
	l.t.Helper()
	id, keys := l.unlock(i)
	state, err := offline.NewestCheckpoint(keys, l.NodeDir(i), id)
	kit.NoError(l.t, err)
	return state
}

func (l *Lake) unlock(i int) (nodedir.Identity, *crypt.Keyring) {
	id := kit.Must(nodedir.LoadIdentity(l.NodeDir(i), ""))
	return id, kit.Must(id.Unlock(l.t.Context(), l.keys(), l.NodeDir(i))).Keys
}

// measureDisks chooses one size for the disks of each tier, of which the fullest disk's files take UsedPercent.
func (l *Lake) measureDisks() {
	testdisk.Limit(l.t, l.vaults, 1<<40) // the health must not depend on the disk of the machine
	l.disks = map[string]capacity.Limit{}
	for _, tier := range Tiers {
		total := capacity.Usage{Bytes: minDiskBytes, Inodes: 1 << 20}
		var used [Nodes]capacity.Usage
		for i := range Nodes {
			_, used[i] = capacity.Get(l.Disk(i, tier))
			total.Bytes = max(total.Bytes, used[i].Bytes*100/UsedPercent)
		}
		for i := range Nodes {
			foreign := capacity.Usage{Bytes: max(0, total.Bytes*UsedPercent/100-used[i].Bytes)}
			l.disks[filepath.Base(l.Disk(i, tier))] = capacity.Limit{Total: total, Foreign: foreign}
		}
	}
}

// machine returns the IP address of node i. The first call for a node gives its directories their capacities, so that
// restarts keep the changes of a test.
func (l *Lake) machine(i int) (ip string) {
	for next := len(l.ips); next <= i; next++ {
		l.ips = append(l.ips, kit.Loopback())
		if l.disks == nil { // the lake is being built
			continue
		}
		testdisk.Limit(l.t, l.NodeDir(next), nodeDirBytes)
		for _, tier := range Tiers {
			limit := l.disks[filepath.Base(l.Disk(next%Nodes, tier))]
			limit.Dir = l.Disk(next, tier)
			kit.NoError(l.t, capacity.Set(limit))
		}
	}
	return l.ips[i]
}

// relocate writes the paths and addresses of this copy into its node directories.
func (l *Lake) relocate() {
	var addresses []auth.NodeAddress
	for i := range Nodes {
		id := kit.Must(nodedir.LoadIdentity(l.NodeDir(i), ""))
		for d, disk := range id.Disks {
			id.Disks[d].Path = l.Disk(i, disk.Tier)
		}
		kit.NoError(l.t, id.Write(l.NodeDir(i)))
		ip := l.machine(i)
		addresses = append(addresses, auth.NodeAddress{Node: id.Node, Address: ip + NodePort, Gossip: ip + gossipPort})
	}

	for i := range Nodes {
		id, keys := l.unlock(i)
		peers := kit.Must(nodedir.LoadKnownPeers(keys, l.NodeDir(i)))
		trust, _ := peers.Trust(id.Cluster)
		kit.NoError(l.t, peers.Save(nodedir.KnownPeersFile{
			Index:    math.MaxInt64, // newer than the catalog's addresses, until the node has caught up
			Nodes:    addresses,
			Keys:     trust.GossipKeys,
			CAs:      trust.CAs,
			Rotation: trust.Rotation,
			S3Root:   trust.S3Root,
		}))
	}
}
