package access

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Matching returns the names of the tables and views that the caller may read, and that equal name if case is ignored.
func Matching(ctx context.Context, view *catalog.State, name string) []string {
	return slices.DeleteFunc(view.Namespace.Matching(name), func(name string) bool { return !Allowed(ctx, name) })
}
