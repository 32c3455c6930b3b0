//go:build failpoint

package sim

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/failpoint"
)

// caughtFault says how a failpoint is caught: by a seed of the simulation, or, where
// what it takes is too rare there, by a test of a package.
type caughtFault struct {
	what string
	by   string // the invariant
	only bool   // a violation of another invariant does not count
	seed uint64 // that has caught it; the interleaving is another each time, so it may take others
	fit  func(config) bool
	run  func(*cluster, []disturbance) // nil: all workloads

	pkg, test string
	args      []string // of the test
	says      string   // what the test must say of it, so that it fails for no other reason; "": whatever
}

func whichever(config) bool    { return true }
func several(c config) bool    { return c.nodes >= 3 }
func threeNodes(c config) bool { return c.nodes == 3 }
func thinned(c config) bool    { return c.bank.outage && c.bank.retain > 0 }
func replicated(c config) bool { return c.bank.sites }
func recovered(c config) bool  { return c.bank.recovery && c.bank.expires }
func with(some ...kind) func(config) bool {
	return func(c config) bool {
		return !slices.ContainsFunc(some, func(k kind) bool { return !slices.Contains(c.kinds, k) })
	}
}

var failpoints = map[failpoint.Fault]caughtFault{
	failpoint.SkipDirSync:  {what: "skip the fsync of directories", by: "I7", seed: 1, fit: whichever},
	failpoint.SkipFileSync: {what: "skip the fsync of files", by: "I7", seed: 1, fit: whichever},
	failpoint.SkipLogSync:  {what: "lose the newest append to Raft's log", by: "I6", seed: 4, fit: with(crashAll)},
	failpoint.RetrySync:    {what: "try a failed fsync again and believe it", by: "I7", seed: 3, fit: with(sickDisk)},
	failpoint.AckOneCopy:   {what: "commit with one durable copy", by: "I7", seed: 1, fit: several},
	failpoint.AckEarly:     {what: "acknowledge before the commit", by: "I1", seed: 1, fit: whichever},
	failpoint.CommitAnyEpoch: {
		what: "commit in a closed epoch",
		pkg:  "catalog",
		test: "TestEpochsOfOneNodeCloseEachOther",
		says: "got <nil>; want CONFLICT",
	},
	failpoint.DiscardUnknown: {
		what: "trash files of a commit of unknown outcome",
		pkg:  "write/commit",
		test: "TestUnknownOutcomeKeepsFiles",
		says: "counts on a file that is not there",
	},
	failpoint.ForgetBatches: {what: "forget which batches were committed", by: "I2", seed: 1, fit: with(rough)},
	failpoint.ForgetKeys:    {what: "forget which loads were committed", by: "I2", seed: 11, fit: with(rough)},
	failpoint.ApplyTwice: {
		what: "apply an entry twice",
		pkg:  "catalog",
		test: "TestProposalsAgainstAModel",
		says: "took effect true; want false",
		args: []string{"-rapid.nofailfile"},
	},
	failpoint.CleanUnknown:   {what: "trash files that are not committed yet", by: "I8", seed: 5, fit: whichever},
	failpoint.StaleReconcile: {what: "compare disks with an old state", by: "I8", seed: 3, fit: with(drain)},
	failpoint.CountLostDisk: {
		what: "count a copy on a lost disk",
		pkg:  "catalog",
		test: "TestStorageAgainstClusterModel",
		says: "[rapid] failed after",
		args: []string{"-rapid.nofailfile"},
	},
	failpoint.KeepLostDisk: {what: "do not miss what a lost disk held", by: "I7", seed: 37, fit: with(permanent)},
	failpoint.IgnoreLate:   {what: "do not miss a late copy", by: "I7", seed: 1, fit: several},
	failpoint.PlaceUnwritten: {
		what: "drop the source before the copy is written and read back",
		by:   "I7",
		seed: 1,
		fit:  with(drain),
	},
	failpoint.BlindRebuild: {
		what: "rebuild from what is read, without checksums",
		by:   "I7",
		seed: 1,
		fit:  with(permanent),
	},
	failpoint.TrustReceipt: {what: "do not compare a copy's receipt", by: "I7", seed: 13, fit: with(rough)},
	failpoint.ReadUnverified: {
		what: "lead without asking",
		pkg:  "catalog/replica",
		test: "TestALeaderThatHangsIsNotBelieved|TestANewLeaderCatchesUp",
		says: "a stale read",
	},
	failpoint.ReadReplica: {what: "read from the own replica", by: "I6", seed: 1, fit: several},
	failpoint.SealBlind: {
		what: "drop small segments before their stripe is read back",
		pkg:  "storage/shards",
		test: "TestStripeIsReadBack",
		says: "read back wrong was taken",
	},
	failpoint.MergeAgain: {
		what: "merge what was merged already",
		pkg:  "catalog",
		test: "TestCommitRefuses",
		says: "got <nil>; want CONFLICT",
	},
	failpoint.ScrubDataOnly: {
		what: "scrub without parity and second copies",
		by:   "I14",
		seed: 3,
		fit:  with(permanent),
	},

	failpoint.CommitByTable: {
		what: "commit a transaction table by table",
		by:   "I16",
		only: true,
		seed: 3,
		fit:  whichever,
	},
	failpoint.FailUnfenced: {
		what: "call a commit failed without a fence",
		by:   "I19",
		only: true,
		seed: 1,
		fit:  whichever,
	},
	failpoint.AnswerInexactly: {
		what: "read an older version for an expired time",
		by:   "I20",
		only: true,
		seed: 8,
		fit:  thinned,
	},
	failpoint.ExpireGuaranteed: {
		what: "expire the state before an update",
		by:   "I21",
		only: true,
		seed: 3,
		fit:  thinned,
	},
	failpoint.BackupByTable: {
		what: "back up tables at different commits",
		by:   "I22",
		only: true,
		seed: 5,
		fit:  replicated,
	},
	failpoint.FollowByTable: {
		what: "follow a backup table by table",
		by:   "I23",
		only: true,
		seed: 4,
		fit:  replicated,
	},
	failpoint.SweepCheckpointed: {
		what: "collect the files of the last checkpoint",
		by:   "I24",
		only: true,
		seed: 33,
		fit:  recovered,
	},

	failpoint.IgnoreSequence: {
		what: "let a late change win",
		by:   "I39",
		only: true,
		fit:  threeNodes,
		run:  (*cluster).runChangesAlone,
	},
	failpoint.ReplaceUnguarded: {
		what: "replace beside an insert",
		by:   "I40",
		only: true,
		fit:  threeNodes,
		run:  (*cluster).runChangesAlone,
	},
	failpoint.NeverLease: {
		what: "retry without a lease",
		by:   "I41",
		only: true,
		fit:  threeNodes,
		run:  (*cluster).runChangesAlone,
	},
}

