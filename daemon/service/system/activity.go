package system

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/naming"
)

// activities lists and ends the queries, sessions and jobs of all nodes. It needs no quorum.
type activities struct {
	engine   *engine.Engine
	self     string       // UUID of this node
	peers    *peer.Client // nil without a cluster
	registry *activity.Registry
	recorder *recorder
	backups  *backup.Service
	auditor  *Auditor
}

func (s *activities) register(h action.Handlers) {
	action.Handle(h, wire.ActionQueries, s.queries)
	action.Handle(h, wire.ActionKillQuery, s.kill)
	action.Handle(h, wire.ActionJobs, s.jobs)
	action.Handle(h, wire.ActionResumeJobs, s.resumeJobs)
	action.Handle(h, wire.ActionSetSchedule, s.setSchedule)
	action.Handle(h, wire.ActionSessions, s.sessions)
	action.Handle(h, wire.ActionSignalSession, s.signal)
	action.Handle(h, wire.ActionReportSession, func(ctx context.Context, state wire.SessionState) (wire.None, error) {
		return wire.None{}, s.registry.Report(session.User(ctx), access.SessionOf(ctx), state)
	})
	action.Handle(h, wire.ActionAwaitSignal, func(ctx context.Context, state wire.SessionState) (wire.Signal, error) {
		return s.registry.Await(ctx, session.User(ctx), access.SessionOf(ctx), state)
	})
}

// activityRequest is a request to one node. Exactly one field besides Viewer is set.
type activityRequest struct {
	Viewer   activity.Viewer     `json:"viewer"`
	Queries  bool                `json:"queries,omitempty"`
	Sessions bool                `json:"sessions,omitempty"`
	Jobs     bool                `json:"jobs,omitempty"`
	Kill     string              `json:"kill,omitempty"` // a query id
	Signal   *wire.SignalSession `json:"signal,omitempty"`
	Flush    string              `json:"flush,omitempty"` // a stored system table
	Vault    string              `json:"vault,omitempty"` // its name or location
}

// activityResponse is the response of one node, or the union of several responses.
type activityResponse struct {
	Queries  []wire.RunningQuery `json:"queries,omitempty"`
	Sessions []wire.OpenSession  `json:"sessions,omitempty"`
	Jobs     []wire.Job          `json:"jobs,omitempty"`
	Found    *activity.Target    `json:"found,omitempty"` // for Kill and Signal
	VaultID  string              `json:"vault_id,omitempty"`

	unreachable []string          // node names
	vaultIDs    map[string]string // by node name
}

// add merges the response of a node.
func (r *activityResponse) add(node string, other activityResponse) {
	for _, q := range other.Queries {
		q.Node = node
		r.Queries = append(r.Queries, q)
	}
	for _, s := range other.Sessions {
		s.Node = node
		r.Sessions = append(r.Sessions, s)
	}
	for _, j := range other.Jobs {
		j.Node = node
		r.Jobs = append(r.Jobs, j)
	}
	r.Found = cmp.Or(r.Found, other.Found)
	r.vaultIDs[node] = other.VaultID
}

func viewerOf(ctx context.Context) activity.Viewer {
	return activity.Viewer{User: session.User(ctx), IsAdmin: auth.HasRole(ctx, auth.Admin)}
}

// activityTimeout limits the wait for a node that seems to be up.
const activityTimeout = 3 * time.Second

// broadcast sends a request to all nodes that are up, on behalf of the caller. A kill goes only to the node of its
// query.
func (s *activities) broadcast(call context.Context, req activityRequest) (all activityResponse) {
	req.Viewer = viewerOf(call)
	all.vaultIDs = map[string]string{}
	ctx, cancel := session.Detached(call, activityTimeout)
	defer cancel()

	var mu sync.Mutex
	var calls contain.WaitGroup
	for _, node := range s.engine.Catalog.View().Topology.Nodes() {
		if req.Kill != "" && !strings.HasPrefix(req.Kill, activity.Prefix(node.ID)) {
			continue
		}
		calls.Go(func() {
			response, err := s.send(ctx, node.ID, node.State == topology.NodeUp, req)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				all.unreachable = append(all.unreachable, node.Name)
			}
			all.add(node.Name, response)
		})
	}
	calls.Wait()
	slices.Sort(all.unreachable)
	return all
}

