package catalog

import (
	"fmt"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
)

func init() {
	declare(ObjectKind{
		Name:        "purge receipt",
		Backup:      BackupName,
		NotRestored: "a receipt covers the disks of one cluster; the purged rows stay erased",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"State.purges"},
		list:        func(s *State) []Object { return describeEach(s.purges, describePurge) },
		snapshot:    storeEach((*State).Purges, takePurge),
	})
}

func describePurge(p *Purge) Object {
	var written []wire.Acknowledgment // Tarn has generated the rest
	for _, step := range p.Acknowledged {
		written = append(written, step.Acknowledged)
	}
	return Object{Name: fmt.Sprint(p.ID), Detail: "requested at " + credential.Stamp(p.Requested), Value: written}
}

func takePurge(s *State, p *Purge) error {
	s.purges = append(s.purges, p)
	if p.ID != int64(len(s.purges)) || len(p.Names) == 0 || len(p.Targets) == 0 {
		return fmt.Errorf("purge %d is invalid or out of order", p.ID)
	}
	return nil
}
