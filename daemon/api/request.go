package api

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// maxRequest is the maximum size of a JSON query or action, in bytes.
const maxRequest = 16 << 20

// maxElements limits the elements in a JSON request, counted by commas. An element such as null or "" takes a few bytes as
// text, but up to 64 after parsing.
const maxElements = 1 << 20

// checkSize rejects a request that would need much more memory than its size after
// parsing, because it has more objects than a query may have terms.
func checkSize(request []byte) error {
	if len(request) > maxRequest {
		return fault.Errorf(fault.LimitExceeded, "the request has %d bytes; the limit is %d", len(request), maxRequest)
	}
	if bytes.Count(request, []byte("{")) > 3*expr.MaxNodes {
		return fault.Errorf(fault.LimitExceeded, "the query has more than %d terms", expr.MaxNodes).WithHint("split the query")
	}
	if bytes.Count(request, []byte(",")) > maxElements {
		return fault.Errorf(fault.LimitExceeded, "the request has more than %d elements", maxElements).WithHint("split the request")
	}
	return nil
}

// queryOf returns the query in a descriptor.
func queryOf(d *flight.FlightDescriptor) (*expr.Query, error) {
	if d == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the call has no flight descriptor").WithHint("give a table as path, or SQL as command")
	}
	if d.Type == flight.DescriptorPATH {
		if len(d.Path) != 1 {
			return nil, fault.Errorf(fault.InvalidArgument, "the descriptor path has %d elements; want only the table name", len(d.Path))
		}
		return &expr.Query{Table: d.Path[0]}, nil
	}
	return parseCommand(d.Cmd)
}

// parseCommand parses a wire.Descriptor in JSON, or SQL.
func parseCommand(cmd []byte) (*expr.Query, error) {
	text := strings.TrimSpace(string(cmd))
	if !strings.HasPrefix(text, "{") {
		return sql.Parse(text)
	}

	if err := checkSize(cmd); err != nil {
		return nil, err
	}

	var d wire.Descriptor
	if err := json.Unmarshal(cmd, &d); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the command is neither SQL nor a query in JSON: %w", err)
	}

	switch {
	case d.Query != nil:
		return d.Query, nil
	case d.SQL != "":
		return parseAt(d.SQL, d.At)
	}

	return nil, fault.Errorf(fault.InvalidArgument, "the command holds neither a query nor SQL")
}

// parseAt parses SQL. A non-zero at overrides AS OF in the text.
func parseAt(text string, at expr.At) (*expr.Query, error) {
	q, err := sql.Parse(text)
	if err == nil && at != (expr.At{}) {
		q.At = at
	}
	return q, err
}

// statementIn returns the SQL of a ticket or command, or "" if it has none or names a version.
func statementIn(request []byte) string {
	text := strings.TrimSpace(string(request))
	if !strings.HasPrefix(text, "{") {
		return text
	}

	var d wire.Descriptor
	if err := json.Unmarshal(request, &d); err != nil || d.At != (expr.At{}) {
		return ""
	}

	return d.SQL
}

func ticketQuery(t *flight.Ticket) (*expr.Query, error) {
	var ticket wire.Ticket
	text := strings.TrimSpace(string(t.GetTicket()))
	if !strings.HasPrefix(text, "{") {
		return sql.Parse(text)
	}
	if err := checkSize(t.GetTicket()); err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &ticket); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the ticket is not valid: %w", err).WithHint("get a ticket with GetFlightInfo")
	}
	return &ticket.Query, nil
}
