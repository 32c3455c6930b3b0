package daemon

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/repair"
)

func scrubDir(dir string) string { return filepath.Join(dir, "scrub") }

// readScrub reads the saved progress of a scrub. If it cannot be read, the scrub starts
// again.
func (dm *diskManager) readScrub(disk string) repair.ScrubState {
	path := filepath.Join(scrubDir(dm.n.cfg.Dir), disk+".json")
	st, err := readScrubFile(path)
	if err != nil {
		dm.n.cfg.Logger.Warn("the progress of a scrub cannot be read; the scrub starts again",
			"disk", disk, "file", path, "error", err)
		return repair.ScrubState{}
	}
	return st
}

// readScrubFile returns the zero state if the file does not exist.
func readScrubFile(path string) (st repair.ScrubState, _ error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return st, nil
	}
	if err != nil {
		return st, err
	}
	err = json.Unmarshal(b, &st)
	return st, err
}

func (dm *diskManager) writeScrub(disk string, st repair.ScrubState) error {
	b, err := json.MarshalIndent(st, "", "  ")
	if err != nil {
		return err
	}
	return nodedir.ReplaceFile(filepath.Join(scrubDir(dm.n.cfg.Dir), disk+".json"), append(b, '\n'), 0o600)
}
