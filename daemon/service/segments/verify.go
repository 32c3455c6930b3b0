package segments

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/zeebo/xxh3"
)

// verify reads segments from their disks, bypassing the caches of the node, and checks
// the hash in the catalog and the checksums in the file.
func (s *segments) verify(ctx context.Context, req wire.VerifySegments) (wire.SegmentReport, error) {
	t, err := action.Resolve(ctx, s.engine.Catalog, req.Table, expr.At{}, access.Read)
	if err != nil {
		return wire.SegmentReport{}, err
	}

	chosen, err := chooseSegments(t, req.IDs)
	if err != nil {
		return wire.SegmentReport{}, err
	}

	var report wire.SegmentReport
	for _, seg := range chosen {
		if err := ctx.Err(); err != nil {
			return report, err
		}
		report.Checked++
		report.Bytes += seg.Bytes
		if err := s.verifySegment(ctx, seg); err != nil {
			report.Problems = append(report.Problems, wire.SegmentProblem{ID: seg.ID.String(), Problem: err.Error()})
		}
	}

	return report, nil
}

func chooseSegments(t *catalog.Snapshot, ids []string) ([]*catalog.Segment, error) {
	if len(ids) == 0 {
		return t.Segments(), nil
	}
	var chosen []*catalog.Segment
	for _, id := range ids {
		parsed, _ := base.ParseSegmentID(id) // no segment has id 0
		seg := t.Segment(parsed)
		if seg == nil {
			return nil, fault.Errorf(fault.InvalidArgument, "table %q has no segment %q", t.Name, id).
				WithHint("tarn segment list %s", fault.ShellWord(t.Name))
		}
		chosen = append(chosen, seg)
	}
	return chosen, nil
}

// verifySegment verifies every copy of a segment. Damaged copies are reported to repair.
func (s *segments) verifySegment(ctx context.Context, seg *catalog.Segment) error {
	at, ok := s.engine.Catalog.View().Topology.Locate(seg.ID)
	if !ok {
		return nil // its version has expired meanwhile
	}

	copies := at.DataCopies()
	if len(copies) == 0 {
		return errors.New("the segment is lost: no disk has a copy")
	}

	var errs []error
	for _, c := range copies {
		if err := s.verifyCopy(ctx, seg, c.Disk); err != nil {
			errs = append(errs, fmt.Errorf("disk %s: %w", c.Disk, err))
			if ctx.Err() == nil && !errors.Is(err, shards.ErrUnreachable) && !errors.Is(err, crypt.ErrNoKey) {
				s.engine.ReportDamage(c, err)
			}
		}
	}

	return errors.Join(errs...)
}

// verifyCopy verifies one copy of a segment.
func (s *segments) verifyCopy(ctx context.Context, seg *catalog.Segment, disk string) error {
	f, err := s.engine.Shards.OpenOn(ctx, disk, topology.SegmentFile(seg.ID), seg.Bytes)
	if err != nil {
		return err
	}

	defer f.Close()
	h := xxh3.New()
	if _, err := io.Copy(h, io.NewSectionReader(f, 0, f.Size())); err != nil {
		return err
	}

	sum := h.Sum128().Bytes()
	if got := hex.EncodeToString(sum[:]); got != seg.Hash {
		return fmt.Errorf("the file's hash is %s, the catalog says %s", got, seg.Hash)
	}

	r, err := shards.OpenReader(s.engine.Shards.Keys, seg.ID, f, f.Size())
	if err != nil {
		return err
	}

	return r.Verify(ctx)
}
