package health

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// onNodes changes the reports of the first nodes.
func onNodes(count int, change func(*Report)) func(*Facts) {
	return func(f *Facts) {
		for _, n := range f.Nodes[:count] {
			r := f.Reports[n.ID]
			change(&r)
			f.Reports[n.ID] = r
		}
	}
}

// withDefinitions adds a catalog with one small table.
func withDefinitions(isForAdmin bool, quota, room int64) func(*Facts) {
	return func(f *Facts) {
		f.IsForAdmin = isForAdmin
		f.DefinitionRoom = room
		f.Catalog = catalog.NewState()
		table := wire.CreateTable{Name: "t", Fields: []schema.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}}
		for i, change := range []catalog.Change{
			&catalog.CreateTable{CreateTable: table},
			&catalog.SetQuota{Schema: "public", Definitions: &quota},
		} {
			f.Catalog, _ = f.Catalog.Apply(catalog.Command{Change: change}.ByNode(), uint64(i+1))
		}
	}
}

func inZones(spare int, zones ...string) func(*Facts) {
	return func(f *Facts) {
		f.Shards.Spare.Zones = spare
		for i, zone := range zones {
			f.Nodes[i].Zone = zone
		}
	}
}

func withCertificate(kind string, age, left time.Duration) func(*Facts) {
	c := Certificate{Kind: kind, Path: "/etc/a.pem", Issued: now.Add(-age), Expires: now.Add(left)}
	return onNodes(1, func(r *Report) { r.Certificates = []Certificate{c} })
}

// withClient gives one client certificates of a year, with these remaining times.
func withClient(isForAdmin bool, left ...time.Duration) func(*Facts) {
	trust := auth.State{Certificates: map[string]auth.Certificate{}}
	for i, d := range left {
		c := auth.Certificate{Serial: fmt.Sprint(i), Name: "etl", Role: auth.Admin, Expires: now.Add(d)}
		c.Created = c.Expires.Add(-365 * day)
		trust.Certificates[c.Serial] = c
	}
	return func(f *Facts) {
		f.IsForAdmin = isForAdmin
		f.Certificates = CertificatesOf(trust, now)
	}
}

func verifiedBefore(age time.Duration) func(*Facts) {
	s := wire.ScheduleState{LastSuccess: now, LastVerified: now.Add(-age)}
	s.Schedule = wire.Schedule{Vault: "it's", Every: time.Hour}
	return func(f *Facts) { f.Schedules = []wire.ScheduleState{s} }
}

func withRejects(isForAdmin bool) func(*Facts) {
	return func(f *Facts) {
		f.IsForAdmin = isForAdmin
		f.RejectingTopics = []RejectingTopic{{"a", 2}, {"shop.b", 7}}
	}
}

