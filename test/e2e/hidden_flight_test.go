package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"google.golang.org/grpc/metadata"
)

func (u twinUser) dialFlight(t *testing.T, addr string) *flightsql.Client {
	c := u.flight(addr)
	t.Cleanup(func() { c.Close() })
	return c
}

func jsonOf(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

// refused returns the reply for a gRPC error, with its details.
func refused(request string, err error) reply {
	return reply{request: request, text: err.Error() + string(jsonOf(fault.FromError(err)))}
}

func schemaText(serialized []byte) string {
	return fmt.Sprint(flight.DeserializeSchema(serialized, memory.DefaultAllocator))
}

// tappedStream keeps the bytes of a result, because Arrow buffers can hold values that no row refers to.
type tappedStream struct {
	flight.DataStreamReader
	raw []byte
}

func (s *tappedStream) Recv() (*flight.FlightData, error) {
	data, err := s.DataStreamReader.Recv()
	s.raw = slices.Concat(s.raw, data.GetDataHeader(), data.GetAppMetadata(), data.GetDataBody())
	return data, err
}

// readTicket returns the schema, the batches and the error of a DoGet.
func readTicket(ctx context.Context, c flight.Client, request string, ticket []byte) reply {
	stream, err := c.DoGet(ctx, &flight.Ticket{Ticket: ticket})
	if err != nil {
		return refused(request, err)
	}
	tapped := &tappedStream{DataStreamReader: stream}
	rows, err := flight.NewRecordReader(tapped)
	if err != nil {
		return refused(request, err)
	}
	defer rows.Release()
	r := reply{request: request, text: rows.Schema().String()}
	for rows.Next() {
		r.text += string(jsonOf(rows.RecordBatch())) + string(rows.LatestAppMetadata())
		r.hasData = r.hasData || rows.RecordBatch().NumRows() > 0
	}
	r.text += fmt.Sprint(rows.Err())
	r.raw = tapped.raw
	return r
}

// readInfo returns a FlightInfo with the result of its ticket.
func readInfo(ctx context.Context, c flight.Client, request string, info *flight.FlightInfo, err error) reply {
	if err != nil {
		return refused(request, err)
	}
	r := readTicket(ctx, c, request, info.Endpoint[0].Ticket.Ticket)
	r.text += fmt.Sprint(schemaText(info.Schema), info.TotalRecords, info.TotalBytes, len(info.Endpoint))
	r.raw = append(r.raw, info.Endpoint[0].Ticket.Ticket...)
	return r
}

func listFlights(ctx context.Context, c flight.Client) reply {
	r := reply{request: "ListFlights"}
	stream, err := c.ListFlights(ctx, &flight.Criteria{})
	for err == nil {
		var info *flight.FlightInfo
		info, err = stream.Recv()
		if err == nil {
			r.text += fmt.Sprintln(
				info.FlightDescriptor.Path, schemaText(info.Schema), info.TotalRecords, info.TotalBytes,
			)
		}
	}
	r.text += err.Error()
	r.hasData = err == io.EOF
	return r
}

func probeFlight(t *testing.T, u twinUser) func(prober) reply {
	c := u.dialFlight(t, u.Node).Client
	return func(p prober) reply {
		ctx := t.Context()
		d := &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: []byte(p.statement())}
		if p.oneIn(5) {
			d = &flight.FlightDescriptor{Type: flight.DescriptorPATH, Path: []string{p.table()}}
		}
		switch kind := p.IntN(20); {
		case kind == 0:
			return listFlights(ctx, c)
		case kind < 3:
			found, err := c.GetSchema(ctx, d)
			if err != nil {
				return refused("GetSchema "+d.String(), err)
			}
			return reply{request: "GetSchema " + d.String(), text: schemaText(found.Schema)}
		case kind < 6:
			info, err := c.GetFlightInfo(ctx, d)
			return readInfo(ctx, c, "GetFlightInfo "+d.String(), info, err)
		case kind < 10:
			statement := p.statement()
			return readTicket(ctx, c, statement, []byte(statement))
		case kind < 12:
			ctx = metadata.AppendToOutgoingContext(ctx, transport.PagesHeader, transport.PagesAccepted(1<<64-1))
		}
		ticket := jsonOf(transport.Ticket{Query: *p.rawQuery(u)})
		return readTicket(ctx, c, string(ticket), ticket)
	}
}

func probeFlightSQL(t *testing.T, u twinUser) func(prober) reply {
	c := u.dialFlight(t, u.FlightSQL)
	return func(p prober) reply {
		ctx := t.Context()
		read := func(request string) func(*flight.FlightInfo, error) reply {
			return func(info *flight.FlightInfo, err error) reply { return readInfo(ctx, c.Client, request, info, err) }
		}
		pattern := p.text("%", "%", "s%", "pay%", "_")
		ref := flightsql.TableRef{Table: p.table()}
		statement := p.statement()
		switch p.IntN(20) {
		case 0:
			return read("GetCatalogs")(c.GetCatalogs(ctx))
		case 1:
			return read("GetDBSchemas " + pattern)(c.GetDBSchemas(ctx, &flightsql.GetDBSchemasOpts{
				DbSchemaFilterPattern: &pattern,
			}))
		case 2, 3:
			return read("GetTables " + pattern)(c.GetTables(ctx, &flightsql.GetTablesOpts{
				TableNameFilterPattern: &pattern,
				IncludeSchema:          p.oneIn(2),
			}))
		case 4:
			return read("GetPrimaryKeys " + ref.Table)(c.GetPrimaryKeys(ctx, ref))
		case 5:
			return read("GetImportedKeys " + ref.Table)(c.GetImportedKeys(ctx, ref))
		case 6:
			return read("GetExportedKeys " + ref.Table)(c.GetExportedKeys(ctx, ref))
		case 7:
			return read("GetTableTypes")(c.GetTableTypes(ctx))
		case 8, 9:
			prepared, err := c.Prepare(ctx, statement)
			if err != nil {
				return refused("Prepare "+statement, err)
			}
			defer prepared.Close(ctx)
			return read("Prepare " + statement)(prepared.Execute(ctx))
		}
		return read(statement)(c.Execute(ctx, statement))
	}
}

