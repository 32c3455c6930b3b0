package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	gen "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"github.com/jackc/pgx/v5/pgproto3"
)

// This file has the fuzzer's requests to the ports of PostgreSQL, Flight SQL and S3.

// anyone returns the fuzzer's user, or sometimes a stranger without a token, with a malformed token, or with a revoked
// token.
func (f *fuzzer) anyone() visitor {
	malformed := f.stranger
	malformed.Token = "any"
	malformed.Key.Secret = "any"
	nobody := f.stranger
	nobody.Token = ""
	nobody.Key.ID = ""
	return one(f, f.user, f.user, f.user, f.user, f.user, f.stranger, malformed, nobody)
}

func (f *fuzzer) anyPort() string {
	return one(f, f.user.Node, f.user.HTTP, f.user.Postgres, f.user.FlightSQL, f.user.S3, f.user.Kafka)
}

// dialPort opens a TCP connection until ctx ends, or returns nil.
func dialPort(ctx context.Context, addr string) net.Conn { return dialFrom(ctx, nil, addr) }

// dialFrom is dialPort from a local address, or from the default one if from is nil.
func dialFrom(ctx context.Context, from net.Addr, addr string) net.Conn {
	conn, err := (&net.Dialer{LocalAddr: from}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn
}

// pause waits for up to three seconds.
func (f *fuzzer) pause(ctx context.Context) {
	within(ctx.Done(), time.Duration(f.pick(3000))*time.Millisecond)
}

// flood opens many connections that never log in. They come from an address of their own, because a flood also closes
// the slow logins from its address.
func (f *fuzzer) flood(ctx context.Context) {
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+f.pick(250)))}
	addr := f.anyPort()
	start := one(f, "", "G", "\x16\x03\x01\x40\x00", "\x00\x00\x00\x08\x04\xd2\x16\x2f")
	for range f.pick(4 << f.pick(11)) {
		if conn := dialFrom(ctx, from, addr); conn != nil {
			_, _ = io.WriteString(conn, start)
		}
	}
	f.pause(ctx)
}

// statement returns a valid, damaged or huge statement for the SQL ports.
func (f *fuzzer) statement() string {
	n := 1 + f.pick(2<<f.pick(17))
	nested := func(open, inner, end string) string {
		return "SELECT " + strings.Repeat(open, n) + inner + strings.Repeat(end, n)
	}
	return one(f,
		f.sql(), f.sql(), string(f.damage([]byte(f.sql()))), f.hugeSQL(),
		"SELECT * FROM base a JOIN base b USING (id)", "SELECT * FROM base a FULL JOIN base b USING (id)",
		"SELECT relname FROM pg_class",
		"SELECT $1, $2 FROM base WHERE id = ANY($3) LIMIT 1",
		"INSERT INTO plain VALUES ($1, $2, $3)",
		"BEGIN; SAVEPOINT "+strings.Repeat("s", n),
		nested("(", "1", ")"), nested("ARRAY[", "1", "]"), nested("CASE WHEN true THEN ", "1", " END"),
		nested("(SELECT ", "$1", ")"),
		nested("", "'{}'::jsonb", "->'a'"), nested("1,", "1", ""), nested("", "1", ";"),
	)
}

// pgSession starts a session without reading the answers, and returns nil if that fails.
func (f *fuzzer) pgSession(ctx context.Context, v visitor) net.Conn {
	raw := dialPort(ctx, v.Postgres)
	if raw == nil {
		return nil
	}
	_, _ = raw.Write(encoded(&pgproto3.SSLRequest{}))
	_, _ = raw.Read(make([]byte, 1))
	conn := tls.Client(raw, v.tls(v.Postgres))
	startup := &pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersion30,
		Parameters:      map[string]string{"user": "u", "options": "-c a.b=c"},
	}
	_, _ = conn.Write(f.sometimesDamaged(encoded(startup, &pgproto3.PasswordMessage{Password: v.Token})))
	return conn
}

func encoded(messages ...pgproto3.FrontendMessage) (out []byte) {
	for _, m := range messages {
		if more, err := m.Encode(out); err == nil {
			out = more
		}
	}
	return out
}

func (f *fuzzer) sometimesDamaged(b []byte) []byte {
	if f.pick(5) == 0 {
		return f.damage(b)
	}
	return b
}

