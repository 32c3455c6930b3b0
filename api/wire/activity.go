package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on the running work of the whole cluster. Administrators see and end the queries and sessions of all users,
// and other callers their own.
var (
	ActionQueries = declareByGrants[None, QueryList](
		"tarn.query.list", credential.Reader, retry, "list running queries",
	)
	ActionKillQuery = declareByGrants[KillQuery, None](
		"tarn.query.kill", credential.Reader, once, "end a running query",
	)
	ActionJobs       = declare[None, JobList]("tarn.job.list", credential.Reader, retry, "list background jobs")
	ActionResumeJobs = declareByGrants[ResumeJobs, None](
		"tarn.job.resume", credential.Reader, once, "resume the suspended jobs of a table",
	)

	ActionSessions = declareByGrants[None, SessionList]("tarn.session.list", credential.Reader, retry,
		"list PostgreSQL sessions")
	ActionSignalSession = declareByGrants[SignalSession, Signaled]("tarn.session.signal", credential.Reader, once,
		"cancel the statement of a session, or end the session")
	ActionReportSession = declareByGrants[SessionState, None]("tarn.session.report", credential.Reader, retry,
		"register or update the caller's session")

	// ActionAwaitSignal is not retried, because retries after a node's death run one at a time, and this call is long.
	ActionAwaitSignal = declareByGrants[SessionState, Signal]("tarn.session.await", credential.Reader, once,
		"wait for a signal to the caller's session")
)

// RunningQuery is a query or other SQL statement that a node is running.
type RunningQuery struct {
	ID        string    `json:"id"`
	Node      string    `json:"node"` // its name
	User      string    `json:"user,omitempty"`
	Session   int64     `json:"session,omitempty"` // SessionState.ID; 0: none
	Started   time.Time `json:"started"`
	RowsRead  int64     `json:"rows_read"`  // read or skipped
	RowsTotal int64     `json:"rows_total"` // of the scans that have begun
	SQL       string    `json:"sql"`        // may be truncated
}

// QueryList lists running queries, oldest first.
type QueryList struct {
	Queries     []RunningQuery `json:"queries"`
	Unreachable []string       `json:"unreachable,omitempty"` // names of the nodes whose queries are missing
}

// KillQuery ends a running query on any node. It fails with fault.InvalidArgument if the caller sees no such query.
type KillQuery struct {
	ID string `json:"id"`
}

// ResumeJobs names a table whose background jobs were suspended, because their attempts ended with their nodes.
type ResumeJobs struct {
	Table string `json:"table"`
}

// Job is the state of a background job on one node.
type Job struct {
	Name       string    `json:"name"`
	Node       string    `json:"node"`                  // its name
	LeaderOnly bool      `json:"leader_only,omitempty"` // it runs only while the node is the leader
	Running    bool      `json:"running,omitempty"`
	LastRun    time.Time `json:"last_run,omitzero"` // start of the last finished run
	NextRun    time.Time `json:"next_run,omitzero"` // zero: the job waits for an event
	Failures   int       `json:"failures,omitempty"`
	// of the last run; only for administrators, and the owners of views and tasks
	Error string `json:"error,omitempty"`

	Lag time.Duration `json:"lag,omitempty"` // of a materialized view; see MaterializedViewInfo
}

// JobList lists background jobs, by node and name.
type JobList struct {
	Jobs        []Job    `json:"jobs"`
	Unreachable []string `json:"unreachable,omitempty"` // names of the nodes whose jobs are missing
}

// SessionState is the part of a session that the PostgreSQL port reports. The calls need SessionHeader. A node lists
// the session while an ActionAwaitSignal call is open, and for a few seconds after each call.
type SessionState struct {
	ID          int64     `json:"id"` // pg_backend_pid()
	Login       string    `json:"login,omitempty"`
	Database    string    `json:"database,omitempty"`
	Application string    `json:"application,omitempty"`
	Client      string    `json:"client,omitempty"` // HOST:PORT
	Started     time.Time `json:"started"`
	Idle        string    `json:"idle"` // the state between statements, such as "idle in transaction"

	TransactionStarted time.Time `json:"transaction_started,omitzero"` // zero: outside of a transaction block
}

// OpenSession is an open connection to the PostgreSQL port.
type OpenSession struct {
	SessionState
	Node         string    `json:"node"`           // its name
	User         string    `json:"user,omitempty"` // the owner of the token
	State        string    `json:"state"`          // "active", or Idle
	SQL          string    `json:"sql,omitempty"`  // the running or last statement; may be truncated
	QueryStarted time.Time `json:"query_started,omitzero"`
	StateChanged time.Time `json:"state_changed"` // the last start or end of a statement or transaction block
}

// SessionList lists sessions, oldest first.
type SessionList struct {
	Sessions    []OpenSession `json:"sessions"`
	Unreachable []string      `json:"unreachable,omitempty"` // names of the nodes whose sessions are missing
}

// Signal is a request to a session. The zero value requests nothing.
type Signal struct {
	Cancel    bool `json:"cancel,omitempty"` // the running statement
	Terminate bool `json:"terminate,omitempty"`
}

// SignalSession sends a signal to a session on any node.
type SignalSession struct {
	ID int64 `json:"id"`
	Signal
}

// Signaled reports whether the caller sees the session that SignalSession named.
type Signaled struct {
	Found bool `json:"found"`
}