// probeActions calls the declared actions that a user may call.
func probeActions(t *testing.T, u twinUser) func(prober) reply {
	c := u.dialFlight(t, u.Node).Client
	var names []string
	for _, a := range wire.Actions() {
		if a.ByGrants {
			names = append(names, a.Name)
		}
	}
	return func(p prober) reply {
		action := p.text(names...)
		body := p.actionRequest(u, action)
		members, _ := body.(map[string]any) // nil unless it is the request for all other actions
		response, err := doAction(t.Context(), c, action, body)
		for kit.DropUnknownMember(members, err) {
			response, err = doAction(t.Context(), c, action, body)
		}
		request := action + " " + string(jsonOf(body))
		if err != nil {
			return refused(request, err)
		}
		return reply{request: request, text: responseText(action, response), raw: response, hasData: true}
	}
}

func doAction(ctx context.Context, c flight.Client, action string, request any) (response []byte, _ error) {
	stream, err := c.DoAction(ctx, &flight.Action{Type: action, Body: jsonOf(request)})
	if err != nil {
		return nil, err
	}
	result, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	_, _ = stream.Recv() // ends the call
	return result.Body, nil
}

// responseText returns a response with readable ids. It omits the responses that consist of a lake's own credentials.
func responseText(action string, response []byte) string {
	switch action {
	case wire.ActionAuthorities.Name, wire.ActionAccessKey.Name, wire.ActionConsoleLink.Name:
		return ""
	case wire.ActionSplit.Name:
		var plan wire.SplitPlan
		err := json.Unmarshal(response, &plan)
		plan.Query.Now = time.Time{}
		return fmt.Sprint(string(jsonOf(plan)), err)
	case wire.ActionLedger.Name:
		var ledger wire.Ledger
		err := json.Unmarshal(response, &ledger)
		for i := range ledger.Entries {
			ledger.Entries[i].Segment = 0
		}
		return fmt.Sprint(string(jsonOf(ledger)), ledger.Entries, err)
	}
	return string(response)
}

// actionRequest returns a request for an action. The default fits the actions that need nothing, or only a table.
func (p prober) actionRequest(u twinUser, action string) any {
	name := p.table()
	table := u.tables[name]
	switch action {
	case wire.ActionExplain.Name:
		return p.rawQuery(u)
	case wire.ActionSplit.Name:
		query := fmt.Sprintf("SELECT * FROM %s WHERE id %s %d", name, p.text("=", "<", ">"), p.IntN(100))
		return wire.Split{Statement: wire.Statement{SQL: query}, Parts: 1 + p.IntN(3)}
	case wire.ActionParameterTypes.Name:
		return wire.Statement{SQL: fmt.Sprintf("UPDATE %s SET code = $1 WHERE id = $2", name)}
	case wire.ActionLedger.Name:
		return []wire.GetLedger{{Name: name}, {Table: table.id}}[p.IntN(2)]
	case wire.ActionStored.Name:
		return wire.GetStored{
			Table:       table.id,
			Schema:      1,
			Segments:    []string{p.segment(table)},
			Restriction: p.restriction(table),
		}
	case wire.ActionDeleted.Name:
		return wire.GetDeleted{Table: table.id, Segment: p.segment(table), Since: p.version()}
	case wire.ActionLayout.Name:
		return wire.GetLayout{
			Table:       name,
			At:          p.at(),
			Segment:     p.segment(table),
			Text:        p.oneIn(2),
			Stored:      p.IntN(4) / 3,
			Restriction: p.restriction(table),
		}
	case wire.ActionUpdateLease.Name:
		versions := []wire.TableVersion{{Table: table.id, Version: p.version()}}
		return wire.UpdateLease{ID: fmt.Sprintf("%016x", p.IntN(100)), Client: "probe", Add: versions}
	case wire.ActionAuditDownload.Name:
		return wire.AuditDownload{Table: table.id}
	case wire.ActionFindTables.Name:
		return wire.FindTables{Names: []string{name, p.table()}}
	case wire.ActionDiff.Name:
		return wire.Diff{Name: name, From: p.at(), To: p.at()}
	case wire.ActionRollback.Name:
		return wire.RollbackTable{Name: name, To: p.at()}
	case wire.ActionMovePosition.Name:
		return wire.MovePosition{Table: name, Name: "cursor", From: p.text("", "1"), To: p.text("", "1")}
	case wire.ActionAlterTable.Name:
		return wire.AlterTable{Name: name, Drop: "code"}
	}
	return map[string]any{"name": name, "table": name, "at": p.at(), "as": p.table(), "user": p.text("ana", "admin")}
}
