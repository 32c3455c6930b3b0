package sim

import (
	"crypto/sha256"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/btree"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // a run keeps little and makes much
	btree.Fanout = 6
	os.Exit(m.Run())
}

// The seeds of -short are cheap ones that together have all features.
var (
	shortSeeds      = []uint64{8, 112, 113, 35, 3}
	shortPurgeSeeds = []uint64{112, 3, 4}
)

// TestSeeds runs all workloads during the faults of many seeds. A failed run keeps its log in bin/sim.
//
//	TARN_SIM_SEED=n     that seed alone; its log is kept even if it passes
//	TARN_SIM_SEEDS=n    so many seeds; default 16, or shortSeeds with -short
//	TARN_SIM_FROM=n     the first of them; default 1
//	TARN_SIM_TIERS=1    only those with two tiers, so that rows move between disks
//	TARN_SIM_VAULTS=1   all of them with vaults, to which old rows move; otherwise every eighth seed has some
//	TARN_SIM_REPEATS=n  repeats of a failed seed; default 20, or 5 with -short.
//	                    If set, TARN_SIM_SEED is always repeated
//	TARN_SIM_CHILD=n    that seed in this process, with the log on standard error: for a debugger or a profile
func TestSeeds(t *testing.T) {
	if runIfChild(t, (*cluster).run) {
		return
	}
	runSeeds(t, selectSeeds(shortSeeds, 16), "make sim")
}

// selectSeeds returns the seeds that the environment asks for. The default is short under -short, or else count seeds.
func selectSeeds(short []uint64, count int) []uint64 {
	if seed := number("TARN_SIM_SEED", 0); seed > 0 {
		return []uint64{uint64(seed)}
	}
	count = number("TARN_SIM_SEEDS", count)
	if testing.Short() {
		return short[:min(count, len(short))]
	}

	needsTiers := number("TARN_SIM_TIERS", 0) > 0
	var seeds []uint64
	for seed := uint64(number("TARN_SIM_FROM", 1)); len(seeds) < count; seed++ {
		if cfg, _ := choose(seed); cfg.tiers || !needsTiers {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

func hasVaults(seed uint64) bool { return seed%8 == 0 || number("TARN_SIM_VAULTS", 0) > 0 }

// TestChoicesAreStable pins the clusters and plans of the seeds, because the failpoints and bug reports name seeds.
func TestChoicesAreStable(t *testing.T) {
	t.Setenv("TARN_SIM_VAULTS", "")
	hash := sha256.New()
	for seed := range uint64(200) {
		cfg, plan := choose(seed)
		fmt.Fprintln(hash, cfg, plan)
	}
	const want = "38555c895d102c6c"
	if got := fmt.Sprintf("%.8x", hash.Sum(nil)); got != want {
		t.Errorf("the choices have the hash %s; want %s. Run make failpoints before you update it", got, want)
	}
}

// features returns, for each optional part of the simulation, whether a seed has it.
func features(seed uint64) map[string]bool {
	cfg, plan := choose(seed)
	isCluster := cfg.nodes >= 3
	has := map[string]bool{
		"one node":              cfg.nodes == 1,
		"a non-voter":           cfg.nodes%2 == 0,
		"eviction":              isCluster && cfg.lostAfter < time.Minute,
		"parity":                isCluster && cfg.nodes*cfg.disks > 3 && cfg.target <= maxStriped,
		"a fixed scheme":        isCluster && cfg.disks > 1 && cfg.scheme != "",
		"reconciliation":        cfg.reconcile,
		"expiry":                cfg.retain > 0,
		"tiers":                 cfg.tiers,
		"vaults":                cfg.vaults,
		"encryption":            isCluster && cfg.encrypted,
		"no encryption":         isCluster && !cfg.encrypted,
		"thinning":              cfg.bank.outage && cfg.bank.retain > 0,
		"a second site":         cfg.bank.sites,
		"recovery after expiry": cfg.bank.recovery && cfg.bank.expires,
		"incremental manifests": cfg.manifests.incrementalFrom == 1,
		"full manifests":        cfg.manifests.incrementalFrom > 1,
	}
	for k := range kinds {
		isPlanned := slices.ContainsFunc(plan, func(f disturbance) bool { return f.kind == k })
		has["the fault "+k.String()] = isCluster && isPlanned
	}
	return has
}

func TestShortSeedsHaveAllFeatures(t *testing.T) {
	for name := range features(1) {
		if !slices.ContainsFunc(shortSeeds, func(seed uint64) bool { return features(seed)[name] }) {
			t.Errorf("none of the seeds %v has %s", shortSeeds, name)
		}
	}
}

func number(env string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(env)); err == nil {
		return n
	}
	return otherwise
}
