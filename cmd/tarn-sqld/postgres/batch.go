package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// batch has the executions of one write that a client has sent without waiting for their answers, as executemany does.
// The node runs them in one call; see wire.Statement.Repeat. Any other message, such as Sync, ends the batch.
type batch struct {
	executions []execution
	values     int
	size       int // in session.held
}

// execution is a Bind of the unnamed portal, with the Describe and Execute that follow it.
type execution struct {
	prepared   *prepared
	parameters wire.Parameters
	formats    []int16 // of the result

	isDescribed, isExecuted bool

	request wire.Statement // without SQL: it runs alone
}

// Limits of a batch.
const (
	maxBatchValues = 20_000
	maxBatchBytes  = 2 << 20 // as sent
)

// gather adds a message to the batch, and reports whether it belongs there.
func (s *session) gather(m pgproto3.FrontendMessage) bool {
	if bind, isBind := m.(*pgproto3.Bind); isBind {
		return s.gatherBind(bind)
	}
	pending := s.batch.executions
	if len(pending) == 0 || pending[len(pending)-1].isExecuted {
		return false
	}

	last := &pending[len(pending)-1]
	switch m := m.(type) {
	case *pgproto3.Describe:
		if m.ObjectType == 'P' && m.Name == "" && !last.isDescribed {
			last.isDescribed = true
			return true
		}
	case *pgproto3.Execute:
		last.isExecuted = m.Portal == "" && (m.MaxRows == 0 || !last.prepared.statement.ReturnsRows())
		return last.isExecuted
	}
	return false
}

func (s *session) gatherBind(m *pgproto3.Bind) bool {
	p := s.statements[m.PreparedStatement]
	if p == nil || m.DestinationPortal != "" || !s.mayGather(p) {
		return false
	}
	b := &s.batch
	bytes := parameterMemory(m.Parameters)
	if b.values+len(m.Parameters) > maxBatchValues || b.size+bytes > textCopies*maxBatchBytes+parameterBytes*b.values {
		return false
	}
	if s.hold(&b.size, b.size+bytes+parameterBytes*len(m.Parameters)) != nil {
		return false
	}

	parameters, err := s.decode(p, m)
	if err != nil {
		return false // bind reports it, after the answers to the batch
	}
	b.values += len(parameters)
	b.executions = append(b.executions, execution{
		prepared:   p,
		parameters: parameters,
		formats:    slices.Clone(m.ResultFormatCodes),
	})
	return true
}

// mayGather reports whether an execution of a statement can join the batch. The first write of a transaction runs
// alone, because it may be the only one, and then needs no transaction on the node.
func (s *session) mayGather(p *prepared) bool {
	if pending := s.batch.executions; len(pending) > 0 {
		last := pending[len(pending)-1]
		if !last.isExecuted || last.prepared.statement.Source() != p.statement.Source() {
			return false
		}
	}
	verb := p.statement.Verb()
	changesRows := verb == "INSERT" || verb == "UPDATE" || verb == "DELETE"
	hasParameters := len(p.parameters) > 0 && !p.hasUnknownTypes()
	isWriting := s.tx.node != nil && s.tx.written && s.tx.status != failed
	return changesRows && hasParameters && p.parts == nil && isWriting && !s.tx.inserts.mayBuffer()
}

// runBatch runs and answers the executions of the batch, up to the first error.
func (s *session) runBatch() error {
	b := s.batch
	s.batch = batch{}
	defer s.free(&b.size)

	executions := b.executions
	if len(executions) > 1 {
		translate := func(ctx context.Context) error { return s.translateBatch(ctx, executions) }
		if err := s.study(executions[0].prepared, translate); err != nil {
			return err
		}
	}
	for len(executions) > 0 {
		count := 1
		for count < len(executions) && executions[0].goesWith(executions[count]) {
			count++
		}
		if err := s.runExecutions(executions[:count]); err != nil {
			return err
		}
		executions = executions[count:]
	}
	return nil
}

func (e execution) goesWith(next execution) bool {
	return e.request.SQL != "" && next.request.SQL == e.request.SQL
}

// translateBatch sets the request of each execution that may run with others. Errors of a statement are left to its
// execution.
func (s *session) translateBatch(ctx context.Context, executions []execution) error {
	ctx, err := s.within(ctx)
	if err != nil {
		return err
	}
	plans := map[string]queryPlan{}
	for i, e := range executions {
		statement, parameters, err := s.roundCompared(e.prepared, e.parameters)
		if err != nil || !e.isExecuted {
			break
		}
		key := dialect.Signature(parameters) + statement.Source()
		plan, isKnown := plans[key]
		if !isKnown {
			parsed, err := s.parseAndResolve(statement)
			if err != nil || readsSessionSequences(parsed.tree) {
				break
			}
			plan, err = s.translatePlan(ctx, parsed.tree, parameters)
			if err != nil {
				break
			}
			plans[key] = plan
		}
		executions[i].request = s.request(plan, parameters)
	}
	return ctx.Err()
}

