package planner

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// parseRequest parses a ticket or command: plain SQL, or a transport.Descriptor in JSON. The result has no Source if
// tarn-sqld must not run it.
func (s *Planner) parseRequest(ctx context.Context, sess session.Session, request []byte) (*sql.Statement, error) {
	d, err := descriptorOf(ctx, sess, request)
	if err != nil {
		return nil, err
	}
	return s.parseDescriptor(d)
}

func (s *Planner) parseDescriptor(d transport.Descriptor) (*sql.Statement, error) {
	if d.Query != nil {
		return &sql.Statement{Query: d.Query}, nil
	}
	if d.Postgres != nil {
		return &sql.Statement{
			Source:  d.Statement,
			Refusal: sql.Lacks("a query of PostgreSQL's system catalogs, or without tables,"),
		}, nil
	}

	p, err := s.parsed.Prepare(d.Statement)
	if err != nil {
		return nil, err
	}
	st, err := p.Bind(d.Statement)
	switch {
	case err != nil || d.At == (expr.At{}):
		return st, err
	case st.Query == nil || st.Explain != nil:
		return nil, cmp.Or(
			st.Refusal, error(fault.Errorf(fault.InvalidArgument, "%s cannot run at an old version", st.Verb)),
		)
	}
	st.Query.At = d.At
	return &sql.Statement{Query: st.Query}, nil
}

// descriptorOf decodes a ticket or command, and fills in the defaults from the call's headers.
func descriptorOf(ctx context.Context, sess session.Session, request []byte) (transport.Descriptor, error) {
	d, err := decodeDescriptor(request)
	d.TimeZone = cmp.Or(d.TimeZone, sess.TimeZone)
	d.ID = cmp.Or(d.ID, sess.StatementID)
	return d, err
}

func decodeDescriptor(request []byte) (d transport.Descriptor, err error) {
	if !bytes.HasPrefix(bytes.TrimSpace(request), []byte("{")) {
		d.SQL = string(request)
		return d, nil
	}
	var sides []byte
	if len(request) <= action.MaxRequestBytes {
		request, sides, _ = bytes.Cut(request, []byte{0}) // see transport.EncodeTicket
	}
	if err := action.CheckSize(request); err != nil {
		return d, err
	}
	if !utf8.Valid(request) { // which JSON would replace silently
		return d, fault.Errorf(fault.InvalidArgument, "the query is not valid UTF-8")
	}
	ticket := struct {
		*transport.Descriptor
		Source json.RawMessage `json:"source"` // see sourceOf
	}{Descriptor: &d}
	err = action.Unmarshal(request, &ticket)
	if fault.IsCode(err, fault.LimitExceeded) || fault.IsCode(err, fault.Unsupported) {
		return d, err
	}
	if err != nil {
		return d, fault.Errorf(fault.InvalidArgument, "the request is neither SQL nor a query in JSON: %w", err).
			WithHint("get a ticket with GetFlightInfo")
	}
	if len(sides) > 0 {
		return d, transport.DecodeSides(d.Query, sides)
	}
	return d, nil
}

// PrepareRequest parses a client's request, and plans it without running it or using the result cache.
func (s *Planner) PrepareRequest(ctx context.Context, sess session.Session, request []byte) (Prepared, error) {
	return s.prepare(
		ctx, sess, len(request), func() (*sql.Statement, error) { return s.parseRequest(ctx, sess, request) }, nil,
	)
}

// TicketFor returns a ticket for a statement. The ticket of a write has a new statement id, so the write takes effect
// only once, however often the ticket is used.
func (s *Planner) TicketFor(p Prepared) ([]byte, error) {
	if p.files != nil {
		return json.Marshal(transport.Ticket{Query: *p.Query})
	}
	if p.Query != nil && p.Refusal == nil && p.Explain == nil {
		s.engine.InUse.Begin(p.plan.Version())(true)
		const maxWithSource = 64 << 10
		query := *p.pinned
		query.Restriction = nil // it has the keys of masks
		ticket, err := json.Marshal(transport.Ticket{Query: query, Source: p.Source})
		if len(ticket) > maxWithSource {
			return json.Marshal(transport.Ticket{Query: query})
		}
		return ticket, err
	}
	p.Source.ID = cmp.Or(p.Source.ID, rand.Text())
	return json.Marshal(p.Source)
}
