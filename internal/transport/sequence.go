package transport

// TakenValuesKey is the key of TakenValues, as JSON, in the schema metadata of a write's result.
const TakenValuesKey = "tarn.taken_values"

// TakenValues has the results of currval and lastval. Clients keep them, because nodes have no sessions.
type TakenValues struct {
	Current map[string]int64 `json:"current"` // by the id of the sequence
	Latest  string           `json:"latest"`  // the id of the sequence that was used last
}

// Add records the newest value of a sequence.
func (t *TakenValues) Add(sequence string, value int64) {
	if t.Current == nil {
		t.Current = map[string]int64{}
	}
	t.Current[sequence] = value
	t.Latest = sequence
}
