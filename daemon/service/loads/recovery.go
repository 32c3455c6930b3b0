package loads

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/transport"
)

// A catalog recovery finds the segments of later loads, but not their commits. So each segment names its files.

const originSeparator = " | "

// originKey returns the mvcc.Origin.Key of a load: its key, and the URLs of its first and last file.
func originKey(files *transport.PutFiles) string {
	if files.Key == "" {
		return ""
	}
	return strings.Join([]string{files.Key, files.First, files.Last}, originSeparator)
}

// WasRepeated reports whether a table has loaded the files of an mvcc.Origin.Key again since the last recovery.
func (s *Service) WasRepeated(
	ctx context.Context, view *catalog.State, table catalog.TableID, origin string,
) (bool, error) {
	parts := strings.Split(origin, originSeparator)
	if len(parts) != 3 {
		return false, nil
	}
	t, err := view.TableByID(table)
	if err != nil {
		return false, nil // a table that is gone has loaded nothing
	}

	urls := parts[1:]
	known, err := s.History(ctx, view, t, parts[0]).Files(ctx, urls)
	isMissing := func(url string) bool { return !File{Records: known[url]}.Last().Time.After(view.Recovery().Time) }
	return !slices.ContainsFunc(urls, isMissing), err
}