// pgSend sends messages in a new session, and reads all answers or none.
func (f *fuzzer) pgSend(ctx context.Context, messages ...pgproto3.FrontendMessage) {
	data := f.sometimesDamaged(encoded(append(messages, &pgproto3.Sync{}, &pgproto3.Terminate{})...))
	conn := f.pgSession(ctx, f.anyone())
	if conn == nil {
		return
	}
	go conn.Write(data)
	if f.pick(4) == 0 {
		f.pause(ctx)
		return
	}
	_, _ = io.Copy(io.Discard, conn)
}

func (f *fuzzer) pgQuery(ctx context.Context) { f.pgSend(ctx, &pgproto3.Query{String: f.statement()}) }

// pgValue returns a parameter or a cell, whose lengths and dimensions may be false.
func (f *fuzzer) pgValue() []byte {
	n := f.pick(2 << f.pick(16))
	var words []byte
	for range 2 + f.pick(8) {
		words = binary.BigEndian.AppendUint32(
			words, one[uint32](f, 0, 1, 1, 2, 20, 25, 1700, 1<<31-1, 1<<32-1, 32767<<16|32767),
		)
	}
	return one(f, nil, []byte("7"), words, words, bytes.Repeat([]byte("{"), n), bytes.Repeat([]byte("["), n),
		[]byte("{1"+strings.Repeat(",1e999", n)+"}"))
}

// pgBind prepares and binds a statement, perhaps under many names.
func (f *fuzzer) pgBind(ctx context.Context) {
	oid := func() uint32 { return one[uint32](f, 0, 20, 25, 114, 1016, 1009, 1186, 1231, 1700, 3802, 1<<32-1) }
	query := one(f, f.statement(), "SELECT $1, $2, $3")
	var messages []pgproto3.FrontendMessage
	for i := range one(f, 1, 1, 20) {
		name := fmt.Sprint(i, strings.Repeat("n", f.pick(2<<f.pick(19))))
		messages = append(messages,
			&pgproto3.Parse{Name: name, Query: query, ParameterOIDs: []uint32{oid(), oid(), oid()}},
			&pgproto3.Describe{ObjectType: 'S', Name: name},
			&pgproto3.Bind{
				DestinationPortal:    fmt.Sprint(i),
				PreparedStatement:    name,
				Parameters:           [][]byte{f.pgValue(), f.pgValue(), f.pgValue()},
				ParameterFormatCodes: []int16{int16(f.pick(3))},
				ResultFormatCodes:    []int16{int16(f.pick(3))},
			},
			&pgproto3.Execute{Portal: fmt.Sprint(i), MaxRows: uint32(f.pick(3))})
	}
	f.pgSend(ctx, messages...)
}

// pgCursors opens cursors, and reads one row of each.
func (f *fuzzer) pgCursors(ctx context.Context) {
	var script strings.Builder
	for i := range f.pick(2 << f.pick(9)) {
		fmt.Fprintf(&script, "DECLARE c%d CURSOR WITH HOLD FOR SELECT * FROM base; FETCH c%[1]d;", i)
	}
	f.pgSend(ctx, &pgproto3.Query{String: script.String()})
}

// pgCopy sends rows, or data that only looks like rows.
func (f *fuzzer) pgCopy(ctx context.Context) {
	n := f.pick(2 << f.pick(22))
	const signature = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	data := one(f, strings.Repeat("1\t2\tx\n", n/8), strings.Repeat("\t", n), strings.Repeat(",", n),
		`"`+strings.Repeat("x", n), signature+"\x00\x03"+string(f.pgValue()))
	f.pgSend(
		ctx,
		&pgproto3.Query{String: "COPY plain FROM STDIN " + one(f, "", "(FORMAT csv)", "(FORMAT binary)")},
		&pgproto3.CopyData{Data: []byte(data)},
		&pgproto3.CopyDone{},
	)
}

// pgIdle opens more sessions than the port has.
func (f *fuzzer) pgIdle(ctx context.Context) {
	for range f.pick(2 << f.pick(8)) {
		f.pgSession(ctx, f.user)
	}
	f.pause(ctx)
}

