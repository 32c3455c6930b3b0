package rpc

import (
	"context"
	"iter"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// AuditLog yields the pages of the audit log after an entry number, or with 0 from its start. The caller needs the
// privilege SELECT on system.audit.
func (c *Client) AuditLog(ctx context.Context, after int64) iter.Seq2[wire.AuditPage, error] {
	return c.RestoredAuditLog(ctx, "", after)
}

// RestoredAuditLog is like AuditLog for a table in wire.AuditPage.Restored.
func (c *Client) RestoredAuditLog(ctx context.Context, table string, after int64) iter.Seq2[wire.AuditPage, error] {
	return func(yield func(wire.AuditPage, error) bool) {
		req := wire.ReadAudit{Table: table, Seal: true}
		if after > 0 {
			req.From = after + 1
		}
		for {
			page, err := Call(ctx, c, wire.ActionAudit, req)
			if err == nil && req.From != 0 && page.Expired >= req.From {
				page.Entries = nil
				err = fault.Errorf(fault.VersionNotFound, "audit entries %d to %d have expired",
					req.From, page.Expired).
					WithHint("read the log from its start")
			}
			if !yield(page, err) || err != nil || page.Next == 0 {
				return
			}
			req = wire.ReadAudit{Table: table, From: page.Next}
		}
	}
}