// TestFailpoints expects that every failpoint is caught. TARN_FAILPOINT=n tries only one of
// them, TARN_SIM_SEEDS=n limits the number of seeds.
func TestFailpoints(t *testing.T) {
	only := failpoint.Fault(number("TARN_FAILPOINT", 0))
	defer failpoint.Set(failpoint.None)
	for f := failpoint.None + 1; f < failpoint.Last; f++ {
		if only != failpoint.None && f != only {
			continue
		}
		p, ok := failpoints[f]
		switch {
		case !ok:
			t.Errorf("fault %d is not in the table", f)
		case p.test != "":
			caughtByTest(t, f, p)
		default:
			failpoint.Set(f)
			caught(t, f, p, number("TARN_SIM_SEEDS", 40))
			failpoint.Set(failpoint.None)
		}
	}
}

// caught runs the seed that has caught the failpoint before, and then others that fit.
func caught(t *testing.T, f failpoint.Fault, p caughtFault, seeds int) {
	if p.run == nil {
		p.run = (*cluster).run
	}
	for seed := range tries(p, seeds) {
		for _, violation := range simulate(t, seed, slog.New(slog.DiscardHandler), p.run).violations {
			if !p.only || strings.HasPrefix(violation, p.by+":") {
				t.Logf("%d, %s (%s): caught by seed %d: %s", f, p.what, p.by, seed, violation)
				return
			}
		}
	}
	t.Errorf("%d, %s: not caught by %d seeds", f, p.what, seeds)
}

// tries yields seeds for a failpoint.
func tries(p caughtFault, most int) func(yield func(uint64) bool) {
	return func(yield func(uint64) bool) {
		for n := 0; p.seed > 0 && n < 3 && most > 0; n++ {
			most--
			if !yield(p.seed) {
				return
			}
		}
		for seed := uint64(1); most > 0; seed++ {
			if cfg, _ := choose(seed); !p.fit(cfg) {
				continue
			}
			most--
			if !yield(seed) {
				return
			}
		}
	}
}

// failed reports whether all tests have failed, and for the expected reason.
func (p caughtFault) failed(out string) bool {
	return strings.Contains(out, p.says) && !slices.ContainsFunc(strings.Split(p.test, "|"), func(test string) bool {
		return !strings.Contains(out, "--- FAIL: "+test)
	})
}

// caughtByTest runs a test with the failpoint, which must fail.
func caughtByTest(t *testing.T, f failpoint.Fault, p caughtFault) {
	cmd := exec.Command("go", "test", "-tags", buildTags(), "-count=1", "-run", "^("+p.test+")$")
	cmd.Args = append(cmd.Args, "../../daemon/"+p.pkg)
	cmd.Args = append(cmd.Args, p.args...)
	cmd.Env = append(os.Environ(), fmt.Sprintf("TARN_FAILPOINT=%d", f))
	out, err := cmd.CombinedOutput()
	if err == nil || !p.failed(string(out)) {
		t.Errorf("%d, %s: not caught by %s of daemon/%s: %v\n%s", f, p.what, p.test, p.pkg, err, out)
		return
	}
	t.Logf("%d, %s: caught by %s of daemon/%s", f, p.what, p.test, p.pkg)
}

// buildTags returns the tags of this test. Other tags would compile all packages once more.
func buildTags() string {
	info, _ := debug.ReadBuildInfo()
	i := slices.IndexFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "-tags" })
	return info.Settings[i].Value
}
