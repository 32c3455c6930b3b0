package daemon

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// nodeNames is a log handler that writes the names of nodes instead of their ids. An id that the catalog does not know
// stays.
type nodeNames struct {
	slog.Handler
	catalog *atomic.Pointer[replica.Catalog] // holds nil until the engine is open
}

// Handle implements slog.Handler.
func (h nodeNames) Handle(ctx context.Context, r slog.Record) error {
	c := h.catalog.Load()
	if c == nil {
		return h.Handler.Handle(ctx, r)
	}

	topology := &c.View().Topology
	named := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if a.Value.Kind() == slog.KindString {
			if n, ok := topology.Node(a.Value.String()); ok {
				a.Value = slog.StringValue(n.Name)
			}
		}
		named.AddAttrs(a)
	}
	return h.Handler.Handle(ctx, named)
}

// WithAttrs implements slog.Handler.
func (h nodeNames) WithAttrs(attrs []slog.Attr) slog.Handler {
	return nodeNames{h.Handler.WithAttrs(attrs), h.catalog}
}

// WithGroup implements slog.Handler.
func (h nodeNames) WithGroup(name string) slog.Handler {
	return nodeNames{h.Handler.WithGroup(name), h.catalog}
}
