package tablekind

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// DirtyRatioConfig is the share of a topic's records that must be new for a compaction.
const DirtyRatioConfig = "min.cleanable.dirty.ratio"

// topicConfigs are the names in wire.TopicOptions.Config. Except for DirtyRatioConfig, Tarn meets Kafka's guarantee for
// every valid value.
var topicConfigs = map[string]struct {
	standard  string // Kafka's default
	min, max  float64
	isInteger bool
}{
	DirtyRatioConfig: {"0.5", 0, 1, false},

	// Kafka limits it to the replication factor. A commit is durable on two nodes, unless there is only one node.
	"min.insync.replicas": {"1", 1, 2, true},

	// They limit the records that Kafka retains or leaves uncompacted only because of their file. Tarn deletes single
	// records.
	"segment.bytes":       {"1073741824", 1, math.MaxInt32, true},
	"segment.index.bytes": {"10485760", 1, math.MaxInt32, true},
	"segment.ms":          {"604800000", 1, math.MaxInt64, true},
}

// DefaultTopicConfig returns the default for each name in wire.TopicOptions.Config.
func DefaultTopicConfig() map[string]string {
	all := map[string]string{}
	for name, c := range topicConfigs {
		all[name] = c.standard
	}
	return all
}

// SplitTopicConfig returns the values in wire.TopicOptions.Config by name. The last value of a name wins.
func SplitTopicConfig(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(pair, "=")
		all[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return all
}

// CheckTopicConfig returns fault.InvalidArgument for an unknown name or an invalid value in wire.TopicOptions.Config.
func CheckTopicConfig(text string) error {
	const maxValueBytes = 32
	all := SplitTopicConfig(text)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c, isKnown := topicConfigs[name]
		if !isKnown {
			return fault.Errorf(fault.InvalidArgument, "topic_config has the unknown configuration %.80q", name).
				WithHint("the configurations are %s", strings.Join(slices.Sorted(maps.Keys(topicConfigs)), ", "))
		}
		n, err := strconv.ParseFloat(all[name], 64)
		if c.isInteger {
			_, err = strconv.ParseInt(all[name], 10, 64)
		}
		isInRange := c.min <= n && n <= c.max // false for NaN
		if err != nil || !isInRange || len(all[name]) > maxValueBytes {
			return fault.Errorf(fault.InvalidArgument, "%s is %.40q; want a number from %.0f to %.10g",
				name, all[name], c.min, c.max)
		}
	}
	return nil
}

func mergeTopicConfig(old, changed string) string {
	if changed == wire.Auto {
		return ""
	}
	var pairs []string
	for name, value := range SplitTopicConfig(old + "," + changed) {
		_, isKnown := topicConfigs[name]
		if value != "" || !isKnown { // CheckTopicConfig rejects an unknown name
			pairs = append(pairs, name+"="+value)
		}
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}
