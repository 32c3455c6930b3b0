package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/internal/pki"
)

func init() {
	declare(ObjectKind{
		Name:        "purge receipt",
		Backup:      BackupValue,
		NotRestored: "another receipt has its id",
		Purge:       PurgeSearch,
		Dump:        DumpIgnores,
		fields:      []string{"State.purges", "State.RestoredReceipts"},
		list:        listReceipts,
		snapshot:    storeEach(purgeRecords, takePurge),
		restore:     restoreIn(afterTables, restoreReceipts),
	})
}

// savedReceipt is the receipt of a purge in a backup.
type savedReceipt struct {
	Receipt wire.PurgeReceipt `json:"purge_receipt"`

	// Written repeats the texts that users have written. A later purge searches only these, as in the catalog.
	Written []wire.Acknowledgment `json:"written,omitempty"`
}

func listReceipts(s *State) []Object {
	all := slices.Clone(s.RestoredReceipts)
	for _, p := range s.purges {
		receipt := ReceiptOf(s, p)
		receipt.RestoredFrom = p.Cluster
		all = append(all, receipt)
	}
	return describeEach(all, describeReceipt)
}

func describeReceipt(r wire.PurgeReceipt) Object {
	var written []wire.Acknowledgment // Tarn has generated the rest
	for _, step := range r.Steps {
		if !step.Acknowledged.Time.IsZero() {
			written = append(written, step.Acknowledged)
		}
	}
	return Object{
		Name:   fmt.Sprint(r.ID),
		Detail: "requested at " + pki.Stamp(r.Requested),
		Value:  written,
		saved:  savedReceipt{r, written},
	}
}

// restoreReceipts keeps the receipts apart from this cluster's purges, because nothing here can do their steps.
func restoreReceipts(r *restoration, all []decodedObject[savedReceipt]) error {
	if r.isSecondSite() {
		r.RestoredReceipts = nil
	}
	type receiptID struct{ id, requested int64 }
	known := map[receiptID]bool{}
	for _, p := range r.purges {
		known[receiptID{p.ID, p.Requested.UnixNano()}] = true
	}
	for _, p := range r.RestoredReceipts {
		known[receiptID{p.ID, p.Requested.UnixNano()}] = true
	}

	r.RestoredReceipts = slices.Clip(r.RestoredReceipts)
	for _, o := range all {
		receipt := o.value.Receipt
		if receipt.ID < 1 || !encodable(receipt.Requested) {
			return fault.Errorf(fault.InvalidArgument, "a purge receipt of the backup has no valid id or time")
		}
		if receipt.State == wire.PurgeRunning {
			receipt.State = wire.PurgeOpen
		}
		if id := (receiptID{receipt.ID, receipt.Requested.UnixNano()}); !known[id] {
			known[id] = true
			r.RestoredReceipts = append(r.RestoredReceipts, receipt)
		}
	}
	return nil
}

// purgeRecord is a Raft snapshot record with either a purge or a restored receipt.
type purgeRecord struct {
	*purges.Purge
	Restored *wire.PurgeReceipt `json:"restored,omitempty"`
}

func purgeRecords(s *State) (all []purgeRecord) {
	for _, p := range s.purges {
		all = append(all, purgeRecord{Purge: p})
	}
	for _, receipt := range s.RestoredReceipts {
		all = append(all, purgeRecord{Restored: &receipt})
	}
	return all
}

func takePurge(s *State, r purgeRecord) error {
	if r.Restored != nil {
		s.RestoredReceipts = append(s.RestoredReceipts, *r.Restored)
		return nil
	}
	s.purges = append(s.purges, r.Purge)
	isComplete := r.Purge != nil && len(r.Names) > 0 && len(r.Targets) > 0
	if !isComplete || r.ID != int64(len(s.purges)) {
		return fmt.Errorf("purge %d is invalid or out of order", len(s.purges))
	}
	return nil
}