// readsSessionSequences reports whether bindSequences could give two executions of a statement different texts.
func readsSessionSequences(tree syntax.Stmt) bool {
	for call := range syntax.All[*syntax.Call](tree) {
		name := call.Name.Last()
		if name.Is("currval") || name.Is("lastval") || (name.Is("nextval") && syntax.Has[*syntax.Param](call)) {
			return true
		}
	}
	return false
}

// runExecutions runs executions with the same SQL. If they fail together, it runs each half by itself, so that the
// client gets the answers before the error.
func (s *session) runExecutions(executions []execution) error {
	if len(executions) == 1 {
		return s.runAlone(executions[0])
	}
	failure, err := s.runTogether(executions)
	if failure == nil || err != nil {
		return err
	}

	size := (len(executions) + 1) / 2
	if coded(failure).code == featureNotSupported || errors.Is(failure, errTimeout) { // a half would fail too
		size = 1
	}
	for part := range slices.Chunk(executions, size) {
		if err := s.runExecutions(part); err != nil {
			return err
		}
	}
	return nil
}

// runAlone answers the messages of an execution as if there were no batch.
func (s *session) runAlone(e execution) error {
	release, err := s.awaitMemory(e.prepared.memory())
	if err != nil {
		return err
	}
	defer release()

	if err := s.bindValues(e.prepared, "", e.parameters, e.formats); err != nil {
		return err
	}
	if e.isDescribed {
		if err := s.describe(&pgproto3.Describe{ObjectType: 'P'}); err != nil {
			return err
		}
	}
	if !e.isExecuted {
		return nil
	}
	p := s.portals[""]
	return s.run(p, func() error { return p.execute(s.conn, 0) })
}

// runTogether runs executions in one call, and answers them. After a failure, nothing has changed or was answered.
func (s *session) runTogether(executions []execution) (failure, err error) {
	request := executions[0].request
	request.Repeat = len(executions)
	request.Parameters = nil
	for _, e := range executions {
		request.Parameters = append(request.Parameters, e.request.Parameters...)
	}

	s.closePortal("")
	p, err := s.newPortal(syntax.Statement{}, nil, nil)
	if err != nil {
		return nil, err
	}
	defer p.close()
	p.statement = executions[0].prepared.statement
	p.job = job{changes: p.statement.CommandName(), open: func(ctx context.Context) (source, error) {
		return queryNode(ctx, s.node, request)
	}}

	const savepoint = "batch" // a failed call must not abort the transaction
	if err := s.tx.node.Save(s.ctx, savepoint); err != nil {
		return nil, err
	}
	failure = s.run(p, p.start)
	cause := context.Cause(p.ctx)
	switch {
	case failure == nil:
		err = s.run(p, func() error { return p.answerEach(executions) })
	case cause != nil && cause != errTimeout, s.tx.node.RollbackTo(s.ctx, savepoint) != nil:
		err = failure
	case cause == errTimeout:
		failure = errTimeout
	}
	if err != nil {
		return nil, err
	}
	return failure, s.tx.node.Release(s.ctx, savepoint)
}

// answerEach sends the answers to executions, whose common result the portal has.
func (p *portal) answerEach(executions []execution) error {
	s := p.session
	columns := p.rows.Schema()
	s.noteTaken(columns)
	counts := slices.Repeat([]int64{1}, len(executions))
	if text, isListed := columns.Metadata().GetValue(transport.CountsKey); isListed {
		if err := json.Unmarshal([]byte(text), &counts); err != nil {
			return err
		}
	}

	returnsRows := p.statement.ReturnsRows()
	tag := changeTag(parsedStatement{written: p.statement}, "")
	for i, e := range executions {
		s.conn.send(&pgproto3.BindComplete{})
		switch {
		case returnsRows:
			if err := p.sendReturned(e, counts[i]); err != nil {
				return err
			}
		case e.isDescribed:
			s.conn.send(&pgproto3.NoData{})
		}
		s.conn.send(complete(tag + strconv.FormatInt(counts[i], 10)))
	}
	return s.conn.err
}

// sendReturned sends the rows of RETURNING of one execution.
func (p *portal) sendReturned(e execution, rows int64) error {
	p.formats = e.formats
	p.expected = e.prepared.columns
	if e.isDescribed {
		description, err := describeRows(p.rows.Schema(), e.formats)
		if err != nil {
			return err
		}
		p.session.conn.send(description)
		p.expected = nil
	}
	_, err := p.sendRows(p.session.conn, rows)
	return err
}