// flightSQLQuery sends a statement or a damaged command, and reads all of the result or none.
func (f *fuzzer) flightSQLQuery(ctx context.Context) {
	c := f.anyone().flight(f.user.FlightSQL)
	defer c.Close()
	pattern := strings.Repeat(one(f, "%", "_", "%a"), f.pick(1<<20))
	d := commandOf(&gen.CommandStatementQuery{Query: f.statement()})
	if f.pick(4) == 0 {
		d = commandOf(&gen.CommandGetTables{
			TableNameFilterPattern: &pattern,
			TableTypes:             make([]string, f.pick(1<<20)),
			IncludeSchema:          true,
		})
	}
	d.Cmd = f.sometimesDamaged(d.Cmd)
	info, err := c.Client.GetFlightInfo(ctx, d)
	if err != nil {
		return
	}

	ticket := &flight.Ticket{Ticket: f.sometimesDamaged(info.Endpoint[0].Ticket.Ticket)}
	if f.pick(4) == 0 {
		for range f.pick(2 << f.pick(7)) {
			_, _ = c.Client.DoGet(ctx, ticket)
		}
		f.pause(ctx)
		return
	}
	stream, err := c.Client.DoGet(ctx, ticket)
	for err == nil {
		_, err = stream.Recv()
	}
}

// flightSQLAction sends an action with a valid, damaged or long body.
func (f *fuzzer) flightSQLAction(ctx context.Context) {
	c := f.anyone().flight(f.user.FlightSQL)
	defer c.Close()
	body := commandOf(&gen.ActionCreatePreparedStatementRequest{
		Query: one(f, f.statement(), strings.Repeat("1,", f.pick(8<<20))),
	}).Cmd
	name := one(f, "CreatePreparedStatement", "CreatePreparedStatement", "BeginTransaction", "EndTransaction",
		"CancelFlightInfo", "SetSessionOptions", "x")
	stream, err := c.Client.DoAction(ctx, &flight.Action{Type: name, Body: f.sometimesDamaged(body)})
	for err == nil {
		_, err = stream.Recv()
	}
}

// flightSQLPut sends the messages of a DoPut as an upload, or as the parameters of a statement.
func (f *fuzzer) flightSQLPut(ctx context.Context, messages []*flight.FlightData) {
	c := f.anyone().flight(f.user.FlightSQL)
	defer c.Close()
	handle := f.sometimesDamaged([]byte(`{"sql":"SELECT $1, $2, $3"}`))
	messages[0].FlightDescriptor = one(f, ingestInto(f.table()), ingestInto(f.table()),
		commandOf(&gen.CommandPreparedStatementQuery{PreparedStatementHandle: handle}),
		commandOf(&gen.CommandPreparedStatementUpdate{PreparedStatementHandle: handle}))
	_ = put(ctx, c.Client, messages)
}

// s3Request sends a request to the bucket or the Iceberg catalog, with odd paths, headers and bodies.
func (f *fuzzer) s3Request(ctx context.Context) {
	long := strings.Repeat(one(f, "x", "/", "%2F", "a=b&"), f.pick(2<<f.pick(16)))
	path := one(f, "/", "/lake?list-type=2&delimiter=/&prefix="+long, "/lake?max-keys=99999999999&marker="+long,
		"/lake?list-type=2&continuation-token="+long,
		"/lake?list-type=2&prefix="+f.table(), "/lake/base@"+long, "/lake/.iceberg/1/metadata/"+long, f.file, f.file,
		"/v1/config", "/v1/oauth/tokens", "/v1/namespaces/public/tables/"+f.table(), "/v1/namespaces/"+long)
	body := one(f, "", "", "grant_type=client_credentials&client_secret="+long, strings.Repeat("[", f.pick(4<<20)))
	v := f.anyone()
	r, err := v.request(
		ctx,
		one(f, "GET", "GET", "GET", "HEAD", "POST", "PUT"),
		string(f.sometimesDamaged([]byte(path))),
		strings.NewReader(body),
	)
	if err != nil {
		return
	}
	r.Header.Set(
		one(f, "Range", "Range", "If-Match", "X-Amz-Security-Token", "Authorization", "X"),
		one(f, "bytes=5-", "bytes=-99999999999999999999", "Bearer "+v.Token, long),
	)
	if res, err := http.DefaultClient.Do(r); err == nil {
		_, _ = io.Copy(io.Discard, res.Body)
		res.Body.Close()
	}
}

// s3Unread starts downloads, and reads none.
func (f *fuzzer) s3Unread(ctx context.Context) {
	for range f.pick(2 << f.pick(9)) {
		r, err := f.user.request(ctx, "GET", f.file, nil)
		if conn := dialPort(ctx, f.user.S3); conn != nil && err == nil {
			_ = r.Write(conn)
		}
	}
	f.pause(ctx)
}
