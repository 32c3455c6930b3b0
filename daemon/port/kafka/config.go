package kafka

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// config is a topic configuration of Kafka that stands for a table option.
type config struct {
	option   func(*wire.TopicOptions) *string
	standard string // the value without the option
	isMillis bool   // the option is a duration
}

const unlimited = "-1"

var configs = map[string]config{
	"cleanup.policy":      {func(o *wire.TopicOptions) *string { return &o.Cleanup }, wire.CleanupDelete, false},
	"retention.ms":        {func(o *wire.TopicOptions) *string { return &o.Retention }, unlimited, true},
	"retention.bytes":     {func(o *wire.TopicOptions) *string { return &o.RetentionBytes }, unlimited, false},
	"delete.retention.ms": {func(o *wire.TopicOptions) *string { return &o.TombstoneRetention }, "86400000", true},
	"max.message.bytes": {
		func(o *wire.TopicOptions) *string { return &o.MaxBatchBytes },
		strconv.Itoa(wire.MaxTopicBatchBytes),
		false,
	},
}

// fixedConfigs are the configurations that have the same value in every topic.
var fixedConfigs = map[string]string{
	"message.timestamp.type":         "CreateTime",
	"compression.type":               "producer",
	"flush.messages":                 "1",
	"min.compaction.lag.ms":          "0",
	"unclean.leader.election.enable": "false",
}

// otherConfigs has the defaults of the configurations in the option topic_config.
var otherConfigs = tablekind.DefaultTopicConfig()

// changeableConfigs has the names of configs and otherConfigs.
var changeableConfigs = slices.Concat(slices.Sorted(maps.Keys(configs)), slices.Sorted(maps.Keys(otherConfigs)))

// setConfig sets the option for a configuration. A nil value resets it.
func setConfig(o *wire.TopicOptions, name string, value *string) error {
	c, isOption := configs[name]
	switch fixed := fixedConfigs[name]; {
	case fixed != "" && value != nil && *value != fixed:
		return code.Errorf(code.InvalidConfig, "%s can only be %s", name, fixed)
	case fixed != "":
		return nil
	case otherConfigs[name] != "":
		return setOtherConfig(o, name, value)
	case !isOption:
		return code.Errorf(code.InvalidConfig, "the topic configuration %.100q is not supported; use %s",
			name, strings.Join(changeableConfigs, ", "))
	}

	text, err := c.optionFor(*cmp.Or(value, &c.standard))
	var alone wire.TopicOptions
	*c.option(&alone) = text
	_, invalid := tablekind.ParseTopic(alone)
	if err != nil || invalid != nil || (text == "" && value != nil && *value == "") {
		return code.Errorf(code.InvalidConfig, "invalid value %.40q for %s: %v",
			*value, name, cmp.Or(invalid, err, errEmpty))
	}
	*c.option(o) = cmp.Or(text, wire.Auto)
	return nil
}

func setOtherConfig(o *wire.TopicOptions, name string, value *string) error {
	pair := name + "="
	if value != nil {
		pair += strings.ReplaceAll(*value, ",", ";") // a comma would begin another configuration
		if err := tablekind.CheckTopicConfig(pair); err != nil {
			return code.Errorf(code.InvalidConfig, "%v", err)
		}
	}
	o.Config += "," + pair
	return nil
}

var errEmpty = errors.New("it is empty")

// foreverMillis is a duration from which a retention means forever. Debezium uses the largest integer.
const foreverMillis = int64(200 * 365 * 24 * time.Hour / time.Millisecond)

// optionFor converts the value of a configuration to the value of its option, which is "" for the default.
func (c config) optionFor(value string) (string, error) {
	if value == c.standard {
		return "", nil
	}
	if !c.isMillis {
		return value, nil
	}
	millis, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || millis < 0:
		return "", errors.New("want a number of milliseconds")
	case millis >= foreverMillis && c.standard == unlimited:
		return "", nil
	}
	return span.Text(time.Duration(max(1, min(millis, foreverMillis))) * time.Millisecond), nil
}

