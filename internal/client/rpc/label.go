package rpc

import (
	"context"

	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// WithLabel gives all statements, loads and appends of a client a label in the query log.
func WithLabel(label string) Option {
	return func(s *settings) { s.label = labelHeader(transport.EncodeLabel(label)) }
}

// Labeled returns a context whose statements and loads have a label, for a client without WithLabel.
func Labeled(ctx context.Context, label string) context.Context {
	if label == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, transport.LabelHeader, transport.EncodeLabel(label))
}

// labelHeader is a credentials.PerRPCCredentials that adds transport.LabelHeader to each call.
type labelHeader string

func (h labelHeader) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{transport.LabelHeader: string(h)}, nil
}

func (labelHeader) RequireTransportSecurity() bool { return false }
