package access

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// CheckUnambiguous rejects a version number that the caller may have saved from an earlier table with the name of
// newest. A table id leaves no doubt, and a node repeats a number that was checked already.
func CheckUnambiguous(ctx context.Context, view *catalog.State, newest *catalog.Snapshot, at expr.At) error {
	isByNumberAlone := at.Version != 0 && at.Table == ""
	if !isByNumberAlone || auth.IsNode(ctx) || IsTrusted(ctx) {
		return nil
	}
	return view.TableStore.CheckUnambiguous(newest, catalog.Version(at.Version))
}
