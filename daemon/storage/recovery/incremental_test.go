package recovery

import (
	"bufio"
	"bytes"
	"errors"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/test/kit"
)

// incrementOf returns an incremental checkpoint with an empty base and some commands, and the store of its manifest.
func incrementOf(t *testing.T, commands ...[]byte) ([]byte, *manifest.Store) {
	var root bytes.Buffer
	kit.NoError(t, catalog.NewState().EncodeRoot(&root))
	dir := manifest.In(t.TempDir())
	store := manifest.Offline(nil, dir)
	w := manifest.Set{}.NewWriter(store, 0)
	page := w.Add(func(c *manifest.Codec) { c.Bytes(new(root.Bytes())) })
	base := w.Finish(&page)
	kit.NoError(t, base.Each(func(name string, content []byte) error { return dir.Write(nil, name, content) }))

	batch := make(commandBatch, len(commands))
	for i, command := range commands {
		batch[i].Index = uint64(i + 1)
		batch[i].Command = command
	}
	in := incrementalCheckpoint{manifests: base.Names(), batches: [][]byte{s2.Encode(nil, manifest.Encode(batch.code))}}
	return in.encode(), store
}

// A recovery that took a newer checkpoint for a damaged one would fall back to an older state.
func TestNewerIncrementIsNotDamage(t *testing.T) {
	known := catalog.SealCommand([]byte(`{"kind":"advance_clock","change":{}}`))
	unknown := catalog.SealCommand([]byte(`{"kind":"label_node","change":{}}`))
	finalize := kit.Must(catalog.Command{Change: &catalog.FinalizeUpgrade{To: protocols.NewestProtocol + 1}}.Encode())
	newer := append([]byte{byte(compat.CatalogCommand.Version + 1)}, known[1:]...)

	for name, c := range map[string]struct {
		commands          [][]byte
		isRead, isRefused bool
	}{
		"a known command":                     {commands: [][]byte{known}, isRead: true},
		"an unknown command":                  {commands: [][]byte{unknown}},
		"an unknown command after an upgrade": {commands: [][]byte{finalize, unknown}, isRefused: true},
		"a command of a newer version":        {commands: [][]byte{known, newer}, isRefused: true},
	} {
		checkpoint, store := incrementOf(t, c.commands...)
		_, err := decodeCheckpoint(bytes.NewReader(checkpoint), store)
		if (err == nil) != c.isRead || errors.Is(err, compat.ErrNewer) != c.isRefused {
			t.Errorf("%s: got %v; want read: %v, refused as newer: %v", name, err, c.isRead, c.isRefused)
		}
	}

	checkpoint, store := incrementOf(t, known)
	checkpoint[len(incrementPrefix)]++
	_, readErr := decodeCheckpoint(bytes.NewReader(checkpoint), store)
	_, listErr := manifestsOf(bufio.NewReader(bytes.NewReader(checkpoint)))
	if !errors.Is(readErr, compat.ErrNewer) || !errors.Is(listErr, compat.ErrNewer) {
		t.Errorf("a newer version: got %v and %v; want refusals", readErr, listErr)
	}
}
