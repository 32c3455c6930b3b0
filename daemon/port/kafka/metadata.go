package kafka

import (
	"net"
	"strconv"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/service/topic"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/zeebo/xxh3"
)

// noBroker is the id of a broker that is not known.
const noBroker = -1

// brokerOf describes a node, which may be nil. Its id is below 2³⁰, because the Java client counts coordinators down
// from 2³¹.
func brokerOf(n *topology.Node) kmsg.MetadataResponseBroker {
	if n == nil {
		return kmsg.MetadataResponseBroker{NodeID: noBroker, Port: -1}
	}
	host, portText, _ := net.SplitHostPort(n.Kafka) // the node has validated it
	port, _ := strconv.Atoi(portText)
	b := kmsg.MetadataResponseBroker{NodeID: int32(xxh3.HashString(n.ID) % 1e9), Host: host, Port: int32(port)}
	if n.Zone != "" {
		b.Rack = &n.Zone
	}
	return b
}

// controller returns the id of the broker for administrative requests. Any broker serves them.
func (s *Server) controller(view *catalog.State) int32 {
	return brokerOf(owner.OfConsumerGroup(view, "")).NodeID
}

func (r *call) describeCluster(*kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
	view, err := r.read(r.ctx)
	if err != nil {
		return nil, err
	}
	res := kmsg.NewPtrDescribeClusterResponse()
	res.ClusterID = r.Cluster
	res.ControllerID = r.controller(view)
	for _, n := range owner.Brokers(view) {
		b := brokerOf(n)
		res.Brokers = append(res.Brokers, kmsg.DescribeClusterResponseBroker{
			NodeID: b.NodeID,
			Host:   b.Host,
			Port:   b.Port,
			Rack:   b.Rack,
		})
	}
	return res, nil
}

// metadata closes the connection if the node has no quorum, so that the client asks another broker.
func (r *call) metadata(req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	view, err := r.read(r.ctx)
	if err != nil {
		return nil, err
	}
	res := kmsg.NewPtrMetadataResponse()
	res.ClusterID = &r.Cluster
	res.ControllerID = r.controller(view)
	for _, n := range owner.Brokers(view) {
		res.Brokers = append(res.Brokers, brokerOf(n))
	}

	if req.Topics == nil || (req.Version == 0 && len(req.Topics) == 0) {
		for _, t := range topic.All(r.ctx, view, access.Describe) {
			res.Topics = append(res.Topics, r.describeTopic(t))
		}
	}
	seen := map[any]bool{}
	byID := sync.OnceValue(func() map[[16]byte]*topic.Topic { return r.topicsByID(view) })
	for _, asked := range req.Topics {
		switch {
		case asked.TopicID != [16]byte{} && !seen[asked.TopicID]:
			seen[asked.TopicID] = true
			res.Topics = append(res.Topics, r.topicWithID(byID(), asked.TopicID))
		case asked.TopicID == [16]byte{} && asked.Topic != nil && !seen[*asked.Topic]:
			seen[*asked.Topic] = true
			res.Topics = append(
				res.Topics, r.topicNamed(view, *asked.Topic, req.AllowAutoTopicCreation || req.Version < 4),
			)
		}
	}
	return res, nil
}

// topicsByID returns the topics that the caller can see.
func (r *call) topicsByID(view *catalog.State) map[[16]byte]*topic.Topic {
	byID := map[[16]byte]*topic.Topic{}
	for _, t := range topic.All(r.ctx, view, access.Describe) {
		byID[t.ID(r.Cluster)] = t
	}
	return byID
}

func (r *call) topicWithID(byID map[[16]byte]*topic.Topic, id [16]byte) kmsg.MetadataResponseTopic {
	if t := byID[id]; t != nil {
		return r.describeTopic(t)
	}
	missing := kmsg.NewMetadataResponseTopic()
	missing.ErrorCode = code.UnknownTopicID
	missing.TopicID = id
	missing.Topic = new("")
	return missing
}

// topicNamed describes a topic. If mayCreate is set, it creates a missing topic, provided that the caller may create a
// table of that name.
func (r *call) topicNamed(view *catalog.State, name string, mayCreate bool) kmsg.MetadataResponseTopic {
	t, err := topic.Resolve(r.ctx, view, name, access.Describe)
	table := tablekind.TopicTable(name)
	isFree := fault.IsCode(err, fault.TableNotFound) && !view.TableStore.IsBeingRestored(table)
	if mayCreate && isFree && view.CheckCreates(access.Caller(r.ctx, view), table) == nil {
		failure := r.Do(r.ctx, wire.ActionCreateTable.Name, wire.CreateTable{
			Name:    table,
			Options: wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}},
		})
		t, err = r.resolveNewest(name, access.Describe)
		if fault.IsCode(failure, fault.InvalidArgument) {
			err = code.Errorf(code.InvalidTopic, "%v", failure)
		}
	}
	if err == nil {
		return r.describeTopic(t)
	}
	missing := kmsg.NewMetadataResponseTopic()
	missing.ErrorCode = r.codeOf(r.ctx, err)
	missing.Topic = &name
	if missing.ErrorCode == code.NotLeaderOrFollower {
		missing.ErrorCode = code.LeaderNotAvailable
	}
	return missing
}

// resolveNewest returns a topic after a linearizable read.
func (r *call) resolveNewest(name string, need access.Need) (*topic.Topic, error) {
	view, err := r.read(r.ctx)
	if err != nil {
		return nil, err
	}
	return topic.Resolve(r.ctx, view, name, need)
}

// led returns a topic that this node leads. failure is the error of the read that returned view, and takes precedence.
func (r *call) led(view *catalog.State, failure error, name string, need access.Need) (*topic.Topic, error) {
	if failure != nil {
		return nil, failure
	}
	t, err := topic.Resolve(r.ctx, view, name, need)
	if err != nil {
		return nil, err
	}
	return t, r.Topics.CheckLeads(t)
}

// describeTopic lists the leader as the only replica, because the storage layer provides redundancy. Without leader
// epochs, clients do not check for truncation, which cannot happen.
func (r *call) describeTopic(t *topic.Topic) kmsg.MetadataResponseTopic {
	d := kmsg.NewMetadataResponseTopic()
	d.Topic = &t.Name
	d.TopicID = t.ID(r.Cluster)
	p := kmsg.NewMetadataResponseTopicPartition()
	p.Leader = brokerOf(t.Leader()).NodeID
	if p.Leader == noBroker {
		p.ErrorCode = code.LeaderNotAvailable
	} else {
		p.Replicas = []int32{p.Leader}
		p.ISR = p.Replicas
	}
	for ; p.Partition < t.Partitions; p.Partition++ {
		d.Partitions = append(d.Partitions, p)
	}
	return d
}

// initProducerID refuses transactions with a code that clients treat as fatal.
func (r *call) initProducerID(req *kmsg.InitProducerIDRequest) (*kmsg.InitProducerIDResponse, error) {
	if req.TransactionalID != nil {
		return &kmsg.InitProducerIDResponse{
			ErrorCode:     code.TransactionalIDAuthorizationFailed,
			ProducerID:    -1,
			ProducerEpoch: -1,
		}, nil
	}
	return &kmsg.InitProducerIDResponse{ProducerID: r.Topics.NewProducerID()}, nil
}