func (s *activities) send(
	ctx context.Context, node string, isUp bool, req activityRequest,
) (response activityResponse, _ error) {
	if node == s.self {
		return s.answer(ctx, req), nil
	}
	if !isUp || s.peers == nil {
		return response, fault.Errorf(fault.Unavailable, "node %s is not up", node)
	}
	body, err := json.Marshal(req)
	if err == nil {
		body, err = s.peers.Activity(ctx, node, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	return response, err
}

// answer runs a request on this node.
func (s *activities) answer(ctx context.Context, req activityRequest) (r activityResponse) {
	switch {
	case req.Queries:
		r.Queries = s.registry.Queries(req.Viewer)
	case req.Sessions:
		r.Sessions = s.registry.Sessions(req.Viewer)
	case req.Jobs:
		r.Jobs = describeJobs(s.engine.Jobs.Status(), req.Viewer)
	case req.Kill != "":
		reason := fault.Errorf(fault.Canceled, "the query was killed by %s",
			cmp.Or(req.Viewer.User, "an administrator")).
			WithState(wire.Killed)
		r.Found = s.registry.Kill(req.Viewer, req.Kill, reason)
	case req.Signal != nil:
		r.Found = s.registry.Signal(req.Viewer, req.Signal.ID, req.Signal.Signal)
	case req.Vault != "":
		r.VaultID = s.backups.VaultID(ctx, req.Vault)
	case req.Flush == naming.AuditTable:
		_ = s.auditor.flush(ctx) // the events stay in the buffer
	case req.Flush != "":
		s.recorder.flushForReader(ctx, req.Flush)
	}
	return r
}

func describeJobs(all []job.Status, v activity.Viewer) (jobs []wire.Job) {
	for _, s := range all {
		j := wire.Job{
			Name:       s.Name,
			LeaderOnly: s.Owner == job.Leader,
			Running:    s.Running,
			LastRun:    s.LastRun,
			NextRun:    s.NextRun,
			Failures:   s.Failures,
		}
		if s.LastError != nil && v.IsAdmin { // it may name paths and tables
			j.Error = s.LastError.Error()
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func (s *activities) queries(ctx context.Context, _ wire.None) (wire.QueryList, error) {
	r := s.broadcast(ctx, activityRequest{Queries: true})
	slices.SortFunc(r.Queries, func(a, b wire.RunningQuery) int { return a.Started.Compare(b.Started) })
	return wire.QueryList{Queries: r.Queries, Unreachable: r.unreachable}, nil
}

func (s *activities) sessions(ctx context.Context, _ wire.None) (wire.SessionList, error) {
	r := s.broadcast(ctx, activityRequest{Sessions: true})
	slices.SortFunc(r.Sessions, func(a, b wire.OpenSession) int { return a.Started.Compare(b.Started) })
	return wire.SessionList{Sessions: r.Sessions, Unreachable: r.unreachable}, nil
}

func (s *activities) jobs(ctx context.Context, _ wire.None) (wire.JobList, error) {
	r := s.broadcast(ctx, activityRequest{Jobs: true})
	slices.SortFunc(r.Jobs, func(a, b wire.Job) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name))
	})
	state := s.engine.Catalog.View()
	r.Jobs = slices.Concat(
		r.Jobs, viewJobs(ctx, state, s.engine.Catalog.Now()), taskJobs(ctx, state), suspendedJobs(ctx, state),
	)
	return wire.JobList{Jobs: r.Jobs, Unreachable: r.unreachable}, nil
}

// maxQueryID is the maximum length of a query id, in bytes.
const maxQueryID = 64

func (s *activities) kill(ctx context.Context, req wire.KillQuery) (wire.None, error) {
	var r activityResponse
	if req.ID != "" && len(req.ID) <= maxQueryID {
		r = s.broadcast(ctx, activityRequest{Kill: req.ID})
	}
	switch {
	case r.Found != nil && r.Found.IsCommitted:
		return wire.None{}, fault.Errorf(fault.InvalidArgument,
			"query %s cannot be killed, because its write has already committed", req.ID).
			WithHint("tarn table history TABLE")
	case r.Found != nil:
		s.auditor.countKill(ctx, "query kill", req.ID, r.Found.User)
		return wire.None{}, nil
	case len(r.unreachable) > 0:
		return wire.None{}, fault.Errorf(fault.DeadlineExceeded, "node %s, which ran query %s, does not respond",
			r.unreachable[0], req.ID).
			WithHint("tarn status")
	}
	return wire.None{}, fault.Errorf(fault.InvalidArgument, "query %q is not running, or belongs to another user",
		req.ID).
		WithHint("tarn queries list")
}

func (s *activities) signal(ctx context.Context, req wire.SignalSession) (wire.Signaled, error) {
	target := s.broadcast(ctx, activityRequest{Signal: &req}).Found
	if target == nil {
		return wire.Signaled{}, nil
	}
	action := "session cancel"
	if req.Terminate {
		action = "session terminate"
	}
	s.auditor.countKill(ctx, action, strconv.FormatInt(req.ID, 10), target.User)
	return wire.Signaled{Found: true}, nil
}
