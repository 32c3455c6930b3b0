package kafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/port/kafka/group"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// describedBytes is the memory of the configurations of a topic or broker in a response.
const describedBytes = 8 << 10

// describedBy returns the number of topics and brokers whose configurations the response to a request has.
func describedBy(request kmsg.Request) int {
	switch req := request.(type) {
	case *kmsg.DescribeConfigsRequest:
		return len(req.Resources)
	case *kmsg.CreateTopicsRequest:
		return len(req.Topics)
	}
	return 0
}

func (r *call) describeConfigs(req *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	view, err := r.read(r.ctx)
	if err != nil {
		return nil, err
	}
	res := &kmsg.DescribeConfigsResponse{}
	for _, asked := range req.Resources {
		all, err := r.configsOf(view, asked)
		isOmitted := func(d describedConfig) bool {
			return len(asked.ConfigNames) > 0 && !slices.Contains(asked.ConfigNames, d.Name)
		}
		res.Resources = append(res.Resources, kmsg.DescribeConfigsResponseResource{
			ResourceType: asked.ResourceType,
			ResourceName: asked.ResourceName,
			ErrorCode:    r.codeOf(r.ctx, err),
			ErrorMessage: messageOf(err),
			Configs:      slices.DeleteFunc(all, isOmitted),
		})
	}
	return res, nil
}

func (r *call) configsOf(view *catalog.State, asked kmsg.DescribeConfigsRequestResource) ([]describedConfig, error) {
	switch asked.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		t, err := topic.Resolve(r.ctx, view, asked.ResourceName, access.Describe)
		if err != nil {
			return nil, err
		}
		return topicConfigs(t.Options()), nil
	case kmsg.ConfigResourceTypeBroker:
		return brokerConfigs(view, asked.ResourceName)
	}
	return nil, code.Errorf(code.InvalidRequest, "only topics and brokers have a configuration")
}

// defaultConfig describes a configuration that is not set.
func defaultConfig(name string, kind tablekind.ConfigType, value string) describedConfig {
	return describedConfig{
		Name:       name,
		Value:      &value,
		ConfigType: kmsg.ConfigType(kind),
		Source:     kmsg.ConfigSourceDefaultConfig,
	}
}

// topicConfigs returns the configurations of a topic, sorted by name.
func topicConfigs(o wire.TopicOptions) []describedConfig {
	parsed, _ := tablekind.ParseTopic(o) // the options are valid
	others := tablekind.SplitTopicConfig(o.Config)
	all := make([]describedConfig, 0, len(configNames))
	for _, name := range configNames {
		other := tablekind.TopicConfigs[name]
		d := defaultConfig(name, other.Type, other.Default)
		value := strings.ReplaceAll(others[name], ";", ",")
		if c, isOption := optionConfigs[name]; isOption {
			d = defaultConfig(name, c.kind, c.standard)
			value = c.valueIn(&o)
		}

		switch {
		case value != "":
			d.Value = &value
			d.Source = kmsg.ConfigSourceDynamicTopicConfig
		case name == tablekind.TimestampLeadConfig && parsed.MaxTimestampLead != tablekind.Unlimited:
			d.Value = new(strconv.FormatInt(parsed.MaxTimestampLead.Milliseconds(), 10))
		}
		all = append(all, d)
	}
	return all
}

// valueIn returns the value of the configuration, or "" if its option is not set.
func (c optionConfig) valueIn(o *wire.TopicOptions) string {
	text := *c.option(o)
	if duration, err := span.Parse(text); c.isMillis && text != "" && err == nil {
		return strconv.FormatInt(duration.Milliseconds(), 10)
	}
	return text
}

// brokerNames has the names under which a broker shows the defaults of the topic configurations that have an effect.
var brokerNames = map[string]string{
	"cleanup.policy":                  "log.cleanup.policy",
	"compression.type":                "compression.type",
	"delete.retention.ms":             "log.cleaner.delete.retention.ms",
	"flush.messages":                  "log.flush.interval.messages",
	"max.compaction.lag.ms":           "log.cleaner.max.compaction.lag.ms",
	"max.message.bytes":               "message.max.bytes",
	"message.timestamp.after.max.ms":  "log.message.timestamp.after.max.ms",
	"message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
	"message.timestamp.type":          "log.message.timestamp.type",
	"min.cleanable.dirty.ratio":       "log.cleaner.min.cleanable.ratio",
	"min.compaction.lag.ms":           "log.cleaner.min.compaction.lag.ms",
	"min.insync.replicas":             "min.insync.replicas",
	"retention.bytes":                 "log.retention.bytes",
	"retention.ms":                    "log.retention.ms",
	"unclean.leader.election.enable":  "unclean.leader.election.enable",
}

// brokerConfigs returns the read-only configurations of the broker with an id, sorted by name. The id "" asks for the
// defaults that clients have set for all brokers, and there are none.
func brokerConfigs(view *catalog.State, id string) ([]describedConfig, error) {
	if id == "" {
		return nil, nil
	}
	hasID := func(n *topology.Node) bool { return strconv.Itoa(int(brokerOf(n).NodeID)) == id }
	if !slices.ContainsFunc(owner.Brokers(view), hasID) {
		return nil, code.Errorf(code.InvalidRequest, "there is no broker with the id %.40q", id)
	}

	number := func(name string, n int64) describedConfig {
		return defaultConfig(name, tablekind.ConfigInt, strconv.FormatInt(n, 10))
	}
	all := []describedConfig{
		defaultConfig("node.id", tablekind.ConfigInt, id),
		defaultConfig("broker.id", tablekind.ConfigInt, id),
		defaultConfig("auto.create.topics.enable", tablekind.ConfigBoolean, "true"),
		defaultConfig("delete.topic.enable", tablekind.ConfigBoolean, "true"),
		number("num.partitions", 1),
		number("default.replication.factor", 1),
		number("group.min.session.timeout.ms", group.MinSession.Milliseconds()),
		number("group.max.session.timeout.ms", group.MaxSession.Milliseconds()),
	}
	for _, d := range topicConfigs(wire.TopicOptions{}) {
		if d.Name = brokerNames[d.Name]; d.Name != "" {
			all = append(all, d)
		}
	}
	for i := range all {
		all[i].ReadOnly = true
	}
	slices.SortFunc(all, func(a, b describedConfig) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}