// describeOptions returns the configurations of a topic, or only those with the given names.
func describeOptions(o wire.TopicOptions, names []string) (all []kmsg.DescribeConfigsResponseResourceConfig) {
	for name, c := range configs {
		d := kmsg.DescribeConfigsResponseResourceConfig{
			Name:   name,
			Value:  &c.standard,
			Source: kmsg.ConfigSourceDefaultConfig,
		}
		if text := *c.option(&o); text != "" {
			if duration, err := span.Parse(text); c.isMillis && err == nil {
				text = strconv.FormatInt(duration.Milliseconds(), 10)
			}
			d.Value = &text
			d.Source = kmsg.ConfigSourceDynamicTopicConfig
		}
		all = append(all, d)
	}
	set := tablekind.SplitTopicConfig(o.Config)
	for name, standard := range otherConfigs {
		d := kmsg.DescribeConfigsResponseResourceConfig{
			Name:   name,
			Value:  &standard,
			Source: kmsg.ConfigSourceDefaultConfig,
		}
		if value, isSet := set[name]; isSet {
			d.Value = &value
			d.Source = kmsg.ConfigSourceDynamicTopicConfig
		}
		all = append(all, d)
	}
	for name, value := range fixedConfigs {
		all = append(all, kmsg.DescribeConfigsResponseResourceConfig{
			Name:     name,
			Value:    &value,
			ReadOnly: true,
			Source:   kmsg.ConfigSourceDefaultConfig,
		})
	}
	slices.SortFunc(all, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int {
		return cmp.Compare(a.Name, b.Name)
	})
	return slices.DeleteFunc(all, func(d kmsg.DescribeConfigsResponseResourceConfig) bool {
		return len(names) > 0 && !slices.Contains(names, d.Name)
	})
}

var errNotTopic = code.Errorf(code.InvalidRequest, "only topics have a configuration that Kafka clients can change")

// describeConfigs returns no configurations for a broker.
func (r *call) describeConfigs(req *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	view, err := r.read(r.ctx)
	if err != nil {
		return nil, err
	}
	res := &kmsg.DescribeConfigsResponse{}
	for _, asked := range req.Resources {
		d := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		if asked.ResourceType == kmsg.ConfigResourceTypeTopic {
			t, err := topic.Resolve(r.ctx, view, asked.ResourceName, access.Describe)
			d.ErrorCode = r.codeOf(r.ctx, err)
			d.ErrorMessage = messageOf(err)
			if err == nil {
				d.Configs = describeOptions(t.Options(), asked.ConfigNames)
			}
		}
		res.Resources = append(res.Resources, d)
	}
	return res, nil
}

func (r *call) alterConfigs(req *kmsg.IncrementalAlterConfigsRequest) (*kmsg.IncrementalAlterConfigsResponse, error) {
	res := &kmsg.IncrementalAlterConfigsResponse{}
	for _, asked := range req.Resources {
		err := errNotTopic
		if asked.ResourceType == kmsg.ConfigResourceTypeTopic {
			err = r.alterTopic(
				asked.ResourceName,
				req.ValidateOnly,
				func(_ *topic.Topic, changes *wire.TopicOptions) error { return applyConfigs(changes, asked.Configs) },
			)
		}
		res.Resources = append(res.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: asked.ResourceType,
			ResourceName: asked.ResourceName,
			ErrorCode:    r.adminCode(err, code.InvalidConfig),
			ErrorMessage: messageOf(err),
		})
	}
	return res, nil
}

// replaceConfigs is alterConfigs for older clients. It resets the configurations that a request omits.
func (r *call) replaceConfigs(req *kmsg.AlterConfigsRequest) (*kmsg.AlterConfigsResponse, error) {
	incremental := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: req.ValidateOnly}
	for _, asked := range req.Resources {
		changes := kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: asked.ResourceType,
			ResourceName: asked.ResourceName,
		}
		for _, name := range changeableConfigs {
			changes.Configs = append(changes.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
				Name: name,
				Op:   kmsg.IncrementalAlterConfigOpDelete,
			})
		}
		for _, c := range asked.Configs {
			changes.Configs = append(
				changes.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value},
			)
		}
		incremental.Resources = append(incremental.Resources, changes)
	}
	altered, err := r.alterConfigs(incremental)
	res := &kmsg.AlterConfigsResponse{}
	for _, a := range altered.Resources {
		res.Resources = append(res.Resources, kmsg.AlterConfigsResponseResource(a))
	}
	return res, err
}

func applyConfigs(changes *wire.TopicOptions, all []kmsg.IncrementalAlterConfigsRequestResourceConfig) (err error) {
	for _, c := range all {
		switch c.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			err = cmp.Or(err, setConfig(changes, c.Name, c.Value))
		case kmsg.IncrementalAlterConfigOpDelete:
			err = cmp.Or(err, setConfig(changes, c.Name, nil))
		default:
			return code.Errorf(code.InvalidConfig,
				"%.100s can be set or deleted, but not appended to or subtracted from", c.Name)
		}
	}
	return err
}
