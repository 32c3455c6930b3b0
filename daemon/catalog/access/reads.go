package access

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// A query's rows may be sent long after they were read: from a sort, the result cache or a cursor. So the caller's
// access to the query's sources is recorded for the catalog state of its start, and checked until the last row is sent.
// Reads name tables and views by id, so renaming or replacing them changes nothing.

// Baseline is the catalog at the start of a query.
type Baseline struct {
	Names *catalog.State // the state that the query reads
	Rules *catalog.State // the same, except in a transaction, where it is the newest committed state
}

// Reads returns the caller's access to the tables and views with these names, and to the dependencies of the views. It
// omits what the caller cannot read, uncommitted objects, and the system tables other than audit logs.
func (b Baseline) Reads(ctx context.Context, names []string) []wire.Read {
	r := &readRecorder{visible: newReadChecker(ctx, b.Names), seen: map[wire.Read]bool{}}
	r.committed = r.visible
	if b.Rules != b.Names {
		r.committed = newReadChecker(ctx, b.Rules)
	}
	r.addNames(names, "")
	return r.reads
}

// TableReads is Reads for a table that is already resolved.
func (b Baseline) TableReads(ctx context.Context, t *catalog.Snapshot) []wire.Read {
	r := &readRecorder{committed: newReadChecker(ctx, b.Rules)}
	r.add(wire.Read{Table: int64(t.ID)})
	return r.reads
}

// readRecorder collects reads.
type readRecorder struct {
	visible   *readChecker // checks Baseline.Names
	committed *readChecker // checks Baseline.Rules
	seen      map[wire.Read]bool
	reads     []wire.Read
}

func (r *readRecorder) addNames(names []string, ownerView string) {
	for _, pattern := range names {
		if folded := ident.Fold(pattern); folded == naming.AuditTable || naming.IsRestoredAudit(folded) {
			r.add(wire.Read{Audit: true})
		}
		if naming.IsSystemTable(pattern) {
			continue
		}
		for _, name := range r.visible.view.Namespace.Matching(pattern) {
			r.addName(name, ownerView)
		}
	}
}

func (r *readRecorder) addName(name, ownerView string) {
	read := wire.Read{OwnerView: ownerView}
	v, isView := r.visible.view.Namespace.View(name)
	if isView {
		read.View = v.ID
	} else if t, err := r.visible.view.Table(name); err == nil {
		read.Table = int64(t.ID)
	}
	if r.seen[read] {
		return
	}
	r.seen[read] = true
	r.add(read)

	if !isView || r.visible.digest(read) == noAccess {
		return
	}
	if RunsAsOwner(r.visible.readerOf(read), r.visible.view, v) {
		ownerView = v.ID
	}
	r.addNames(v.Dependencies, ownerView)
}

func (r *readRecorder) add(read wire.Read) {
	read.Access = r.committed.digest(read)
	if read.Access != noAccess && read.Access != missing {
		r.reads = append(r.reads, read)
	}
}

// CheckReads rejects a caller who no longer has the access that Baseline.Reads has recorded. Purged tables and dropped
// views pass, except for the sources of a view that ran as its owner.
func CheckReads(ctx context.Context, view *catalog.State, reads []wire.Read) error {
	c := newReadChecker(ctx, view)
	for _, read := range reads {
		now := c.digest(read)
		mayBeNarrower := now != read.Access && now != fullAccess && now != missing
		if now == noAccess || mayBeNarrower {
			return rights.Denied("the privileges, policies or masks of %s have changed since the query began",
				c.caller.User).
				WithHint("run the query again")
		}
	}
	return nil
}

// The values of wire.Read.Access that are not hashes.
const (
	noAccess   = ""
	fullAccess = "all"
	missing    = "missing"
)

// readChecker computes the access of one caller in one catalog state.
type readChecker struct {
	ctx    context.Context // of the caller
	view   *catalog.State
	caller rights.Subject
	views  map[string]*wire.View // maps ids to views; nil until it is needed
}

func newReadChecker(ctx context.Context, view *catalog.State) *readChecker {
	return &readChecker{ctx: ctx, view: view, caller: Caller(ctx, view)}
}

// digest identifies the readable part of a read's table or view.
func (c *readChecker) digest(read wire.Read) string {
	switch {
	case read.Audit && c.view.Rights.CheckReadsAudit(c.caller) == nil:
		return fullAccess
	case read.Audit:
		return noAccess
	case read.OwnerView == "":
		return c.digestFor(c.ctx, read)
	}

	v := c.viewByID(read.OwnerView)
	if v == nil || !v.Security.MayRunAsOwner() {
		return noAccess
	}
	digest := c.digestFor(c.readerOf(read), read)
	if digest == noAccess || digest == missing {
		return digest
	}
	// The key keeps the caller from testing guesses of the owner's policies, and of the owner's access to other tables.
	mac := hmac.New(sha256.New, clusterSecret(c.view))
	fmt.Fprintf(mac, "read %d %q %q %s", read.Table, read.View, read.OwnerView, digest)
	return fmt.Sprintf("%.16x", mac.Sum(nil))
}

// readerOf returns the context of the caller, or of the owner who reads on the caller's behalf.
func (c *readChecker) readerOf(read wire.Read) context.Context {
	if v := c.viewByID(read.OwnerView); v != nil {
		return AsViewOwner(c.ctx, c.view, v)
	}
	return c.ctx
}

func (c *readChecker) digestFor(reader context.Context, read wire.Read) string {
	who := Caller(reader, c.view)
	var a rights.Access
	if v := c.viewByID(read.View); v != nil && RunsAsOwner(reader, c.view, v) {
		a, _ = checkBarrier(reader, c.view, v) // no access after an error
	} else if v != nil {
		a = c.view.Rights.Access(who, v.Name, v.Rules)
	} else if t := c.view.EvenDropped(catalog.TableID(read.Table)); t != nil {
		a = c.view.Rights.Access(who, t.Name, t.Rules)
	} else {
		return missing
	}
	if !a.HasSome(wire.Select) {
		return noAccess
	}
	return cmp.Or(a.RestrictionID(""), fullAccess)
}

func (c *readChecker) viewByID(id string) *wire.View {
	if id != "" && c.views == nil {
		c.views = map[string]*wire.View{}
		for _, v := range c.view.Namespace.Views() {
			c.views[v.ID] = v
		}
	}
	return c.views[id]
}
