package vault

import (
	"encoding/json"
	"maps"

	"github.com/tarnlake/tarn/api/fault"
)

const baselineName = "baseline.json"

// archivedSize is the size of an encrypted volume that cannot be measured until it is thawed.
const archivedSize = -2

// Baseline records that some volumes had all files and pages of a backup. While it holds, the next backup need not look
// for them. It is only a cache: without it, backups and prunes examine the whole vault.
type Baseline struct {
	Backup  string           `json:"backup"`           // identifies the backup
	Pruned  string           `json:"pruned,omitempty"` // identifies backups for which Prune would remove nothing
	Volumes map[string]int64 `json:"volumes"`          // maps paths to sizes
}

// ReadBaseline returns the stored baseline. It returns the zero value if a volume was lost, truncated or found damaged
// since. It clears Pruned if a volume was added.
func (v *Vault) ReadBaseline() (Baseline, error) {
	sizes, err := v.volumeSizes()
	if err != nil {
		return Baseline{}, err
	}
	var b Baseline
	text, err := v.Read(baselineName)
	if err != nil || json.Unmarshal(text, &b) != nil {
		return Baseline{}, nil
	}
	for name, size := range b.Volumes {
		if sizes[name] != size && sizes[name] != archivedSize {
			return Baseline{}, nil
		}
	}
	if !maps.Equal(sizes, b.Volumes) {
		b.Pruned = ""
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	v.baseline = b
	return b, nil
}

// WriteBaseline stores a baseline with the current volumes.
func (v *Vault) WriteBaseline(backup, pruned string) error {
	sizes, err := v.volumeSizes()
	if err != nil {
		return err
	}
	text, err := json.Marshal(Baseline{backup, pruned, sizes})
	if err != nil {
		return err
	}
	if err := v.DiscardBaseline(); err != nil {
		return err
	}
	return v.Write(baselineName, text)
}

// DiscardBaseline makes the next backup look for each of its files. It needs no free space.
func (v *Vault) DiscardBaseline() error { return v.removeIfExists(baselineName) }

// volumeSizes returns the value for Baseline.Volumes. A Vault measures each volume only once.
func (v *Vault) volumeSizes() (map[string]int64, error) {
	folders, err := v.allFolders()
	if err != nil {
		return nil, err
	}
	sizes := map[string]int64{}
	for _, folder := range folders {
		folder.measureVolumes()
		for _, volume := range folder.sortedVolumes() {
			sizes[folder.tarOf(volume.name)] = volume.size
		}
	}
	return sizes, nil
}

func (v *Vault) measureVolumes() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.eachVolumeInParallel(func(volume *volumeState) {
		if volume.size != 0 {
			return
		}
		switch src, err := v.open(v.tarOf(volume.name)); {
		case err == nil:
			volume.size = src.Size()
			src.Close()
		case fault.IsCode(err, fault.Archived):
			volume.size = archivedSize
		default:
			volume.size = -1
		}
	})
}
