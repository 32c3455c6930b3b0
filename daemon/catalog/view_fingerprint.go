package catalog

import (
	"fmt"
	"hash/fnv"
	"io"

	"github.com/tarnlake/tarn/api/wire"
)

// IdentifySources sets the column identities and the fingerprints of a new view's sources, which were bound in s. The
// view's creation then fails with fault.Conflict if one of its names has come to mean something else.
func IdentifySources(s *State, sources wire.ViewSources) {
	for i, source := range sources {
		sources[i].Fingerprint = fingerprintOf(s, source)
		if t, isTable := s.findTable(source.Current); isTable {
			bindColumns(&sources[i], newSourceColumns(t.newest.Schema.Fields), false /* isSameRelation */)
		}
	}
}

// fingerprintOf hashes the tables and columns that a source reads, also through ordinary views. It omits the ids of
// views and companions, because those that a transaction creates get other ids when it commits.
func fingerprintOf(s *State, source wire.ViewSource) uint64 {
	h := fnv.New64a()
	visited := map[string]bool{}
	for queue := []wire.ViewSource{source}; len(queue) > 0; queue = queue[1:] {
		name := queue[0].Current
		if t, isTable := s.findTable(name); isTable {
			id := s.Namespace.TableID(t.traits().ParentName(name))
			fmt.Fprintln(h, "table", id)
			writeReadColumns(h, t, queue[0])
		}
		if v, isView := s.Namespace.View(name); isView && !visited[name] {
			visited[name] = true
			fmt.Fprintf(h, "view %+q %+q\n", v.Query, v.Output)
			queue = append(queue, v.Sources...)
		}
	}
	return max(h.Sum64(), 1)
}

func writeReadColumns(w io.Writer, t *tableState, source wire.ViewSource) {
	columns := newSourceColumns(t.newest.Schema.Fields)
	for _, c := range source.Columns {
		if c.IsRead {
			fmt.Fprintln(w, columns.byName[foldASCII(c.Current)].Identity())
		}
	}
}
