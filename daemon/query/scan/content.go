package scan

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// The column content of a bucket is an expression over other columns, like a masked column. So no zone map or index
// applies to it, and only the objects that reach the expression are read.

// ContentReader returns an object's content, given the values of its columns content_id, size and parts. It is safe for
// concurrent use.
type ContentReader func(id, size int64, parts string) ([]byte, error)

// content returns the expression for the column content of a bucket, or nil for any other column.
func (c *compiler) content(s step, name string) (eval.Node, error) {
	p := c.p
	if name != wire.ContentColumn || p.snap.ContentField() == 0 {
		return nil, nil
	}
	p.readsContent = true
	n := &eval.FetchNode{MaxBytes: min(max(p.opts.MemoryBytes/2, wire.MaxContentBytes), 1<<30), Fetch: p.fetchContent}
	for _, column := range []string{"content_id", "size", "parts"} {
		arg, err := c.columns(s)(column)
		if err != nil {
			return nil, err
		}
		n.Args = append(n.Args, arg)
	}
	return n, nil
}

func (p *Plan) fetchContent(args []*eval.Vec, row int) ([]byte, error) {
	size := args[1].Ints[row&args[1].Step()]
	switch {
	case p.opts.Content == nil:
		return nil, fault.Errorf(fault.InvalidArgument, "the column content of table %q can only be read by a query",
			p.snap.Name)
	case size > wire.MaxContentBytes:
		return nil, fault.Errorf(fault.LimitExceeded,
			"an object in table %q has more than %d MiB, the limit for its content in SQL",
			p.snap.Name, wire.MaxContentBytes>>20).
			WithHint("add WHERE size <= %d, or omit the column content", wire.MaxContentBytes)
	}
	parts := ""
	if !args[2].Null(row) {
		parts = args[2].Strs[row&args[2].Step()]
	}
	p.opts.Meter.Read(size)
	return p.opts.Content(args[0].Ints[row&args[0].Step()], size, parts)
}

// contentRows returns how many objects a worker may read at once, if all have the table's largest size.
func (p *Plan) contentRows() int {
	size := p.snap.Schema.Fields[p.snap.Schema.Index("size")].ID
	largest := int64(1)
	for _, bounds := range p.snap.Search(size).Bounds() {
		zone, _ := bounds.Zones.Of(size)
		n, known := eval.PrefixOfKey(arrow.PrimitiveTypes.Int64, zone.Max)
		if !known {
			return 1
		}
		largest = max(largest, n)
	}
	return int(max(1, min(p.opts.Pool.TaskBytes(), wire.MaxContentBytes)/4/largest))
}

// IsLocal reports whether the plan must run without other nodes.
func (p *Plan) IsLocal() bool {
	return p.IsInMemory() || p.isStreamed() || p.readsContent || p.mayReturnLargeRows() || p.q.Sample > 0
}
