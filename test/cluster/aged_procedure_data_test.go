package cluster

import (
	"os"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

func manageBackups(w *portWorkload) {
	w.sh(`mkdir plain cloud
		refuses vault-roots tarn backup create /usr --new
		tarn backup create "$PWD/plain" --new
		tarn vault create cloud "$PWD/cloud" --encrypt > cloud.key
		tarn backup create cloud --every 2s --keep 30d
		prints cloud tarn backup schedule list
		count() { tarn backup list "$1" --output csv | tail -n +2 | wc -l; }
		until (($(count cloud) > 1)); do sleep 1; done
		tarn backup schedule drop cloud

		oldest=$(tarn backup list shelf --output csv | tail -n +2 | sort | sed -n '1s/T.*//p')
		tarn backup restore shelf --backup "$oldest" --table ledger --as ledger_before
		returns 10 'SELECT count(*) FROM ledger_before'
		refuses restore tarn backup abandon # nothing is unfinished
		tarn table undrop dropped
		returns 1 'SELECT id FROM dropped'

		before=$(count shelf)
		tarn backup prune shelf --keep 45d
		test "$(count shelf)" = $((before - 2))
		tarn backup verify shelf

		refuses 'tarn tier restore' tarn query 'SELECT * FROM archived'
		tarn tier restore archived --for 7d
		returns 1999-01-01 'SELECT * FROM archived' --archived=restore
		prints tape tarn vault list

		mkdir files
		cp -r plain/keys files
		for volume in plain/volumes/*.tar; do tar -xf "$volume" -C files; done
		segments=(files/table-1/*.seg)
		prints shop.orders tarn segment dump "${segments[0]}"
		prints secret3 tarn segment export "${segments[0]}" --output csv
		tarn vault drop "$PWD/plain"`)
}

// failOverToStandby follows the lake on a single node with another master key, and promotes that node.
func failOverToStandby(w *portWorkload) {
	standby := testproc.NewNode(w.t, "--backup-key", w.lake.MasterKey)
	standby.MasterKey = w.path("site.key")
	w.sh(`tarn key generate site.key
		tarn cluster init --dir "$1" --master-key site.key`, standby.Dir)
	standby.Cert = standby.Dir + "/admin.pem"
	standby.Start("--vault-roots", os.TempDir())
	kit.NoError(w.t, os.WriteFile(w.path("shelf.key"), []byte(w.lake.VaultKey), 0o600))

	// step backs up the primary, runs a script on the standby, and checks that the bank there is as of the backup.
	step := func(script string) {
		w.awaitService()
		from := time.Now()
		w.sh(`tarn backup create shelf`)
		to := time.Now()
		w.sh(`export TARN_ADDR=$1 TARN_CERT=$2; `+script,
			standby.Addr, standby.Cert, w.lake.VaultDir(agedlake.BackupVault))
		kit.NoError(w.t, w.bank.audit(w.t.Context(), &flightSession{client: standby.Dial()}, "standby", from, to))
	}
	step(`cp site.key copy.key
		tarn key confirm copy.key
		tarn vault create shelf "$3" --key-file shelf.key
		refuses --confirm tarn backup follow shelf
		tarn backup follow shelf --yes`)
	step(`tarn backup follow shelf
		refuses promote tarn query 'INSERT INTO appended VALUES (1)'`)
	step(`tarn backup promote
		tarn query 'INSERT INTO appended VALUES (1)'`)
	agedlake.Verify(w.t, standby.Dial(), w.size)
}

func holdAndPurge(w *portWorkload) {
	w.sh(`tarn hold create case-4711 --table cold --partition p=1 --reason 'lawsuit of Miller'
		prints case-4711 tarn hold list
		refuses case-4711 tarn query 'DELETE FROM cold WHERE p = 1'
		tarn hold release case-4711
		tarn hold create tax --table archived --for 7y --locked --vault tape
		refuses tax tarn hold release tax
		tarn table clone evidence evidence_2 --at 2
		returns 2 'SELECT count(*) FROM evidence_2'
		prints case-4711 tarn audit list

		tarn sql -c "CREATE VIEW mention AS SELECT id FROM shop.orders WHERE email = 'kim@example.com'"
		echo kim@example.com > erase.txt
		tarn table purge people --column name --values erase.txt --dry-run
		tarn table purge people --column name --values erase.txt --yes --no-wait # the view keeps it open
		eventually prints mention tarn table receipts 2
		tarn table acknowledge 2 --all --reason 'the view is of another Kim'
		eventually prints acknowledged tarn table receipts
		returns bob@example.com 'SELECT name FROM people'

		oldest=$(tarn backup list shelf --output csv | tail -n +2 | sort | sed -n '1s/T.*//p')
		eventually tarn backup restore shelf --backup "$oldest" --table people --as people_before
		returns bob@example.com 'SELECT name FROM people_before'
		eventually tarn backup verify shelf`)
}

func manageSpace(w *portWorkload) {
	w.sh(`tarn generate ./shop --rows 2000
		tarn ingest orders ./shop/orders --create
		tarn table alter striped set scheme=2+2 tier=cold
		eventually prints 2+2 tarn stripe show --table striped
		tarn tier set tiered 'hot for 1 day, then cold'
		tarn tier set photos.objects 'hot for 30 days, then cold'
		tarn tier plan tiered
		prints cold tarn tier explain tiered
		prints cold tarn tier report
		tarn tier forecast --policy 'hot for 30 days, then cold' --new 833GB --price hot=25,cold=4 --months 12

		tarn query 'DELETE FROM bulk.t0'
		tarn table history bulk.t0
		tarn table rollback bulk.t0 --to 2
		tarn table show bulk.t0
		tarn segment list bulk.t0
		tarn table list --old-versions`)

	// Its deletion must free 2.5 % of a disk, because writes resume only below 93 %.
	w.sh(`tarn table create big --schema 'line VARCHAR'
		(echo line; head -c 40M /dev/urandom | base64 -w 4096) | tarn ingest big - --format csv`)

	for i := range w.Nodes {
		for _, tier := range agedlake.Tiers {
			testdisk.Fill(w.t, w.lake.Disk(i, tier), 95.5)
		}
	}
	w.awaitLevel("danger")
	w.sh(`eventually refuses 'tarn table expire' tarn query "INSERT INTO big VALUES ('more')"
		tarn query 'DELETE FROM big'
		tarn table expire big --yes`)
	w.awaitService()
	w.sh(`tarn table drop big --yes
		tarn table expire --all --yes`)

	for i := range w.Nodes {
		for _, tier := range agedlake.Tiers {
			testdisk.Fill(w.t, w.lake.Disk(i, tier), agedlake.UsedPercent)
		}
	}
}

func mountInBackground(w *portWorkload) {
	testproc.RequireFUSE(w.t)
	w.sh(`tarn mount "$PWD/mnt" --background --log-file "$PWD/mount.log" --cache-dir "$PWD/cache"
		trap 'tarn umount "$PWD/mnt"' EXIT
		prints "$PWD/mnt" tarn mount list --output csv
		grep -r bob@example.com mnt/.csv/people`)

	// A snapshot keeps deleted rows until an administrator ends its lease.
	w.sh(`tarn table create notes --schema 'line VARCHAR'
		tarn query "INSERT INTO notes VALUES ('leased')"
		refuses outage-timeout tarn mount "$PWD/mnt" --outage-timeout soon
		tarn mount "$PWD/mnt" --snapshot --outage-timeout 2m \
			--background --log-file "$PWD/mount.log" --cache-dir "$PWD/cache"
		trap 'tarn umount "$PWD/mnt"' EXIT
		lease=$(sed -n 's/.*"lease": *"\([0-9a-f]*\)".*/\1/p' mnt/.status)
		prints "$lease" tarn lease list
		tarn query 'DELETE FROM notes'
		prints "$lease" tarn table expire notes --yes
		grep -r leased mnt/.csv/notes

		tarn lease drop "$lease"
		tarn table expire notes --yes
		refuses 'Stale file handle' grep -r leased mnt/.ndjson/notes
		refuses 'tarn lease list' tarn lease drop 0123456789abcdef`)

	// This is how mount(8) calls the program for a line of fstab.
	w.sh(`ln -s "$TARN" mount.fuse.tarn
		mkdir -p mnt
		tarn cluster ca > ca.pem
		tarn token create mount --role reader > mount.token
		options=_netdev,nofail,token=@$PWD/mount.token,ca=$PWD/ca.pem,log_file=$PWD/mount.log,cache_dir=$PWD/cache2
		TARN_CERT= ./mount.fuse.tarn "$TARN_ADDR" "$PWD/mnt" -o "$options"
		trap 'tarn umount "$PWD/mnt"' EXIT
		grep -r bob@example.com mnt/.csv/people`)
}
