package peer

import (
	"context"
	"encoding/json"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/index"
)

const movedRows = "MovedRows"

// maxRowNumbers limits the encoded row numbers in a call that asks where a merge has moved rows, in bytes. The worst
// case of 4 billion rows would take 512 MiB, but a segment has only a few million.
const maxRowNumbers = 16 << 20

type segmentHeader struct {
	Table   catalog.TableID `json:"table"`
	Segment string          `json:"segment"`
}

// Moved asks a node for the new positions of a segment's rows after a merge there: see merge.Merger.Moved.
func (c *Client) Moved(
	ctx context.Context, node string, table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (to map[catalog.SegmentID]index.RowNumbers, err error) {
	_, body, err := callWithBody[empty](ctx, c, node, movedRows, segmentHeader{table, id.String()}, rows, maxRowNumbers)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &to); err != nil {
		return nil, fault.Errorf(fault.Internal, "node %s sent invalid JSON for the moved rows of segment %s: %w",
			node, id, err)
	}
	for segment, rows := range to {
		if _, err := rows.Count(); err != nil {
			return nil, fault.Errorf(fault.Internal, "node %s has sent damaged row numbers of segment %s: %w",
				node, segment, err)
		}
	}
	return to, nil
}

func (s *Server) moved(_ context.Context, h segmentHeader, rows []byte) (raw, error) {
	id, err := base.ParseSegmentID(h.Segment)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	if _, err := index.RowNumbers(rows).Count(); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "row numbers of segment %s: %w", id, err)
	}
	if s.cfg.Moved == nil {
		return raw("null"), nil
	}
	to, err := s.cfg.Moved(h.Table, id, rows)
	if err != nil {
		return nil, err
	}
	return json.Marshal(to)
}
