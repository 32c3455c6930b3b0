package loads

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
)

// A catalog recovery finds the segments of later loads and of their records, but not their commits. The records are
// written last, so a load without one was not committed, unless the record is lost.

// originKey returns the mvcc.Origin.Key for the files of a key.
func originKey(key string) string {
	if key == "" {
		return ""
	}
	return key + " *"
}

// Repeats has the later loads of a table that it has repeated since the last recovery. The zero value has none.
type Repeats struct {
	byID     map[int64]bool  // the loads with a record
	byOrigin map[string]bool // for the others; see originKey
}

// Has reports whether a load was repeated, given its id and the mvcc.Origin.Key of its segment.
func (r Repeats) Has(id int64, origin string) bool {
	if isRepeated, hasRecord := r.byID[id]; hasRecord {
		return isRepeated
	}
	return r.byOrigin[origin]
}

// Repeats compares the later records of a table with those that it has got since the last recovery.
func (s *Service) Repeats(
	ctx context.Context, view *catalog.State, table catalog.TableID, later []Record,
) (Repeats, error) {
	t, err := view.TableByID(table)
	if err != nil {
		return Repeats{}, nil // a table that is gone has loaded nothing
	}
	h := s.History(ctx, view, t, "")
	if h.files == nil {
		return Repeats{}, nil
	}
	since, err := h.read(ctx, h.query(loadedAfter(view.Recovery().Time)))
	if err != nil {
		return Repeats{}, err
	}

	type file struct{ key, url string }
	isLoaded := map[file]bool{}
	r := Repeats{byID: map[int64]bool{}, byOrigin: map[string]bool{}}
	for _, record := range since {
		if record.ETag != "" { // otherwise the command loads a file each time
			isLoaded[file{record.Key, record.URL}] = true
		}
		if record.Key != "" {
			r.byOrigin[originKey(record.Key)] = true
		}
	}
	for _, record := range later {
		if record.ID != 0 {
			r.byID[record.ID] = r.byID[record.ID] || isLoaded[file{record.Key, record.URL}]
		}
	}
	return r, nil
}

// Restore adds its later records to a table that a recovery has created again, so that its files do not load twice.
// They lose their ids, like the rows, because the marks of TRUNCATE and INSERT OVERWRITE are lost. After an error it
// can be repeated.
func (s *Service) Restore(ctx context.Context, table catalog.TableID, later []Record) error {
	if len(later) == 0 {
		return nil
	}
	name, err := s.createHistory(ctx, table)
	if err != nil {
		return err
	}

	later = slices.Clone(later)
	slices.SortStableFunc(later, func(a, b Record) int { return cmp.Compare(a.Number, b.Number) })
	for some := range slices.Chunk(later, maxListed) {
		if err := s.appendMissing(ctx, name, some); err != nil {
			return err
		}
	}
	return nil
}

// createHistory creates the load history of a table if it is missing, and returns the table's name.
func (s *Service) createHistory(ctx context.Context, table catalog.TableID) (name string, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return "", err
	}
	t, err := view.TableByID(table)
	if err != nil {
		return "", err
	}
	if view.CanRecordLoads(t) {
		_, err = s.Reserve(ctx, table, 0)
	} else {
		_, err = s.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.NoteFiles{Table: table}})
	}
	return t.Name, err
}

// appendMissing adds those records that follow the last one of their URL. A retried commit has written some twice.
func (s *Service) appendMissing(ctx context.Context, table string, records []Record) error {
	h, err := s.open(ctx, table, "", access.Describe)
	if err != nil {
		return err
	}
	numbers, err := h.lastNumbers(ctx, urlsOf(records))
	if err != nil {
		return err
	}

	var missing []Record
	for _, r := range records {
		if r.Number > numbers[r.URL] {
			numbers[r.URL] = r.Number
			r.ID = 0
			missing = append(missing, r)
		}
	}
	return h.write(ctx, h.encode(missing))
}
