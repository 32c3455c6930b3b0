package statement

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
)

// copyFiles runs COPY. It needs no statement id, because a second load skips the loaded objects, and a second export
// overwrites the first.
func (n *Node) copyFiles(ctx context.Context, sess session.Session, c *sql.Copy) (*wire.Receipt, error) {
	if c.Query == "" {
		count, notice, err := n.CopyFrom(ctx, sess, c)
		n.Notice = notice
		return &wire.Receipt{Rows: count}, err
	}

	rows, err := n.run(ctx, sess, n.request(c.Query))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	count, err := n.CopyTo(ctx, sess, c, rows.Schema(), func(write func(arrow.RecordBatch) error) error {
		return cmp.Or(rows.Each(write), session.CheckWriter(ctx))
	})
	return &wire.Receipt{Rows: count}, err
}

func (n *Node) dropCopyJob(ctx context.Context, sess session.Session, d *sql.DropCopyJob) error {
	if err := access.Authorize(ctx, d.Table, access.Alter); err != nil {
		return err
	}
	_, err := n.propose(ctx, sess, catalog.Command{Change: &catalog.DropCopyJob{
		Table:    d.Table,
		URL:      d.URL,
		IfExists: d.IfExists,
	}})
	return err
}
