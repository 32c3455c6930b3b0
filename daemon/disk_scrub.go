package daemon

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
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
		ds.n.cfg.Logger.Warn("the progress of a scrub cannot be read; the scrub starts again", "disk",
			strings.TrimSuffix(filepath.Base(path), ".json"), "file", path, "error", err)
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
