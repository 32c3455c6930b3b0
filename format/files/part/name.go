package part

import (
	"encoding/json"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Revision is hashed into every file name. Increment it whenever the rendered bytes of any format change;
// TestNamesKeepTheirBytes detects that.
const Revision = 3

// Namer names the parts of one version of a table:
//
//	part-00000003-00000001-5f0c2a9e71d4
//
// The segment id is followed by a hash of everything that the file content depends on, so the name changes with the
// rows, the columns, the reader's restriction and Revision. A Namer is immutable.
type Namer struct{ table string }

// NewNamer returns the Namer for a table version's files.
func NewNamer(info wire.TableInfo) (Namer, error) {
	columns, err := json.Marshal(info.Schema)
	if err != nil {
		return Namer{}, fault.Errorf(fault.Internal, "table %q: schema: %w", info.Name, err)
	}
	return Namer{fmt.Sprintf("%d %s %x%s", Revision, info.ID, xxh3.Hash128(columns).Bytes(), Generation(&info))}, nil
}

// Generation identifies the rows that a caller may see in a table's files. It changes with the caller's restriction,
// and with each purge.
func Generation(info *wire.TableInfo) string {
	if info.LastPurge == 0 {
		return info.Restriction
	}
	return fmt.Sprint(info.Restriction, " purge ", info.LastPurge)
}

// Name returns the base name of a segment's files, and the full hash as key. The key identifies the content, even
// across clusters.
func (n Namer) Name(s wire.Segment) (name, key string) {
	text := fmt.Appendf(nil, "%s %s %s %s %d %x", n.table, s.ID, s.Hash, s.Deleted, s.Rows, s.DeltaBits)
	if s.Bounds != nil {
		text = fmt.Appendf(text, " %d %d", s.Bounds.Parquet, s.Bounds.Arrow)
	}
	key = fmt.Sprintf("%x", xxh3.Hash128(text).Bytes())
	return "part-" + s.ID + "-" + key[:12], key
}
