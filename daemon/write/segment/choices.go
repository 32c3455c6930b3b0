package segment

import (
	"fmt"
	"math/bits"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// For a small segment, searching for encodings and training symbol tables costs more than encoding. So the effort
// depends on its size:
//
//	tiny    the profile fast, because compression would save only a few disk blocks
//	small   first the encodings of the table's previous segment of a similar size
//	large   a full search
const (
	tinyRows          = 256
	tinyBytes         = 64 << 10
	choiceColumnBytes = 12 << 10 // mostly a symbol table for each size class
)

func isSmall(rows int64) bool { return tinyRows <= rows && rows < format.BlockRows }

// choiceKey is the cache key for encoding choices.
type choiceKey struct {
	columns *schema.Schema
	profile string
}

// recentChoices has the encoding choices of a table's last small segments, by sizeClass.
type recentChoices [6]format.Choices

// sizeClass returns the base 8 logarithm of a small segment's rows. Symbol tables pay off only above a certain size.
func sizeClass(rows int64) int { return bits.Len64(uint64(rows)) / 3 }

func (w *Writer) recentChoices(t *catalog.Snapshot) recentChoices {
	recent, _ := w.choices.Get(choiceKey{t.Schema, t.Options.Profile})
	return recent
}

// Encoding returns the profile and the encoding choices for a new segment of t. bytes is the size of its input.
func (w *Writer) Encoding(t *catalog.Snapshot, rows, bytes int64) format.Options {
	opts := w.recentChoices(t).encoding(t, rows, bytes)
	opts.Allowed = w.allowedFeatures()
	return opts
}

// allowedFeatures returns the segment features that all nodes read, also after a rollback of an upgrade.
func (w *Writer) allowedFeatures() format.Features {
	return w.Catalog.View().Protocol().SegmentFeatures()
}

func (r recentChoices) encoding(t *catalog.Snapshot, rows, bytes int64) format.Options {
	opts := format.Options{Profile: profileOf(t)}
	if rows < tinyRows && bytes <= tinyBytes && opts.Profile == codec.Default {
		opts.Profile = codec.Fast
	}
	if isSmall(rows) {
		opts.Choices = r[sizeClass(rows)]
	}
	return opts
}

// KeepChoices caches the encodings of a closed segment of t for Encoding.
func (w *Writer) KeepChoices(t *catalog.Snapshot, rows *format.Writer) {
	if isSmall(rows.Rows()) {
		recent := w.recentChoices(t)
		recent[sizeClass(rows.Rows())] = rows.Choices().Encodings()
		w.choices.Put(choiceKey{t.Schema, t.Options.Profile}, recent, choiceColumnBytes*int64(len(t.Schema.Fields)))
	}
}

func profileOf(t *catalog.Snapshot) format.Profile {
	profile, ok := codec.ParseProfile(t.Options.Profile)
	if !ok {
		panic(fmt.Sprintf("BUG: segment: the catalog accepted the invalid profile %q", t.Options.Profile))
	}
	return profile
}
