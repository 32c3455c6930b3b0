package statement

import (
	"bytes"
	"context"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// request returns the request for a query of the statement.
func (n *Node) request(text string) transport.Forwarded {
	r := transport.Forwarded{Statement: n.Source, Target: n.target}
	r.SQL = text
	r.Repeat = 0
	return r
}

// generated returns the request for a query that was built from a DML statement. It sees the time of the statement.
func (n *Node) generated(query *syntax.Query) transport.Forwarded {
	r := n.request(syntax.Format(sql.FreezeTime(query, n.now)))
	r.Now = n.now
	if n.isGroup() && !syntax.Has[*syntax.Param](query) {
		r.Parameters = nil
	}
	return r
}

// inDuckDB makes a request skip the node's engine. feature is the reason, for the error if there is no tarn-sqld.
func inDuckDB(r transport.Forwarded, feature, otherwise string) transport.Forwarded {
	r.Refusal = sql.Lacks(feature).WithHint("%s", otherwise)
	return r
}

// run starts a query, with the rights of the statement's caller.
func (n *Node) run(ctx context.Context, sess session.Session, r transport.Forwarded) (*resultset.Rows, error) {
	rows, err := resultset.Runner(n.Queries.Query).Start(ctx, sess, r)
	n.mayLag = n.mayLag || err != nil || !rows.IsLocal()
	return rows, err
}

// each runs a generated query, and calls f for each result batch. It returns the result schema.
func (n *Node) each(
	ctx context.Context, sess session.Session, r transport.Forwarded, f func(arrow.RecordBatch) error,
) (*arrow.Schema, error) {
	rows, err := n.run(ctx, sess, r)
	if err != nil {
		return nil, n.withoutGenerated(err)
	}
	defer rows.Close()
	return rows.Schema(), n.withoutGenerated(rows.Each(n.inSlices(ctx, f)))
}

// sentBytes is the size of the row batches that are sent to tarn-sqld with a query.
const sentBytes = 1 << 20

// eachOver is like each, for a query that reads rows as sql.ReturnedRows. It runs once for each slice of the rows.
func (n *Node) eachOver(
	ctx context.Context, sess session.Session, r transport.Forwarded, rows arrow.RecordBatch,
	f func(arrow.RecordBatch) error,
) (result *arrow.Schema, err error) {
	r = inDuckDB(r, "an expression in RETURNING or DO UPDATE", "use only plain column names in these clauses")
	r.Target = nil
	for part := range transport.Slices(rows, sentBytes) {
		r.Rows, err = encode(part)
		if err == nil {
			result, err = n.each(ctx, sess, r, f)
		}
		if err != nil {
			return nil, err
		}
	}
	return result, nil
}

// encode serializes rows as an Arrow IPC stream.
func encode(rows arrow.RecordBatch) ([]byte, error) {
	var content bytes.Buffer
	w := ipc.NewWriter(&content, ipc.WithSchema(rows.Schema()))
	err := errors.Join(w.Write(rows), w.Close())
	return content.Bytes(), err
}
