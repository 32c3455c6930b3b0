package scale

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
)

// trials is the number of runs of each simulation. Rarer events are computed, not observed.
const trials = 200_000

func lossTable() table {
	return table{
		name: "loss",
		head: []string{
			"nodes", "at once", "of", "stripes anywhere", "in groups", "simulated", "lost on average",
			"loss per incident",
		},
	}
}

// losses adds table rows for the data loss from m+1 simultaneous disk failures and node failures.
func (l *layout) losses(t *table) {
	deaths := l.scheme.Parity + 1
	l.loss(t, "disks", deaths, len(l.disks), func(d int) int { return d })
	l.loss(t, "nodes", deaths, l.nodes, func(d int) int { return d / l.perNode })
}

// loss adds a table row for the given number of simultaneous failures; domain maps each disk to its failure domain.
func (l *layout) loss(t *table, what string, deaths, domains int, domain func(disk int) int) {
	stripes := usedPerDisk * float64(len(l.disks)) / float64(l.scheme.Width()) / shardBytes
	// probability of hitting one given stripe or group
	hit := choose(l.scheme.Width(), deaths) / choose(domains, deaths)
	inGroups := -math.Expm1(-float64(len(l.groups)) * hit)
	data := usedPerDisk * float64(len(l.disks)) / l.scheme.Overhead()
	t.add(l.String(), fmt.Sprintf("%d %s", deaths, what), count(float64(domains)),
		percent(-math.Expm1(-stripes*hit)), percent(inGroups), l.simulate(deaths, domains, domain),
		scaled(data*hit), scaled(data*hit/inGroups))
}

// simulate repeatedly fails a number of random disks or nodes at once, and formats how often a placement group lost
// data.
func (l *layout) simulate(deaths, domains int, domain func(disk int) int) string {
	of := l.domainsOf(domain)
	in := make([][]int, domains) // the groups that have a shard there
	for g, shards := range of {
		for _, d := range shards {
			in[d] = append(in[d], g)
		}
	}
	rng := rand.New(rand.NewPCG(1, uint64(domains)))
	lost := 0
	for range trials {
		dead := distinct(rng, deaths, domains)
		if slices.ContainsFunc(in[dead[0]], func(g int) bool { return hasAll(of[g], dead[1:]) }) {
			lost++
		}
	}
	if lost == 0 {
		return fmt.Sprintf("never in %s", count(trials))
	}
	return percent(float64(lost) / trials)
}

// domainsOf returns the failure domain (disk or node) of each shard position, for each placement group. With more nodes
// than shards, no node occurs twice in a group.
func (l *layout) domainsOf(domain func(disk int) int) [][]int {
	number := map[string]int{}
	for i, d := range l.disks {
		number[d.ID] = i
	}
	of := make([][]int, len(l.groups))
	for g, group := range l.groups {
		for _, disk := range group.Slots {
			of[g] = append(of[g], domain(number[disk]))
		}
	}
	return of
}

func hasAll(shards, dead []int) bool {
	for _, d := range dead {
		if !slices.Contains(shards, d) {
			return false
		}
	}
	return true
}

// distinct draws the given count of distinct random numbers below n.
func distinct(rng *rand.Rand, many, n int) []int {
	drawn := make([]int, 0, many)
	for len(drawn) < many {
		if d := rng.IntN(n); !slices.Contains(drawn, d) {
			drawn = append(drawn, d)
		}
	}
	return drawn
}

// choose returns the binomial coefficient of n and k.
func choose(n, k int) float64 {
	ways := 1.0
	for i := range k {
		ways *= float64(n-i) / float64(i+1)
	}
	return ways
}
