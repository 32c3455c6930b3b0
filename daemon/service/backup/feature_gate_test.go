package backup

import (
	"reflect"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/formatlist"
)

// TestFeatureGates fails for a field that a cluster could write to a vault before it has finalized the upgrade.
func TestFeatureGates(t *testing.T) {
	for p := protocols.OldestProtocol; p <= protocols.NewestProtocol; p++ {
		list := formatlist.New(func(name string) bool { return p.ClosedGates().Of(name) != nil })
		list.Add("sealed", reflect.TypeFor[sealed]())
		list.Add("manifest", reflect.TypeFor[storedManifest]())
		list.Add("record", reflect.TypeFor[record]())
		list.Add("purge", reflect.TypeFor[purges.Erasure]())
		list.Check(t, int(p))
	}
}

func TestBackupOfANewerProtocolIsRefused(t *testing.T) {
	l := newFakeLake(t)
	b := l.backUp()
	kit.WantEqual(t, "the backup's protocol", b.Protocol, l.state.Protocol())

	b.Protocol++
	_, readErr := decodeManifest(b.Name, b.file, manifestOf(b))
	_, restoreErr := planRestore(l.state, b, wire.RestoreBackup{}, b.Cluster, b.Time)
	_, followErr := planStep(l.state, b, "vault", b.Time)
	for _, err := range []error{readErr, restoreErr, followErr} {
		if !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("got %v; want a refusal", err)
		}
	}
}
