package tablerules

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering/policy"
)

// PolicyOf returns the storage policy in a table's options, or nil. Its time column (By) is always set. An invalid
// stored policy counts as no policy, so that it cannot crash a node. The policy of a bucket applies only to its chunks.
func PolicyOf(o wire.TableOptions) *policy.Policy {
	if o.Bucket != nil {
		return nil
	}
	return tablekind.ParsePolicy(o.StoragePolicy)
}

// ResolvePolicy returns a storage policy in canonical form, including the time column that determines a row's age. The
// column may be omitted if the table has only one date or timestamp column.
func ResolvePolicy(s *schema.Schema, text string) (string, error) {
	if text == "" || text == wire.Auto {
		return text, nil
	}
	p, err := policy.Parse(text)
	if err != nil {
		return "", err
	}

	var times []string
	for _, f := range s.Fields {
		if IsDateOrTimestamp(f.Type) {
			times = append(times, f.Name)
		}
	}
	switch {
	case p.By == "" && len(times) == 1:
		p.By = times[0]
	case p.By == "" && len(times) == 0:
		return "", fault.Errorf(fault.InvalidArgument,
			"a storage policy needs a date or timestamp column, and the table has none").
			WithHint("choose a tier for all rows: tarn table alter TABLE set tier=cold")
	case p.By == "":
		return "", fault.Errorf(fault.InvalidArgument, "the time column of the storage policy is ambiguous: %s",
			strings.Join(times, ", ")).
			WithHint("add \"; by %s\" to the policy", times[0])
	}

	i := s.Index(p.By)
	if i < 0 {
		return "", NoColumn(s, "storage policy", p.By)
	}
	if f := s.Fields[i]; !IsDateOrTimestamp(f.Type) {
		return "", fault.Errorf(fault.InvalidArgument,
			"column %q cannot be the time column of a storage policy: it is %s, not a date or timestamp",
			f.Name, schema.TypeText(f.Type))
	}
	p.By = s.Fields[i].Name
	if _, err := policy.Parse(p.String()); err != nil { // it may be longer than text
		return "", err
	}
	return p.String(), nil
}

// IsDateOrTimestamp reports whether a column of this type can give the age of a row.
func IsDateOrTimestamp(t arrow.DataType) bool {
	return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP
}
