package scale

import (
	"fmt"
	"math"

	"github.com/tarnlake/tarn/tiering"
)

// Assumptions of the Markov model that estimates durability.
const (
	hoursPerYear = 8760
	lossRate     = 0.02  // per slot and year: 1.5 % disk failures plus 0.5 % permanent node failures
	bitErrors    = 1e-15 // unreadable bits per bit read
)

// chain models the durability of a placement group of n disks that tolerates m losses, as a Markov chain over the
// number of lost disks. Each disk fails at rate lossRate, and all lost disks are rebuilt in parallel at rate 1/mttr.
type chain struct {
	tiering.Scheme
	mttr float64 // hours
}

// lossPerYear returns the annual probability that a placement group loses more disks than it has parity shards.
func (c chain) lossPerYear() float64 { return -math.Expm1(-1 / c.yearsTo(c.Parity+1)) }

// yearsTo returns the mean time until a placement group has lost the given number of disks at once. It sums the mean
// times from j to j+1 lost disks, allowing for repairs.
func (c chain) yearsTo(lost int) float64 {
	repair := hoursPerYear / c.mttr
	step := 0.0
	sum := 0.0
	for j := range lost {
		up := float64(c.Width()-j) * lossRate
		down := float64(j) * repair
		step = (1 + down*step) / up
		sum += step
	}
	return sum
}

// sectorPerYear returns the annual probability that a stripe loses m shards and then hits an unreadable sector in one
// of the remaining k.
func (c chain) sectorPerYear(shard float64) float64 {
	bad := -math.Expm1(float64(c.Data) * shard * 8 * math.Log1p(-bitErrors))
	return -math.Expm1(-bad / c.yearsTo(c.Parity))
}

func nineCount(p float64) string { return fmt.Sprintf("%.1f", -math.Log10(p)) }

func ninesTables() ([]table, error) { return []table{stripeNines(), clusterNines()}, nil }

// stripeNines tabulates a stripe's durability by scheme and repair time: overall, and in brackets for bad sectors
// alone.
func stripeNines() table {
	t := table{name: "nines", head: []string{"scheme", "overhead"}}
	times := []float64{1, 12, 72, 24 * 30}
	for _, h := range times {
		t.head = append(t.head, hours(h))
	}
	for _, s := range []tiering.Scheme{
		{Data: 1, Parity: 1}, {Data: 1, Parity: 2}, {Data: 2, Parity: 2}, {Data: 3, Parity: 2}, {Data: 4, Parity: 2},
		{Data: 6, Parity: 3}, {Data: 10, Parity: 4},
	} {
		cells := []string{s.String(), fmt.Sprintf("%.2f", s.Overhead())}
		for _, h := range times {
			c := chain{s, h}
			sector := c.sectorPerYear(shardBytes)
			cells = append(cells, fmt.Sprintf("%s (%s)", nineCount(c.lossPerYear()+sector), nineCount(sector)))
		}
		t.add(cells...)
	}
	return t
}

// lake is a data volume and the cluster that holds it.
type lake struct {
	name    string
	logical float64
	nodes   int
	scheme  tiering.Scheme
	used    float64 // bytes used per disk
}

// lakeOf sizes a cluster for a data volume in bytes: as many nodes as the data needs, but at least ten.
func lakeOf(name string, logical float64) lake {
	l := lake{name: name, logical: logical, nodes: 10}
	for {
		l.scheme = schemeOf(l.nodes)
		need := int(math.Ceil(logical * l.scheme.Overhead() / usedPerNode))
		if need <= l.nodes {
			break
		}
		l.nodes = need
	}
	l.used = logical * l.scheme.Overhead() / float64(l.nodes*disksPerNode)
	return l
}

func lakes() []lake {
	return []lake{lakeOf("1 PB", 1e15), lakeOf("100 PB", 1e17), lakeOf("1 EB", 1e18)}
}

func (l lake) groups() float64 {
	return float64(l.nodes*disksPerNode*slotsPerDisk) / float64(l.scheme.Width())
}

func (l lake) stripes(shard float64) float64 { return l.logical / float64(l.scheme.Data) / shard }

// clusterNines tabulates whole-cluster durability by data volume. Disk failures count per placement group, whose
// stripes are lost together; bad sectors count per stripe.
func clusterNines() table {
	t := table{
		name: "lakes",
		head: []string{
			"rows", "nodes", "scheme", "groups", "stripes", "rebuilt in", "from disk and node failures", "bad sectors",
			"both, nines",
		},
	}
	for _, l := range lakes() {
		for _, bandwidth := range bandwidths {
			c := chain{
				l.scheme,
				detection + repairHours(l.scheme, l.used*disksPerNode, slotsPerDisk*disksPerNode, l.nodes, bandwidth),
			}
			deaths := l.groups() * c.lossPerYear()
			sectors := l.stripes(shardBytes) * c.sectorPerYear(shardBytes)
			t.add(fmt.Sprintf("%s at %s/s", l.name, scaled(bandwidth)), count(float64(l.nodes)), l.scheme.String(),
				count(l.groups()), count(l.stripes(shardBytes)),
				hours(c.mttr), power(deaths), power(sectors), nineCount(deaths+sectors))
		}
	}
	return t
}
