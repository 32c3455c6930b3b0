package rpc

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/govalue"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Bind returns a statement with Go values as its parameters, and the time zone of ctx. Each value gets the type of its
// column, which costs a call unless the statement is a query and its values are unambiguous; see package govalue.
func (c *Client) Bind(ctx context.Context, text string, values ...any) (wire.Statement, error) {
	statement := wire.Statement{SQL: text}
	if len(values) == 0 {
		return statement, nil
	}
	zone, err := schema.LoadZone(timeZoneIn(ctx))
	if err != nil {
		return statement, fault.Errorf(fault.InvalidArgument, "%w", err)
	}

	isWrite := syntax.First(text).IsWrite()
	parameters := make([]govalue.Parameter, len(values))
	for i, v := range values {
		parameters[i] = govalue.NewParameter(i+1, v, isWrite)
	}
	types := make([]arrow.DataType, len(values))
	uses := make([]wire.ParameterUse, len(values))
	if slices.ContainsFunc(parameters, govalue.Parameter.NeedsColumn) {
		if err := c.describeParameters(ctx, text, types, uses); err != nil {
			return statement, err
		}
	}

	statement.Parameters = make(wire.Parameters, len(values))
	for i, p := range parameters {
		statement.Parameters[i], err = p.Bind(types[i], uses[i], zone)
		if err != nil {
			return statement, err
		}
	}
	return statement, nil
}

// describeParameters fills types and uses. The execution reports it if their length is wrong.
func (c *Client) describeParameters(
	ctx context.Context, text string, types []arrow.DataType, uses []wire.ParameterUse,
) error {
	found, err := Call(ctx, c, wire.ActionParameterTypes, wire.Statement{SQL: text, TimeZone: timeZoneIn(ctx)})
	if err != nil {
		return err
	}
	fields, err := flight.DeserializeSchema(found.Schema, c.mem)
	if err != nil || fields.NumFields() != len(found.Uses) {
		return fault.Errorf(fault.Internal, "the node sent invalid types of parameters: %v", err)
	}
	for i := range copy(uses, found.Uses) {
		types[i] = fields.Field(i).Type
	}
	return nil
}

// WithTimeZone returns a context whose statements run in an IANA time zone, such as Europe/Berlin, instead of UTC.
func WithTimeZone(ctx context.Context, zone string) context.Context {
	headers, _ := metadata.FromOutgoingContext(ctx)
	headers = headers.Copy()
	headers.Set(transport.TimeZoneHeader, zone)
	return metadata.NewOutgoingContext(ctx, headers)
}

// timeZoneIn returns the zone of WithTimeZone, or "".
func timeZoneIn(ctx context.Context) string {
	headers, _ := metadata.FromOutgoingContext(ctx)
	return cmp.Or(headers.Get(transport.TimeZoneHeader)...)
}
