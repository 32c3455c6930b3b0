package cluster

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/logintest"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// diskID returns the id of one of the two disks with which node i has started.
func (a *agedCluster) diskID(i int, tier string) string {
	return a.diskAt(a.Nodes[i], a.lake.Disk(i, tier)).ID
}

// newDisk returns an empty directory with the capacity of the other disks.
func (a *agedCluster) newDisk(name string) string {
	path := a.path(name)
	kit.NoError(a.t, os.Mkdir(path, 0o700))
	testdisk.Limit(a.t, path, a.diskAt(a.Nodes[0], a.lake.Disk(0, "hot")).Bytes)
	return path
}

func changeDisks(w *portWorkload) {
	w.sh(`tarn disk add "$1" --node node1`, w.newDisk("added"))
	w.sh(`tarn disk alter "$1" tier=cold cost=4
		tarn disk bench "$1" --addr "$3"
		tarn disk drain "$2"
		tarn disk use "$2" # takes the drain back
		tarn disk drain "$2"
		eventually tarn disk remove "$2"`, w.diskAt(w.Nodes[1], w.path("added")).ID, w.diskID(1, "cold"),
		w.Nodes[1].Addr)
	w.sh(`tarn disk scrub "$1"
		tarn disk replace "$1" "$2"
		eventually tarn disk remove "$1"`, w.diskID(2, "hot"), w.newDisk("replacement"))
	w.awaitLevel("ok")

	failed := w.diskID(3, "hot")
	kit.NoError(w.t, os.Rename(w.lake.Disk(3, "hot"), w.path("unplugged")))
	w.sh(`eventually prints 'suspect\|down' tarn disk list
		tarn disk evict "$1"
		tarn disk add "$2" --node node3 # the stripes of the table striped need five hot disks
		eventually tarn disk remove "$1"`, failed, w.newDisk("spare"))
}

// evictAndDrainNodes replaces a machine under its name and address, and then removes the leader.
func evictAndDrainNodes(w *portWorkload) {
	failed := w.Nodes[1]
	old := w.nodeInfo(failed.Name).ID
	destroy(failed)
	w.awaitService()
	w.sh(`tarn node evict node1`)
	w.Join(failed)
	w.sh(`tarn node replace "$1" node1
		eventually tarn node remove "$1"`, old)
	w.awaitLevel("ok")

	leaving := w.leader()
	w.Add() // the table cold needs five nodes
	w.sh(`tarn node drain "$1"`, leaving.Name)
	w.awaitProblem("disk_drained", len(agedlake.Tiers))
	leaving.Stop()
	w.sh(`eventually tarn node remove "$1"`, leaving.Name)
}

// restartNodes restarts each node in turn, and does other work on each while it is stopped.
func restartNodes(w *portWorkload) {
	restart := func(i int, work func(), flags ...string) {
		n := w.Nodes[i]
		w.sh(`eventually tarn node ok-to-stop "$1"
			tarn node maintenance "$1" --for 1h`, n.Name)
		n.Stop()
		w.awaitService()
		work()
		n.Start(flags...)
		w.sh(`tarn node maintenance "$1" --end
			tarn node list`, n.Name)
	}

	w.sh(`prints 'nothing to finalize' tarn cluster finalize`) // TestUpgrade has a second build
	restart(0, func() {}, "--safe-mode")
	w.awaitProblem("safe_mode", 1)
	steps := []func(){
		func() {
			w.sh(`tarn fsck --dir "$1" --output json > report || grep -q unknown report # a commit was under way
				if grep -E '"kind": ?"(damaged|missing|unreadable)"' report; then exit 1; fi`, w.lake.NodeDir(0))
		},
		func() {
			for _, path := range kit.Must(filepath.Glob(filepath.Join(w.lake.NodeDir(1), "raft/store/manifests/*"))) {
				flip(w.t, path)
			}
		},
		func() {
			w.sh(`dd if=/dev/urandom of="$1/raft/store/log.db" bs=8K count=1 conv=notrunc
				refuses 'tarn recover --rejoin' tarn server --dir "$1" --name node2 --listen "$2"
				tarn recover --rejoin --yes --dir "$1"`, w.lake.NodeDir(2), w.Nodes[2].Addr)
		},
		func() {
			dir := w.lake.Disk(3, "hot")
			disk := testshard.Mount(w.t, dir)
			name := testshard.Segments(w.t, disk)[0]
			content := testshard.Read(disk, name)
			kit.NoError(w.t, disk.Trash(name, 1))
			w.sh(`tarn disk undelete "$1" "1/$2"
				tarn stripe retry`, dir, name)
			kit.WantEqual(w.t, "the restored shard", string(testshard.Read(disk, name)), string(content))
		},
		func() {
			w.sh(`unset TARN_MASTER_KEY
				refuses 'no master key' tarn server --dir "$1" --listen "$2"`,
				w.lake.NodeDir(4), w.Nodes[4].Addr)
		},
	}
	for i, work := range steps {
		restart(i, work)
		w.awaitLevel("ok")
	}
}

