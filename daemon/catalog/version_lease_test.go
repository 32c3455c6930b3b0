package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/test/kit"
)

func leaseID(n int) string { return fmt.Sprintf("%016x", n) }

func leaseOf(token string, id int, sequence int64, versions ...TableVersion) Command {
	return Command{
		By:     []audit.Caller{{Name: token, Role: auth.Reader}},
		Change: &UpdateLease{ID: leaseID(id), Client: "test", Sequence: sequence, Add: versions},
	}
}

func TestLeasedVersionsStay(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	for n := range uint32(3) {
		w.must(sized(commitOf(e, table, n+1), 5<<20))
	}
	w.must(merged(e, table, 4, 1<<20, 1, 2, 3))
	w.must(leaseOf("ana", 1, 7, TableVersion{table.ID, 2}))
	w.refuse(leaseOf("ana", 1, 6), fault.Conflict)
	w.refuse(leaseOf("bob", 1, 8), fault.PermissionDenied)
	w.s = reencoded(t, w.s)
	kit.WantEqual(t, "leased bytes", DescribeLeases(w.s)[0].Bytes, 5<<20)

	w.change(&ExpireLeases{[]LeaseRenewal{{leaseID(1), 6}}})
	kit.WantEqual(t, "with a renewed lease", fmt.Sprint(w.keptAfter(time.Hour)), "[1 2 5]")
	w.change(&ExpireLeases{[]LeaseRenewal{{leaseID(1), 7}}})
	kit.WantEqual(t, "after its timeout", fmt.Sprint(w.keptAfter(time.Hour)), "[1 5]")
}

func TestLeaseOnFullDisk(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	w.must(commitOf(e, table, 1))
	w.must(merged(e, table, 2, 1<<20, 1))
	w.must(leaseOf("ana", 1, 1, TableVersion{table.ID, 2}))
	w.change(&ExpireEarly{Before: w.s.Time()})

	isReclaimable := func() bool { return new(ReclaimVersions).IsDue(w.s, w.s.Time().Add(time.Hour)) }
	kit.WantEqual(t, "reclaimable under a lease", isReclaimable(), false)
	w.change(&EndLease{leaseID(1)})
	kit.WantEqual(t, "reclaimable after its end", isReclaimable(), true)
}

func TestLeaseLimits(t *testing.T) {
	w, _, table := ready(t, wire.TableOptions{})
	for n := range maxLeasesPerUser {
		w.s.Leases = append(w.s.Leases, &VersionLease{
			ID:     leaseID(n),
			User:   "ana",
			Holder: audit.Caller{Role: auth.Reader},
			Count:  maxLeasedVersionsPerUser / maxLeasesPerUser,
		})
	}
	w.s.follow = &Follow{Cluster: "primary"} // a second site has leases too

	w.refuse(leaseOf("ana", maxLeasesPerUser, 1), fault.LimitExceeded)
	w.refuse(leaseOf("ana", 0, 1, TableVersion{table.ID, 1}), fault.LimitExceeded)
	w.must(leaseOf("ana", 0, 1))
	w.must(leaseOf("bob", maxLeasesPerUser, 1, TableVersion{table.ID, 1}))
}
