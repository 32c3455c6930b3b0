package catalog

import (
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/formatlist"
)

// TestFeatureGates fails for a command, a stored field or a segment feature that a cluster could write before it has
// finalized the upgrade. Package backup has the same test for its records.
func TestFeatureGates(t *testing.T) {
	s := withAllObjects(t).s
	for p := protocols.OldestProtocol; p <= protocols.NewestProtocol; p++ {
		storedFormats(s, p).Check(t, int(p))
	}

	ungated := format.KnownFeatures &^ (format.BaseFeatures | protocols.NewestProtocol.SegmentFeatures())
	if ungated != 0 {
		t.Errorf("the segment features %#x have no entry in featureGates", ungated)
	}
	first := format.BaseFeatures | protocols.Protocol(1).SegmentFeatures()
	kit.WantEqual(t, "the segment features of Tarn 1.0", first, 0xffffe)
	for _, field := range reflect.VisibleFields(reflect.TypeFor[NoteBackup]()) { // see storedFormats
		gates := protocols.OldestProtocol.ClosedGates()
		if gates.Of("vaults.BackupNote."+field.Name) != nil && gates.Of("catalog.NoteBackup."+field.Name) == nil {
			t.Errorf("the gate of vaults.BackupNote.%[1]s must also name catalog.NoteBackup.%[1]s", field.Name)
		}
	}
	for _, g := range protocols.NewestProtocol.ClosedGates() {
		t.Errorf("the gate of %s never opens: raise NewestProtocol", g.Feature)
	}
}

// storedFormats lists what a cluster with a protocol may write. s has an object of each kind.
func storedFormats(s *State, p protocols.Protocol) *formatlist.List {
	list := formatlist.New(func(name string) bool { return p.ClosedGates().Of(name) != nil })
	list.Add("snapshot", reflect.TypeFor[stateRecord]())
	list.Add("entry", reflect.TypeFor[storedCommand]())
	for _, name := range slices.Sorted(maps.Keys(changeTypes)) {
		typ := changeTypes[name]
		if typ == reflect.TypeFor[NoteBackup]() { // the lists show it as the same type; a gate must name both
			typ = reflect.TypeFor[vaults.BackupNote]()
		}
		list.Add("command:"+name, typ)
	}
	list.Add("origin", reflect.TypeFor[mvcc.Origin]())

	add := func(path string, values ...any) {
		if len(values) > 0 && values[0] != nil {
			list.Add(strings.ReplaceAll(path, " ", "_"), reflect.TypeOf(values[0]))
		}
	}
	for _, k := range objectKinds {
		if k.snapshot != nil {
			add("object:"+k.Name, k.snapshot.records(s)...)
		}
	}
	for o := range s.Objects() {
		add("backup:"+o.Kind.Name, o.saved)
	}
	return list
}

// withGate pretends that a struct or a field is new in the next protocol, until the test ends. The test must not be
// parallel.
func withGate(t *testing.T, name string) {
	declared := protocols.FeatureGates
	protocols.FeatureGates = []protocols.FeatureGate{
		{Protocol: protocols.NewestProtocol + 1, Feature: "the novelty", Stored: []string{name}},
	}
	t.Cleanup(func() { protocols.FeatureGates = declared })
}

func TestClosedGateRefusesCommands(t *testing.T) {
	plain := createTable("t")
	withFeed := createTable("t")
	withFeed.Change.(*CreateTable).Options.Changes = "1 day"
	nested := func(cmd Command) Command { return Command{Change: &Transaction{Changes: []Command{cmd}}} }

	for _, c := range []struct {
		gated     string
		cmd       Command
		isRefused bool
	}{
		{"catalog.Expedite", Command{Change: &Expedite{}}, true},
		{"catalog.Expedite", plain, false},
		{"catalog.CreateTable", nested(plain), true},
		{"wire.TableOptions.Changes", withFeed, true},
		{"wire.TableOptions.Changes", nested(withFeed), true},
		{"wire.TableOptions.Changes", nested(plain), false},
		{"schema.Field.Name", plain, true},
	} {
		withGate(t, c.gated)
		err := protocols.NewestProtocol.CheckWritable(c.cmd)
		if (err != nil) != c.isRefused || (err != nil && !fault.IsCode(err, fault.Unsupported)) {
			t.Errorf("%s with a gate for %s: %v; want a refusal: %v", c.cmd.Name(), c.gated, err, c.isRefused)
		}
		kit.NoError(t, (protocols.NewestProtocol + 1).CheckWritable(c.cmd))
	}
}

func TestClosedGateRefusesSnapshotsAndBackups(t *testing.T) {
	s := withAllObjects(t).s
	for _, name := range []string{"topology.Node.Name", "sequences.Sequence"} {
		withGate(t, name)
		if err := s.EncodeRoot(io.Discard); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("a snapshot with a gate for %s: %v; want a refusal", name, err)
		}
	}
	withGate(t, "catalog.savedRegistryPart")
	if _, err := InventoryOf(s, false); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("the objects of a backup: %v; want a refusal", err)
	}
}

// TestAdditionWithoutGateIsFound takes the formats without a command or a field for those of the last release.
func TestAdditionWithoutGateIsFound(t *testing.T) {
	s := withAllObjects(t).s
	current := storedFormats(s, protocols.NewestProtocol)
	for name, want := range map[string]string{
		"catalog.Expedite": "added: command:expedite {} (catalog.Expedite)",
		"topology.Node.MaintenanceUntil": "added: snapshot.node.maintenance_until time " +
			"(topology.Node.MaintenanceUntil)",
	} {
		withGate(t, name)
		released := storedFormats(s, protocols.NewestProtocol).String()
		kit.WantEqual(t, "the differences", strings.Join(current.Differences(released), "\n"), want)
	}
}
