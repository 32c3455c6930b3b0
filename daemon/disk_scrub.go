package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/fault"
)

func scrubDir(dir string) string { return filepath.Join(dir, "scrub") }

// readScrub reads the saved progress of a scrub. If it cannot be read, the scrub starts
// again.
func (ds *disks) readScrub(disk string) (st repair.ScrubState) {
	path := filepath.Join(scrubDir(ds.n.cfg.Dir), disk+".json")
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return st
	}
	if err == nil {
		err = json.Unmarshal(b, &st)
	}
	if err != nil {
		ds.n.cfg.Logger.Warn("the progress of a scrub cannot be read; the scrub starts again", "disk", strings.TrimSuffix(filepath.Base(path), ".json"), "file", path, "error", err)
		return repair.ScrubState{}
	}
	return st
}

func (ds *disks) writeScrub(disk string, st repair.ScrubState) error {
	b, err := json.MarshalIndent(st, "", "  ")
	if err != nil {
		return err
	}
	return nodedir.ReplaceFile(filepath.Join(scrubDir(ds.n.cfg.Dir), disk+".json"), append(b, '\n'), 0o600)
}

// measureDisk measures the speed of a disk of this node.
func (s *service) measureDisk(ctx context.Context, req wire.DiskName) (wire.DiskSpeed, error) {
	view, d, err := s.disk(ctx, req.ID)
	if err != nil {
		return wire.DiskSpeed{}, err
	}
	for _, m := range s.n.engine.Shards.LocalDisks() {
		if m.ID() == d.ID {
			speed, err := m.MeasureSpeed(ctx)
			return wire.DiskSpeed(speed), err
		}
	}
	e := fault.Errorf(fault.InvalidArgument, "disk %s is not on this node", d.ID)
	if n, ok := view.Node(d.Node); ok {
		e = e.WithHint("tarn disk bench %s --addr %s", req.ID, n.Address)
	}
	return wire.DiskSpeed{}, e
}

// scrubDisk starts a scrub of a disk, on whatever node it is.
func (s *service) scrubDisk(ctx context.Context, req wire.DiskName) (struct{}, error) {
	_, d, err := s.disk(ctx, req.ID)
	if err != nil {
		return struct{}{}, err
	}
	if scrub, here := s.n.engine.ScrubOf(d.ID); here {
		scrub.Start()
		return struct{}{}, nil
	}
	if d.Node == s.n.id.Node || s.n.network == nil {
		return struct{}{}, fault.Errorf(fault.Unavailable, "disk %s is not mounted", d.ID).WithHint("tarn disk list")
	}
	return struct{}{}, s.n.network.peers.Scrub(ctx, d.Node, d.ID)
}
