package postgres

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// session is the connection of one client. Only interrupt and end may be called from other goroutines.
type session struct {
	server  *Server
	socket  *share.Conn // below TLS
	conn    *conn
	in      *pgproto3.Backend
	secured bool // by TLS
	id      uint32
	secret  uint32
	ctx     context.Context
	cancel  context.CancelFunc
	node    *rpc.Client
	user    string // the owner of the token
	busy    func() // ends the mark of socket.Busy; nil: the session is idle

	settings    settings
	reported    map[string]string // the settings as the client knows them
	tx          transaction
	statements  map[string]*prepared
	portals     map[string]*portal
	plans       planCache
	batch       batch
	held        int  // bytes of statements and portals
	skipping    bool // after an error, messages are discarded until the next Sync
	isCutOff    bool // the end of the session has interrupted a statement, whose error is not sent
	sawReadOnly bool // a write was refused as read-only since the last checkStandby

	opened       int // number of the latest portal
	openedBefore int // opened, when the transaction began

	isSyncNext  bool         // Sync has arrived, but is not answered yet
	longMessage *share.Lease // of the message that is being answered; nil: it is short
	heldMemory  budget.Rows  // for held, while that exceeds freeHeld

	key          transport.SessionKey  // to its temporary tables
	hasTemporary bool                  // its schema for temporary tables exists
	taken        transport.TakenValues // for currval and lastval

	state        atomic.Pointer[wire.SessionState] // as the node should list it
	stateChanged chan struct{}                     // has an element until the change is reported

	mu      sync.Mutex
	running *portal
}

// close ends the session.
func (s *session) close() {
	if s.node != nil {
		s.closePortals(allPortals)
		s.rollback()
	}
	if s.heldMemory.Lease != nil {
		s.heldMemory.Close()
	}
	s.releaseMessage()
	s.dropTemporary()
	s.server.unregister(s)
	if s.cancel != nil {
		s.cancel()
	}
	if s.node != nil {
		s.node.Close()
	}
}

// serve answers messages until the client goes away.
func (s *session) serve() {
	s.statements = map[string]*prepared{}
	s.portals = map[string]*portal{}
	s.limitIdleTime()
	defer s.watchActivity()()
	defer s.sendEnd()
	defer context.AfterFunc(s.socket.Context(), func() {
		s.cancel()
		_ = s.socket.SetReadDeadline(time.Now())
	})()

	for !s.isEnded() || s.isSyncNext {
		s.releaseMessage()
		m, err := s.receive(false /* isCopying */)
		if _, end := m.(*pgproto3.Terminate); end || err != nil {
			return
		}
		if s.busy == nil {
			s.busy = s.socket.Busy()
			s.checkStandby()
		}
		if err := s.answer(m); err != nil {
			return
		}
	}
}

// isEnded reports whether the port has ended the session, because its token was revoked or another user needed its
// place.
func (s *session) isEnded() bool { return s.socket.Context().Err() != nil }

// sendEnd tells the client why the port has ended the session, if it has.
func (s *session) sendEnd() {
	switch reason, ok := errors.AsType[*fault.Error](context.Cause(s.socket.Context())); {
	case ok && s.tx.status == idle && s.tx.written && s.tx.node == nil: // an autocommit COPY, before its Sync
		s.fatal(fault.ResultLost(reason))
	case ok:
		s.fatal(errorf(adminShutdown, "terminating the session: %s", reason.Message).WithHint("%s", reason.Hint))
	}
}

// limitIdleTime sets the deadline for the client's next message.
func (s *session) limitIdleTime() {
	setting, _ := s.idleTimeout()
	if limit := s.settings.duration(setting); limit > 0 {
		_ = s.conn.SetReadDeadline(time.Now().Add(limit))
	}
}

// idleTimeout returns the setting that limits idle time now, and its SQLSTATE.
func (s *session) idleTimeout() (setting, code string) {
	if s.tx.status == idle {
		return "idle_session_timeout", "57P05"
	}
	return "idle_in_transaction_session_timeout", "25P03"
}

// fatal sends the error that ends the session.
func (s *session) fatal(err error) {
	s.conn.send(response(err, "FATAL"))
	_ = s.conn.flush() // the client may be gone
}

// answer answers one message. It fails only if the client cannot be reached.
func (s *session) answer(m pgproto3.FrontendMessage) error {
	if !s.skipping && s.gather(m) {
		return nil
	}
	if err := s.runBatch(); err != nil {
		s.fail(err)
		s.skipping = true
	}

	switch m := m.(type) {
	case *pgproto3.Query:
		if s.skipping {
			return nil
		}
		s.query(m)
		return s.ready()
	case *pgproto3.Sync:
		s.skipping = false
		return s.ready()
	case *pgproto3.Flush:
		return s.conn.flush()
	case *oversized:
		if m.kind == queryMessage && !s.skipping {
			s.fail(m.reason())
			return s.ready()
		}
	}

	if s.skipping {
		return nil
	}

	if err := s.extended(m); err != nil {
		s.fail(err)
		s.skipping = true
	}
	return s.conn.err
}

