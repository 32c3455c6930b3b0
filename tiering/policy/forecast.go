package policy

import "time"

// Rows is an input to the storage forecast: rows of about the same age, and their size on disk.
type Rows struct {
	Age   time.Duration
	Bytes float64
}

// Forecast returns the bytes on each tier now and after each of the given months, if perMonth new bytes arrive every
// month. It assumes that moves are instantaneous and do not change the compressed size.
func (p *Policy) Forecast(now []Rows, perMonth float64, months int) []map[string]float64 {
	all := make([]map[string]float64, months+1)
	for m := range all {
		all[m] = map[string]float64{}
		passed := time.Duration(m) * Month
		for _, r := range now {
			age := min(r.Age, maxAge-passed) + passed // at most maxAge, without overflow
			p.place(all[m], Rows{age, r.Bytes})
		}
		for since := range m {
			p.place(all[m], Rows{time.Duration(since) * Month, perMonth})
		}
	}
	return all
}

// Vault is the pseudo-tier for vaults in a forecast.
const Vault = "vault"

// place adds the rows' bytes to the tier that the policy assigns to them.
func (p *Policy) place(tiers map[string]float64, r Rows) {
	switch d := p.At(r.Age, nil); {
	case d.Expired:
	case d.Vaults != nil:
		tiers[Vault] += r.Bytes
	default:
		tiers[d.Tier] += r.Bytes
	}
}
