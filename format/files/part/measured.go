package part

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// layout returns a segment's layout (its value sizes per block). Layouts that a node had to compute are cached on disk.
// If a cache file is damaged or cannot be written, the node computes the layout again.
func (c *Cache) layout(ctx context.Context, lake Lake, p Part, text bool) (wire.Layout, error) {
	path := filepath.Join(c.layouts, p.Key+".columns")
	if text {
		path = filepath.Join(c.layouts, p.Key+".text")
	}
	if c.layouts != "" {
		if layout, ok := readLayout(path); ok {
			return layout, nil
		}
	}

	layout, err := lake.Layout(ctx, wire.GetLayout{
		Table:       p.Table,
		At:          p.At(ctx),
		Segment:     p.Segment.ID,
		Text:        text,
		Stored:      p.Stored,
		Restriction: p.Restriction,
	})
	if err != nil {
		return wire.Layout{}, err
	}
	if layout.Measured && c.layouts != "" {
		writeLayout(path, layout)
	}
	return layout, nil
}

// writeLayout caches a segment's size statistics in a local file, as JSON preceded by its hash.
func writeLayout(path string, layout wire.Layout) {
	text, err := json.Marshal(layout)
	if err != nil {
		return
	}
	hash := binary.LittleEndian.AppendUint64(nil, xxh3.Hash(text))
	_ = os.WriteFile(path, append(hash, text...), 0o600)
}

func readLayout(path string) (layout wire.Layout, ok bool) {
	b, err := os.ReadFile(path)
	if err != nil || len(b) < 8 {
		return wire.Layout{}, false
	}
	text := b[8:]
	if binary.LittleEndian.Uint64(b) != xxh3.Hash(text) || json.Unmarshal(text, &layout) != nil {
		return wire.Layout{}, false
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // see DropLayouts
	return layout, true
}

// DropLayouts removes from the disk cache the segment size statistics (layouts) that have not been used since the given
// time.
func (c *Cache) DropLayouts(since time.Time) {
	files, _ := os.ReadDir(c.layouts) // without a directory there is nothing to remove
	for _, f := range files {
		if ext := filepath.Ext(f.Name()); ext != ".text" && ext != ".columns" {
			continue
		}
		if info, err := f.Info(); err == nil && info.ModTime().Before(since) {
			_ = os.Remove(filepath.Join(c.layouts, f.Name()))
		}
	}
}
