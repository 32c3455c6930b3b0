package bucket

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/internal/transport"
)

// forwardTag begins the messages for Service.receive.
const forwardTag = 'B'

// submit commits a request on the bucket's owner, because nodes that write to one bucket reject each other's commits.
func (s *Service) submit(ctx context.Context, r *request) ([]wire.ObjectResult, error) {
	began := time.Now()
	forwarded := *r
	results, err := owner.Commit(ctx, s.Engine.Ingester().Forwarder(), owner.Change[[]wire.ObjectResult]{
		Table: r.Table,
		Tag:   forwardTag,
		Bytes: r.approximateBytes(),
		Encode: func() (any, []byte, error) {
			forwarded.ID = s.nextID(r)
			return &forwarded, r.content, nil
		},
		CommitHere: func() ([]wire.ObjectResult, error) {
			forwarded.ID = wire.BatchID{} // it may be fenced
			return s.commitHere(ctx, r)
		},
		Fence:    func() bool { return s.fence(ctx, forwarded.ID, time.Since(began)) },
		IsAtomic: len(r.Changes) == 1,
	})
	if err == nil && forwarded.ID.Producer != "" {
		s.idleProducers.Put(&forwarded.ID)
	}
	return results, err
}

// fenceProtocol is the first protocol whose owners commit the ids of requests.
const fenceProtocol = 2

// nextID returns the id for a forwarded request, or the zero value if it cannot be fenced: several changes may end up
// in several commits. A producer has one request at a time, and is reused, because tables remember few producers.
func (s *Service) nextID(r *request) wire.BatchID {
	if len(r.Changes) > 1 || s.Engine.Catalog.View().Protocol() < fenceProtocol {
		return wire.BatchID{}
	}
	if last, ok := s.idleProducers.Get().(*wire.BatchID); ok {
		return wire.BatchID{Producer: last.Producer, Seq: last.Seq + 1}
	}
	return wire.BatchID{Producer: transport.NewID(s.Engine.Catalog.Now()), Seq: 1}
}

// fence reports whether the request with this id is not committed, and never will be.
func (s *Service) fence(ctx context.Context, id wire.BatchID, waited time.Duration) bool {
	if id.Producer == "" {
		return false
	}
	r, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.Fence{BatchID: id, Waited: waited}})
	return err == nil && !r.Duplicate
}

// approximateBytes returns the size of a request's content, or else of its keys and attributes.
func (r *request) approximateBytes() int64 {
	if len(r.content) > 0 { // it has only one change
		return int64(len(r.content))
	}
	size := 0
	for i := range r.Changes {
		c := &r.Changes[i]
		size += len(c.Object.Key) + len(c.From) + attributeBytes(&c.Object)
	}
	return int64(size)
}

// receive commits a request that another node has authorized and forwarded.
func (s *Service) receive(ctx context.Context, message []byte) ([]byte, error) {
	return owner.Receive(message, func(r *request, content []byte) ([]wire.ObjectResult, error) {
		r.content = content
		return s.commitHere(ctx, r)
	})
}

// pipelineConfig returns how buckets use the commit pipeline.
func (s *Service) pipelineConfig() pipeline.Config[*pending] {
	return pipeline.Config[*pending]{
		Name: "a group commit of a bucket",
		NewCommitter: func(table catalog.TableID) pipeline.Committer[*pending] {
			return (&writer{Service: s, table: table}).commit
		},
		IdleTimeout:         time.Minute,
		Pace:                s.pace,
		MaxRequests:         2 * wire.MaxObjectChanges,
		ThrottlesFullGroups: true,
	}
}

// pace returns the pace of a bucket, which follows the longest merge backlog among its tables.
func (s *Service) pace(table catalog.TableID) pipeline.Pace {
	g := s.Engine.Ingester().Groups
	pace := g.Pace(table)
	view := s.Engine.Catalog.View()
	for _, kind := range companionKinds {
		if t := view.TableStore.Companion(table, kind); t != nil {
			pace.Backpressure = max(pace.Backpressure, g.Pace(t.ID).Backpressure)
		}
	}
	return pace
}

var companionKinds = []wire.TableKind{
	wire.KindBucketVersions, wire.KindBucketUploads, wire.KindBucketParts, wire.KindBucketChunks,
}

// commitHere queues a request, and waits for all its changes, even after ctx has ended, because they still use its
// memory.
func (s *Service) commitHere(ctx context.Context, r *request) ([]wire.ObjectResult, error) {
	all := make([]*pending, len(r.Changes))
	for i := range all {
		all[i] = &pending{
			Ticket: pipeline.NewTicket(int64(len(r.content)), pipeline.AfterRegrouping, nil),
			change: change{&r.Changes[i], r},
			ctx:    ctx,
		}
	}
	if err := s.commits.Submit(r.Table, all...); err != nil {
		return nil, err
	}
	for _, p := range all {
		<-p.Done()
	}

	results := make([]wire.ObjectResult, len(all))
	for i, p := range all {
		err := p.Err()
		if len(all) > 1 && fault.IsCode(err, fault.Unavailable) { // a client must not repeat the other changes
			return nil, fault.Errorf(fault.OutcomeUnknown, "some of the changes may be committed: %v", err)
		}
		if err != nil {
			return nil, err
		}
		results[i] = p.result
	}
	return results, nil
}
