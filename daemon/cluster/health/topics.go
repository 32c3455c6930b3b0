package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
)

// listRejects shows the topics with rejected records that the caller may read.
const listRejects = `tarn query "SELECT topic, partition, rejected_records FROM system.topics ` +
	`WHERE rejected_records > 0"`

// RejectingTopic is a typed topic with rejected records that were neither replayed nor deleted.
type RejectingTopic struct {
	Table   string // only for administrators
	Records int64
}

// RejectingTopics returns the typed topics that have rejected records.
func RejectingTopics(s *catalog.State) (all []RejectingTopic) {
	for _, log := range s.TableStore.Topics() {
		if log.Kind != wire.KindTopicLog {
			continue
		}
		rejects := s.TableStore.Companion(log.Parent, wire.KindTopicRejects)
		if rejects != nil && rejects.Commit.TotalRows > 0 {
			all = append(all, RejectingTopic{rejects.Traits().ParentName(rejects.Name), rejects.Commit.TotalRows})
		}
	}
	return all
}

// rejectedRecords returns one problem for all topics, so that many topics do not hide other problems. It omits the
// reasons, which quote the records.
func (f Facts) rejectedRecords() []wire.Problem {
	if len(f.RejectingTopics) == 0 {
		return nil
	}
	var total int64
	for _, t := range f.RejectingTopics {
		total += t.Records
	}
	p := wire.Problem{
		Code:  RecordsRejected,
		Level: wire.LevelWarning,
		Text:  "typed topics have " + fault.Count(int(total), "rejected record"),
		Next:  listRejects,
	}
	if !f.IsForAdmin {
		return []wire.Problem{p}
	}

	worst := slices.MaxFunc(f.RejectingTopics, func(a, b RejectingTopic) int {
		return cmp.Compare(a.Records, b.Records)
	})
	reasons := "SELECT reason FROM " + naming.SQLName(worst.Table+naming.RejectsSuffix) + " LIMIT 10"
	p.Text = fmt.Sprintf("typed topic %s has %s", worst.Table, fault.Count(int(worst.Records), "rejected record"))
	if total > worst.Records {
		p.Text += fmt.Sprintf(", and other topics have %d", total-worst.Records)
	}
	// A table would cut off the end of a reason, which has the cause.
	p.Next = fmt.Sprintf("tarn query %s --output csv; correct the cause, then: tarn topic replay %s",
		fault.ShellWord(reasons), fault.ShellWord(worst.Table))
	return []wire.Problem{p}
}