// problemCases have the beginning of the rendered status, in which … stands for any text.
var problemCases = []healthCase{
	{"others fill a disk", onNodes(1, func(r *Report) { r.Disks[0].Free = 5 << 30 }),
		"warning…disk_filling…D1 of node n1 is 95% full: 5.0 GiB of 100.0 GiB are free; tables use only 10.0 MiB…" +
			"next delete the files of other programs from the file system of /mnt/a on node n1"},
	{"a disk lacks inodes", onNodes(1, func(r *Report) { r.Disks[0].Inodes = 900 }),
		"warning…disk_full…is 100% full: 0 of 900 inodes are free; it accepts no new rows"},
	{"a sole voter lacks the other node", onNodes(1, func(r *Report) { r.LacksSecondNode = true }),
		"warning…commits_at_risk warning: no other node receives the commits of node n1…tarn node evict"},
	{"a single node lacks its second device", func(f *Facts) {
		f.Nodes[1].State = topology.NodeLost
		f.Nodes[2].State = topology.NodeLost
		onNodes(1, func(r *Report) { r.LacksSecondDevice = true })(f)
	}, "danger…commits_at_risk danger: no second device accepts the commits of node n1"},
	{"a single node has no disk for a journal", func(f *Facts) {
		f.Nodes = f.Nodes[:1]
		f.Votes = map[string]string{"N1": "leader"}
		onNodes(1, func(r *Report) { r.KeepsNoJournal = true })(f)
	}, "…writing stops if the disk of --dir fails, and its newest commits are lost"},
	{"a large lease", func(f *Facts) {
		f.IsForAdmin = true
		f.Leases = []wire.Lease{
			{ID: "small", Bytes: 2 << 20},
			{ID: "5f", User: "ana", Client: "mount", Bytes: 90 << 30},
		}
	}, `warning…lease_large…lease 5f of ana ("mount") keeps 90.0 GiB…next wait…tarn lease drop 5f`},
	{"a lease on a filling disk", func(f *Facts) {
		onNodes(1, func(r *Report) { r.Disks[0].Free = 5 << 30 })(f)
		f.Leases = []wire.Lease{{Bytes: 1}}
	}, "warning…disk_filling…tarn table expire TABLE --yes; leased versions also need --force…tarn lease list"},
	{"a damaged backup", func(f *Facts) { f.DamagedVaults = []string{"shelf"} },
		"warning…backup_damaged…in vault shelf is damaged…next tarn backup create shelf"},
	{"an archive is damaged", func(f *Facts) { f.Vaults = []vaults.Vault{{Name: "tape", LostFiles: 2}} },
		"danger…archive_damaged…vault tape has lost 2 archived files"},
	{"a quota", onNodes(1, func(r *Report) { r.Disks[0].NoSpace = "quota exceeded" }),
		"warning…disk_full…but writes fail (quota exceeded)…next raise the quota of /mnt/a on node n1"},
	{"all disks are full", func(f *Facts) {
		onNodes(3, func(r *Report) { r.Disks[0].Fill = tiering.FillNoWrites })(f)
		for _, d := range f.Disks {
			d.Tier = "hot"
		}
		f.LacksWritableDisks = true
	}, "danger…writing stopped…writes_failing danger…disk_full…next delete the files…on node n1"},
	{"a directory is filling", onNodes(1, func(r *Report) {
		r.Dirs = []DirReport{{Name: "--dir", Space: withFreeGiB(10)}}
	}), "warning…dir_filling warning: --dir of node n1 is 90% full"},
	{"a directory is full", onNodes(1, func(r *Report) {
		r.Dirs = []DirReport{{Name: "--dir", Path: "/var/tarn", Space: withFreeGiB(1), RefusesWrites: true}}
	}), "danger…writing fails on node n1…dir_full danger…next delete…/var/tarn on node n1"},
	{"a write has failed", onNodes(1, func(r *Report) { r.WriteError = "too many open files" }),
		"danger…writing fails on node n1…writes_failing danger…too many open files"},
	{"a file did not fit", func(f *Facts) {
		onNodes(1, func(r *Report) {
			r.WriteError = "disk /mnt/a: no room"
			r.WriteCode = fault.DiskFull
			r.Disks[0].IsShort = true
		})(f)
		f.Disks[0].Tier = "hot"
	}, "danger…writes_failing danger…next add a disk: tarn disk add PATH --node n1"},
	{"a restore fills a disk", func(f *Facts) {
		onNodes(1, func(r *Report) { r.Disks[0].Inodes = 900 })(f)
		f.IsForAdmin = true
		f.Restores = []wire.RestoreProgress{{Table: "t", Updated: now}}
	}, "warning…disk_full…tarn backup abandon t"},
	{"a call has failed", onNodes(1, func(r *Report) { r.CallError = fault.Corrupt }), "warning…calls_failing…CORRUPT"},
	{"many elections", onNodes(3, func(r *Report) { r.Elections = 4 }), "warning…leader_unstable…4 elections"},
	{"a rolling restart", onNodes(2, func(r *Report) { r.Elections = 4 }), "ok"},
	{"a wrong clock", onNodes(1, func(r *Report) { r.Clock = "ahead" }), "warning…clock_wrong…clock of node n1"},
	{"no scrub", onNodes(1, func(r *Report) { r.Disks[0].ScrubAge = 31 * day; r.Uptime = day }),
		"warning…scrub_overdue…31 days…next tarn disk scrub D1"},

	{"disks on one node", func(f *Facts) { f.StoresOnOneNode = true }, "warning…one_node_stores…next add a disk"},

	{"one zone", inZones(0, "a", "a", "a"), "ok…any 1 node fails\n"},
	{"two zones", inZones(1, "a", "a", "b"), `warning…zone_risk warning: zone "a" has 2 of 3 voters…next join…third`},
	{"three zones", inZones(1, "a", "b", "c"), "ok…any 1 node fails, or any 1 of 3 zones"},
	{"a tier in one zone", inZones(0, "a", "b", "c"), "warning…zone_risk…too many shards in one zone"},

	{"a renewal is due", withCertificate(NodeCertificate, 61*day, 29*day), "ok"},
	{
		"a renewal has failed", withCertificate(NodeCertificate, 70*day, 20*day),
		"warning…certificate of node n1 expires",
	},
	{"a certificate has 40 seconds", withCertificate("--kafka-cert", time.Minute, 40*time.Second),
		"warning…--kafka-cert on node n1 expires at 2026-11-21 12:00:40 UTC…next replace the certificate /etc/a.pem"},
	{
		"a certificate has expired", withCertificate("--s3-cert", day, -time.Second),
		"danger…certificate_expiring danger",
	},
	{"a key does not match", onNodes(1, func(r *Report) {
		r.Certificates = []Certificate{{Kind: "--s3-cert", Expires: now.Add(90 * day), Error: "wrong key"}}
	}), "warning…certificate_invalid…wrong key"},
	{"a client's certificate", withClient(true, 29*day), "warning…next tarn cluster cert create etl --role admin"},
	{"a reader sees no client", withClient(false, -day), "warning…of a client expired…next " + askAdmin},
	{"a client has a successor", withClient(true, day, 300*day), "ok"},
	{"a client is long gone", withClient(true, -31*day), "ok"},

	{"a verified backup", verifiedBefore(14 * day), "ok"},
	{"an old verified backup", verifiedBefore(16 * day), `warning…backup_unverified…next tarn backup verify "it's"`},
	{"a restore has stopped", func(f *Facts) {
		f.IsForAdmin = true
		f.Restores = []wire.RestoreProgress{{Command: "tarn backup restore v", Updated: now.Add(-time.Hour)}}
	}, "warning…restore_stalled…next tarn backup restore v; to give it up: tarn backup abandon"},
	{"a restore is running", func(f *Facts) { f.Restores = []wire.RestoreProgress{{Updated: now}} }, "ok"},
	{"a second site is behind", func(f *Facts) { f.StandbyAge = 3 * day }, "warning…standby_behind…3 days"},

	{"rejected records", withRejects(true), "warning…records_rejected warning: typed topic shop.b has 7 rejected " +
		"records, and other topics have 2…next tarn query…FROM shop.…b$rejects…tarn topic replay shop.b"},
	{"a reader sees no topic", withRejects(false),
		"warning…records_rejected warning: typed topics have 9 rejected records\n  " + listRejects},

	{"a quota fills", withDefinitions(true, 2500, 1<<20),
		"warning…quota_filling…schema public uses 2.2 KiB…owners: admin (2.2 KiB)…ALTER SCHEMA public SET max_def"},
	{"a reader sees no schema", withDefinitions(false, 2500, 1<<20), "warning…quota_filling warning: a schema has"},
	{"definitions fill", withDefinitions(true, 0, 3000), "warning…definitions_filling…owners: admin (2.2 KiB)"},
	{"definitions have room", withDefinitions(true, 3000, 4000), "ok"},

	{"a reader sees no job", func(f *Facts) { f.StoppedJobs = []StoppedJob{FailingJob(attempts.JobTask, "x", "y")} },
		"warning…job_failing warning: a task is failing\n  " + askAdmin},
	{"repair fails", onNodes(1, func(r *Report) { r.FailingJobs = []string{"repair"} }),
		"warning…maintenance_failing…n1 keep failing: repair"},
}

func TestProblems(t *testing.T) {
	for _, c := range problemCases {
		f := healthy()
		c.change(&f)
		pattern := regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), "…", ".*"))
		if got := render(Of(f)); !pattern.MatchString(got) {
			t.Errorf("%s: got\n%s\nwant %s", c.name, got, c.want)
		}
	}
}
