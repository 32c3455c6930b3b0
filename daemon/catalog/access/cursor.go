package access

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// A client may hold rows that it has not yet passed on to its user, as in a cursor. It records the query's reads when the query starts,
// and has them checked before it continues. Reads name tables and views by id, so renaming or replacing them changes nothing.

// Reads returns the caller's access to the tables and views with these names, and to the dependencies of the views. It omits what the
// caller cannot read, and is empty for an administrator.
func Reads(ctx context.Context, view *catalog.State, names []string) (all []wire.Read) {
	caller := Caller(ctx, view)
	if caller.IsAdmin() {
		return nil
	}
	var add func(names []string, ownerView *wire.View)
	add = func(names []string, ownerView *wire.View) {
		for _, pattern := range names {
			for _, name := range view.Namespace.Matching(pattern) {
				read, v := readOf(view, caller, name, ownerView)
				if read.Access == "" || slices.Contains(all, read) {
					continue
				}
				all = append(all, read)
				if v != nil && v.AsOwner {
					add(v.Dependencies, v)
				} else if v != nil {
					add(v.Dependencies, ownerView)
				}
			}
		}
	}
	add(names, nil)
	return all
}

// readOf returns the read of an existing name, and its view if it is a view. ownerView may be nil.
func readOf(view *catalog.State, caller rights.Subject, name string, ownerView *wire.View) (read wire.Read, v *wire.View) {
	if ownerView != nil {
		read.OwnerView = ownerView.ID
	}
	v, _ = view.Namespace.View(name)
	if v != nil {
		read.View = v.ID
	} else if t, err := view.Table(name); err == nil {
		read.Table = int64(t.ID)
	}
	read.Access = accessDigest(view, view.AccessTo(readerOf(view, caller, ownerView), name))
	return read, v
}

func readerOf(view *catalog.State, caller rights.Subject, ownerView *wire.View) rights.Subject {
	if ownerView == nil {
		return caller
	}
	return view.Rights.Subject(rights.OwnerOf(ownerView.Rules))
}

// accessDigest identifies the readable part of a table, or is "" if there is none. It is keyed, because the caller must not test guesses
// of the policies of a view's owner.
func accessDigest(view *catalog.State, a rights.Access) string {
	if !a.HasSome(wire.Select) {
		return ""
	}
	mac := hmac.New(sha256.New, RowIDKey(view, &catalog.Snapshot{})[:])
	fmt.Fprint(mac, a.RestrictionID(""))
	return fmt.Sprintf("%.16x", mac.Sum(nil))
}

// CheckReads rejects a caller who no longer has the access of a result from Reads. A dropped view fails, and a purged table passes.
func CheckReads(ctx context.Context, view *catalog.State, reads []wire.Read) error {
	caller := Caller(ctx, view)
	views := map[string]*wire.View{}
	if slices.ContainsFunc(reads, func(r wire.Read) bool { return r.View != "" }) {
		for _, v := range view.Namespace.Views() {
			views[v.ID] = v
		}
	}

	for _, read := range reads {
		var a rights.Access
		who := readerOf(view, caller, views[read.OwnerView])
		if v := views[read.View]; v != nil {
			a = view.Rights.Access(who, v.Name, v.Rules)
		} else if t := view.EvenDropped(catalog.TableID(read.Table)); t != nil {
			a = view.Rights.Access(who, t.Name, t.Rules)
		} else if read.View == "" {
			continue
		}
		if read.OwnerView == "" && a.ReadsAll() || accessDigest(view, a) == read.Access {
			continue
		}
		return rights.Denied("the privileges, policies or masks of %s have changed since the query began", caller.User).WithHint("run the query again")
	}
	return nil
}
