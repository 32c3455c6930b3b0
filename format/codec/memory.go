package codec

import "math"

// Memory carries a column's choice of encodings, and their cost, from one block to the next. While the cost is stable,
// the next block reuses the choice without a search. The zero value is empty. It is not safe for concurrent use.
type Memory struct {
	choices []*pastChoice
}

// Clone copies the remembered encoding choices for another column with similar values, such as the same column of
// another segment. Its first block tries the choices of m. Calls may be concurrent while no block is encoded with m.
func (m *Memory) Clone() Memory { return Memory{cloneChoices(m.choices)} }

func cloneChoices(all []*pastChoice) []*pastChoice {
	out := make([]*pastChoice, len(all))
	for i, c := range all {
		copied := *c // its symbols never change
		copied.age = 0
		copied.parts = cloneChoices(c.parts)
		out[i] = &copied
	}
	return out
}

// pastChoice records the encodings chosen for one value stream (one Put call) of a column's page, so that the next
// block can reuse them.
type pastChoice struct {
	used    Set      // encodings of the tree; 0 if nothing was chosen yet
	top     Encoding // its root
	cost    float64  // per value
	runs    float64  // runs of equal adjacent values, per value
	age     int      // blocks since the last search
	symbols []fsstSymbol
	ratio   float64       // compression ratio of the symbols
	parts   []*pastChoice // the choices for the parts of fields, or else for values, codes and lengths
}

const (
	// drift is the largest relative change of the cost without a new search.
	// fieldsDrift applies to fields; it is larger because text rarely fits a
	// pattern by chance.
	drift       = 0.05
	fieldsDrift = 0.25
	// maxAge is the largest number of consecutive blocks that use the result of
	// one search.
	maxAge = 16
)

// Remember makes the current page reuse and update m, the encoding choices from the column's earlier blocks. A page
// then depends on the column's earlier pages, but on nothing else.
func (e *Encoder) Remember(m *Memory) {
	e.memory = m
	e.puts = 0
}

// recall returns the encoding that the column's previous block chose for the page's next value stream (Put call).
func (e *Encoder) recall() *pastChoice {
	if e.memory == nil {
		return new(pastChoice)
	}
	e.puts++
	return choiceAt(&e.memory.choices, e.puts-1)
}

// choiceAt returns the i-th remembered encoding choice of a list, and extends the list if necessary.
func choiceAt(choices *[]*pastChoice, i int) *pastChoice {
	for len(*choices) <= i {
		*choices = append(*choices, new(pastChoice))
	}
	return (*choices)[i]
}

// isCostStable reports whether a remembered encoding choice is still good: the encoded size per value (cost/n) differs
// from the remembered size by at most the fraction drift.
func (c *pastChoice) isCostStable(cost, n int, drift float64) bool {
	return math.Abs(float64(cost)/float64(n)-c.cost) <= drift*c.cost
}

// isWorthTrying reports whether the previous block's encoding choice should be tried before a full search. Raw values
// always cost the same, so a choice of Raw gives no information.
func (c *pastChoice) isWorthTrying() bool { return c.used != 0 && c.top != Raw && c.age < maxAge }

// learn calls write to encode n values, and remembers the encodings used and their cost for the column's next block.
func (c *pastChoice) learn(e *Encoder, cost, n int, write func()) {
	before := e.used
	root := len(e.nodes)
	e.used = 0
	write()
	c.top = Encoding(e.nodes[root])
	c.used = e.used
	c.cost = float64(cost) / float64(max(1, n))
	c.age = 0
	e.used |= before
}
