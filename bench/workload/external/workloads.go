package external

import (
	"github.com/tarnlake/tarn/bench/harness"
)

// Writes measures concurrent small commits.
var Writes = []harness.Workload{
	{
		Name:  "write-updates",
		Title: "Concurrent updates of single rows",
		Run:   goBench("test/node", "WriteUpdates", "2000x"),
	},
	{
		Name:  "write-merge",
		Title: "MERGE of 100,000 rows, alone and beside upserts",
		Run:   goBench("test/node", "WriteMerge", "5x"),
	},
	{
		Name:  "write-bytes",
		Title: "Bytes written by small appends and upserts",
		Run:   goBench("test/node", "WriteUpsertBytes", "100x"),
	},
	{
		Name:  "write-tables",
		Title: "Appends of 32 clients to one table and to 32 tables",
		Run:   goBench("test/node", "WriteTables", "2000x"),
	},
}

var manyTopics = goBench("test/kafka", "ManyTopics", "1x")

// Streams measures topics through the Kafka port.
var Streams = []harness.Workload{
	{
		Name:  "streams-produce",
		Title: "Producers beside Apache Kafka",
		Needs: []string{"kafka"},
		Run:   goBench("test/kafka", "Produce", "1x"),
	},
	{
		Name:  "streams-latency",
		Title: "Latency from a producer to a consumer and to SQL, on three nodes",
		Run:   goBench("test/kafka", "Latency", "1x"),
	},
	{
		Name:  "streams-topics",
		Title: "200 topics on a node with 512 MiB",
		Run:   manyTopics,
		Trial: trialOf(manyTopics, "consumer-p50-ms"),
	},
}

// Sync measures replication from PostgreSQL.
var Sync = []harness.Workload{
	{
		Name:  "sync-lag",
		Title: "Replication lag under pgbench",
		Needs: []string{"databases"},
		Run:   goBench("cmd/tarn-sync/e2e", "Lag", "1x"),
	},
	{
		Name:  "sync-catch-up",
		Title: "Catching up on 200,000 transactions, beside Debezium with Kafka",
		Needs: []string{"databases", "kafka"},
		Run:   goBench("cmd/tarn-sync/e2e", "CatchUp", "1x"),
	},
	{
		Name:  "sync-copy",
		Title: "First copy of 5 million rows, beside COPY",
		Needs: []string{"databases"},
		Run:   goBench("cmd/tarn-sync/e2e", "FirstCopy", "1x"),
	},
	{
		Name:  "sync-transaction",
		Title: "Memory for a transaction of 10 million rows",
		Needs: []string{"databases"},
		Run:   goBench("cmd/tarn-sync/e2e", "LargeTransaction", "1x"),
	},
}

// Cluster measures several nodes on one machine.
var Cluster = []harness.Workload{
	{
		Name:  "cluster-nodes",
		Title: "Appends, ingest, scans and failover on one, three and five nodes",
		Run:   goBench("test/cluster", "Cluster", "1x"),
	},
	{
		Name:  "cluster-rebuild",
		Title: "Rebuilding one of eight disks on four nodes",
		Run:   goBench("test/cluster", "Rebuild", "1x"),
	},
}

// Steady takes more than an hour, so it is not part of Cluster.
var Steady = harness.Workload{
	Name:  "steady",
	Title: "Disk space and idle CPU time after an hour of appends",
	Run:   goBench("test/cluster", "Steady", "1x"),
}

