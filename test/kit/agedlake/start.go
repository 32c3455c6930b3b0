package agedlake

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/tiering"
)

// The ports on each node's IP address. Only real processes have the last two.
const (
	NodePort     = ":7460"
	gossipPort   = ":" + daemon.DefaultGossip
	KafkaPort    = ":9092"
	PostgresPort = ":5432"
	S3Port       = ":9000"
)

// Start starts the nodes in the test's process, in real or virtual time. It adds their directories, addresses and keys
// to cfg, and the default watermarks if it has none. Nodes keep their addresses, and further nodes get equal disks.
func (l *Lake) Start(cfg daemon.Config) *testnode.Cluster {
	l.t.Helper()
	cfg.Watermarks = cmp.Or(cfg.Watermarks, tiering.DefaultWatermarks)
	c := l.startNodes(cfg)
	l.finishStart(c.Nodes[0].Client)
	return c
}

func (l *Lake) startNodes(cfg daemon.Config) *testnode.Cluster {
	l.t.Helper()
	cfg.Keys = l.keys()
	cfg.VaultRoots = append(cfg.VaultRoots, filepath.Dir(l.root))
	c := &testnode.Cluster{T: l.t, Config: cfg}
	c.Configure = func(i int, cfg *daemon.Config) {
		c.Dirs[i] = l.NodeDir(i)
		cfg.Dir = l.NodeDir(i)
		cfg.Listen = l.machine(i) + NodePort
		cfg.Gossip = l.machine(i) + gossipPort
		cfg.Kafka.Listen = l.machine(i) + KafkaPort
		for _, tier := range Tiers {
			cfg.Disks = append(cfg.Disks, nodedir.DiskConfig{Path: l.Disk(i, tier), Tier: tier})
		}
	}
	if l.isEmpty {
		c.Form(Nodes)
		return c
	}

	c.Admin = kit.Must(os.ReadFile(l.adminFile()))
	configs := make([]daemon.Config, Nodes)
	for i := range configs {
		configs[i] = c.ConfigOf(i)
	}
	c.StartAll(configs)
	return c
}

// StartProcesses starts the nodes as real processes, with all ports, and with the tuning of the test's process. Further
// nodes get equal disks.
func (l *Lake) StartProcesses(flags ...string) *testproc.Cluster {
	l.t.Helper()
	c := testproc.NewCluster(l.t, nil)
	c.Env = []string{"TARN_MASTER_KEY=" + l.MasterKey}
	c.Configure = func(n *testproc.Node) {
		l.configureProcess(len(c.Nodes), n)
		n.Flags = append(n.Flags, flags...)
	}
	if l.isEmpty {
		c.Grow(Nodes)
	} else {
		c.Cert = l.adminFile()
		for range Nodes {
			c.AddStopped()
		}
		testproc.Restart(c.Nodes...)
	}
	l.finishStart(c.Dial())
	return c
}

func (l *Lake) configureProcess(i int, n *testproc.Node) {
	n.Dir = l.NodeDir(i)
	n.Name = filepath.Base(n.Dir)
	n.IP = l.machine(i)
	n.Addr = n.IP + NodePort
	n.MasterKey = l.MasterKey
	n.Production = !tuning.IsTest()
	for _, tier := range Tiers {
		n.Disks = append(n.Disks, l.Disk(i, tier)+",tier="+tier)
	}
	n.Flags = append(n.Flags,
		"--vault-roots", os.TempDir(),
		"--sqld", testproc.SQLD,
		"--kafka", n.IP+KafkaPort,
		"--postgres", n.IP+PostgresPort,
		"--s3", n.IP+S3Port,
	)
}

// finishStart confirms the master key of a new cluster, or records where the vaults of a copy are.
func (l *Lake) finishStart(admin *rpc.Client) {
	l.t.Helper()
	if l.isEmpty {
		keys := kit.Must(crypt.ParseMasterKeys(string(kit.Must(os.ReadFile(l.MasterKey)))))
		testnode.Call(l.t, admin, wire.ActionKeyConfirm, wire.ConfirmKey{Proof: keys[0].Proof()})
		return
	}
	l.addVaults(admin)
	// Purges look for the backups where the last one was written.
	testnode.Call(l.t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: BackupVault})
}

// addVaults registers the vaults, or their new locations.
func (l *Lake) addVaults(admin *rpc.Client) {
	l.t.Helper()
	archive := wire.AddVault{Name: ArchiveVault, Place: l.VaultDir(ArchiveVault), Durable: true}
	testnode.Call(l.t, admin, wire.ActionAddVault, archive)
	backups := wire.AddVault{Name: BackupVault, Place: l.VaultDir(BackupVault), Encrypt: true, Key: l.VaultKey}
	added := testnode.Call(l.t, admin, wire.ActionAddVault, backups)
	l.VaultKey = cmp.Or(l.VaultKey, added.Key)
}