// moveMachines stops the cluster, and starts it with other addresses, swapped mount points, and a certificate that is
// then renewed.
func moveMachines(w *portWorkload) {
	for _, n := range w.Nodes {
		n.Stop()
	}
	w.sh(`mv "$1" swapped; mv "$2" "$1"; mv swapped "$2"`, w.lake.Disk(1, "hot"), w.lake.Disk(1, "cold"))
	kit.WriteCertificate(w.t, 1, w.path("http.pem"), w.path("http.key"))
	for _, n := range w.Nodes {
		n.IP = kit.Loopback()
		n.Addr = n.IP + agedlake.NodePort
		n.Disks = nil
		n.Flags = append(n.Flags,
			"--join", w.Nodes[0].Addr,
			"--kafka", n.IP+agedlake.KafkaPort,
			"--postgres", n.IP+agedlake.PostgresPort,
			"--s3", n.IP+agedlake.S3Port,
			"--http-cert", w.path("http.pem"),
			"--http-key", w.path("http.key"),
		)
	}
	testproc.Restart(w.Nodes...)
	w.setAddresses(w.Nodes)

	kit.WriteCertificate(w.t, 2, w.path("http.pem"), w.path("http.key"))
	kit.Await(w.t, "the renewed certificate", func() bool {
		conn := kit.Must(tls.Dial("tcp", w.Nodes[0].HTTP, &tls.Config{InsecureSkipVerify: true}))
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64() == 2
	})
}

func rotateKeys(w *portWorkload) {
	w.sh(`umask 077
		tarn key generate next.key
		cat next.key "$TARN_MASTER_KEY" > both
		mv both "$TARN_MASTER_KEY"
		tarn key confirm next.key
		tarn key rotate
		tarn backup create shelf
		tarn key status
		cp next.key "$TARN_MASTER_KEY"
		tarn backup verify shelf

		tarn cluster cert create etl --role writer --out etl.pem
		tarn table list --cert etl.pem
		prints etl tarn cluster cert list
		prints month3 tarn token list
		tarn cluster cert revoke etl
		refuses 'revoked\|certificate' tarn table list --cert etl.pem
		tarn token revoke month3
		tarn cluster token create --uses 2 --for 1h
		tarn cluster token revoke "$(tarn cluster token list --output csv | tail -1 | cut -d, -f1)"
		tarn query 'ALTER USER ana NOLOGIN'
		tarn login provider drop
		tarn cluster rekey

		tarn cluster rotate-authority
		tarn cluster cert create admin --role admin --out admin.pem
		cp admin.pem "$TARN_CERT"`)
	w.renewCredentials()
	w.sh(`tarn cluster rotate-authority --finish`)
	w.renewCredentials()
	w.Nodes[0].Restart() // needs only the new keys
}

func logIn(w *portWorkload) {
	provider := logintest.NewProvider(w.t)
	provider.Set(logintest.Claims{"preferred_username": "lea"}) // the lake has a user ana
	w.sh(`tarn login provider set "$1" --client-id tarn --attribute country=address.country
		tarn query 'GRANT SELECT ON ledger TO analyst'
		tarn cluster ca > ca.pem

		export XDG_STATE_HOME=$PWD/state TARN_CERT=
		prints 'logged in as lea' tarn login --ca ca.pem
		returns 40 'SELECT count(*) FROM ledger'
		refuses people tarn query 'SELECT * FROM people'
		prints AWS_SECRET_ACCESS_KEY tarn token key
		tarn login token > lea.token
		returns 40 'SELECT count(*) FROM ledger' --token @lea.token --ca ca.pem
		tarn logout
		eventually refuses token tarn table list --token @lea.token --ca ca.pem`, provider.URL)
}

func diagnose(w *portWorkload) {
	w.sh(`tarn status
		tarn cluster clock
		tarn query 'SELECT name, node, error FROM system.jobs WHERE failures > 0'
		tarn segment verify ledger
		tarn doctor --dir "$1"
		tarn debug bundle bundle.tar.gz
		tar -tzf bundle.tar.gz

		tarn query 'ALTER TASK cleanup SUSPEND'
		tarn query 'ALTER TASK cleanup RESUME'
		refuses 'no suspended job' tarn table resume hooked
		tarn webhook drop hooked all
		tarn query 'SELECT reason FROM events$rejects'
		tarn topic replay events

		tarn cluster ca > ca.pem
		tarn token create gateway-1 --role write-gateway > gateway.token
		tarn token create spark --role reader > spark.token
		prints AWS_SECRET_ACCESS_KEY tarn token key spark`, w.lake.NodeDir(0))

	gateway := testproc.New(w.t)
	gateway.Start(testproc.At(w.t, w.addrs()).Command("gateway", "--listen", gateway.IP+agedlake.S3Port,
		"--token", "@"+w.path("gateway.token"), "--ca", w.path("ca.pem")))
	token := strings.TrimSpace(string(kit.Must(os.ReadFile(w.path("spark.token")))))
	kit.Until(w.t, func() error { // through tarn gateway
		_, err := callIceberg(
			w.t.Context(), clientSettings{ips: []string{gateway.IP}, token: token}, http.MethodGet, "",
		)
		return err
	})

	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		_, err := callHTTP(w.t.Context(), http.MethodGet, "http://"+w.Nodes[0].HTTP+path, "", "")
		kit.NoError(w.t, err)
	}
}