// Storage measures hard disks, tiers, vaults and encryption at rest.
var Storage = []harness.Workload{
	{
		Name:  "disk-columns",
		Title: "Cold scans of one to three columns on a modelled hard disk",
		Run:   goBench("test/disks", "Columns", "3x"),
	},
	{
		Name:  "disk-count",
		Title: "A cold scan on twelve modelled hard disks, against one",
		Run:   goBench("test/disks", "ManyDisks", "1x"),
	},
	{
		Name:  "disk-beside",
		Title: "Cached queries beside cold scans of a modelled hard disk",
		Run:   goBench("test/disks", "BesideColdScans", "3x"),
	},
	{
		Name:  "large-table",
		Title: "100 million rows under a memory limit of 512 MiB",
		Run:   goBench("test/disks", "LargeTable", "1x"),
	},
	{
		Name:  "tiers",
		Title: "Moves to slow disks, queries during moves, and the read cache",
		Run:   goBench("test/node", "Tier", "1x"),
	},
	{
		Name:  "vaults",
		Title: "Backup, restore and archive with a vault of 50 MB/s",
		Run:   goBench("test/node", "Vault", "1x"),
	},
	{
		Name:  "encryption-load",
		Title: "Loads with and without encryption",
		Run:   goBench("test/node", "Encryption/load", "9x"),
	},
	{
		Name:  "encryption-scan",
		Title: "Scans with and without encryption",
		Run:   goBench("test/node", "Encryption/(warm|cold)", "101x"),
	},
}

// System measures the overhead of observability and access control.
var System = []harness.Workload{
	{
		Name:  "query-log",
		Title: "Small queries with and without the query log",
		Run:   goBench("test/node", "SystemQueryLog", "10x"),
	},
	{
		Name:  "rights",
		Title: "Queries with and without grants and row policies",
		Run:   goBench("test/node", "Rights", "20x"),
	},
	{
		Name:  "idle",
		Title: "The cost of the system tables in an idle cluster",
		Run:   goBench("test/node", "SystemIdle", "1x"),
	},
	{
		Name:  "console",
		Title: "Pages of the console with 100 nodes and 10,000 tables",
		Run:   goBench("test/node", "SystemConsole", "5x"),
	},
}

// Kernels measures inner loops on one core.
var Kernels = []harness.Workload{
	{
		Name:  "kernels-decode",
		Title: "Unpacking integers and decoding floats",
		Run: goBench("format/kern", "Packed/^(Unpack|Within)$/uint32/^10$|Decode/ALP64/^20$", "50ms", "-count=5",
			"-cpu=1"),
	},
	{
		Name:  "kernels-fsst",
		Title: "Decoding strings",
		Run:   goBench("format/codec", "FSSTDecode/prose", "50ms", "-count=5", "-cpu=1"),
	},
	{
		Name:  "kernels-erasure",
		Title: "Computing parity",
		Run:   goBench("tiering", "Code$/parity/./^256k$", "200ms", "-cpu=1"),
	},
	{
		Name:      "kernels-all",
		Title:     "Every kernel on every SIMD tier",
		Run:       goBench("format/kern", "", "50ms"),
		PrintOnly: true,
	},
}

// IcebergWrites measures commits by PyIceberg.
var IcebergWrites = harness.Workload{
	Name:  "iceberg-writes",
	Title: "Iceberg commits beside tarn ingest and a plain Iceberg table",
	Needs: []string{"engines"},
	Run:   python("engines", "test/engines/bench_writes.py"),
}

// MountBeside measures the mount beside another network mount.
var MountBeside = harness.Workload{
	Name:  "mount-network",
	Title: "CPU time and bytes beside a SeaweedFS mount",
	Needs: []string{"engines", "object-stores"},
	Run:   python("engines", "test/engines/bench_mount.py"),
}

// SparkWorkers counts the bytes that a Spark cluster reads.
var SparkWorkers = harness.Workload{
	Name:  "gateway-workers",
	Title: "Spark with a gateway on each of two workers",
	Needs: []string{"engines", "spark"},
	Run:   python("engines", "test/engines/bench_workers.py"),
}

// VectorSearch measures the vector index.
var VectorSearch = harness.Workload{
	Name:  "search-vectors",
	Title: "Vector search beside Faiss and LanceDB",
	Needs: []string{"search"},
	Run:   python("python", "test/search/bench_vectors.py"),
}

// TrainingReader measures the shuffling reader of the Python package.
var TrainingReader = harness.Workload{
	Name:  "training-reader",
	Title: "An epoch of a shuffling reader beside a plain scan",
	Needs: []string{"python"},
	Run:   python("python", "test/training/bench_reader.py"),
}