// extended answers a message of the extended protocol, in which a statement is parsed, bound and executed
// in steps.
func (s *session) extended(m pgproto3.FrontendMessage) error {
	release, err := s.reserve(m)
	if err != nil {
		return err
	}
	defer release()

	switch m := m.(type) {
	case *pgproto3.Parse:
		return s.parse(m)
	case *pgproto3.Bind:
		return s.bind(m)
	case *pgproto3.Describe:
		return s.describe(m)
	case *pgproto3.Execute:
		return s.execute(*m)
	case *pgproto3.Close:
		return s.closeNamed(m)
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail:
		return nil // of a COPY that has failed
	case *oversized:
		return m.reason()
	}
	return errorf(featureNotSupported, "message type %T is not supported", m)
}

// ready commits the implicit transaction, and sends ReadyForQuery. An ended session sends it too, because drivers would
// take a fatal error before it for the statement's outcome.
func (s *session) ready() error {
	if s.tx.status == idle {
		if err := s.commit(s.labeled()); err != nil {
			s.fail(err)
		}
	}
	if s.isCutOff {
		return nil
	}
	if s.tx.status == idle && s.busy != nil {
		s.busy()
		s.busy = nil
	}

	s.report()
	s.noteState()
	s.conn.send(&pgproto3.ReadyForQuery{TxStatus: s.tx.status})
	defer s.limitIdleTime()
	return s.conn.flush()
}

// fail sends an error, which also aborts the transaction.
func (s *session) fail(err error) {
	s.abort()
	s.sawReadOnly = s.sawReadOnly || coded(err).code == readOnlyTransaction
	s.isCutOff = s.isEnded() && coded(err).code != codes[fault.OutcomeUnknown]
	if !s.isCutOff {
		s.conn.send(response(err, "ERROR"))
	}
}

// notice sends a message, unless the client wants only warnings or errors.
func (s *session) notice(message string) {
	if level := s.settings.get("client_min_messages"); level != "error" && level != "warning" {
		s.conn.send((*pgproto3.NoticeResponse)(response(errorf("00000", "%s", message), "NOTICE")))
	}
}

// warn sends a warning, unless the client wants only errors.
func (s *session) warn(code, message string) {
	if s.settings.get("client_min_messages") != "error" {
		s.conn.send((*pgproto3.NoticeResponse)(response(errorf(code, "%s", message), "WARNING")))
	}
}

// query answers a message of the simple protocol, which may have several statements.
func (s *session) query(m *pgproto3.Query) {
	text, rest := syntax.CutStatement(m.String)
	if text == "" {
		s.conn.send(&pgproto3.EmptyQueryResponse{})
	}
	for ; text != ""; text, rest = syntax.CutStatement(rest) {
		s.tx.continues = rest != ""
		if err := s.runOnce(text); err != nil {
			s.fail(err)
			return
		}
	}
}

// runOnce runs a statement of the simple protocol.
func (s *session) runOnce(text string) error {
	statement, parts, release, err := s.scan(text)
	if err != nil {
		return err
	}
	defer release()

	if n := countParameters(statement); n > 0 && statement.Verb() != "PREPARE" {
		return errorf(undefinedParameter, "there is no parameter $%d", n)
	}
	p, err := s.newPortal(statement, nil, nil)
	if err != nil {
		return err
	}
	defer p.close()
	if parts != nil {
		p.job = s.inParts(p.job, parts)
	}
	return s.run(p, func() error {
		if err := p.describe(s.conn); err != nil {
			return err
		}
		return p.execute(s.conn, 0)
	})
}

// run executes one step of a portal, subject to cancel requests and statement_timeout.
func (s *session) run(p *portal, work func() error) error {
	s.setRunning(p)
	defer s.setRunning(nil)
	s.conn.watch(s.cancel)

	if limit := s.settings.duration("statement_timeout"); limit > 0 {
		timer := time.AfterFunc(limit, func() { p.cancel(errTimeout) })
		defer timer.Stop()
	}

	err := work()
	if err != nil && p.job.changes != "" && p.rows != nil && s.tx.node == nil { // autocommit has committed it
		return fault.ResultLost(err)
	}
	return inClientTerms(p.statement, s.exact(p, because(p.ctx, err)))
}

var (
	errCanceled = errorf(codes[fault.Canceled], "the statement was canceled by the client")
	errSignaled = errorf(codes[fault.Canceled],
		"the statement was canceled by pg_cancel_backend, KILL QUERY or a timeout")
	errTimeout = errorf(codes[fault.DeadlineExceeded], "the statement took longer than statement_timeout").
			WithHint("SET statement_timeout = 0")
)

func (s *session) setRunning(p *portal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = p
}

// interrupt cancels the running statement.
func (s *session) interrupt(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		s.running.cancel(cause)
	}
}

// exact gives a syntax error its own SQLSTATE, because fault codes do not distinguish it from other invalid statements.
func (s *session) exact(p *portal, err error) error {
	if err == nil || coded(err).code != invalidParameter || !fault.IsCode(err, fault.InvalidArgument) ||
		fault.FromError(err).State != "" {
		return err
	}
	tree, _ := p.statement.ParseAs(syntax.PostgreSQL) // DuckDB decides
	if s.catalog(nil).Parses(p.ctx, tree) {
		return err
	}
	e := fault.FromError(err)
	return errorf(syntaxError, "%s", e.Message).WithHint("%s", e.Hint)
}
